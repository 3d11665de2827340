"""Test the service's own /metrics endpoint after real passes, and lint it with promtool."""

import subprocess
from dataclasses import dataclass
from urllib.request import Request, urlopen

import pytest
from prometheus_client.exposition import choose_encoder
from prometheus_client.parser import text_string_to_metric_families

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.errors import RemoteUnavailable
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.service.http.server import serve_http
from gitops_rollout.service.metrics.endpoint import PROCESS_GAUGES, MetricsEndpoint
from gitops_rollout.service.metrics.store import COUNTERS, PIPELINE_GAUGES, MetricsStore
from gitops_rollout.service.metrics.workload_metrics import WORKLOAD_GAUGES, WorkloadMetrics
from tests.checks.metrics.support.vllm_history import after_noon
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World
from tests.servers.prometheus import program

CHAT = {"pipeline": "test", "namespace": "serving", "kind": "ModelServing", "workload": "chat"}


def first_revision_spec(args: str) -> str:
    """Return the spec of the first revision, optionally with an explicit `args` value."""
    text = serving(image="vllm:1", policy="steps")
    return f"{text}            args: {args}\n" if args else text


@dataclass(frozen=True)
class Scrape:
    """One response of /metrics."""

    text: str

    def __call__(self, name: str, **labels: str) -> float | None:
        """Return the value of the matching sample, or None."""
        families = text_string_to_metric_families(self.text)
        samples = (sample for family in families for sample in family.samples if sample.name == name)
        values = [sample.value for sample in samples if labels.items() <= sample.labels.items()]
        assert len(values) <= 1
        return values[0] if values else None


@pytest.fixture(scope="module")
def scrapes(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Scrape]:
    """Scrapes after the first step of a rollout (`on`), a failed pass (`away`) and an abort (`aborted`)."""
    meter, world = MetricsStore(), World(tmp_path_factory.mktemp("metered"), after_noon(0))

    def poll(command: Command | None = None) -> None:
        meter.record_pass(world.poll(command), world.now, 0.5)

    with serve_http(("127.0.0.1", 0), MetricsEndpoint(meter).routes()) as url:

        def scrape() -> Scrape:
            with urlopen(f"{url}/metrics") as answer:
                return Scrape(answer.read().decode())

        for number in (1, 2):
            world.commit({"specs/steps.yaml": policy()})
            world.commit({"specs/chat.yaml": serving(image=f"vllm:{number}", policy="steps")})
            poll()
        world.merge()
        poll()
        by_moment = {"on": scrape()}
        meter.record_error("test", RemoteUnavailable.reason, 1)
        by_moment["away"] = scrape()
        poll(Command.ABORT)
        poll()
        world.configure(kthena=Kthena.V1_0)
        for args in ("", "[]", "[]", ""):
            # The same revision, spelled differently: v1.0 hashes an empty list unlike a missing one.
            world.commit({"specs/chat.yaml": first_revision_spec(args)})
            poll()
        return {**by_moment, "aborted": scrape()}


@pytest.mark.slow
def test_metrics_show_the_current_rollout_state(scrapes: dict[str, Scrape]) -> None:
    on = scrapes["on"]
    assert on("rollout_state", **CHAT, state="WaitingForGate") == 1
    assert on("rollout_revision_info", **CHAT, role="candidate") == 1
    assert (on("rollout_gate_age_seconds", **CHAT, step="50pct") or 0) > 0
    assert on("rollout_commits_total") == 3


def test_an_aborted_rollout_is_counted_once(scrapes: dict[str, Scrape]) -> None:
    assert scrapes["on"]("rollout_given_up_total", **CHAT) is None
    assert scrapes["aborted"]("rollout_given_up_total", **CHAT, why="aborted") == 1
    assert scrapes["aborted"]("rollout_completions_total", **CHAT) is None


def test_pods_that_a_respelling_would_have_restarted_are_counted_once(scrapes: dict[str, Scrape]) -> None:
    assert scrapes["on"]("rollout_restarts_avoided_total", **CHAT) is None
    assert scrapes["aborted"]("rollout_restarts_avoided_total", **CHAT) == 4


def test_a_pipeline_error_is_exported_until_it_clears(scrapes: dict[str, Scrape]) -> None:
    assert scrapes["away"]("rollout_pipeline_failing", reason="RemoteUnavailable") == 1
    assert scrapes["aborted"]("rollout_pipeline_failing") is None
    assert scrapes["aborted"]("rollout_passes_total", result="failed") == 1


def test_promtool_finds_nothing_to_complain_about(scrapes: dict[str, Scrape]) -> None:
    command = [program("promtool"), "check", "metrics"]
    ran = subprocess.run(command, input=scrapes["away"].text, capture_output=True, text=True, check=False)
    assert (ran.returncode, ran.stdout, ran.stderr) == (0, "", "")


def test_the_docs_list_exactly_the_exported_metrics() -> None:
    page = (ROOT / "docs/operate/alerts.md").read_text(encoding="utf-8")
    documented = {line.split("`")[1] for line in page.splitlines() if line.startswith("| `rollout_")}
    names = {*WORKLOAD_GAUGES, *PIPELINE_GAUGES, *(f"{name}_total" for name in COUNTERS), *PROCESS_GAUGES}
    assert documented == names


@pytest.mark.parametrize("accept", ["text/plain", "application/openmetrics-text; version=1.0.0"])
def test_large_scrape_is_the_same_as_if_encoded_at_once(accept):
    store = MetricsStore()
    for number in range(450):
        labels = ("test", "serving", "ModelServing", f"model-{number}")
        store.readings[labels] = WorkloadMetrics(labels, stable="r1", reason="Stable")
        store.count_avoided_restarts(labels, 1, 1)
    endpoint = MetricsEndpoint(store)
    with (
        serve_http(("127.0.0.1", 0), endpoint.routes()) as url,
        urlopen(Request(f"{url}/metrics", headers={"Accept": accept})) as answer,
    ):
        scraped = b"".join(line for line in answer if b"process_" not in line)
    assert scraped == choose_encoder(accept)[0](endpoint)
