"""What people did on the output branch since our last commit, read from its content (DESIGN 2).

A merge, a squash, a rebase and a cherry-pick of a gate give the same content and so the same answer.
"""

from collections.abc import Callable
from dataclasses import replace
from enum import StrEnum

from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.phases import owners, pending, shown, withdrawn
from gitops_rollout.rollout.routers.router_policy import is_change
from gitops_rollout.rollout.state import file as rollout_file
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.capacity import lowest
from gitops_rollout.rollout.state.draft import Draft, Head, HeadScene, Scene, instant
from gitops_rollout.rollout.state.record import Approval, Withdraw
from gitops_rollout.rollout.strategies.ground import ground, step_reached
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.traffic import draining, pools, routing

_REMEMBERED = 10  # former stables: more than any window needs


class Merge(StrEnum):
    """What the `approved` and the `fence` of the head say."""

    UNTOUCHED = "Untouched"
    FRESH = "Fresh"
    WITHDRAWN = "Withdrawn"
    VOID = "Void"


def read_merges(scene: HeadScene, draft: Draft) -> Draft:
    """Apply the merged gate, if there is one that is fresh, and follow what the branch has shown."""
    head = scene.head
    approval, due = head.file.approved, pending.due(scene.kind, draft.history, draft.state)
    due = None if is_change(due) else due
    merge = judged(scene.kind, head, draft, due)
    if merge is Merge.FRESH and _put_back(scene, head, due):
        merge = Merge.VOID
    strategy = strategy_of(scene.kind)
    withheld = strategy.withheld(scene.observation, draft.state, due)
    match merge:
        case Merge.FRESH if withheld:
            draft = draft.note("NOT_KEPT", withheld)
        case Merge.FRESH if approval is not None and due is not None:
            draft = taken(scene, pools.attested(scene, draft), due, approval)
        case Merge.WITHDRAWN:
            draft = withdrawn.fallen_back(scene, draft, approval)
        case Merge.VOID:
            draft = draft.note(
                "GATE_STALE",
                "the merged gate was already closed or replaced, so it approves nothing; see "
                "`gitops-rollout gate list`",
            )
        case _:
            pass
    # What comes with a void gate, a withdrawal or a damaged record approves nothing, whatever it shows.
    trusted = merge in {Merge.UNTOUCHED, Merge.FRESH} and not head.restored
    trusted = trusted and strategy.kept(scene.observation)
    return shown.read_shown(scene, head, draft, trusted=trusted)


def _put_back(scene: Scene, head: Head, due: gates.Gate | None) -> bool:
    """Say whether a gate that removes something came with objects that we did not leave: their protection may
    be on, and is taken off before they go (R6). No gate changes files of what it removes.
    """
    whole = {gates.UNPROTECTED, *(() if strategy_of(scene.kind).one_object else {gates.COMPLETE})}
    routed = head.left.state.routed
    rows = (
        (due is not None and due.step in whole, ""),
        (due is not None and routed is not None and bool(routed.retiring), "traffic/"),
    )
    return any(removes and _changed(head, below) for removes, below in rows)


def _changed(head: Head, below: str) -> bool:
    """Say whether any file of ours below this folder is not as we left it."""
    ours, theirs = (
        {path: raw for path, raw in one.files.items() if path.startswith(below) and path != rollout_file.NAME}
        for one in (head.left, head.file)
    )
    return ours != theirs


def judged(kind: Kind, head: Head, draft: Draft, due: gates.Gate | None) -> Merge:
    """Judge freshness, once: `due` is the gate that the state asks for, not today's source (R15)."""
    approval, fence = head.file.approved, head.file.fence
    if approval == head.left.approved and fence == head.left.fence:
        return Merge.UNTOUCHED
    if approval is not None and due is not None and due.same(approval) and _next(head, draft, approval):
        return Merge.FRESH
    return Merge.WITHDRAWN if withdrawn.withdrawn(kind, draft, approval) else Merge.VOID


def _next(head: Head, draft: Draft, approval: Approval) -> bool:
    return (approval.base, head.file.fence.seq) == (str(head.left.fence), draft.state.seq + 1)


def taken(scene: Scene, draft: Draft, gate: gates.Gate, approval: Approval) -> Draft:
    """Do what an approved gate says: about the route, about requests, about the whole, or a step."""
    draft = replace(draft, approved=approval)
    return _sort_of(draft, gate)(scene, draft, gate)


def _sort_of(draft: Draft, gate: gates.Gate) -> Callable[[Scene, Draft, gates.Gate], Draft]:
    """Say what a gate is about; the first row that holds counts."""
    route = {gates.ATTACH, gates.TAKE_OVER, gates.DETACH}
    whole = {gates.COMPLETE, gates.DELETE, gates.UNPROTECTED}
    of_route = gate.step in route or (gate.step == gates.UNPROTECTED and draft.state.withdraw is None)
    rows = (
        (of_route, _about_route),
        (gate.step == gates.REPLICAS, _owned_elsewhere),
        (gate.stable is not None, _stable_shrinks),
        (gate.step == gates.BACK, _back_to_stable),
        (gate.step == gates.DRAINED and gate.partition is None, _drained),
        (gate.step in whole, _about_whole),
        (gate.partition is None, _requests_moved),
    )
    return next((follow for holds, follow in rows if holds), _step_taken)


def _stable_shrinks(scene: Scene, draft: Draft, gate: gates.Gate) -> Draft:
    return strategy_of(scene.kind).stable_shrinks(scene, draft, gate)


def _owned_elsewhere(scene: Scene, draft: Draft, _gate: gates.Gate) -> Draft:
    return owners.released(scene.kind, draft)


def _back_to_stable(scene: Scene, draft: Draft, _gate: gates.Gate) -> Draft:
    return draining.without_traffic(scene, draft)


def _drained(_scene: Scene, draft: Draft, _gate: gates.Gate) -> Draft:
    return draining.drained(draft)


def _about_route(_scene: Scene, draft: Draft, gate: gates.Gate) -> Draft:
    """Put the terms that were asked about in force, let the route answer alone, or begin to take it away."""
    routed, wanted = draft.state.routed, routing.wanted(draft.state)
    if routed is None:
        return draft
    match gate.step:
        case gates.ATTACH if wanted is not None:
            before = routing.terms(draft.state)
            other = before is None or before.replaces != wanted.replaces
            shadowed = bool(wanted.replaces) and (other or routed.stage == "beside")
            after = replace(routed, terms=wanted.to_json(), stage="beside" if shadowed else "alone")
        case gates.TAKE_OVER:
            after = replace(routed, stage="alone")
        case gates.DETACH:
            after = replace(routed, stage="leaving")
        case _:
            after = replace(routed, terms=None, stage="alone")
    return draft.with_state(routed=after)


def _about_whole(scene: Scene, draft: Draft, gate: gates.Gate) -> Draft:
    state, now = draft.state, instant(scene.now)
    match gate.step:
        case gates.COMPLETE if state.offered is not None:
            # What a way down has left is no way down itself: it comes back as any revision, by all steps.
            left = () if gates.returning(state) else (state.stable,)
            before = [one for one in (*left, *state.stables) if one != state.offered]
            stables = tuple(dict.fromkeys(before))[:_REMEMBERED]
            return draft.ended().with_state(stable=state.offered, stables=stables, turns=0)
        case gates.COMPLETE:
            return draft.ended()
        case gates.DELETE:
            return draft.with_state(withdraw=Withdraw("unprotected", now))
        case _:
            return draft.with_state(withdraw=Withdraw("remove", now))


def _requests_moved(scene: Scene, draft: Draft, gate: gates.Gate) -> Draft:
    """Give the candidate the requests that were asked for; the soak of the step begins."""
    draft = draft.with_state(since=replace(draft.state.since, proven=instant(scene.now)))
    return draft.with_published(header=gate.header or None, weight=gate.weight or None, step=gate.base_step)


def _step_taken(scene: Scene, draft: Draft, gate: gates.Gate) -> Draft:
    state, partition = draft.state, gate.partition or {}
    if gate.step == gates.DRAINED:
        # The soak has been waited for before: everybody was on the candidate already.
        return draft.at_partition(partition, lowest(state.lowest, partition))
    draft = strategy_of(scene.kind).step_taken(scene, draft, partition)
    draft = draft.with_state(
        candidate=state.offered, since=replace(state.since, proven=instant(scene.now), drain=None)
    )
    draft = draft.at_partition(partition, lowest(state.lowest, partition))
    land = ground(scene.kind, draft.history, state)
    return draft.with_published(step=step_reached(scene.kind, state, land, gate))
