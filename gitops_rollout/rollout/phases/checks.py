"""What the checks of the step in force say of its candidate: nothing goes up before each of them has passed,
and one that has failed may take the candidate out.
"""

from gitops_rollout.api.checks import Check, OnFailure
from gitops_rollout.rollout.state.draft import Draft, Scene, left
from gitops_rollout.rollout.state.facts import About, Answer, Fact
from gitops_rollout.rollout.state.gate import step_in_force
from gitops_rollout.rollout.state.record import Rejected


def not_passed(scene: Scene, draft: Draft) -> tuple[Fact, ...]:
    """Give the checks of the step in force that are not a yes."""
    return scene.observation.missing(tuple(map(_fact, _checks(scene, draft))))


def failed(scene: Scene, draft: Draft) -> Draft | None:
    """Give up a candidate when a check has failed that says so (`onFailure: Rollback`), at any time."""
    state, seen = draft.state, scene.observation
    if state.candidate is None or state.offered != state.candidate:
        return None
    final = [_fact(one) for one in _checks(scene, draft) if one.on_failure is OnFailure.ROLLBACK]
    bad = next((fact for fact in final if seen.of(fact) is Answer.NO), None)
    if bad is None:
        return None
    revision, said = (
        draft.history[state.candidate],
        f"{bad.of}: {seen.findings[bad]}" if bad in seen.findings else bad.of,
    )
    rejected = Rejected(revision.id, revision.digest, state.attempt, state.published.step, "failed", said)
    message = f"{revision.id} failed a check: back to {state.stable}; {said}"
    return left(draft.with_state(rejected=rejected)).note("CHECK_FAILED", message)


def _checks(scene: Scene, draft: Draft) -> tuple[Check, ...]:
    step = step_in_force(scene.kind, draft.state)
    return step.checks if step is not None else ()


def _fact(check: Check) -> Fact:
    return Fact(About.PASSED, check.name)
