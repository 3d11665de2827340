"""Follow docs/operate/upgrade-a-controller.md on a real API server, with a stand-in for Kthena."""

import json
from pathlib import Path

import yaml

from gitops_rollout.api.controllers import Kthena
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.manual.clusters import connect
from tests.manual.guide import follows
from tests.manual.rollout_pages import approve, block, published, revision_rollout
from tests.servers.kthena import KthenaPlayer
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD


@follows("operate/upgrade-a-controller.md")
def test_the_preview_passes_and_parking_replaces_no_pod(guide, server, tmp_path):
    stage = stage_example(server, tmp_path, "14-in-place", kthena="v1.0")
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


def test_parallel_policy_is_parked_with_its_route(team):
    team.commit({name: EXAMPLE[name] for name in ("chat.yaml", "route.yaml", "server.yaml")})
    file = Path("chat-rollout.yaml")
    policy = yaml.safe_load(revision_rollout("ms/chat", strategy="Parallel", route="ModelRoute/chat"))
    team.configure("")
    team.settings.write_text(team.settings.read_text().replace("kthena: v1.1", "kthena: v1.0"))
    team.commit({file.name: json.dumps(policy)})
    team.settle()
    team.settle()
    approve(team, "attach", "attach-traffic")
    routes = published(team, "ModelRoute")

    policy["spec"] |= yaml.safe_load(block("operate/upgrade-a-controller.md", "parking"))["spec"]
    team.commit({file.name: json.dumps(policy)})
    team.settle()
    assert (team.gates(), published(team, "ModelRoute")) == ([], routes)

    team.configure("")
    team.commit({"chat.yaml": EXAMPLE["chat.yaml"].replace(OLD, NEW)})
    team.settle()
    gitrepo.git(team.output, "update-ref", "refs/heads/main", *team.gates())
    team.settle()
    objects = published(team, "ModelServing")
    assert (len(objects), [name for name in objects if "100%" in json.dumps(objects[name])]) == (2, ["chat"])
