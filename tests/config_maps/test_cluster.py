"""Versioned ConfigMaps on a real API server: adoption, `apply: true`, and graphs side by side."""

import pytest
import yaml

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.workloads.changes.references import find_config_maps
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import failed_checks
from tests.config_maps.support import config_map, reading
from tests.reconcile.support.specs import policy
from tests.reconcile.support.world import codes
from tests.servers.crds import DYNAMO, graph_crd_with_partitions, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.kthena import MERGE
from tests.workloads.modelserving.manifests import role, serving

IN_PLACE = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: assist, namespace: %s}
spec: {workload: dgd/assist, strategy: InPlace, steps: [1, 100%%]}
"""


@pytest.fixture
def stage(server, tmp_path):
    """A source with the ConfigMap `engine` and two groups of `chat` that read it. Nothing is deployed yet."""
    stage = stage_example(server, tmp_path, "14-in-place", configMaps="Versioned")
    manifest = serving(role(entry=reading()), replicas=2)
    manifest["metadata"]["namespace"] = stage.namespace
    others = {path.removeprefix("specs/"): None for path in gitrepo.paths(stage.team.source)}
    stage.team.commit({**others, "chat.yaml": emit(manifest), "engine.yaml": engine(stage, "one")})
    return stage


def engine(stage, value):
    return config_map(value, namespace=stage.namespace)


def live_config_maps(stage):
    found = stage.server.ask("GET", f"/api/v1/namespaces/{stage.namespace}/configmaps").body["items"]
    return {item["metadata"]["name"]: item["data"]["a"] for item in found if "a" in item.get("data", {})}


def pods_read(stage):
    """Return the name and value of the ConfigMap of each pod that has one, sorted by value."""
    pods = stage.server.ask("GET", f"/api/v1/namespaces/{stage.namespace}/pods").body["items"]
    sources = (source for pod in pods for source in pod["spec"]["containers"][0].get("envFrom", []))
    names, values = [source["configMapRef"]["name"] for source in sources], live_config_maps(stage)
    return sorted(f"{'plain' if name == 'engine' else 'copy'} {values[name]}" for name in names)


def run_before(stage):
    stage.ran_before("engine.yaml", "chat.yaml")
    stage.player.settle()


def test_applied_rollout_keeps_each_revisions_content_and_prunes_it(stage):
    pipeline = stage.settings["pipelines"][0]
    pipeline |= {"apply": True, "defaultPolicy": "short"}
    pipeline["cluster"]["namespace"] = stage.namespace
    rules = "{steps: [1, 100%], revisionHistoryLimit: 0, rollbackWindow: 0}"
    stage.team.commit({"policy.yaml": policy("short", rules)})
    stage.until("Stable")
    assert pods_read(stage) == ["copy one", "copy one"]
    stage.team.commit({"engine.yaml": engine(stage, "two")})
    stage.until("WaitingForGate", merges=1)
    assert pods_read(stage) == ["copy one", "copy two"]
    stage.until("Stable")
    assert pods_read(stage) == ["copy two", "copy two"]
    stage.once()  # the old copy lost its protection in the last pass
    assert list(live_config_maps(stage).values()) == ["two", "two"]


def test_adoption_keeps_the_live_content_and_gates_the_sources(stage):
    run_before(stage)
    stage.as_shipped("gitops-rollout-observe")
    stage.team.commit({"engine.yaml": engine(stage, "two")})
    stage.until("WaitingForGate", merges=0)
    assert pods_read(stage) == ["plain one", "plain one"]
    stage.until("Stable")
    stage.sync()
    assert (pods_read(stage), live_config_maps(stage)["engine"]) == (["copy two", "copy two"], "two")


def test_adoption_without_permission_to_read_config_maps_says_so(stage):
    run_before(stage)
    stage.as_shipped("gitops-rollout-observe")
    role_path = f"/apis/rbac.authorization.k8s.io/v1/clusterroles/gitops-rollout-observe-{stage.namespace}"
    rules = stage.server.ask("GET", role_path).body["rules"]
    narrowed = {"rules": [rule for rule in rules if "configmaps" not in rule["resources"]]}
    assert stage.server.ask("PATCH", role_path, narrowed, MERGE).status == 200
    assert "ADOPTED_UNSEEN" in codes(stage.once())
    stage.until("Stable", merges=0)
    assert pods_read(stage) == ["plain one", "plain one"]


def test_doctor_asks_for_the_permission_to_apply_copies_before_there_are_any(stage):
    stage.settings["pipelines"][0] |= {"apply": True, "others": "Ignore"}
    stage.as_shipped("gitops-rollout-observe", "gitops-rollout-apply")
    assert f"configmaps in {stage.namespace}" in failed_checks(stage)["rights: apply"]


def test_adoption_after_a_lost_output_branch_keeps_the_live_copy(stage):
    stage.until("Stable")
    live = stage.live("ModelServing", "chat")
    path = f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/{stage.namespace}/modelservings/chat"
    forgotten = {"metadata": {"annotations": dict.fromkeys(live["metadata"]["annotations"])}}
    assert stage.server.ask("PATCH", path, forgotten, MERGE).status == 200
    anew = stage.team.folder / "anew.git"
    gitrepo.make_bare(anew)
    stage.settings["pipelines"][0]["output"]["url"] = str(anew)
    stage.team.commit({"engine.yaml": engine(stage, "two")})
    stage.once()
    folder = f"rollouts/{stage.namespace}/chat/capacity"
    (copy,) = (path for path in gitrepo.paths(stage.team.output) if "/configmaps/" in path)
    assert gitrepo.read(anew, "main", copy) == gitrepo.read(stage.team.output, "main", copy)
    published = yaml.safe_load(gitrepo.read(anew, "main", f"{folder}/modelserving.yaml"))
    assert find_config_maps(published, stage.namespace) == find_config_maps(live, stage.namespace)


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["NewGraph", "InPlace"])
def test_graph_runs_both_contents_side_by_side_and_aborts(server, tmp_path, strategy):
    install_crds(server, DYNAMO)
    stage = stage_example(server, tmp_path, "06-graph-by-requests", configMaps="Versioned")
    stage.workload, stage.pace = ("DynamoGraphDeployment", "assist"), 120
    manifest = yaml.safe_load(gitrepo.read(stage.team.source, "main", "specs/assist.yaml"))
    for component in manifest["spec"]["components"]:
        component["podTemplate"]["spec"]["containers"][0]["envFrom"] = [{"configMapRef": {"name": "engine"}}]
    stage.team.commit({"assist.yaml": emit(manifest), "engine.yaml": engine(stage, "one")})
    if strategy == "InPlace":
        stage.team.commit({"rollout.yaml": IN_PLACE % stage.namespace})
        stage.players = [DynamoPlayer(server, stage.namespace, Dynamo.PROPOSAL)]
    else:
        create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
        stage.players = [DynamoPlayer(server, stage.namespace), GatewayPlayer(server, stage.namespace)]
    with graph_crd_with_partitions(server):
        stage.until("Stable")
        stage.team.commit({"engine.yaml": engine(stage, "two")})
        stage.until("WaitingForGate", merges=1)
        assert set(pods_read(stage)) == {"copy one", "copy two"}
        stage.run_command("abort")
        stage.until("Aborted")
    assert set(pods_read(stage)) == {"copy one"}
