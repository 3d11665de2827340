"""A rollout is held while a Service, pool, ModelServer or route reaches only the pods that it removes."""

import pytest
import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.errors import NotReadable, Refused
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cli.shell import run
from tests.cli.support.router_policies import CONTRACT_ONE_POLICY
from tests.planner.support.router_only import NEW, OLD, OTHERS, graph
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.selectors import (
    HELD,
    IN_PLACE,
    NAME,
    PARALLEL,
    commit,
    files,
    gate_text,
    merge_gates,
    offer,
    sizes,
    workload,
    write,
)
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow


def sender(kind, labels, **metadata):
    api_version, spec = {
        "Service": ("v1", {"selector": labels, "ports": [{"port": 80}]}),
        "InferencePool": ("inference.networking.k8s.io/v1", {"selector": {"matchLabels": labels}}),
        "ModelServer": (
            "networking.serving.volcano.sh/v1alpha1",
            {"workloadSelector": {"matchLabels": labels}},
        ),
        "PodDisruptionBudget": ("policy/v1", {"selector": {"matchLabels": labels}}),
    }[kind]
    metadata = {"name": "llm", "namespace": "serving", **metadata}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


def test_model_server_that_selects_the_name_holds_until_it_is_edited(world):
    (report,) = offer(world, sender("ModelServer", {NAME: "chat"})).workloads
    status = status_of(report)
    assert (world.gates(), status.reason) == ([], "Closed")
    assert f"ModelServer llm, which selects {NAME}=chat" in status.message
    assert "such as app=chat" in status.message

    report = commit(world, {"llm.yaml": emit(sender("ModelServer", {"app": "chat"}))})
    assert not {HELD, "GRAPH_RENAMED"} & set(codes(report))
    merge_gates(world)
    assert sizes(world) == {"engine:2": 2}


def test_selector_that_arrives_later_closes_the_gate_and_abort_still_works(world):
    offer(world)
    commit(world, {"llm.yaml": emit(sender("Service", {NAME: "chat"}))})
    assert world.gates() == []
    commit(world, {"llm.yaml": "kind: ["})  # unreadable, so the published Service stays
    assert world.gates() == []
    commit(world, {"llm.yaml": None})
    merge_gates(world, 2)
    assert sizes(world) == {"engine:1": 1, "engine:2": 2}

    world.merge()  # `drained`, merged before the service has seen the Service
    commit(world, {"llm.yaml": emit(sender("Service", {NAME: "chat"}))})
    assert (sizes(world), world.gates()) == ({"engine:1": 1, "engine:2": 2}, [])
    world.poll(Command.ABORT)
    world.settle()
    merge_gates(world)
    assert sizes(world) == {"engine:1": 2}


def test_changed_pod_labels_hold_an_in_place_rollout_unless_other_pods_remain(world):
    report = offer(world, sender("InferencePool", {"app": "chat"}), IN_PLACE, "{app: assistant}")
    assert (world.gates(), HELD in codes(report)) == ([], True)
    commit(world, {"spare.yaml": workload("engine:1", name="spare")})
    assert len(world.gates("chat")) == 1


def test_rollback_starts_its_pods_but_does_not_remove_the_selected_ones(world):
    offer(world)
    merge_gates(world)
    (path,) = [path for path in world.tree() if "/chat/capacity/modelserving" in path]
    current = yaml.safe_load(world.read(path))["metadata"]["name"]
    commit(world, {"llm.yaml": emit(sender("Service", {NAME: current}))})
    world.poll(Command(CommandKind.ROLLBACK))
    assert "Service llm selects" in gate_text(world)
    merge_gates(world)
    assert (sizes(world), world.gates()) == ({"engine:1": 2, "engine:2": 2}, [])


def test_immediate_rollback_in_place_is_refused_with_the_selector(world):
    offer(world, spec=IN_PLACE, labels="{app: assistant}")
    merge_gates(world)
    commit(world, {"llm.yaml": emit(sender("Service", {"app": "assistant"}))})
    with pytest.raises(Refused, match="Service llm, which selects app=assistant"):
        world.poll(Command(CommandKind.ROLLBACK, immediate=True))


@pytest.mark.parametrize("proof", ["Manual", "Cluster"])
def test_selector_that_exists_only_in_the_cluster_holds(tmp_path, proof):
    world = ObservedWorld(tmp_path)
    owner = [{"apiVersion": "workload.serving.volcano.sh/v1alpha1", "kind": "ModelServing", "name": "chat"}]
    world.cluster.write("services", sender("Service", {NAME: "chat"}, ownerReferences=owner))
    world.cluster.write("modelservers", sender("ModelServer", {NAME: "chat"}))
    offer(world, spec=PARALLEL.replace("Manual", proof))
    world.sync()
    (report,) = world.settle().workloads
    assert [note.message[:30] for note in report.notes if note.code == HELD] == [
        "ModelServer llm in the cluster"
    ]
    assert world.gates() == []

    world.cluster.reachable = False
    world.settle()
    assert world.gates() == []
    world.cluster.reachable = True
    world.cluster.write("modelservers", sender("ModelServer", {"app": "chat"}))
    world.settle()
    assert len(world.gates()) == 1


def test_kind_that_may_not_be_listed_is_named_in_the_gate(tmp_path):
    world = ObservedWorld(tmp_path)
    listed = world.cluster.listed

    def refuse_model_servers(version, kind, namespace, labels):
        if kind == "ModelServer":
            raise NotReadable("forbidden")
        return listed(version, kind, namespace, labels)

    world.cluster.listed = refuse_model_servers
    assert offer(world).failures == ()
    assert "may not list ModelServer in serving" in gate_text(world)


@pytest.mark.parametrize(
    ("component", "new", "is_held"),
    [("Frontend", (NEW,), True), ("Decode", (NEW,), False), ("Decode", (NEW, OTHERS), True)],
)
def test_new_graph_holds_for_the_components_that_it_replaces(world, component, new, is_held):
    world.workload = WorkloadKey("serving", "DynamoGraphDeployment", "chat")
    labels = {"nvidia.com/dynamo-graph-deployment-name": "chat", "nvidia.com/dynamo-component": component}
    service = emit(sender("Service", labels))
    commit(world, {"policy.yaml": CONTRACT_ONE_POLICY, "chat.yaml": emit(graph(OLD)), "llm.yaml": service})
    merge_gates(world)
    report = commit(world, {"chat.yaml": emit(graph(*new))})
    assert (HELD in codes(report), not world.gates()) == (is_held, is_held)


@pytest.mark.parametrize(
    ("name", "new", "is_held"),
    [("chat", (NEW, OTHERS), True), ("chat", (NEW,), False), ("other", (NEW, OTHERS), False)],
    ids=["new graph", "graph stays", "other graph"],
)
def test_a_relay_holds_the_rename_of_its_graph(world, name, new, is_held):
    world.workload = WorkloadKey("serving", "DynamoGraphDeployment", "chat")
    relay = {
        "apiVersion": "nvidia.com/v1alpha1",
        "kind": "DynamoPoolRelay",
        "metadata": {"name": name, "namespace": "serving"},
        "spec": {"clusterId": "east", "podTemplate": {"spec": {"containers": [{"name": "main"}]}}},
    }
    commit(world, {"policy.yaml": CONTRACT_ONE_POLICY, "chat.yaml": emit(graph(OLD)), "r.yaml": emit(relay)})
    merge_gates(world)
    (report,) = commit(world, {"chat.yaml": emit(graph(*new))}).workloads
    assert ("DynamoPoolRelay chat" in report.closed, not world.gates()) == (is_held, is_held)


def reported_codes(*words):
    result = run(*words)
    return {
        code for code in (HELD, "SELECTS_NEW_PODS_ONLY", "EDIT_DEFERRED") if code in result.out + result.err
    }


@pytest.mark.parametrize(
    ("kind", "labels", "expected"),
    [
        ("ModelServer", {NAME: "chat"}, {HELD}),
        ("Service", {"modelserving.volcano.sh/group-name": "chat-0"}, {HELD}),
        ("InferencePool", {"app": "chat", "modelserving.volcano.sh/role": "decode"}, set()),
        ("Service", {NAME: "other"}, set()),
    ],
)
def test_validate_and_diff_name_a_selector_that_parallel_breaks(tmp_path, kind, labels, expected):
    old, new = (write(tmp_path / tag, files(workload(f"engine:{tag}"), sender(kind, labels))) for tag in "12")
    assert reported_codes("validate", new) == reported_codes("diff", old, new) == expected


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ({"app": "chat", "v": "a"}, {"app": "chat", "v": "a"}, {HELD}),
        ({"app": "chat", "v": "a"}, {"app": "chat", "v": "b"}, {"EDIT_DEFERRED"}),
        ({"app": "chat", "v": "a"}, {"app": "chat"}, set()),
    ],
)
def test_diff_compares_selectors_with_changed_pod_labels(tmp_path, before, after, expected):
    old, new = (
        write(
            tmp_path / v,
            files(workload("engine:1", f"{{app: chat, v: {v}}}"), sender("Service", labels), IN_PLACE),
        )
        for v, labels in (("a", before), ("b", after))
    )
    assert reported_codes("diff", old, new) == expected


def test_selector_of_a_revision_hash_or_of_a_renamed_prefill_label_holds(world):
    server = sender("ModelServer", {"app": "chat"})
    server["spec"]["workloadSelector"]["pdGroup"] = {"decodeLabels": {"side": "decode"}}
    pinned = sender("Service", {"app": "chat", "modelserving.volcano.sh/revision": "7d9f55c4"})
    manifest = workload("engine:1", "{app: chat, side: decode}")
    commit(world, {**files(manifest, server, IN_PLACE), "pinned.yaml": emit(pinned)})
    (report,) = commit(world, {"chat.yaml": workload("engine:2", "{app: chat, side: d}")}).workloads
    assert {note.message.partition(",")[0] for note in report.notes if note.code == HELD} == {
        "ModelServer llm selects side=decode",
        "Service llm selects modelserving.volcano.sh/revision=7d9f55c4",
    }


@pytest.mark.parametrize(("labels", "warns"), [({"app": "chat"}, False), ({NAME: "chat"}, True)])
def test_selector_that_takes_no_requests_only_warns_and_only_of_the_name(world, labels, warns):
    report = offer(world, sender("PodDisruptionBudget", labels, name="chat"))
    assert ("GRAPH_RENAMED" in codes(report), len(world.gates())) == (warns, 1)


def test_route_to_a_service_of_the_old_graph_holds(world):
    route = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {"name": "public", "namespace": "serving"},
        "spec": {"defaultBackend": {"service": {"name": "chat-decode", "port": {"number": 8000}}}},
    }
    commit(world, {"policy.yaml": CONTRACT_ONE_POLICY, "chat.yaml": emit(graph(OLD)), "in.yaml": emit(route)})
    merge_gates(world)
    (report,) = commit(world, {"chat.yaml": emit(graph(NEW, OTHERS))}).workloads
    assert "Ingress public, which sends requests to Service chat-decode" in report.closed


@pytest.mark.parametrize("spec", [IN_PLACE, PARALLEL])
def test_abort_warns_of_a_selector_that_reaches_only_the_candidate(world, spec):
    offer(world, spec=spec, labels="{app: chat, v: b}")
    merge_gates(world, 1)
    commit(world, {"llm.yaml": emit(sender("Service", {"v": "b"}))})
    assert "SELECTS_NEW_PODS_ONLY" in codes(world.poll(Command.ABORT))
    world.settle()
    merge_gates(world)
    assert sizes(world) == {"engine:1": 2}


def test_live_pods_show_which_revision_a_selected_hash_means(tmp_path):
    world, label = ObservedWorld(tmp_path), "modelserving.volcano.sh/revision"

    def hashes():
        world.sync()
        return {pod["metadata"]["labels"][label] for pod in world.cluster.listed("", "Pod", "", {})}

    def is_held_by(labels):
        report = commit(world, {"llm.yaml": emit(sender("Service", labels))})
        assert (HELD in codes(report)) == (not world.gates())
        return not world.gates()

    offer(world, spec=IN_PLACE)
    (stable,) = hashes()
    assert not is_held_by({"app": "chat", label: "long-gone"})
    merge_gates(world, 1)
    (candidate,) = hashes() - {stable}
    assert is_held_by({label: stable})
    assert not is_held_by({"app": "chat", label: candidate})


def test_withheld_shutdown_is_offered_again_after_the_fix(world):
    offer(world)
    merge_gates(world, 2)
    world.merge()
    commit(world, {"llm.yaml": emit(sender("Service", {NAME: "chat"}))})
    commit(world, {"llm.yaml": emit(sender("Service", {"app": "chat"}))})
    merge_gates(world)
    assert sizes(world) == {"engine:2": 2}


@pytest.mark.parametrize(("image", "is_held"), [("engine:2", True), ("engine:1", False)])
def test_selector_of_the_worker_hash_holds_if_workers_change(world, image, is_held):
    def manifest(router, worker):
        services = {
            name: {"componentType": role, "extraPodSpec": {"mainContainer": {"image": used}}}
            for name, role, used in (("Frontend", "frontend", router), ("Decode", "worker", worker))
        }
        metadata = {"name": "chat", "namespace": "serving"}
        head = {"apiVersion": "nvidia.com/v1alpha1", "kind": "DynamoGraphDeployment", "metadata": metadata}
        return emit({**head, "spec": {"services": services}})

    labels = {"nvidia.com/dynamo-component": "Decode", "nvidia.com/dynamo-worker-hash": "5c1f09ab"}
    commit(
        world, {"chat.yaml": manifest("router:1", "engine:1"), "llm.yaml": emit(sender("Service", labels))}
    )
    report = commit(world, {"chat.yaml": manifest("router:2", image)})
    assert report.workloads[0].state.offered
    assert (HELD in codes(report)) == is_held
