"""Putting the thresholds of one object in force, total over where its rollout stands."""

from dataclasses import replace

from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.capacity import lowest
from gitops_rollout.rollout.state.draft import Draft, Scene
from gitops_rollout.rollout.state.record import Published
from gitops_rollout.rollout.strategies.ground import ground
from gitops_rollout.rollout.traffic import routing


def _one_object(draft: Draft) -> Draft:
    """Keep the name of the one object that is left where revisions were objects of their own."""
    state = draft.state
    kept = state.graph(state.stable)
    return draft.with_state(graphs=(replace(kept, replicas=None),)) if kept is not None else draft


def _bare(scene: Scene, draft: Draft) -> bool:
    """Say whether a way back writes no partition. One that stands with it keeps it to its end."""
    previous, kept = draft.previous, scene.kind.promises(draft.state.accepted.controls)
    was_rolling_back = previous is not None and routing.on_its_way_back(previous) and previous.partition != {}
    # Parked groups may stand on a hash of before: there the partition is their protection.
    return kept.bare and not was_rolling_back and not draft.policy.parking


def _turned(scene: Scene, draft: Draft) -> Draft:
    """Give stable's components another order where a way back begins that takes nothing back without it."""
    previous = draft.previous
    if (
        previous is None
        or not draft.rolling_back
        or (previous.candidate is not None and previous.offered is None)
    ):
        return draft
    if not scene.kind.promises(draft.state.accepted.controls).turns:
        return draft
    return draft.with_state(turns=previous.turns + 1)


def hold(scene: Scene, draft: Draft, *, ends_at_floor: bool) -> Draft:
    """Put the thresholds in force, total over where the rollout stands (DESIGN 5). `ends_at_floor`: where all
    is approved, nothing but what people keep back stays on stable.
    """
    draft = _turned(scene, _one_object(draft))
    state = draft.state
    if state.candidate is None:
        return draft.with_state(published=Published())
    land = ground(scene.kind, draft.history, state)
    now, low = state.partition or {}, state.lowest or {}
    if draft.rolling_back and state.since.drain is not None:
        return draft.at_partition(now, low)
    if draft.rolling_back:
        # A raised partition pulls nothing back: everything that was ever on the candidate is
        # handed to stable, whatever the source's floor says (R12).
        return draft.at_partition({} if _bare(scene, draft) else low, low)
    if state.offered != state.candidate:
        return draft.at_partition(now, low)
    if ends_at_floor and gates.everything_approved(scene.kind, state):
        now = lowest(now, land.ends)
    return draft.at_partition(now, lowest(low, now))
