"""Test that the observer finds the pods that wait for a scheduler, a queue or a quota."""

from datetime import timedelta
from functools import cache, partial
from types import SimpleNamespace

import pytest

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.cluster.client.reader import trim_pod
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.source import AFTER, SimulatedSource
from tests.preview.simulate.support.full_cluster import KINDS, NO_SURGE, SURGE_ONE, gpu_source, play, prepare

pytestmark = pytest.mark.slow

GPU = "requests.nvidia.com/gpu"
WORKERS = {"serving": 1, "graph": 2}
both_kinds = pytest.mark.parametrize("kind", KINDS)


@cache
def full_cluster(kind):
    simulation = prepare(gpu_source(kind, SURGE_ONE), 0)
    next(
        snapshot
        for snapshot in simulation.snapshots()
        if len(snapshot.pending_gpus) == WORKERS[kind]
        and snapshot.state.candidate
        and snapshot.is_workload_applied
    )
    return simulation.world


def observe(world, change=lambda pod: pod, **readable):
    """Observe with each pending pod changed or dropped. Optional kinds are forbidden unless given."""
    api = ApiView(world)

    def listed(version, name, namespace, labels):
        if name in readable:
            return tuple(readable[name])
        if name in ("ResourceQuota", "Deployment", "Event", "Workload"):
            raise NotReadable("forbidden")
        found = api.listed(version, name, namespace, labels)
        if name == "Pod":
            found = [change(pod) if pod["status"]["phase"] == "Pending" else pod for pod in found]
        return tuple(trim_pod(value) if name == "Pod" else value for value in found if value)

    observer = ClusterObserver(lambda: SimpleNamespace(live=api.live, said=api.said, listed=listed))
    published = world.location.published_state(world.branch.head)
    waits = observer.observation(world.location, published, world.now).capacity_waits
    assert not observer.failures
    return waits


def candidate_wait(kind, *change, **readable):
    world = full_cluster(kind)
    waits = observe(world, *change, **readable)
    assert world.snapshot.state.stable not in waits
    return waits.get(world.snapshot.state.candidate)


def quota(resource, hard, **spec):
    status = {"hard": {resource: hard}, "used": {resource: "8"}}
    return {"metadata": {"name": "team"}, "spec": spec, "status": status}


@both_kinds
def test_unschedulable_pods_wait_with_the_schedulers_message(kind):
    wait = candidate_wait(kind)
    assert (wait.pods, wait.gpus, wait.starting_pods) == (WORKERS[kind], WORKERS[kind], 0)
    assert "Insufficient nvidia.com/gpu" in wait.message
    assert wait.since


@both_kinds
@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"schedulingGates": [{"name": "kueue"}]}, "held by the scheduling gate kueue"),
        ({"schedulerName": "volcano"}, "not yet placed by the scheduler volcano"),
        ({"schedulerName": "volcano", "nodeName": "a"}, None),
        ({"schedulerName": "default-scheduler"}, None),
    ],
)
def test_queued_pods_wait_without_a_condition(kind, spec, message):
    wait = candidate_wait(
        kind, lambda pod: pod | {"spec": pod["spec"] | spec, "status": {"phase": "Pending"}}
    )
    assert (wait and wait.message) == message


@both_kinds
@pytest.mark.parametrize("resource", [GPU, "pods"])
def test_missing_pods_wait_for_a_full_quota(kind, resource):
    wait = candidate_wait(kind, lambda _: None, ResourceQuota=[quota(resource, "8")])
    assert wait.gpus == WORKERS[kind]
    assert wait.message == f"exceeded quota: team, used: {resource}=8, limited: {resource}=8"


@both_kinds
def test_unreadable_or_unrelated_quota_is_not_blamed_at_once(kind):
    quotas = [quota(GPU, "9"), quota("secrets", "1"), quota(GPU, "8", scopes=["Terminating"])]
    assert candidate_wait(kind, lambda _: None, ResourceQuota=quotas) is None
    assert candidate_wait(kind, lambda _: None) is None


@both_kinds
def test_pods_that_stay_missing_wait_if_a_quota_cannot_be_ruled_out(kind, monkeypatch):
    world = full_cluster(kind)
    monkeypatch.setattr(world, "now", world.now + timedelta(minutes=6))
    assert "may not list resourcequotas" in candidate_wait(kind, lambda _: None).message
    assert candidate_wait(kind, lambda _: None, ResourceQuota=[]) is None


def refused_deployments(world):
    refused = []
    observe(world, refused.append)
    failure = {"type": "ReplicaFailure", "status": "True", "message": "forbidden: exceeded quota: team"}
    return [{"spec": {"template": pod}, "status": {"conditions": [failure]}} for pod in refused]


def test_deployment_reports_a_quota_that_cannot_be_read():
    deployment = refused_deployments(full_cluster("graph"))[0]
    wait = candidate_wait("graph", lambda _: None, Deployment=[deployment])
    assert (wait.pods, wait.gpus, wait.message) == (1, 1, "forbidden: exceeded quota: team")


@both_kinds
def test_healthy_candidate_keeps_its_weight_without_surge(kind):
    snapshots = play(prepare(gpu_source(kind, NO_SURGE), 0))
    final = snapshots[-1].state
    shares = [snapshot.traffic_split.plain.get(final.stable, 0) for snapshot in snapshots]
    assert (shares[0], shares[-1], final.candidate) == (0, 1, None)
    assert shares == sorted(shares)


def unscheduled(pod, message, reason="Unschedulable"):
    condition = {"type": "PodScheduled", "status": "False", "reason": reason, "message": message}
    metadata = pod["metadata"] | {"annotations": {"scheduling.k8s.io/group-name": "chat-0"}}
    return pod | {"metadata": metadata, "status": {"phase": "Pending", "conditions": [condition]}}


def gated(pod, gate="grove.io/podgang-pending-creation"):
    spec = pod["spec"] | {"schedulingGates": [{"name": gate}]}
    return pod | {"metadata": pod["metadata"] | {"uid": "gated"}, "spec": spec}


def test_volcanos_queue_is_quoted_from_the_event_of_the_pod_group():
    gang = "pod group is not ready, 1 Pending, 1 minAvailable; Pending: 1 Unschedulable"
    queued = partial(unscheduled, message=gang)
    event = {
        "involvedObject": {"kind": "PodGroup", "name": "chat-0"},
        "type": "Normal",
        "reason": "Unschedulable",
        "message": "queue resource quota insufficient: insufficient nvidia.com/gpu",
        "lastTimestamp": "2100-01-01T00:00:00Z",
    }
    unrelated = [
        event | {"type": "Warning"},
        event | {"lastTimestamp": "1999-01-01T00:00:00Z"},
        event | {"involvedObject": {"kind": "PodGroup", "name": "code-0"}},
    ]
    assert candidate_wait("serving", queued, Event=[event]).message == event["message"]
    assert candidate_wait("serving", queued, Event=unrelated).message == gang
    assert candidate_wait("serving", queued).message == gang


@pytest.mark.parametrize(("owner", "words"), [("gated", "1 more needed"), ("other", "the scheduling gate")])
def test_kueue_is_quoted_from_the_pods_workload(owner, words):
    condition = {"type": "QuotaReserved", "status": "False", "message": "insufficient quota, 1 more needed"}
    workload = {"metadata": {"ownerReferences": [{"uid": owner}]}, "status": {"conditions": [condition]}}
    wait = candidate_wait("serving", partial(gated, gate="kueue.x-k8s.io/admission"), Workload=[workload])
    assert words in wait.message


@pytest.mark.parametrize(
    "hold", [gated, partial(unscheduled, message="can be assigned", reason="Schedulable")]
)
@pytest.mark.parametrize("held", ["prefill", "decode"])
def test_gang_is_explained_by_the_pod_that_does_not_fit(hold, held):
    wait = candidate_wait("graph", lambda pod: hold(pod) if held in pod["metadata"]["name"].lower() else pod)
    assert (wait.gpus, "Insufficient nvidia.com/gpu" in wait.message) == (2, True)


@pytest.mark.parametrize(("operator", "applies"), [("In", False), ("NotIn", True)])
def test_quota_counts_only_its_priority_classes(operator, applies):
    rule = {"scopeName": "PriorityClass", "operator": operator, "values": ["batch"]}
    scoped = quota(GPU, "8", scopeSelector={"matchExpressions": [rule]})
    assert bool(candidate_wait("serving", lambda _: None, ResourceQuota=[scoped])) is applies


def assert_only_wait(world, revision, **readable):
    """The wait is the same whether the scheduler or a quota causes it."""
    pending = len(world.snapshot.pending_gpus)
    for waits in (
        observe(world),
        observe(world, lambda _: None, ResourceQuota=[quota(GPU, "8")], **readable),
    ):
        assert {name: wait.pods for name, wait in waits.items()} == {revision: pending}


@both_kinds
def test_stable_waits_for_the_gpus_of_an_aborted_candidate(kind):
    simulation = prepare(gpu_source(kind, NO_SURGE), 0)
    snapshots = simulation.snapshots()
    next(snapshot for snapshot in snapshots if len(snapshot.traffic_split.plain) == 2)
    assert simulation.actors._ordered(Command.ABORT)
    simulation.world.step("command", "abort")
    waiting = next(snapshot for snapshot in snapshots if len(snapshot.pending_gpus) == WORKERS[kind])
    assert_only_wait(simulation.world, waiting.state.stable)


@both_kinds
def test_update_in_place_waits_if_it_needs_more_gpus(kind):
    source = gpu_source(kind, replicas=1)
    larger = source.manifests[AFTER].replace(b"gpu: 1", b"gpu: 4")
    simulation = prepare(SimulatedSource({**source.manifests, AFTER: larger}, source.file_names, {}), 0)
    waiting = next(
        snapshot
        for snapshot in simulation.snapshots()
        if len(snapshot.pending_gpus) == WORKERS[kind] and snapshot.state.candidate
    )
    deployments = refused_deployments(simulation.world) if kind == "graph" else []
    assert_only_wait(simulation.world, waiting.state.candidate, Deployment=deployments)


def test_a_pod_that_is_stuck_terminating_promises_no_room():
    simulation = prepare(gpu_source("serving", NO_SURGE), 0)
    world = simulation.world
    next(found for found in simulation.snapshots() if found.pending_gpus and found.state.candidate)
    candidate = world.snapshot.state.candidate
    assert observe(world)[candidate].stopping_pods == 1
    world.now += timedelta(minutes=10)
    assert observe(world)[candidate].stopping_pods == 0
