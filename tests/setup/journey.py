"""A journey that follows the policy that `init` proposes."""

import yaml

from tests.cli.shell import run
from tests.journeys.journey import Journey, is_worker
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

    def __init__(self, case, server, folder, exporter, flags=("--automatic",), *, engine=""):
        super().__init__(case, server, folder, exporter)
        stage, team, settings = self.stage, self.stage.team, folder / "gitops-rollout.yaml"
        without_policy(stage)
        if engine:
            stage.change('image: "vllm:', f'args: [--metrics], image: "{engine}:')
        options = ["--context", "test", "--kubeconfig", folder / "kubeconfig"]
        options += [*(("--prometheus", exporter.url) if exporter else ()), *flags]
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
