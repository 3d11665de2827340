"""What is safe while the history of a workload is not known (DESIGN 4)."""

from gitops_rollout.rollout.phases import follow, orders
from gitops_rollout.rollout.phases.merges import read_merges
from gitops_rollout.rollout.phases.router_follow import downward
from gitops_rollout.rollout.phases.shown import read_shown
from gitops_rollout.rollout.state.draft import Draft, HeadScene, OrderKind, Scene
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.traffic import draining


def go_down(scene: HeadScene, draft: Draft) -> Draft:
    """Scale down, and go back to a known revision; nothing template-driven grows, and nothing is pruned.

    It heals by itself when the history can be read again. Merges are read where all that may serve is
    known; where it is not, what the branch shows is left as it is until it heals.
    """
    head, state = scene.head, draft.state
    serving = [one for one in (state.stable, state.candidate, state.offered) if one is not None]
    serving += [one.revision for one in state.graphs]
    known = all(draft.history.get(one) is not None for one in serving)
    if known:
        draft = read_merges(scene, draft)
    if draft.history.get(state.stable) is not None:
        shown = draft if known else read_shown(scene, head, draft, trusted=False)
        back = _back(scene, shown, known=known)
        if back is not shown or _on_its_way(shown):
            draft = strategy_of(scene.kind).hold(scene, draining.leave(scene, back))
        draft = follow.scale_down(scene, draft) if known or head.as_left else draft
        if draft.state == head.file.state:
            draft = downward(scene, draft)
    return draft


def _on_its_way(draft: Draft) -> bool:
    """Say whether a way back is on, whose requests and pods leave whatever else is unknown (R13)."""
    return draft.rolling_back and (draft.state.since.drain is not None or draft.state.published.traffic)


def _back(scene: Scene, draft: Draft, *, known: bool) -> Draft:
    aborts = (
        scene.order is not None and scene.order.word is OrderKind.ABORT and draft.state.offered is not None
    )
    if aborts and known:
        draft = orders.aborted(scene, draft)
    return follow.back_to_stable(scene, draft, aborts=aborts)
