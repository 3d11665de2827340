"""The sections of a gate about metric checks.

One section shows the results for the current step, or, if the service has not run the checks, the PromQL
queries for the reviewer to run. Another announces the checks of the step that the gate starts.

Results come from an Observation, which answers yes, no or unknown for each Fact, such as "check X has
passed". A step's soak is the time that it must run before the next gate opens.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy import checks
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.gates.text.context import ChecklistHeading, GateContext
from gitops_rollout.rollout.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.rollout.state.gate import Gate, current_step, rollout_steps
from gitops_rollout.rollout.state.metric_subjects import subject_of
from gitops_rollout.rollout.state.metric_window import (
    DEFAULT_SOAK_SECONDS,
    metric_checks,
    query_window_seconds,
)

CHECK_RESULT_LABELS = {Answer.NO: "failed", Answer.UNKNOWN: "undecided", Answer.YES: "passed"}
_NOT_FAILED = re.compile(
    r"^- (?:passed|undecided|not evaluated|good|unknown|check yourself): ([-a-z0-9]+): .*\n  `", re.MULTILINE
)
"""Matches a check's line and the start of its query. The last three labels are those of earlier releases."""


def metric_check_lines(key: WorkloadKey, context: GateContext) -> list[str]:
    """Return the section on the current step's checks: their results, or the queries if they have not run."""
    step = _checked_step(context)
    if step is None:
        return []
    subject = subject_of(key, context.history, context.state, kind=context.kind)
    evaluated = _is_evaluated(step, context.observation)
    return [
        "",
        *(
            _result_lines(subject, step, context.observation)
            if evaluated
            else _manual_query_lines(subject, step)
        ),
    ]


def summarize_metric_checks(context: GateContext) -> list[str]:
    """Return a phrase for each result among the current step's checks, the failures first."""
    step = _checked_step(context)
    if step is None:
        return []
    names = [check.name for check in metric_checks(step)]
    if not _is_evaluated(step, context.observation):
        return [f"{', '.join(names)} not evaluated"]
    answers = {name: context.observation.answer_to(Fact(FactType.PASSED, name)) for name in names}
    return [
        f"{', '.join(matching)} {result}"
        for answer, result in CHECK_RESULT_LABELS.items()
        if (matching := [name for name in names if answers[name] is answer])
    ]


def _checked_step(context: GateContext) -> Step | None:
    """Return the published step if the rollout is advancing and the step has metric checks."""
    state = context.state
    step = current_step(context.kind, state)
    is_advancing = state.candidate == state.offered and state.withdraw is None
    is_recorded = context.history.get(state.candidate) is not None
    return step if step is not None and is_advancing and is_recorded and metric_checks(step) else None


def _is_evaluated(step: Step, observation: Observation) -> bool:
    return not {check.name for check in metric_checks(step)}.isdisjoint(
        fact.subject for fact in observation.findings
    )


def upcoming_checks(context: GateContext, gate: Gate) -> list[str]:
    """List the checks of the step that a gate begins."""
    state = context.state
    step = next((step for step in rollout_steps(context.kind, state) if step.name == gate.base_step), None)
    if step is None or step.name == state.published.step or not metric_checks(step):
        return []
    lines = [f"- {checks.describe_check(check, _soak_seconds(step))}" for check in metric_checks(step)]
    return ["", f"Checks that run after the merge, at step {step.name}:", *lines]


def hides_failure(message: str, observation: Observation) -> bool:
    """Check whether a check has failed that a gate's message does not show as failed."""
    names = _NOT_FAILED.findall(message)
    return any(observation.answer_to(Fact(FactType.PASSED, name)) is Answer.NO for name in names)


def in_flight_note(context: GateContext, revision: str | None) -> str:
    """Return a note with a draining revision's in-flight requests, or "" if no metric counts them."""
    finding = context.observation.findings.get(Fact(FactType.DRAINED, revision or ""))
    return f" (metrics: {finding})" if finding is not None else ""


def _result_lines(subject: QuerySubject, step: Step, observation: Observation) -> Iterator[str]:
    facts = {check: Fact(FactType.PASSED, check.name) for check in metric_checks(step)}
    bad = [check.name for check, fact in facts.items() if observation.answer_to(fact) is Answer.NO]
    if bad:
        yield ChecklistHeading(f"Check before you merge: {' and '.join(bad)} failed.")
    yield (
        f"Checks of {subject.revision} at step {step.name}, as of this commit "
        "(`gitops-rollout status` shows the latest):"
    )
    for check, fact in facts.items():
        label = CHECK_RESULT_LABELS[observation.answer_to(fact)]
        yield f"- {label}: {check.name}: {observation.findings.get(fact, '')}"
        yield _query_line(
            check, subject, _soak_seconds(step) if check.preset else query_window_seconds(_soak_seconds(step))
        )


def _manual_query_lines(subject: QuerySubject, step: Step) -> Iterator[str]:
    """Yield queries for the reviewer to run. Each returns a single result that covers the whole soak."""
    yield ChecklistHeading(
        f"Check before you merge: run these queries for step {step.name}; they have no results yet."
    )
    for check in metric_checks(step):
        yield f"- not evaluated: {checks.describe_check(check, _soak_seconds(step))}"
        yield _query_line(check, subject, _soak_seconds(step))


def _soak_seconds(step: Step) -> int:
    return step.soak or DEFAULT_SOAK_SECONDS


def _query_line(check: Check, subject: QuerySubject, window_seconds: int) -> str:
    why_unmeasurable = checks.why_unmeasurable(check, subject)
    return f"  `{why_unmeasurable or checks.build_check_query(check, subject, window_seconds)}`"
