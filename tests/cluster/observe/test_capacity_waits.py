"""Test that the observer finds the pods that wait for a scheduler, a queue or a quota."""

from functools import cache
from types import SimpleNamespace

import pytest

from gitops_rollout.cluster.client.reader import _trim_pod
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.errors import NotReadable
from gitops_rollout.simulate.cluster.api_view import ApiView
from tests.simulate.support.full_cluster import KINDS, NO_SURGE, SURGE_ONE, gpu_source, play, prepare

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


def candidate_wait(kind, change=lambda pod: pod, **readable):
    """Observe with each pending pod changed or dropped. Quotas and Deployments are forbidden unless given."""
    world = full_cluster(kind)
    api = ApiView(world)

    def listed(version, name, namespace, labels):
        if name in readable:
            return tuple(readable[name])
        if name in ("ResourceQuota", "Deployment"):
            raise NotReadable("forbidden")
        found = api.listed(version, name, namespace, labels)
        if name == "Pod":
            found = [change(pod) if pod["status"]["phase"] == "Pending" else pod for pod in found]
        return tuple(_trim_pod(name, value) for value in found if value)

    observer = ClusterObserver(lambda: SimpleNamespace(live=api.live, said=api.said, listed=listed))
    published = world.location.published_state(world.branch.head)
    waits = observer.observation(world.location, published, world.now).capacity_waits
    assert not observer.failures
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
def test_unreadable_or_unrelated_quota_is_not_blamed(kind):
    quotas = [quota(GPU, "9"), quota("secrets", "1"), quota(GPU, "8", scopes=["Terminating"])]
    assert candidate_wait(kind, lambda _: None, ResourceQuota=quotas) is None
    assert candidate_wait(kind, lambda _: None) is None


def test_deployment_reports_a_quota_that_cannot_be_read():
    refused = []
    candidate_wait("graph", refused.append)
    failure = {"type": "ReplicaFailure", "status": "True", "message": "forbidden: exceeded quota: team"}
    deployment = {"spec": {"template": refused[0]}, "status": {"conditions": [failure]}}
    wait = candidate_wait("graph", lambda _: None, Deployment=[deployment])
    assert (wait.pods, wait.gpus, wait.message) == (1, 1, failure["message"])


@both_kinds
def test_healthy_candidate_keeps_its_weight_without_surge(kind):
    snapshots = play(prepare(gpu_source(kind, NO_SURGE), 0))
    final = snapshots[-1].state
    shares = [snapshot.traffic_split.plain.get(final.stable, 0) for snapshot in snapshots]
    assert (shares[0], shares[-1], final.candidate) == (0, 1, None)
    assert shares == sorted(shares)
