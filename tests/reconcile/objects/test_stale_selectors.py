"""Policies, budgets and monitors that a rollout leaves behind are named, and network policies hold it."""

import json

import pytest
import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command
from tests.cli.shell import run
from tests.cli.support.router_policies import CONTRACT_ONE_POLICY
from tests.planner.support.router_only import NEW, OLD, graph
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.selectors import (
    BY_NAME,
    HELD,
    IN_PLACE,
    NAME,
    allow,
    commit,
    files,
    gate_text,
    manifest,
    merge_gates,
    offer,
    sizes,
    workload,
    write,
)
from tests.reconcile.support.world import codes

WARNED = "GRAPH_RENAMED"
BY_APP = {"matchLabels": {"app": "chat"}}


def egress(*selectors, to="serving"):
    scope = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": to}}} if to else {}
    peers = [{"podSelector": selector, **scope} for selector in selectors]
    return manifest("NetworkPolicy", "edge", podSelector={}, egress=[{"to": peers}])


def expression(operator, *values):
    return {"matchExpressions": [{"key": NAME, "operator": operator, "values": list(values)}]}


def warnings_of(*words):
    """Return the message of each selector warning in a command's JSON, by code."""
    found = {}

    def collect(value):
        if value.get("code") in (HELD, WARNED, "SELECTS_NEW_PODS_ONLY", "EDIT_DEFERRED"):
            found[value["code"]] = value["message"]

    json.loads(run(*words, "-o", "json").out, object_hook=collect)
    return found


CILIUM_PEER = {"matchLabels": {f"k8s:{NAME}": "chat", "k8s:io.kubernetes.pod.namespace": "serving"}}


@pytest.mark.parametrize(
    ("selecting", "expected"),
    [
        (allow(BY_NAME), [HELD]),
        (allow(expression("In", "chat", "coder")), [HELD]),
        (allow(expression("Exists")), []),
        (allow(BY_APP), []),
        (allow({}), []),
        (allow({"matchLabels": [1], "matchExpressions": ["x", {"key": 1}]}), []),
        (manifest("NetworkPolicy", podSelector=BY_NAME), [WARNED]),
        (manifest("NetworkPolicy", podSelector=expression("NotIn", "chat")), [HELD]),
        (egress(BY_NAME), [HELD]),
        (egress(BY_NAME, BY_APP), []),
        (egress(BY_NAME, to="staging"), []),
        (egress(BY_NAME, to=None), []),
        (
            manifest(
                "CiliumNetworkPolicy", "edge", endpointSelector={}, egress=[{"toEndpoints": [CILIUM_PEER]}]
            ),
            [HELD],
        ),
        (manifest("AuthorizationPolicy", selector=BY_NAME, rules=[{}]), [HELD]),
        (manifest("Sidecar", workloadSelector={"labels": {NAME: "chat"}}), [WARNED]),
        (manifest("Profiler", targetSelector=BY_NAME), [WARNED]),
        (manifest("Profiler", nodeSelector=BY_NAME), []),
        (manifest("PodDisruptionBudget", selector=BY_NAME), [WARNED]),
        (manifest("PodMonitor", "ops", selector=BY_NAME), []),
        (manifest("PodMonitor", "ops", selector=BY_NAME, namespaceSelector={}), []),
        (manifest("PodMonitor", "ops", selector=BY_NAME, namespaceSelector={"any": True}), [WARNED]),
        (
            manifest("PodMonitor", "ops", selector=BY_NAME, namespaceSelector={"matchNames": ["serving"]}),
            [WARNED],
        ),
    ],
)
def test_validate_and_diff_name_the_selectors_that_a_rename_breaks(tmp_path, selecting, expected):
    old, new = (write(tmp_path / tag, files(workload(f"engine:{tag}"), selecting)) for tag in "12")
    assert list(warnings_of("validate", new)) == list(warnings_of("diff", old, new)) == expected


def test_suggested_label_selects_no_other_workload(tmp_path):
    contents = files(workload("engine:1", "{app: llm, model: chat}"), allow(BY_NAME))
    folder = write(
        tmp_path / "specs", {**contents, "coder.yaml": workload("engine:1", "{app: llm}", "coder")}
    )
    assert warnings_of("validate", folder)[HELD].endswith(
        f"In spec.podSelector, replace {NAME}=chat with model=chat"
    )


def test_anti_affinity_of_the_workload_itself_is_named(tmp_path):
    spec = yaml.safe_load(workload("engine:1"))
    terms = [{"labelSelector": BY_NAME, "topologyKey": "kubernetes.io/hostname"}]
    pod = spec["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]
    pod["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    assert "podAntiAffinity" in warnings_of("validate", write(tmp_path / "specs", files(emit(spec))))[WARNED]


@pytest.mark.parametrize(("selected", "expected"), [("chat", HELD), ("bot", "EDIT_DEFERRED")])
def test_diff_warns_whether_or_not_a_policy_follows_a_changed_label(tmp_path, selected, expected):
    old = write(tmp_path / "old", files(workload("engine:1"), allow(BY_APP), IN_PLACE))
    edited = allow({"matchLabels": {"app": selected}})
    new = write(tmp_path / "new", files(workload("engine:1", "{app: bot}"), edited, IN_PLACE))
    assert list(warnings_of("diff", old, new)) == [expected]


@pytest.mark.slow
def test_unlabelled_pods_roll_out_with_a_copy_of_the_policy_and_every_gate_names_the_budget(world):
    budget = emit(manifest("PodDisruptionBudget", selector=BY_NAME))
    commit(world, {**files(workload("engine:1", "{}"), allow(BY_NAME)), "budget.yaml": budget})
    (report,) = commit(world, {"chat.yaml": workload("engine:2", "{}")}).workloads
    assert world.gates() == []
    assert "add a copy of NetworkPolicy llm" in report.closed

    commit(world, {"chat.yaml": workload("engine:2"), "copy.yaml": emit(allow(BY_APP, "copy", port=9090))})
    assert world.gates() == []
    commit(world, {"copy.yaml": emit(allow(BY_APP, "copy"))})
    for _ in range(2):
        assert f"PodDisruptionBudget llm selects {NAME}=chat" in gate_text(world)
        merge_gates(world, 1)
    merge_gates(world)
    assert sizes(world) == {"engine:2": 2}


@pytest.mark.slow
def test_policy_that_arrives_later_in_another_namespace_closes_the_gate_but_not_the_abort(world):
    offer(world)
    merge_gates(world, 1)
    for content in (emit(egress(BY_NAME)), "kind: ["):
        commit(world, {"llm.yaml": content})
        assert world.gates() == []
    world.poll(Command.ABORT)
    world.settle()
    merge_gates(world)
    assert sizes(world) == {"engine:1": 2}


@pytest.mark.slow
def test_fix_counts_once_the_cluster_has_it(tmp_path):
    world = ObservedWorld(tmp_path)
    world.cluster.write("networkpolicies", allow(BY_NAME))
    assert (HELD in codes(offer(world, allow(BY_APP))), world.gates()) == (True, [])
    world.cluster.write("networkpolicies", allow(BY_APP))
    world.settle()
    assert len(world.gates()) == 1


@pytest.mark.slow
def test_policy_that_keeps_the_shared_workers_but_loses_the_new_frontend_holds(world):
    world.workload = WorkloadKey("serving", "DynamoGraphDeployment", "chat")
    by_graph = emit(allow({"matchLabels": {"nvidia.com/dynamo-graph-deployment-name": "chat"}}))
    commit(world, {"policy.yaml": CONTRACT_ONE_POLICY, "chat.yaml": emit(graph(OLD)), "llm.yaml": by_graph})
    merge_gates(world)
    assert (HELD in codes(commit(world, {"chat.yaml": emit(graph(NEW))})), world.gates()) == (True, [])
