"""Test the dashboard of a service that has just started, on rollouts that went wrong in a real cluster."""

from copy import replace

import pytest
from jsonschema import Draft202012Validator
from playwright.sync_api import expect

from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.api.settings.parsing import read_settings
from tests import gitrepo
from tests.journeys.cases import Case
from tests.journeys.exporter import Exporter
from tests.journeys.journey import Journey
from tests.servers import prometheus
from tests.service.in_process import ANY_PORT, run_service, serve_post_handler

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def journey(server, tmp_path_factory):
    """A graph with a route whose slow candidate has been rolled back."""
    folder = tmp_path_factory.mktemp("rolled-back")
    case = Case("NewGraph", "slow", route=True, soak=True, checks=True, automatic=True)
    with prometheus.serve(folder, {}) as url:
        yield Journey(case, server, folder, Exporter(url)).run()


@pytest.fixture
def start(journey, tmp_path, caplog):
    """Start a service with an empty cache, optionally with other settings for the pipeline."""

    def start_service(**changes):
        settings = read_settings({**journey.stage.settings, "cache": str(tmp_path)})
        pipelines = (replace(settings.pipelines[0], **changes),)
        return run_service(replace(settings, listen=ANY_PORT, pipelines=pipelines), caplog)

    return start_service


@pytest.fixture
def path(journey):
    return f"/rollouts/default/{journey.stage.namespace}/dgd/chat"


def detail_when(service, path, is_loaded):
    """Ask for a rollout until the data that loads in the background is there."""
    service.tick()
    while not is_loaded(detail := service.get(f"/api/v1{path}").json()):
        pass
    return detail


def test_the_plot_explains_the_failure_after_rollback_and_restart(journey, start, path, browser):
    head = gitrepo.head(journey.stage.team.output)
    with start() as service:
        detail = detail_when(service, path, lambda detail: detail["pods"] and detail["series"][0]["plots"])
        components = service.get("/api/v1/openapi.json").json()["components"]
        Draft202012Validator({"$ref": "#/components/schemas/Detail", "components": components}).validate(
            detail
        )
        (plot,) = next(series["plots"] for series in detail["series"] if series["name"] == "ttft")
        worst = {
            line: max(point[line] or 0 for point in plot["points"])
            for line in ("stable", "maximum", "candidate")
        }
        assert 0 < worst["stable"] < worst["maximum"] == 2 < worst["candidate"]
        assert (detail["health"], detail["published"][0]["readyPods"]) == ("failed", 6)

        browser.goto(service.url())
        expect(browser.locator(".row.failed")).to_contain_text("6/6 ready")
        browser.locator(".row a").first.click()
        failed = browser.locator(".check").first
        for text in ("ttft", "Failed", "limit 2 s", "aborted"):
            expect(failed).to_contain_text(text)
        failed.locator(".hover").last.hover()
        expect(failed.locator("[data-readout*='limit 2 s']")).to_be_visible()
        expect(browser.get_by_role("heading", name="Stopped at step 1 of 2")).to_be_visible()
        expect(browser.locator("#change")).to_contain_text("dynamo:1.0.0 → dynamo:2.0.0")
        assert browser.locator(".timeline text.on-stable").first.text_content() == "6"  # pods, not graphs
        assert "step 2" not in browser.locator(".timeline").text_content()
        assert "Gone" not in browser.locator("main").text_content()
        browser.set_viewport_size({"width": 360, "height": 740})
        assert browser.evaluate("document.documentElement.scrollWidth") <= 360
    assert gitrepo.head(journey.stage.team.output) == head


def test_a_failing_prometheus_is_shown_and_asked_only_once(start, path):
    queries = []

    def refuse(body):
        queries.append(body)
        return 500, {"status": "error", "errorType": "internal", "error": "<b>out of memory"}

    with serve_post_handler(refuse) as url, start(metrics=MetricsSettings(url=url)) as service:
        detail_when(service, path, lambda detail: "out of memory" in detail["series"][0]["error"])
        assert service.get(path).text.count("&lt;b&gt;out of memory") == 2
        assert (len(queries), service.failures()) == (1, [])


def test_crashing_pods_are_shown_although_no_rollout_runs(journey, start, path):
    pod = next(pod for pod in journey.pods if "worker" in pod["metadata"]["name"])
    name, (container,) = pod["metadata"]["name"], pod["status"]["containerStatuses"]
    crashing = {**container, "ready": False, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    status = {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [crashing]}
    url = f"/api/v1/namespaces/{journey.stage.namespace}/pods/{name}/status"
    journey._patch(url, {"status": status})
    try:
        with start() as service:
            detail = detail_when(service, path, lambda detail: detail["pods"])
            assert [(pod["name"], pod["reason"]) for pod in detail["pods"] if pod["state"] != "ready"] == [
                (name, "CrashLoopBackOff")
            ]
            assert "CrashLoopBackOff: 5/6 ready" in service.get("/").text
            assert "1 failing, 3 ready" in service.get(path).text
            assert f"kubectl logs {name} -n {journey.stage.namespace} -c " in service.get(path).text
    finally:
        journey._write_status(pod, True, 0)
