"""Follow docs/operate/upgrade-a-controller.md on a real API server, with a stand-in for Kthena."""

import json

from gitops_rollout.api.controllers import Kthena
from tests.cluster.conftest import stage_example
from tests.manual.clusters import connect
from tests.manual.guide import follows
from tests.servers.kthena import KthenaPlayer


@follows("operate/upgrade-a-controller.md")
def test_the_preview_passes_and_parking_replaces_no_pod(guide, server, tmp_path):
    stage = stage_example(server, tmp_path, "01-first-rollout", kthena="v1.0")
    stage.players = [KthenaPlayer(server, stage.namespace, "chat", Kthena("v1.0"))]
    stage.until("Stable")
    connect(guide, server)
    guide.replace("-n serving", f"-n {stage.namespace}")
    (guide.folder / "gitops-rollout.yaml").write_text(json.dumps(stage.settings))
    pods = guide.shell(f"kubectl get pods -n {stage.namespace} -o jsonpath='{{..uid}}'")

    guide.run(until="kubectl get")
    stage.team.commit({"policy.yaml": guide.block("parking")})
    stage.until("Stable")
    guide.run()

    assert guide.shell(f"kubectl get pods -n {stage.namespace} -o jsonpath='{{..uid}}'") == pods
