"""Edits of people on the output branch while no candidate serves.

What was stable before and is put back is the hand brake at rest: it is kept as a rollback, as if it had been
ordered by command (DESIGN 14.11). Everything else goes, and that is told with what it was.
"""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.documents.lone import lone
from gitops_rollout.kinds.leaves import leaves
from gitops_rollout.kinds.registry import typed
from gitops_rollout.rollout.phases import follow, orders, pending
from gitops_rollout.rollout.phases.merges import taken
from gitops_rollout.rollout.phases.shown import reads_as
from gitops_rollout.rollout.state.draft import Draft, Head, HeadScene, Order, OrderKind, Scene
from gitops_rollout.rollout.strategies.registry import strategy_of

_NAMED = 3


def follow_edits(scene: HeadScene, draft: Draft) -> Draft:
    """Keep a former stable that was put back, and say what of other edits does not stay."""
    head = scene.head
    merged = (head.file.approved, head.file.fence) != (head.left.approved, head.left.fence)
    if merged and not head.restored:
        return draft
    former = _former(scene, head, draft)
    if former:
        return _rolled_back(scene, draft, former)
    edited = ", ".join(_edited(head)) if draft.state == head.file.state else ""
    if not edited:
        return draft
    said = (
        f"{edited} was edited on the output branch, and this pass reverts the edit: change it in the source"
    )
    return draft.note(
        "EDIT_PUT_BACK", f"{said}. To return to an earlier revision, run `gitops-rollout rollback`"
    )


def _former(scene: Scene, head: Head, draft: Draft) -> str:
    """Name the former stable that stands in place of stable; empty where none does."""
    state, controls = draft.state, draft.state.accepted.controls
    rests = state.candidate is None and state.withdraw is None and strategy_of(scene.kind).one_object
    now = head.now.candidate if head.restored else next(iter(head.candidates), None)
    trusted = head.went_back or not head.restored
    if not rests or not trusted or now is None or reads_as(scene, draft, now, (state.stable, controls)):
        return ""
    known = (one for one in state.stables if draft.history.get(one) is not None)
    found = (one for one in known if reads_as(scene, draft, now, (one, controls)))
    revision = next(found, "")
    ordered = replace(scene, order=Order(OrderKind.ROLLBACK, revision=revision))
    return revision if revision and not orders.impossible(ordered, draft) else ""


def _rolled_back(scene: Scene, draft: Draft, revision: str) -> Draft:
    """Hold a former stable, and take all of its steps: that is what the branch shows already."""
    draft = orders.follow_order(replace(scene, order=Order(OrderKind.ROLLBACK, revision=revision)), draft)
    draft = follow.offered(draft, draft.history[revision])
    for gate in pending.all_ahead(scene.kind, draft.history, draft.state)[-1:]:
        draft = taken(scene, draft, gate, gate.approval(""))
    said = (
        f"{revision} was restored by hand. This counts as a rollback until the source wants another "
        f"revision or you run `gitops-rollout resume {typed(scene.key)}`"
    )
    return draft.note("ROLLED_BACK_BY_HAND", said)


def _edited(head: Head) -> Iterator[str]:
    """Name what was changed, a few fields of it by their paths."""
    was, now = head.left.files, head.file.files
    for path in sorted(was.keys() | now.keys()):
        if was.get(path) == now.get(path):
            continue
        changes = leaves(lone(was.get(path, b"")), lone(now.get(path, b"")), "")
        named = [one.path for one in changes if one.path][:_NAMED]
        yield f"{path} ({', '.join(named)})" if named else path
