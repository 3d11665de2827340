"""Questions about what moves at once: its one gate, and what going on, or back, takes in mid-update."""

from gitops_rollout.api.verdict import Impact
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.kinds.promises import Midway
from gitops_rollout.render.question import Question
from gitops_rollout.render.text import impact_lines
from gitops_rollout.rollout.state.gate import Gate, unconfirmed


def whole_lines(question: Question, gate: Gate) -> list[str]:
    """Say what the one step does, and what a merge attests where another update is not over."""
    moves = [f"- the operator updates the whole graph to {gate.revision}"]
    runs = unconfirmed(question.kind, question.state)
    if not runs:
        return moves
    return [
        f"{runs} is published but not confirmed complete. By merging you confirm that:",
        f"- the update to {runs} has ended, or you want to interrupt it:",
        "  new pods may then restart again, and three revisions may run at once.",
        "",
        *moves,
    ]


def changes(key: WorkloadKey, question: Question, impact: Impact) -> list[str]:
    """Say what changes: from stable, and before that from what is published, where that is another one."""
    state, history = question.state, question.history
    runs = unconfirmed(question.kind, state)
    stable, after = history.get(state.stable), history.get(state.offered)
    if not runs or stable is None or after is None:
        return ["", "What changes over the whole rollout:", "", *impact_lines(impact)]
    texts = (Spec(key, one.text, state.accepted.controls) for one in (stable, after))
    whole = question.kind.impact(*texts)
    now = ["", f"What changes from {runs}, which is published now:", "", *impact_lines(impact)]
    return [*now, "", f"What changes from {state.stable}, which is stable:", "", *impact_lines(whole)]


def whole_way_back(key: WorkloadKey, question: Question) -> list[str]:
    """Say what the way back to stable takes while an update has not ended."""
    found = _midway(key, question)
    if not found.back or question.state.offered is None:
        return []
    return ["", f"If you roll back in mid-update, {found.back}.", *_listed(found.left[1:])]


def whole_leftover(key: WorkloadKey, question: Question) -> list[str]:
    """Name what nobody deletes when an update has ended, and how people do."""
    left = _midway(key, question).left
    if not left:
        return []
    stays = question.state.offered or question.state.stable
    why = (
        f"You must delete the leftovers: {left[0]}. List them, and delete the generation that does not run "
        f"{stays}:"
    )
    return ["", why, *_listed(left[1:]), ""]


def _listed(commands: tuple[str, ...]) -> list[str]:
    return [f"    {one}" for one in commands]


def _midway(key: WorkloadKey, question: Question) -> Midway:
    state, history = question.state, question.history
    stable, other = history.get(state.stable), history.get(state.candidate or state.offered)
    if stable is None or other is None:
        return Midway()
    return question.kind.midway(key, stable.text, other.text, state.accepted.controls)
