"""Follow a policy that `init` proposes to its end, on a real API server and Prometheus."""

import pytest
import yaml

from tests.cli.shell import run
from tests.journeys.cases import REPLICAS, Case
from tests.journeys.exporter import Exporter
from tests.journeys.journey import NEW, OLD, Journey, is_worker, version
from tests.servers import prometheus
from tests.servers.engine import Engines


def without_policy(stage):
    """Remove the policy of a journey, and give each worker one GPU."""
    gpu = "resources: {limits: {nvidia.com/gpu: 1}}"
    stage.change("ports: [", f"{gpu}, ports: [")
    worker = "replicas: 4\n    podTemplate: {spec: {containers: [{"
    stage.change(worker, f"{worker}{gpu}, ")
    stage.team.commit({"policy.yaml": None})


class ProposedJourney(Journey):
    """A journey whose settings and policy come from `init`."""

    def __init__(self, case, server, folder, exporter, flags=("--automatic",)):
        super().__init__(case, server, folder, exporter)
        stage, team, settings = self.stage, self.stage.team, folder / "gitops-rollout.yaml"
        without_policy(stage)
        options = ["--context", "test", "--kubeconfig", folder / "kubeconfig"]
        options += ["--prometheus", exporter.url, *flags]
        options += ["--gateway", "inference-gateway"] if case.route else []
        result = run("init", team.source, team.output, "-c", settings, *options, "-o", "json")
        assert result.code == 0, result.err
        proposal = result.json["proposal"]
        team.commit({name.removeprefix("specs/"): text for name, text in proposal["files"].items()})
        stage.settings |= yaml.safe_load(settings.read_text(encoding="utf-8"))
        stage.engines = Engines(server, stage.namespace)
        (self.proposed,) = proposal["workloads"]
        self.most_workers = 0

    def _advance_cluster(self):
        super()._advance_cluster()
        self.most_workers = max(self.most_workers, sum(map(is_worker, self.pods)))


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
