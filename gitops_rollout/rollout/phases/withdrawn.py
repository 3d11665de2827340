"""An approval that was taken back: an earlier one of the same attempt stands in its place (R3)."""

from dataclasses import replace

from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.routers.router_policy import left_out
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.capacity import lowest, stages
from gitops_rollout.rollout.state.draft import Draft, Scene
from gitops_rollout.rollout.state.record import Approval
from gitops_rollout.rollout.strategies.ground import ground
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.traffic import draining, routing


def withdrawn(kind: Kind, draft: Draft, approval: Approval | None) -> bool:
    """Say whether the approval in force was taken back: an earlier one of this attempt stands there."""
    state, ours = draft.state, draft.approved
    if ours is None or state.candidate is None or state.candidate != state.offered:
        return False
    now = _position(kind, draft, ours)
    if approval is None:
        return now is not None
    before = _position(kind, draft, approval)
    same = (approval.attempt, approval.digest) == (ours.attempt, ours.digest)
    return same and now is not None and before is not None and before < now


def _position(kind: Kind, draft: Draft, approval: Approval) -> tuple[int, int, int] | None:
    """Give how far an approval reaches: its step, whether of requests, and how many; None for no step."""
    names = [step.name for step in gates.steps_of(kind, draft.state)]
    if approval.step == gates.DRAINED and approval.allows.get("step") in names:
        return names.index(str(approval.allows["step"])), 2, 0
    if approval.step == gates.DRAINED and names:
        return len(names), 0, 0
    name = approval.step.removesuffix(gates.TRAFFIC)
    if name not in names:
        return None
    return names.index(name), int(approval.step.endswith(gates.TRAFFIC)), _weight(approval)


def _weight(approval: Approval) -> int:
    weight = approval.allows.get("weight")
    return weight if isinstance(weight, int) else 0


def fallen_back(scene: Scene, draft: Draft, approval: Approval | None) -> Draft:
    """Raise the partition to the step that is still approved (R3). It pulls nothing back: that is abort.

    Requests go down to what is still approved; they leave at once.
    """
    land = ground(scene.kind, draft.history, draft.state)
    target = land.protecting_all()
    step = approval.step.removesuffix(gates.TRAFFIC) if approval is not None else None
    if step is not None:
        reached = {
            stage.step.name: stage.partition
            for stage in stages(gates.steps_of(scene.kind, draft.state), land.counts)
        }
        target = land.floored(reached.get(step, target))
    now = draft.state.partition or target
    if not strategy_of(scene.kind).one_object:
        return _taken_back(scene, replace(draft, approved=approval), approval, step)
    stays = not scene.kind.promises(draft.state.accepted.controls).holds
    raised = now if stays else {name: max(number, now.get(name, number)) for name, number in target.items()}
    draft = replace(draft, approved=approval).at_partition(raised, lowest(draft.state.lowest, now))
    draft = _requests_still_approved(scene, draft, approval)
    step = draft.state.published.step if routing.restoring(draft.state) else step
    stayed = strategy_of(scene.kind).taken_back(scene.kind, draft.state.accepted.controls)
    said = f"an approval was reverted: {stayed}; to roll back, run `gitops-rollout abort`"
    return draft.with_published(step=step).note("PARTITION_RAISED", said)


def _taken_back(scene: Scene, draft: Draft, approval: Approval | None, step: str | None) -> Draft:
    """Go back to what is still approved: first stable's replicas, then requests, then others (R3)."""
    had = draft.state.published
    if approval is not None and approval.step == gates.DRAINED:
        step = str(approval.allows.get("step"))
    draft = strategy_of(scene.kind).stable_restored(scene, draft)
    draft = _requests_still_approved(scene, draft, approval)
    if draft.state.published != had:
        draft = draining.waiting(scene, draft)
    said = "an approval was reverted: traffic leaves first, then the idle replicas stop"
    step = draft.state.published.step if routing.restoring(draft.state) else step
    return draft.with_published(step=step).note("APPROVAL_WITHDRAWN", said)


def _requests_still_approved(scene: Scene, draft: Draft, approval: Approval | None) -> Draft:
    """Lower the requests to those of the approval that still stands, or of the step before it."""
    have = draft.state.published
    if not have.traffic:
        return draft
    if left_out(draft.state):
        return draining.named_first(scene, draft)
    header, weight = False, 0
    if approval is not None and approval.step.endswith(gates.TRAFFIC):
        header, weight = approval.allows.get("header") is True, _weight(approval)
    elif approval is not None:
        steps = gates.steps_of(scene.kind, draft.state)
        names = [step.name for step in steps]
        # After `drained` all requests of its step have moved; a step's own gate comes before them.
        behind = str(approval.allows.get("step")) if approval.step == gates.DRAINED else approval.step
        upto = int(approval.step == gates.DRAINED)
        before = steps[: names.index(behind) + upto] if behind in names else ()
        if before and before[-1].traffic is not None:
            traffic = routing.carried(scene.kind, draft.history, draft.state, before[-1].traffic)
            header, weight = traffic.header, traffic.weight or 0
    return draft.with_published(
        header=(bool(have.header) and header) or None,
        weight=min(have.weight or 0, weight) or None,
        split=None,
    )
