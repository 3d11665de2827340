"""A return in place ends, and keeps serving, although one of the candidate's groups stays down."""

from dataclasses import replace
from datetime import timedelta
from functools import cache

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.actors.pod_faults import PodFaults
from gitops_rollout.preview.simulate.cluster.model_loading import ModelLoading
from gitops_rollout.preview.simulate.cluster.scheduler import GpuReplica
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.source import THIRD
from tests.preview.simulate.support.abort_sweep import moments_of_rollout
from tests.preview.simulate.support.policies import OBSERVED
from tests.preview.simulate.support.role_runs import ALONE, role_source
from tests.preview.simulate.support.runs import serving_source
from tests.preview.simulate.support.state_explorer import fork

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def pods_never_heal(monkeypatch):
    monkeypatch.setattr(PodFaults, "act", lambda _: "")


@cache
def moments(replicas, by_role):
    if by_role:  # earlier versions do not roll roles back
        return moments_of_rollout(role_source(ALONE, ("decode",), 1, OBSERVED, Kthena.V1_1))
    return moments_of_rollout(serving_source("observed", replicas, kthena=Kthena.V1_1))


def describe_groups(snapshot):
    """Return a letter for each group: S for stable, C for the candidate, in lower case if not ready."""
    letters = {}
    for pod in snapshot.pods:
        letter = "S" if snapshot.revision_of(pod) == snapshot.state.stable else "C"
        letters[pod.place] = letter if pod.ready else letter.lower()
    return "".join(letters[place] for place in sorted(letters))


def break_group(groups, ordinal, *, crashes, by_role=False):
    """Return a simulation in which the groups were as described, until one of them went down for good."""
    worlds = moments(len(groups), by_role)
    world = fork(next(each for each in worlds if describe_groups(each.snapshot) == groups))
    uid = next(pod.uid for pod in world.snapshot.pods if pod.place == ordinal)
    world.controller.set_ready(uid, ready=False)
    world.pods_down |= {uid}
    if crashes:
        world.pod_statuses = {**world.pod_statuses, uid: world.pod_statuses[uid].crash(world.now)}
    world.loading = ModelLoading(timedelta(minutes=5))
    return Simulation(world)


def abort(simulation):
    simulation.world.step("command", simulation.actors._ordered(Command.ABORT))


def commit_fix(simulation):
    simulation.world.source_state = simulation.world.source.state(THIRD)


def await_deadline(simulation):
    """Leave the rollback to the service."""


@pytest.mark.parametrize(
    ("groups", "ordinal", "crashes", "react"),
    [
        ("SSCC", 2, True, commit_fix),
        ("SSCC", 3, False, commit_fix),
        ("SCCC", 1, True, abort),
        ("ScCC", 1, False, await_deadline),
        ("CCCC", 2, False, abort),
        ("cC", 0, True, abort),
        ("cC", 0, False, abort),
        ("cC", 0, False, await_deadline),
    ],
)
def test_only_the_broken_group_is_missing_during_the_return(groups, ordinal, crashes, react):
    assert_return_lacks_one(break_group(groups, ordinal, crashes=crashes), react)


@pytest.mark.parametrize(("instances", "ordinal", "react"), [("SSCC", 2, commit_fix), ("SCCC", 1, abort)])
def test_broken_instance_of_a_role_goes_first(instances, ordinal, react):
    assert_return_lacks_one(break_group(instances, ordinal, crashes=True, by_role=True), react)


def assert_return_lacks_one(simulation, react):
    groups = describe_groups(simulation.world.snapshot)
    stable = simulation.world.snapshot.state.stable
    react(simulation)
    for snapshot in simulation._calm():
        seen = describe_groups(snapshot)
        assert sum(map(str.isupper, seen)) >= len(groups) - 1, seen
        if snapshot.state.candidate is None:
            break
    assert (seen, snapshot.state.stable) == ("S" * len(groups), stable)
    assert simulation.world.monitor.violations == []


@pytest.mark.parametrize(("groups", "ordinal", "react"), [("CC", 1, abort), ("cC", 0, await_deadline)])
def test_last_ready_group_stays_until_the_pod_that_kthena_overlooks_is_deleted(groups, ordinal, react):
    simulation = break_group(groups, ordinal, crashes=False)
    world = simulation.world
    stable = world.snapshot.state.stable
    (uid,) = world.pods_down
    # The readiness of this pod changed long after its start, so it has been ready.
    status = replace(world.pod_statuses[uid], created=world.now - timedelta(minutes=5))
    world.pod_statuses = {**world.pod_statuses, uid: status}
    react(simulation)
    assert {describe_groups(snapshot) for snapshot in simulation._calm()} == {("cC", "Cc")[ordinal]}
    notes = {note.code: note.message for note in world.services[0].last_rendered.plan.notes}
    assert f"`kubectl delete pod -n serving chat-{ordinal}-" in notes["ROLLBACK_STUCK"]

    world.controller.die(uid)
    seen = [describe_groups(snapshot) for snapshot in simulation._calm()]
    assert not any(map(str.islower, seen))
    assert (seen[-1], world.snapshot.state.stable) == ("SS", stable)


def test_pod_that_hangs_in_termination_leaves_no_serving_group_unprotected():
    simulation = break_group("SCCC", 1, crashes=True)
    world = simulation.world
    scaled_away = replace(next(pod for pod in world.snapshot.pods if pod.place == 3), place=4)
    leftover = GpuReplica.from_pods(list(world.controller.members(scaled_away)), world.now)
    world.scheduler.terminating[-1] = replace(leftover, gone_at=world.now + timedelta(days=1))
    abort(simulation)
    replaced = next(snapshot for snapshot in simulation._calm() if describe_groups(snapshot)[1] == "S")
    assert (describe_groups(replaced), replaced.state.partition) == ("SSCC", {"*": 4})
