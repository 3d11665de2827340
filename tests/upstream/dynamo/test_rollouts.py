"""Rollouts of example 06 that the pipeline applies itself, on the real operator."""

import pytest

from gitops_rollout.workloads.revisions.release_groups import RELEASE_GROUP_LABEL
from tests.upstream.dynamo.pods import GRAPHS, TYPE_LABEL, RouteWatcher, weights
from tests.upstream.dynamo.rollouts import IMAGE, edit, roll_out, uids, use_whole

pytestmark = pytest.mark.slow


def to_v1alpha1(graph):
    services = {}
    for component in graph["spec"].pop("components"):
        (main,) = component["podTemplate"]["spec"]["containers"]
        worker = {"componentType": "worker", "subComponentType": component["type"]}
        services[component["name"]] = {
            **({"componentType": "frontend"} if component["type"] == "frontend" else worker),
            "replicas": component["replicas"],
            "extraPodSpec": {"mainContainer": {key: main[key] for key in ("image", "args") if key in main}},
        }
    graph["apiVersion"], graph["spec"]["services"] = "nvidia.com/v1alpha1", services


def change_frontend(graph):
    graph["spec"]["components"][0]["podTemplate"]["spec"]["containers"][0]["image"] = f"{IMAGE}1.1.1"


def test_two_rollouts_in_a_row_leave_one_labelled_graph(graphs, operator):
    graphs.until("Stable")
    graphs.players.append(RouteWatcher(operator))
    roll_out(graphs, "1.1.0", "1.2.0")
    roll_out(graphs, "1.2.0", "1.3.0")
    operator.tick()
    assert (graphs.images(), list(weights(operator))) == ({f"{IMAGE}1.3.0": 8}, ["1.3.0"])
    assert (len(operator.list(GRAPHS, "dynamographdeployments")), len(operator.kubelet.started)) == (1, 24)
    labelled = [*operator.list("/api/v1", "pods"), *operator.list(GRAPHS, "dynamocomponentdeployments")]
    assert {value["metadata"]["labels"][RELEASE_GROUP_LABEL] for value in labelled} == {"serving"}


def test_abort_at_half_returns_pods_and_traffic_to_stable(graphs, operator):
    graphs.until("Stable")
    graphs.players.append(RouteWatcher(operator))
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    graphs.until("WaitingForGate", merges=2)
    assert weights(operator) == {"1.1.0": 50, "1.2.0": 50}
    kept = {uid for uid, pod in operator.kubelet.pods.items() if pod.image.endswith("1.1.0")}
    graphs.run_command("abort")
    graphs.until("Aborted")
    assert kept <= uids(operator)
    assert (graphs.images(), list(weights(operator))) == ({f"{IMAGE}1.1.0": 8}, ["1.1.0"])


@pytest.mark.parametrize("version", ["v1beta1", "v1alpha1"])
@pytest.mark.parametrize("strategy", ["Whole", "NewGraph"])
def test_adoption_keeps_every_pod_and_the_next_revision_rolls_out(graphs, operator, strategy, version):
    if strategy == "Whole":
        edit(graphs, "rollout.yaml", use_whole)
    if version == "v1alpha1":
        edit(graphs, "assist.yaml", to_v1alpha1)
    graphs.ran_before("assist.yaml")
    before = uids(operator)
    preview = graphs.typed("adopt", "-o", "json")
    assert (preview.code, [row["CLUSTER"] for row in preview.json["workloads"]]) == (0, ["unchanged"])
    graphs.once()
    taken = graphs.typed("adopt", "--take")
    assert taken.code == 0, taken.out
    graphs.until("Stable")
    assert (uids(operator), len(before)) == (before, 8)

    roll_out(graphs, "1.1.0", "1.2.0")
    operator.tick()
    assert graphs.images() == {f"{IMAGE}1.2.0": 8}


def test_a_new_frontend_and_a_renamed_group_restart_no_worker(graphs, operator):
    edit(graphs, "rollout.yaml", use_whole)
    graphs.until("Stable")
    workers = uids(operator, "prefill", "decode")
    graphs.change("name: serving", "name: inference", "rollout.yaml")
    graphs.until("Stable")
    edit(graphs, "assist.yaml", change_frontend)
    graphs.until("Stable", merges=1)
    assert uids(operator, "prefill", "decode") == workers
    labels = (pod["metadata"]["labels"] for pod in operator.list("/api/v1", "pods"))
    assert {(entry[TYPE_LABEL], entry[RELEASE_GROUP_LABEL]) for entry in labels} == {
        ("frontend", "inference"),
        ("prefill", "serving"),
        ("decode", "serving"),
    }


def test_new_routers_use_the_workers_of_the_old_graph(graphs, operator):
    contract = {"edge": ["router", "worker"], "contract": "frontend-worker/1.1"}
    edit(graphs, "rollout.yaml", lambda policy: policy["spec"].update(compatibility=[contract]))
    graphs.until("Stable")
    graphs.players.append(RouteWatcher(operator))
    workers = uids(operator, "prefill", "decode")
    edit(graphs, "assist.yaml", change_frontend)
    graphs.until("WaitingForGate", merges=0)
    graphs.until("Stable")
    assert uids(operator, "prefill", "decode") == workers
    assert (graphs.images(), list(weights(operator))) == ({f"{IMAGE}1.1.0": 6, f"{IMAGE}1.1.1": 2}, ["1.1.1"])


def test_abort_of_a_whole_graph_whose_workers_never_start(graphs, operator):
    edit(graphs, "rollout.yaml", use_whole)
    graphs.until("Stable")
    operator.kubelet.never_ready.add(f"{IMAGE}1.2.0")
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    graphs.until("WaitingForProof", merges=1)
    assert graphs.turn().state.candidate is not None
    graphs.run_command("abort")
    graphs.until("Aborted")
    operator.tick()
    assert graphs.images() == {f"{IMAGE}1.1.0": 8}
