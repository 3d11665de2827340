"""Whether a simulated fault really keeps stable from serving. The planner's `lostStable` is held to this."""

from dataclasses import replace

from gitops_rollout.planner.state.model import State
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.preview.simulate.world import World
from tests.preview.simulate.judge.ledger import Ledger


def record_loss(ledger: Ledger, world: World, *, has_caught_up: bool) -> Ledger:
    """Begin the excuse `stable-lost` at a pass that can see the loss.

    It ends once the service has caught up with a stable that is not lost, unless the repair has begun.
    """
    state = world.snapshot.state
    if state is None:
        return ledger
    if _is_lost(world, state):
        return replace(ledger, lost_stable=state.stable)
    if ledger.lost_stable is None or not has_caught_up:
        return ledger
    last_step = state.accepted.parsed_policy.steps[-1].name
    is_repairing = state.candidate is not None and last_step in (state.published.step, *state.approvals.steps)
    return (
        ledger if is_repairing and ledger.lost_stable == state.stable else replace(ledger, lost_stable=None)
    )


def _is_lost(world: World, state: State) -> bool:
    """Return whether a component of stable has no pod that is ready or on its way."""
    snapshot = world.snapshot
    pods = [pod for pod in snapshot.pods if state.stable in snapshot.revisions_served_by(pod)]
    for name in snapshot.components_by_revision.get(state.stable, ()):
        own = [pod for pod in pods if pod.component == name]
        has_died = not own and snapshot.lost_replicas(state.stable, name)
        if has_died or (own and all(_cannot_start(world, state, pod) for pod in own)):
            return True
    return False


def _cannot_start(world: World, state: State, pod: Pod) -> bool:
    """A pod that loads its model in time, or that waits for a GPU, can."""
    if pod.ready:
        return False
    if (pending := world.scheduler.pending.get(pod.uid)) is not None:
        return pending.fits_no_node
    status = world.pod_statuses[pod.uid]
    return pod.uid in world.pods_down or world.now - (status.placed or status.created) >= state.limits.load
