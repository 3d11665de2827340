"""Waits for room and slow starts of a ModelServing, from the files that a user writes."""

from datetime import timedelta
from functools import cache

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.full_cluster import NO_SURGE, play
from tests.preview.simulate.support.graph_runs import CLUSTER
from tests.preview.simulate.support.policies import PARALLEL, PARALLEL_ROUTED, ROUTED
from tests.preview.simulate.support.runs import workload

pytestmark = pytest.mark.slow

POLICIES = {
    "in place": ROUTED,
    "unrouted": f"{PARALLEL}  capacity: {NO_SURGE}\n",
    "routed": f"{PARALLEL_ROUTED}  capacity: {NO_SURGE}\n",
}
TWO_HOURS = "startupProbe: {tcpSocket: {port: 80}, failureThreshold: 720},"


def simulation(policy, container="", new_gpus=1, spare_gpus=None, minutes=70, *, replicas=4):
    manifests = {}
    for state, image, gpus in ((BEFORE, "a", 1), (AFTER, "b", new_gpus)):
        fields = f"name: main, resources: {{limits: {{nvidia.com/gpu: {gpus}}}}}, {container}"
        manifests[state] = workload(image, replicas).replace(b"name: main,", fields.encode())
    paths = dict.fromkeys(manifests, "workload.yaml")
    source = SimulatedSource(manifests, paths, {"policy.yaml": policy.encode()}, Kthena.V1_1)
    return prepare_simulation(source, Faults(), spare_gpus=spare_gpus, load_time=timedelta(minutes=minutes))


@pytest.mark.parametrize(
    ("container", "timeouts", "finishes"),
    [(TWO_HOURS, "{drain: 10m}", True), (TWO_HOURS, "{progress: 1h}", False), ("", "{drain: 10m}", False)],
)
def test_a_startup_probe_extends_only_a_deadline_that_is_not_written(container, timeouts, finishes):
    state = play(simulation(f"{PARALLEL_ROUTED}{CLUSTER}  timeouts: {timeouts}\n", container))[-1].state
    assert (bool(state.stables), state.rejected is None) == (finishes, finishes)


def test_an_abort_without_a_cluster_allows_for_the_startup_probe():
    run = simulation(PARALLEL_ROUTED, TWO_HOURS)
    snapshots = play(run, abort_at=100)
    assert not any(snapshot.ledger.forced_by_deadline for snapshot in snapshots)
    assert (snapshots[-1].state.candidate, run.world.monitor.violations) == (None, [])


@cache
def outgrow_the_cluster(policy, spare_gpus, replicas):
    """Add GPUs only once the rollout is postponed and all replicas serve. Return the violated invariants."""
    run = simulation(
        POLICIES[policy] + CLUSTER, new_gpus=2, spare_gpus=spare_gpus, minutes=10, replicas=replicas
    )
    run.world.may_list_nodes = False  # otherwise no pod would stop
    recovered = False
    for snapshot in run.snapshots():
        is_postponed = snapshot.state is not None and snapshot.state.is_postponed
        if is_postponed and not recovered and sum(pod.ready for pod in snapshot.pods) == replicas:
            recovered = True
            run.pool.free += replicas
        assert not snapshot.ledger.forced_by_deadline
    assert (recovered, bool(snapshot.state.stables)) == (True, True)
    return {violation.invariant.id for violation in run.world.monitor.violations}


@pytest.mark.parametrize("spare_gpus", [0, 1])
@pytest.mark.parametrize("policy", POLICIES)
def test_full_capacity_returns_while_a_larger_revision_waits(policy, spare_gpus):
    assert not outgrow_the_cluster(policy, spare_gpus, 4)


@pytest.mark.parametrize("policy", POLICIES)
def test_no_pod_stops_for_a_larger_revision_that_is_seen_not_to_fit(policy):
    run = simulation(POLICIES[policy] + CLUSTER, new_gpus=2, spare_gpus=0, minutes=10)
    play(run)
    assert (run.world.meter.lowest, run.world.snapshot.state.candidate) == (1, None)


@pytest.mark.parametrize("replicas", [3, 4])
def test_a_late_return_in_place_sends_no_traffic_to_a_pending_replica(replicas):
    assert "requests-find-pods" not in outgrow_the_cluster("in place", replicas - 2, replicas)


def test_a_late_return_in_place_keeps_its_capacity():
    assert not outgrow_the_cluster("in place", 2, 4)
