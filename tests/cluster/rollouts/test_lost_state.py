"""After the output branch and the cache are lost, running objects are adopted, or nothing is published."""

import shutil
from unittest import mock

from gitops_rollout.workloads.registry import KINDS, KINDS_BY_ALIAS
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import KthenaPlayers
from tests.reconcile.support.world import codes
from tests.servers.crds import DYNAMO, MODEL_ROUTES, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.kthena_router import KthenaRouterPlayer
from tests.upgrade.cluster import COLLECTIONS

CONFIG_MAP = "{apiVersion: v1, kind: ConfigMap, metadata: {name: engine, namespace: %s}, data: {LEVEL: info}}"


def collection(stage, plural):
    return f"/{COLLECTIONS.get(plural, 'api/v1')}/namespaces/{stage.namespace}/{plural}"


def running(stage):
    """Return the identity and spec of every pod, workload and route."""
    return {
        (live["metadata"]["name"], live["metadata"]["uid"]): live["spec"]
        for plural in ("pods", "modelservings", "dynamographdeployments", "modelroutes", "httproutes")
        for live in stage.server.ask("GET", collection(stage, plural)).body["items"]
    }


def assert_adopted(stage, reason):
    before = running(stage)
    report = stage.once()
    assert "RECORD_RESTORED" in codes(report), report
    stage.until(reason, merges=0)
    assert running(stage) == before


def assert_held(stage, cause):
    result = stage.typed("once")
    assert (result.code, gitrepo.branches(stage.team.output)) == (1, {})
    assert cause in " ".join((result.out + result.err).split())


def start_routed(server, folder, **settings):
    """Complete one Parallel rollout behind a ModelRoute, with a versioned ConfigMap."""
    install_crds(server, DYNAMO, *MODEL_ROUTES)
    stage = stage_example(server, folder, "12-kthena-router", configMaps="Versioned", **settings)
    router = KthenaRouterPlayer(server, stage.namespace)
    stage.players = [KthenaPlayers(stage), router]
    stage.pace = 660
    if settings.get("apply"):
        stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    stage.settings["timeout"] = "60s"
    stage.change("entryTemplate:\n", "entryTemplate:\n        metadata: {labels: {app: chat}}\n")
    stage.change("  ports:\n", "  envFrom: [{configMapRef: {name: engine}}]\n            ports:\n")
    stage.change("modelserving.volcano.sh/name: chat", "app: chat", "server.yaml")
    # The router finds routes by model across namespaces, and the tests share the API server.
    stage.change("modelName: chat", f"modelName: {stage.namespace}", "route.yaml")
    stage.change("chat-legal", f"legal-{stage.namespace}", "route.yaml")
    policy = gitrepo.read(stage.team.source, "main", "specs/rollout.yaml").partition("  steps:")[0]
    policy += "  steps: [{replicas: 50%, traffic: {header: true, weight: 50}}, {replicas: 100%}]\n"
    stage.team.commit({"rollout.yaml": policy, "config.yaml": CONFIG_MAP % stage.namespace})
    stage.until("Stable")
    stage.change("0.10.1", "0.10.2")
    stage.until("Stable")
    return stage, router


def test_a_renamed_object_is_adopted_with_its_route_and_the_source_gets_a_gate(server, tmp_path):
    stage, router = start_routed(server, tmp_path)
    files = gitrepo.paths(stage.team.output)
    stage.lose_output()
    for file, old, new, cause in (
        ("route.yaml", "legal-", "medical-", "differs from the route in the source"),
        ("chat.yaml", "replicas: 4", "replicas: four", "Correct the source"),
        ("chat.yaml", "replicas: 4", "replicas: [4", "Correct the source"),
    ):
        stage.change(old, new, file)
        assert_held(stage, cause)
        stage.change(new, old, file)
    assert_adopted(stage, "Stable")
    assert gitrepo.paths(stage.team.output) == files

    # As after an export: the recorded revisions are gone too, and the source has moved on.
    stage.lose_output()
    server.ask(
        "DELETE", collection(stage, "controllerrevisions") + "?labelSelector=gitops-rollout.io/workload"
    )
    stage.change("0.10.2", "0.10.3")
    stage.change("info", "debug", "config.yaml")
    stage.change("300s", "200s", "server.yaml")
    stage.change("  steps:", "  proof: Cluster\n  gate: Automatic\n  steps:", "rollout.yaml")
    stage.team.commit({"values.yaml": "replicaCount: 2\n"})
    assert_adopted(stage, "WaitingForGate")
    assert router.answers() == {"0.10.2": 100}
    pool = stage.live("ModelServer", f"chat-{stage.stands().state.stable}")
    assert pool["spec"]["trafficPolicy"]["timeout"] == "300s"
    stage.until("Stable")
    assert (router.answers(), list(stage.images().values())) == ({"0.10.3": 100}, [4])


def test_two_revisions_block_until_one_is_deleted_under_direct_apply(server, tmp_path):
    stage, router = start_routed(server, tmp_path, apply=True)
    stage.change("0.10.2", "0.10.3")
    state = stage.until("WaitingForGate", merges=1).state
    stage.lose_output()
    before = running(stage)
    assert_held(stage, "run side by side")
    assert running(stage) == before

    server.ask("DELETE", f"{collection(stage, 'modelservings')}/{state.graph(state.candidate).name}")
    stage.until("WaitingForGate", merges=0)
    assert (router.answers(), list(stage.images().values())) == ({"0.10.2": 100}, [4])
    stage.until("Stable")
    assert (router.answers(), list(stage.images().values())) == ({"0.10.3": 100}, [4])


def test_one_object_keeps_its_labels_and_is_not_adopted_in_mid_rollout(groups):
    install_crds(groups.server, DYNAMO, *MODEL_ROUTES)
    groups.until("Stable")
    groups.lose_output()
    assert_adopted(groups, "Stable")
    groups.change("0.10.1", "0.10.2")
    groups.until("WaitingForGate", merges=0)
    groups.merge()
    groups.sync()  # the controller has not seen the partition yet
    groups.lose_output()
    assert_held(groups, "in the middle of a rollout")
    groups.unplug()
    assert groups.once().workloads[0].blocked
    assert gitrepo.branches(groups.team.output) == {}


def test_a_graph_is_adopted_below_another_root(server, tmp_path):
    install_crds(server, DYNAMO, *MODEL_ROUTES)
    stage = stage_example(server, tmp_path, "06-graph-by-requests", apply=True)
    pipeline = stage.settings["pipelines"][0]
    pipeline["cluster"]["namespace"] = stage.namespace
    create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
    stage.players = [DynamoPlayer(server, stage.namespace), GatewayPlayer(server, stage.namespace)]
    stage.pace = 660
    stage.until("Stable")
    stage.change("1.1.0", "1.2.0", "assist.yaml")
    (graph,) = stage.until("Stable").state.graphs
    before = running(stage)
    pipeline["output"]["root"] = "moved"
    assert stage.once().workloads[0].state.graphs == (graph,)
    owner = stage.live("DynamoGraphDeployment", graph.name)["metadata"]["annotations"][
        "gitops-rollout.io/owner"
    ]
    assert stage.typed("adopt", "--take", "--from", owner).code == 0
    assert not stage.once().refused
    stage.until("Stable", merges=0)
    assert running(stage) == before


def test_direct_apply_keeps_a_pass_through_object_that_becomes_a_workload(groups):
    install_crds(groups.server, DYNAMO, *MODEL_ROUTES)
    pipeline = groups.settings["pipelines"][0]
    pipeline["apply"] = True
    pipeline["cluster"]["namespace"] = groups.namespace
    with mock.patch.dict(KINDS, clear=True), mock.patch.dict(KINDS_BY_ALIAS, clear=True):
        assert groups.once().workloads == ()
    groups.player.settle()
    before = running(groups)
    assert before
    shutil.rmtree(groups.settings["cache"])
    groups.until("Stable", merges=0)
    assert not groups.once().refused
    assert not any("_others" in path for path in gitrepo.paths(groups.team.output))
    assert running(groups) == before
