"""The sections of a gate about metric checks.

One section shows the results for the current step, or, if the service has not run the checks, the PromQL
queries for the reviewer to run. Another announces the checks of the step that the gate starts.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.comparison_queries import Side, comparison_queries
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_mean_source, find_metric_source
from gitops_rollout.api.metrics.presets import LOST_TOLERANCE
from gitops_rollout.api.metrics.scoping import MatchLabels, scope_query
from gitops_rollout.api.policy import checks
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.gates.text.context import DetailHeading, GateContext, QueriesHeading
from gitops_rollout.planner.state.clocks import step_started
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.planner.state.gate import Gate, current_step, rollout_steps
from gitops_rollout.planner.state.metric_subjects import subject_of
from gitops_rollout.planner.state.metric_window import (
    DEFAULT_SOAK_SECONDS,
    metric_checks,
    query_window_seconds,
)
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase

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
    if _is_evaluated(step, context.observation):
        return ["", *_result_lines(subject, step, context.observation)]
    return ["", *_manual_query_lines(subject, step, context.state)]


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


def evidence_lines(context: GateContext) -> list[str]:
    """Return the measurements of the current step's checks, as items below the summary's "Checks" line."""
    step, findings = _checked_step(context), context.observation.findings
    if step is None:
        return []
    if not _is_evaluated(step, context.observation):
        return [] if _awaits_traffic(step, context.state) else ["  - run their queries, listed under Details"]
    facts = (Fact(FactType.PASSED, check.name) for check in metric_checks(step))
    return [f"  - {fact.subject}: {findings[fact]}" for fact in facts if fact in findings]


def _awaits_traffic(step: Step, state: State) -> bool:
    has_weight = step.traffic is not None and step.traffic.weight != 0
    return has_weight and state.routed is not None and not state.published.weight


def _checked_step(context: GateContext) -> Step | None:
    """Return the published step if the rollout is advancing and the step has metric checks."""
    state = context.state
    step = current_step(context.kind, state)
    is_advancing = state.phase is RolloutPhase.ROLLING_OUT and state.withdraw is None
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
    return ["", DetailHeading(f"Checks that run after the merge, at step {step.name}:"), *lines]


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
        yield QueriesHeading(f"Check before you merge: {' and '.join(bad)} failed.")
    yield DetailHeading(
        f"Checks of {subject.revision} at step {step.name}, as of this commit "
        "(`gitops-rollout status` shows the latest):"
    )
    for check, fact in facts.items():
        label = CHECK_RESULT_LABELS[observation.answer_to(fact)]
        yield f"- {label}: {check.name}: {observation.findings.get(fact, '')}"
        window = _soak_seconds(step) if check.preset else query_window_seconds(_soak_seconds(step))
        finding = observation.findings.get(fact)
        yield _query_line(check, subject, window, finding.match_labels if finding else ())


def _manual_query_lines(subject: QuerySubject, step: Step, state: State) -> Iterator[str]:
    """Yield queries for the reviewer to run. Each result covers the whole soak."""
    expects_traffic = step.traffic is None or step.traffic.weight != 0
    if _awaits_traffic(step, state):
        yield "The candidate has no traffic yet, so its checks have nothing to measure."
        return
    yield QueriesHeading(
        f"Check before you merge: run these queries for step {step.name}; they have no results yet."
    )
    for check in metric_checks(step):
        yield f"- not evaluated: {checks.describe_check(check, _soak_seconds(step))}"
        yield _query_line(check, subject, _soak_seconds(step))
        yield from _comparison_lines(check, subject, step, state)
    if expects_traffic:
        yield "A query that returns no number does not pass: the candidate may have served nothing."


def _comparison_lines(check: Check, subject: QuerySubject, step: Step, state: State) -> Iterator[str]:
    """Yield the queries that compare a preset with stable: now, or before a step that takes its traffic."""
    if check.preset is None or subject.stable is None:
        return
    find = find_mean_source if find_mean_source(subject, check.preset, check.engine) else find_metric_source
    own, other = (find(side, check.preset, check.engine) for side in (subject, subject.stable))
    if own is None or other is None:
        return
    if step.traffic is not None and step.traffic.weight is not None:
        has_all_traffic = step.traffic.weight == 100
    else:
        has_all_traffic = step.replicas.is_100_percent and state.graph(state.stable) is None
    span = f"[{format_duration(_soak_seconds(step))}]"
    before = f" @ {int(step_started(state).timestamp())}" if has_all_traffic or own.shared else ""
    tolerance = max(LOST_TOLERANCE, check.maximum or 0)
    for meaning, query in comparison_queries(
        check.preset, check.max_ratio, tolerance, Side(own, span), Side(other, span + before)
    ):
        yield f"  {meaning}:"
        yield f"  `{query}`"


def _soak_seconds(step: Step) -> int:
    return step.soak or DEFAULT_SOAK_SECONDS


def _query_line(check: Check, subject: QuerySubject, window_seconds: int, labels: MatchLabels = ()) -> str:
    if why_unmeasurable := checks.why_unmeasurable(check, subject):
        return f"  `{why_unmeasurable}`"
    return f"  `{scope_query(checks.build_check_query(check, subject, window_seconds), labels)}`"
