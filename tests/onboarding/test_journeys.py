"""Follow a policy that `init` proposes to its end, on a real API server and Prometheus."""

import pytest

from tests.journeys.cases import REPLICAS, Case
from tests.journeys.exporter import Exporter
from tests.journeys.journey import NEW, OLD, version
from tests.onboarding.journey import ProposedJourney
from tests.servers import prometheus


@pytest.mark.slow
@pytest.mark.parametrize("fate", ["healthy", "slow"])
@pytest.mark.parametrize(("strategy", "route"), [("groups", False), ("Parallel", True), ("NewGraph", True)])
def test_good_revision_finishes_and_slow_one_is_rolled_back(strategy, route, fate, server, tmp_path):
    case = Case(strategy, fate, route, soak=True, checks=True, automatic=True)
    with prometheus.serve(tmp_path, {}) as url:
        journey = ProposedJourney(case, server, tmp_path, Exporter(url)).run()
    print("\n".join(journey.log))

    assert journey.stage.merged == []
    assert ("check probe passed" in journey.stage.said) == route
    assert {version(pod) for pod in journey.pods} == {NEW if fate == "healthy" else OLD}
    if fate == "healthy":
        assert journey.status.reason == "Stable"
        assert journey.most_workers == REPLICAS + journey.proposed["surgeGpus"]
    else:
        assert (journey.status.reason, "check ttft" in journey.status.message) == ("Failed", True)
        assert min(journey.capacity) >= REPLICAS - (not route)
