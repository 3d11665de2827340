"""Parallel rollouts of a multi-node graph whose pods the real Grove creates for the real operator."""

import re

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.dynamograph.grove import clique_set_name
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.observation.metrics import list_graph_exporters
from gitops_rollout.workloads.registry import exposure_of
from gitops_rollout.workloads.revisions.record import NO_INJECTION
from tests.servers.api_server import wait_until
from tests.upstream.dynamo.installation import serve_dynamo
from tests.upstream.dynamo.pods import GRAPHS, RouteWatcher, weights
from tests.upstream.dynamo.rollouts import IMAGE, edit, roll_out, uids

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

PODS = 2 + 2 * 2 + 4 * 2
CLIQUE_SETS = ("/apis/grove.io/v1alpha1", "podcliquesets")


@pytest.fixture(scope="module")
def dynamo(tmp_path_factory):
    with serve_dynamo(tmp_path_factory.mktemp("grove"), with_grove=True) as server:
        yield server


def spread_over_nodes(graph):
    _, prefill, decode = graph["spec"]["components"]
    decode["minAvailable"] = 2
    for worker in (prefill, decode):
        worker["multinode"] = {"nodeCount": 2}
    prefill["name"] = "PrefillWorkerSet"  # leaves 9 of Grove's 45 characters to the graph


def wait_for_pods(stage, counts):
    """Grove retries on timers, so a quiet second does not prove that it is done."""
    wait_until(lambda: stage.images() == {IMAGE + tag: count for tag, count in counts.items()})


@pytest.fixture
def multinode(graphs):
    graphs.settings["pipelines"][0]["dynamo"] = "grove"
    edit(graphs, "assist.yaml", spread_over_nodes)
    graphs.change("Prefill,", "PrefillWorkerSet,", "rollout.yaml")
    return graphs


@pytest.fixture
def running(multinode, operator):
    multinode.until("Stable")
    wait_until(lambda: len(operator.kubelet.ready_history[-1]) == PODS)
    multinode.players.append(RouteWatcher(operator))
    return multinode


def test_canary_grows_by_whole_gangs_and_replaces_stable(running, operator):
    running.change("1.1.0", "1.2.0", "assist.yaml")
    running.until("WaitingForGate", merges=1)
    wait_for_pods(running, {"1.1.0": PODS, "1.2.0": 1 + 2 + 2 * 2})
    running.until("Stable")
    wait_for_pods(running, {"1.2.0": PODS})
    assert (list(weights(operator)), len(operator.kubelet.started)) == (["1.2.0"], 2 * PODS)

    (graph,) = operator.list(GRAPHS, "dynamographdeployments")
    name = graph["metadata"]["name"]
    assert len(name) == 11
    shortened = clique_set_name(GraphManifest(graph), name)
    wait_until(lambda: [found["metadata"]["name"] for found in operator.list(*CLIQUE_SETS)] == [shortened])
    exporters = dict(list_graph_exporters(graph, name))
    for pod in operator.kubelet.pods.values():
        matching = [
            part for part, exporter in exporters.items() if re.fullmatch(exporter.pod_pattern, pod.name)
        ]
        assert matching == [pod.manifest["metadata"]["labels"]["nvidia.com/dynamo-component"]]
    predicted = exposure_of(graph, WorkloadKey(running.namespace, graph["kind"], name), NO_INJECTION).pods
    unexpected = {
        (label, value)
        for pod in operator.list("/api/v1", "pods")
        for label, value in pod["metadata"]["labels"].items()
        if not any(labels.may_match({"matchLabels": {label: value}}) for labels in predicted)
    }
    assert unexpected == set()


@pytest.mark.parametrize("stable_pods", [1 + 2 + 2 * 2, 2 + 2 * 2], ids=["at half", "without its frontend"])
def test_abort_returns_whole_gangs_and_traffic_to_stable(running, operator, stable_pods):
    running.change("1.1.0", "1.2.0", "assist.yaml")
    running.until("WaitingForGate", merges=2)
    assert weights(operator) == {"1.1.0": 50, "1.2.0": 50}
    if stable_pods < PODS // 2:
        running.until("WaitingForProof", merges=1)
        for _ in range(30):
            running.turn()
            operator.tick()
            if running.images()[f"{IMAGE}1.1.0"] < PODS // 2:
                break
    wait_until(lambda: running.images()[f"{IMAGE}1.1.0"] == stable_pods)
    kept = {uid for uid, pod in operator.kubelet.pods.items() if pod.image.endswith("1.1.0")}
    running.run_command("abort")
    running.until("Aborted")
    wait_for_pods(running, {"1.1.0": PODS})
    assert kept <= uids(operator)
    assert (list(weights(operator)), len(operator.kubelet.ready_history[-1])) == (["1.1.0"], PODS)


def test_gang_with_an_unready_node_gets_no_traffic(running, operator, monkeypatch):
    def can_be_ready(pod):
        return not (pod.image.endswith("1.2.0") and "-decode-1-decode-wkr" in pod.name)

    monkeypatch.setattr(operator.kubelet, "_can_be_ready", can_be_ready)
    stable = uids(operator)
    running.change("1.1.0", "1.2.0", "assist.yaml")
    running.until("WaitingForProof", merges=1)
    wait_until(lambda: len(operator.kubelet.ready_history[-1]) == PODS + 6)
    assert not any(running.turn().state.published.has_traffic for _ in range(3))
    running.run_command("abort")
    running.until("Aborted")
    wait_until(lambda: uids(operator) == stable)


def test_adoption_keeps_every_pod(multinode, operator):
    multinode.ran_before("assist.yaml")
    wait_for_pods(multinode, {"1.1.0": PODS})
    before = uids(operator)
    preview = multinode.typed("adopt", "-o", "json")
    assert (preview.code, [row["CLUSTER"] for row in preview.json["workloads"]]) == (0, ["unchanged"])
    multinode.once()
    assert multinode.typed("adopt", "--take").code == 0
    multinode.until("Stable")
    assert uids(operator) == before
    roll_out(multinode, "1.1.0", "1.2.0")
    wait_for_pods(multinode, {"1.2.0": PODS})
