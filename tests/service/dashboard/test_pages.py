"""Test the dashboard's HTML pages, JSON API, event stream and probes over HTTP, with real rollouts."""

import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from http.client import HTTPConnection
from threading import Event, Semaphore
from typing import Any

import pytest
import requests
from jsonschema import Draft202012Validator
from referencing import Registry, Resource
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.problems import Problem
from gitops_rollout.service.dashboard.rows import Proof
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.http.probes import HealthProbes
from gitops_rollout.service.http.server import serve_http
from gitops_rollout.service.liveness import Liveness
from tests.cli.shell import create_team
from tests.reconcile.support.specs import policy, serving
from tests.service.dashboard_server import DashboardServer, serve_dashboard

CHAT = "default/serving/ms/chat"


@pytest.mark.slow
def test_rollouts_that_need_action_are_listed_before_stable_ones(page: DashboardServer) -> None:
    home = page("/")
    assert (home.status, re.findall(r'class="row ([\w-]+)"', home.text)) == (
        200,
        ["failed", "needs-approval", "not-observed"],
    )
    assert "engine 1 → 2" in home.text


def test_healthy_is_shown_only_for_pods_that_were_read(page, monkeypatch):
    def listed(query):
        return re.findall(r'class="row ([\w-]+)"', page(f"/?health=healthy{query}").text)

    calm = page.board.rows["default/serving/ms/calm"]
    observed = replace(calm, name="observed", pods=())
    monkeypatch.setitem(page.board.rows, observed.place, observed)
    assert listed("") == ["not-observed", "healthy"]
    assert (listed("&observed=no"), listed("&observed=yes")) == (["not-observed"], ["healthy"])
    assert "Healthy" not in page(f"/rollouts/{calm.place}").text
    assert page(f"/api/v1/rollouts/{calm.place}").json["health"] == "healthy"


def test_good_news_is_shown_neither_as_a_warning_nor_as_an_obstacle(page, monkeypatch):
    proof = Proof("Live", "yes", "the cluster matches", "", awaited="the cluster to sync")
    notes = tuple(Problem(code=code, message=code) for code in ("PROVEN", "RETURNING", "POD_FAILING"))
    monkeypatch.setitem(
        page.board.rows, CHAT, replace(page.board.rows[CHAT], proofs=(proof,), warning_details=notes)
    )
    text = page(f"/rollouts/{CHAT}").text
    assert "<dd>the cluster to sync</dd>" in text
    assert re.findall(r'class="([\w ]+)">(PROVEN|RETURNING|POD_FAILING)', text) == [
        ("problem mild", "POD_FAILING"),
        ("note", "RETURNING"),
    ]


def test_spec_content_is_html_escaped(page: DashboardServer) -> None:
    for path in ("/", "/rollouts/default/serving/ms/calm"):
        response = page(path)
        assert "&lt;b&gt;" in response.text
        assert "<b>" not in response.text
        assert "script-src 'self'" in response.headers["content-security-policy"]


def test_detail_page_shows_steps_diagram_and_abort_command(page: DashboardServer) -> None:
    text = page(f"/rollouts/{CHAT}").text
    assert 'aria-current="step"' in text
    assert "<svg" in text
    assert "gitops-rollout abort ms/chat -n serving" in text
    assert "engine:1 → engine:2" in text


def test_any_two_revisions_are_compared(page: DashboardServer) -> None:
    new, old = (revision["revision"] for revision in page(f"/api/v1/rollouts/{CHAT}").json["revisions"])
    back = page(f"/api/v1/rollouts/{CHAT}?from={new}&to={old}").json["comparison"]
    assert [(change["old"], change["new"]) for change in back["changes"]] == [("engine:2", "engine:1")]
    assert page(f"/api/v1/rollouts/{CHAT}?from={new}&to=r0").status == 404


def test_a_bad_comparison_keeps_the_health_and_the_commands(page: DashboardServer) -> None:
    response = page(f"/rollouts/{CHAT}?from=r0&to=r1")
    assert (response.status, "r0 is not recorded" in response.text) == (404, True)
    assert "gitops-rollout abort ms/chat" in response.text


@pytest.mark.slow
def test_an_aborted_rollout_keeps_its_step_and_its_change_until_a_new_revision_comes(tmp_path) -> None:
    team = create_team(tmp_path)
    steps = policy(spec="{steps: [1, 50%, 100%], checks: [{preset: ttft}]}")
    for image in ("vllm:1", "vllm:2"):
        team.commit({"policy.yaml": steps, "chat.yaml": serving(image=image, policy="steps")})
        team.settle()
    for command in ("gate approve", "abort", "gate approve"):
        assert team(*command.split(), "ms/chat", "-n", "serving").code == 0
        team.settle()
    with serve_dashboard(team) as page:
        text = page(f"/rollouts/{CHAT}").text
    assert all(shown in text for shown in ("Stopped at step 1 of 3", "vllm:1 → vllm:2", "name no Prometheus"))
    assert re.findall(r'<text class="strong"[^>]*>([^<]*)', text) == ["before", "step 1", "abort", "after"]

    team.commit({"chat.yaml": serving(image="vllm:3", policy="steps")})
    team.settle()
    with serve_dashboard(team) as page:
        assert page(f"/api/v1/rollouts/{CHAT}").json["series"] == []
        assert "Step 1 of 3" in page(f"/rollouts/{CHAT}").text


def test_api_responses_match_the_openapi_schemas(page: DashboardServer) -> None:
    openapi: Any = page("/api/v1/openapi.json").json
    registry: Registry[Any] = Registry().with_resource("", Resource.opaque(openapi))
    for path, name in (("", "Rollouts"), (f"/{CHAT}", "Detail"), ("/a/b/c/d", "Error")):
        schema = {"$ref": f"#/components/schemas/{name}", "components": openapi["components"]}
        Draft202012Validator(schema, registry=registry).validate(page(f"/api/v1/rollouts{path}").json)


@pytest.mark.parametrize("path", ["/rollouts/default/serving/ms/none", "/x", "/rollouts/a/b/../../.."])
def test_unknown_path_returns_404(page: DashboardServer, path: str) -> None:
    response = page(path)
    assert (response.status, "Traceback" in response.text) == (404, False)


def test_post_to_the_read_only_api_returns_405(page: DashboardServer) -> None:
    answer = requests.post(f"{page.url}/api/v1/rollouts", timeout=30)
    assert (answer.status_code, set(answer.headers["allow"].split(", "))) == (405, {"GET", "HEAD"})


def test_event_stream_announces_a_change(page: DashboardServer) -> None:
    connection = HTTPConnection(page.url.removeprefix("http://"), timeout=30)
    connection.request("GET", "/events")
    answer = connection.getresponse()
    assert answer.readline().startswith(b"retry:")
    page.board.record_error("default", Problem(code="Unexpected", message="the network is away"))
    lines = iter(answer.readline, b"event: changed\n")
    assert b'data: [""]\n' not in lines
    assert answer.readline() == b'data: [""]\n'
    connection.close()
    assert "the network is away" in page("/").text


def test_service_becomes_ready_after_a_pass(page: DashboardServer) -> None:
    assert (page("/livez").status, page("/readyz").status) == (200, 503)
    page.liveness.record_end("default", 0.0)
    assert page("/readyz").status == 200


def test_a_taken_address_is_one_clear_error(page: DashboardServer) -> None:
    port = int(page.url.rpartition(":")[2])
    with pytest.raises(BadSettings, match="in use"), serve_http(("127.0.0.1", port), []):
        pass


def test_probes_answer_while_pages_occupy_every_thread():
    threads = 40  # of Starlette's pool
    has_begun, may_end = Semaphore(0), Event()

    def hang(_request):
        has_begun.release()
        may_end.wait(60)
        return PlainTextResponse("")

    routes = [*HealthProbes([], StatusBoard(), Liveness()).routes(), Route("/", hang)]
    with serve_http(("127.0.0.1", 0), routes) as url, ThreadPoolExecutor(threads) as pool:
        try:
            for _ in range(threads):
                pool.submit(requests.get, url, timeout=60)
                assert has_begun.acquire(timeout=60)
            assert requests.get(f"{url.rstrip('/')}/livez", timeout=30).status_code == 200
        finally:
            may_end.set()


@pytest.mark.slow
def test_a_request_that_outlasts_the_server_ends_without_a_traceback(caplog):
    has_begun, may_end = Event(), Event()

    def hang(_request):
        has_begun.set()
        may_end.wait(60)

    with ThreadPoolExecutor() as pool:
        with serve_http(("127.0.0.1", 0), [Route("/", hang)]) as url:
            answer = pool.submit(requests.get, url, timeout=60)
            assert has_begun.wait(60)
        may_end.set()
        assert answer.result().status_code == 503
    assert [record.getMessage() for record in caplog.records if record.exc_info] == []
