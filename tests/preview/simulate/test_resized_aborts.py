"""Abort a change of the replicas' size after each of its loads, with one spare GPU or none."""

from math import lcm

import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from tests.preview.simulate.support import policies
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.random_policies import build_source, with_service_route

pytestmark = pytest.mark.slow

_ROUTE = {name: yaml.safe_load(policies.ROUTED)["spec"][name] for name in ("gateway", "adopt")}
_ROUNDS = {"strategy": "Parallel", "renames": "Accepted", "capacity": {"maxSurge": 0, "maxUnavailable": 1}}
POLICIES = {
    "in-place": {},
    "in-place-routed": _ROUTE,
    "rounds": _ROUNDS,
    "rounds-routed": _ROUNDS | {"gateway": _ROUTE["gateway"]},
    "rounds-service": with_service_route(_ROUNDS | {"gateway": _ROUTE["gateway"], "steps": []}, "serving"),
}
COUNTS = [(4, 2), (6, 2), (3, 2), (2, 3), (2, 4), (4, 6), (6, 4)]
# In place, a higher count needs free GPUs for its further replicas, and does not start without them.
CASES = [
    (policy, old, new) for policy in POLICIES for old, new in COUNTS if new < old or "in-place" not in policy
]


def abort_after(policy, old, new, ready):
    """Abort when this many new replicas are ready."""
    gpus = lcm(old, new)
    fields = POLICIES[policy] | {"proof": "Cluster", "steps": ["100%"], "soak": "1h"}
    source = build_source("chat", "serving", old, fields, gpus=(gpus // old, gpus // new), new_replicas=new)
    fleet = Fleet([source], GpuPool(1 if gpus > max(old, new) else 0), is_eager=False)
    (member,) = fleet.members

    def is_due():
        snapshot = member.world.snapshot
        return snapshot.state.candidate and snapshot.count(snapshot.state.candidate).ready >= ready

    fleet.run(hours=12, until=is_due)
    assert is_due()
    if ready < new:  # the next round begins
        fleet.run(hours=0.1)
    member.world.step("command", member.simulation.actors._ordered(Command.ABORT))
    member.wake()
    fleet.run(hours=12)
    return fleet


@pytest.mark.parametrize(("policy", "old", "new"), CASES)
def test_stable_gets_all_of_its_replicas_back(policy, old, new):
    for ready in range(1, new + 1):
        fleet = abort_after(policy, old, new, ready)
        (member,) = fleet.members
        end = member.world.snapshot
        outcome = (
            fleet.violations,
            member.is_updated,
            end.state.candidate,
            end.count(end.state.stable).ready,
        )
        assert outcome == ([], False, None, old), f"aborted with {ready} ready"
