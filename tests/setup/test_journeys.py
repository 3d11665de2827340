"""Follow a policy that `init` proposes to its end, on a real API server and Prometheus."""

from contextlib import nullcontext

import pytest

from tests.drawn import LONG
from tests.journeys.cases import REPLICAS, Case
from tests.journeys.exporter import Exporter
from tests.journeys.journey import NEW, OLD, version
from tests.servers import prometheus
from tests.setup.journey import ProposedJourney

UNKNOWN_GATEWAY = {"ROUTE_TIMEOUT_MISSING"}


@pytest.mark.slow
@pytest.mark.parametrize("fate", ["healthy", "slow"])
@pytest.mark.parametrize(("strategy", "route"), [("groups", False), ("Parallel", True), ("NewGraph", True)])
def test_good_revision_finishes_and_slow_one_is_rolled_back(strategy, route, fate, server, tmp_path):
    case = Case(strategy, fate, route, soak=True, checks=True, automatic=True)
    with prometheus.serve(tmp_path, {}) as url:
        # The API server has no nodes that could show free GPUs.
        journey = ProposedJourney(
            case, server, tmp_path, Exporter(url), ("--automatic", "--spare-gpus=8")
        ).run()
    print("\n".join(journey.log))

    assert journey.stage.merged == []
    assert "check probe passed" in journey.stage.said
    assert {version(pod) for pod in journey.pods} == {NEW if fate == "healthy" else OLD}
    if fate == "healthy":
        assert journey.status.reason == "Stable"
        assert journey.warnings <= UNKNOWN_GATEWAY
        assert journey.most_workers == REPLICAS + journey.proposed["surgeGpus"]
    else:
        assert (journey.status.reason, "check ttft" in journey.status.message) == ("Failed", True)
        is_in_place = strategy != "NewGraph"  # on Kthena v1.1, also behind a route
        assert ("strategy" not in journey.proposed["derived"]) == is_in_place
        assert min(journey.capacity) >= REPLICAS - is_in_place


@pytest.mark.slow
@pytest.mark.parametrize(
    ("engine", "fate", "has_prometheus"),
    [
        ("ollama", "healthy", False),
        *([("ollama", "healthy", True), ("llama.cpp", "healthy", True), ("llama.cpp", "slow", True)] * LONG),
    ],
)
def test_engine_with_few_or_no_metrics_needs_no_approval(engine, fate, has_prometheus, server, tmp_path):
    case = Case("Parallel", fate, True, soak=True, checks=True, automatic=True)
    with prometheus.serve(tmp_path, {}) if has_prometheus else nullcontext() as url:
        journey = ProposedJourney(case, server, tmp_path, url and Exporter(url), engine=engine).run()
    print("\n".join(journey.log))

    assert (journey.stage.merged, "check probe passed" in journey.stage.said) == ([], True)
    assert {version(pod) for pod in journey.pods} == {NEW if fate == "healthy" else OLD}
    assert journey.status.reason == ("Stable" if fate == "healthy" else "Failed")
    assert ("check itl" in journey.status.message) == (fate == "slow")
    assert fate != "healthy" or journey.warnings <= UNKNOWN_GATEWAY
