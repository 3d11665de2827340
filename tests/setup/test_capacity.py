"""`init` proposes the capacity that fits the spare GPUs."""

import json
import os
import subprocess
import sys
from contextlib import ExitStack, suppress

import pytest
import yaml

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cluster.observe.room.free_gpus import FreeGpus
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.workloads.registry import kind_of
from tests.cli.shell import run
from tests.cluster.support.installation import service_account_token
from tests.setup.cluster import create
from tests.setup.cluster import namespace as namespace  # noqa: PLC0414  # a fixture
from tests.source.capacity_specs import ENGINE, KINDS, NO_SURGE, on_nodes, workload

pytestmark = pytest.mark.slow

ROUTE = ("--gateway", "edge", "--gateway-implementation", "istio")
GPU = "nvidia.com/gpu"
TWO_GPUS = [{**ENGINE, "resources": {"limits": {GPU: 2}}}]
TAINT = {"key": "team", "value": "a", "effect": "NoSchedule"}


@pytest.mark.parametrize("kind", KINDS)
def test_each_run_fits_the_stated_gpus(user, kind):
    user.has({"specs/chat.yaml": yaml.dump(workload(kind, 7, containers=TWO_GPUS))})
    for spare, capacity in ((99, None), (0, NO_SURGE), (1, NO_SURGE), (5, {"maxSurge": 2})):
        (proposed,) = user.init(*ROUTE, "--spare-gpus", str(spare))["workloads"]
        assert (user.policy(proposed).get("capacity"), len(proposed["steps"])) == (capacity, 3)
        assert proposed["surgeGpus"] <= spare
        warnings = user("validate", "specs", "-o", "json").json["warnings"]
        # Without a cluster the proof is Manual, which cannot see whether a limited surge finds room.
        codes = [warning["code"] for warning in warnings if "capacity" in str(warning)]
        assert codes == (["ROOM_UNSEEN"] if capacity else [])


def single_replica_that_surges(kind):
    """Return a manifest whose own strategy starts the new replica first. Kthena's default does not."""
    value = workload(kind, 1)
    if kind == "ModelServing":
        limits = {"maxSurge": 1, "maxUnavailable": 0}
        value["spec"]["rolloutStrategy"] = {
            "type": "ServingGroupRollingUpdate",
            "rollingUpdateConfiguration": limits,
        }
    return yaml.dump(value)


def test_single_replica_stops_first_if_its_own_strategy_does(user):
    user.has({"specs/chat.yaml": yaml.dump(workload("ModelServing", 1))})
    assert "stops first, with downtime" in user("init", *ROUTE, "--spare-gpus", "0", "--dry-run").out
    (proposed,) = user.init(*ROUTE, "--spare-gpus", "0", "--no-accept-downtime")["workloads"]
    assert (proposed["lacksRoom"], user.policy(proposed)["capacity"]) == (True, {})


@pytest.mark.parametrize("kind", KINDS)
def test_downtime_is_only_suggested_without_consent(user, kind):
    user.has({"specs/chat.yaml": single_replica_that_surges(kind)})
    options = (*ROUTE, "--kthena", "v1.1", "--spare-gpus", "0")
    assert "NO ROOM" in user("init", *options, "--dry-run").out
    (proposed,) = user.init(*options)["workloads"]
    assert "capacity" not in user.policy(proposed)
    assert "capacity: {maxSurge: 0, maxUnavailable: 1, downtime: Accepted}" in str(proposed["notes"])


@pytest.mark.parametrize("kind", KINDS)
def test_accepted_downtime_is_written_only_where_no_gpu_is_spare(user, kind):
    user.has({"specs/chat.yaml": yaml.dump(workload(kind, 1))})
    (proposed,) = user.init(*ROUTE, "--accept-downtime", "--spare-gpus", "9")["workloads"]
    assert user.policy(proposed).get("capacity", {}) == {}
    assert "No downtime" in str(proposed["notes"])

    (proposed,) = user.init("--spare-gpus", "0")["workloads"]
    assert user.policy(proposed)["capacity"] == {**NO_SURGE, "downtime": "Accepted"}
    assert "STEPS" not in str(user("validate", "specs", "-o", "json").json["warnings"])


@pytest.mark.parametrize(("answer", "is_written"), [(b"y\n", True), (b"\n", False)])
def test_terminal_is_asked_about_downtime(user, answer, is_written):
    user.has({"specs/chat.yaml": single_replica_that_surges("DynamoGraphDeployment")})
    keyboard, terminal = os.openpty()
    os.write(keyboard, answer)
    command = [sys.executable, "-m", "gitops_rollout", "init", *ROUTE, "--spare-gpus", "0"]
    with subprocess.Popen(command, stdin=terminal, stdout=terminal), suppress(OSError):
        os.close(terminal)
        while os.read(keyboard, 4096):
            pass
    os.close(keyboard)
    assert ("capacity" in user.written_policy({"file": "specs/chat-rollout.yaml"})) == is_written


def node(gpus, name="gpu-1", **spec):
    metadata = {"name": name, "labels": {"memory": "80"}}
    return {"metadata": metadata, "spec": spec, "status": {"allocatable": {GPU: str(gpus)}}}


def quota(gpus, **spec):
    metadata = {"name": "team", "namespace": "serving"}
    status = {"used": {f"requests.{GPU}": "4"}}
    return {"metadata": metadata, "spec": {"hard": {f"requests.{GPU}": str(gpus)}, **spec}, "status": status}


def pod(phase):
    return {"spec": {"nodeName": "gpu-1", "containers": [ENGINE]}, "status": {"phase": phase}}


@pytest.mark.parametrize(
    ("objects", "placement", "fits"),
    [
        ({"Node": [node(1), node(1, "gpu-2")]}, {}, False),
        ({"Node": [node(2, unschedulable=True)]}, {}, False),
        ({"Node": [node(2, taints=[TAINT])]}, {}, False),
        ({"Node": [node(2, taints=[TAINT])]}, {"tolerations": [TAINT]}, True),
        ({}, {"nodeSelector": {"memory": "40"}}, False),
        ({}, on_nodes("Gt", "memory", "40"), True),
        ({}, on_nodes("NotIn", "memory", "80"), False),
        ({"Pod": [pod("Running")]}, {}, False),
        ({"Pod": [pod("Succeeded")]}, {}, True),
        ({"ResourceQuota": [quota(6)]}, {}, True),
        ({"ResourceQuota": [quota(0)], "Node": []}, {}, False),
        ({"ResourceQuota": [quota(5)]}, {}, False),
        ({"ResourceQuota": [quota(5, scopes=["Terminating"])]}, {}, True),
    ],
)
def test_a_replica_needs_one_usable_node_and_quota(objects, placement, fits):
    value = workload("ModelServing", 2, containers=TWO_GPUS, **placement)
    spec = kind_of(value).check(value, "serving").spec
    cluster = ClusterFacts(optional={"Node": [node(2)], "Pod": [], **objects})
    assert FreeGpus(cluster.optional, spec).fits({WHOLE: 1}) is fits


def node_pool(limit, **template):
    spec = {"limits": {GPU: limit}, "template": template}
    return {"metadata": {"name": "gpu"}, "spec": spec, "status": {"resources": {GPU: "2"}}}


def node_group(most):
    status = f"nodeGroups:\n- name: eks-gpu-1234\n  health: {{cloudProviderTarget: 1, maxSize: {most}}}"
    return {"data": {"status": status}}


@pytest.mark.parametrize(
    ("objects", "replicas", "words"),
    [
        ({"NodePool": [node_pool(6)]}, 2, "Karpenter's NodePool gpu may add 4 GPUs"),
        ({"NodePool": [node_pool(3)]}, 0, "0 free GPUs"),
        ({"NodePool": [node_pool(6, spec={"taints": [TAINT]})]}, 0, "0 free GPUs"),
        ({"NodePool": [node_pool(6)], "Node": []}, 2, "may add 4 GPUs"),
        ({"NodePool": [node_pool(6)], "ResourceQuota": [quota(6)]}, 1, "2 GPUs left in ResourceQuota team"),
        ({"ConfigMap": [node_group(4)]}, 3, "node group eks-gpu-1234 may add 6 GPUs"),
        ({"ConfigMap": [node_group(1)]}, 0, "0 free GPUs"),
        (
            {
                "NodePool": [node_pool(64)],
                "Queue": [
                    {
                        "metadata": {"name": "default"},
                        "spec": {"capability": {GPU: 4}},
                        "status": {"allocated": {GPU: 2}},
                    }
                ],
            },
            1,
            "2 GPUs left in the Volcano queue default",
        ),
    ],
)
def test_node_autoscaler_adds_room_within_its_limits_and_the_queues(objects, replicas, words):
    value = workload("ModelServing", 2, containers=TWO_GPUS)
    full = node(2)
    full["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "gpu"
    cluster = ClusterFacts(optional={"Node": [full], "Pod": [pod("Running")] * 2, **objects})
    free = FreeGpus(cluster.optional, kind_of(value).check(value, "serving").spec)
    assert (free.fits({WHOLE: replicas}), free.fits({WHOLE: replicas + 1})) == (True, False)
    assert words in free.describe()


@pytest.mark.parametrize(("selector", "is_named"), [("80", True), ("40", False)])
def test_pods_that_are_pending_for_the_same_gpus_are_mentioned(selector, is_named):
    value = workload("ModelServing", 2)
    pending = {"spec": {"containers": [ENGINE], "nodeSelector": {"memory": selector}}}
    cluster = ClusterFacts(optional={"Node": [node(1)], "Pod": [pod("Running"), pending]})
    note = FreeGpus(cluster.optional, kind_of(value).check(value, "serving").spec).describe_rivals()
    assert ("1 other pod" in note and "`guarantee`" in note) is is_named


def test_free_gpus_are_read_from_the_cluster(server, user, namespace):
    value = workload("ModelServing", 4, nodeName=namespace, tolerations=[{"operator": "Exists"}])
    manifest = yaml.dump(value).replace("namespace: serving", f"namespace: {namespace}")
    create(server, namespace, manifest)
    user.has({"specs/chat.yaml": manifest})
    other = {"metadata": {"name": namespace}, "spec": {"nodeName": namespace, "containers": TWO_GPUS}}
    with ExitStack() as stack:
        for path, body in (("nodes", node(3, namespace)), (f"namespaces/{namespace}/pods", other)):
            assert server.ask("POST", f"/api/v1/{path}", body).status == 201
            stack.callback(server.ask, "DELETE", f"/api/v1/{path}/{namespace}?gracePeriodSeconds=0")
        (proposed,) = user.init(*ROUTE, "--kubeconfig", "../kubeconfig", "--kthena", "v1.0")["workloads"]
    assert user.policy(proposed)["capacity"] == {"maxSurge": 1}
    assert "1 free GPU on 1 usable node" in str(proposed["notes"])
    assert f"fixed to node {namespace}" in str(proposed["notes"])


@pytest.mark.parametrize("readable", [["resourcequotas"], ["nodes"], ["configmaps"]])
def test_only_the_readable_limits_count(server, user, namespace, readable):
    manifest = yaml.dump(workload("ModelServing", 4)).replace("namespace: serving", f"namespace: {namespace}")
    user.has({"specs/chat.yaml": manifest})
    rbac = "rbac.authorization.k8s.io"
    objects = {
        f"/api/v1/namespaces/{namespace}/resourcequotas": quota(5),
        f"/api/v1/namespaces/{namespace}/serviceaccounts": {},
        "/api/v1/nodes": node(8),
        f"/apis/{rbac}/v1/clusterroles": {
            "rules": [{"apiGroups": ["*"], "resources": ["modelservings", *readable], "verbs": ["list"]}]
        },
        f"/apis/{rbac}/v1/clusterrolebindings": {
            "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": namespace},
            "subjects": [{"kind": "ServiceAccount", "name": namespace, "namespace": namespace}],
        },
    }
    with ExitStack() as stack:
        for path, body in objects.items():
            assert server.ask("POST", path, body | {"metadata": {"name": namespace}}).status == 201
            stack.callback(server.ask, "DELETE", f"{path}/{namespace}")
        kubeconfig = server.kubeconfig(service_account_token(server, namespace, namespace))
        (user.folder / "kubeconfig").write_text(json.dumps(kubeconfig))
        proposal = user.init(*ROUTE, "--kubeconfig", "../kubeconfig", "--context", "test")
    is_known = "resourcequotas" in readable  # nodes alone do not show which GPUs are in use
    assert proposal["workloads"][0]["capacity"] == ({"maxSurge": 1} if is_known else NO_SURGE)
    assert ("no node or quota that may be read" in str(proposal["workloads"][0]["notes"])) is not is_known


@pytest.mark.parametrize("kind", KINDS)
def test_recreate_is_refused_for_a_custom_resource(user, kind):
    value = workload(kind, 1)
    metadata = value["metadata"]
    spec = {"workload": f"{value['kind']}/{metadata['name']}", "strategy": "Recreate"}
    policy = {"apiVersion": "gitops-rollout.io/v1alpha1", "kind": "RevisionRollout", "metadata": metadata}
    user.has({"specs/chat.yaml": yaml.dump_all([value, policy | {"spec": spec}])})
    (problem,) = run("validate", "specs", "-o", "json").json["errors"]
    assert "does not include Recreate" in problem["message"]
