"""Follow the guide to an automatic canary. The API server and Prometheus are real; Dynamo is a stand-in."""

import pytest
import yaml

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.journeys.cases import Case
from tests.journeys.exporter import Exporter
from tests.journeys.journey import OLD, Journey, version
from tests.manual.guide import follows
from tests.servers import prometheus
from tests.servers.engine import Engines
from tests.setup.journey import without_policy


@pytest.mark.slow
@follows("guides/automatic-canary.md")
def test_slow_revision_is_rolled_back_and_can_be_retried(guide, server, tmp_path):
    case = Case("NewGraph", "slow", route=True, soak=True, checks=True, automatic=True)
    with prometheus.serve(tmp_path, {}) as url:
        journey = Journey(case, server, tmp_path, Exporter(url))
        stage = journey.stage
        without_policy(stage)
        guide.shell(f"git clone --quiet {stage.team.source} . && export KUBECONFIG={tmp_path}/kubeconfig")
        # The stand-in for Argo CD reads a separate output repository.
        guide.replace("--context production", f"{stage.team.source} {stage.team.output} --context test")
        guide.replace("http://prometheus.monitoring:9090", url)
        guide.replace("gateways/edge", f"{stage.namespace}/inference-gateway")
        guide.replace("--automatic", "--automatic --spare-gpus 3")  # this cluster has no node
        guide.replace("-n serving", f"-n {stage.namespace}")

        guide.run(until="gate retry")
        (pipeline,) = yaml.safe_load((guide.folder / "gitops-rollout.yaml").read_bytes())["pipelines"]
        pipeline["cluster"]["kubeconfig"] = str(tmp_path / "kubeconfig")
        stage.settings["pipelines"] = [pipeline]
        stage.engines = Engines(server, stage.namespace)
        journey.run()
        assert (journey.status.reason, stage.merged) == ("Failed", [])
        assert {version(pod) for pod in journey.pods} == {OLD}
        assert "Rolled back: failed check ttft" in guide.shell("gitops-rollout status chat")

        guide.run()
        assert status_of(stage.stands()).reason != "Failed"
