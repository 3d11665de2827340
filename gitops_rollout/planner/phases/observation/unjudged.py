"""End every metric check that gets no verdict: ask a person, or take the candidate's traffic back.

- If the lack of metrics is known before the rollout starts, its first gate asks.
- A check that says that more time will not help asks at the next gate.
- A check that has had no data for `timeouts.progress` postpones the rollout. It asks instead if a return to
  stable would be an outage, or if its `onFailure` is `Hold`.

Only `lowTraffic: Hold` and `minRequests` wait for requests without a deadline.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.policy.checks import Check, OnFailure
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner import transitions
from gitops_rollout.planner.phases import timing
from gitops_rollout.planner.phases.observation import waiting_for_room
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import soak_ends_at
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.planner.state.gate import Gate, current_step
from gitops_rollout.planner.state.inconclusive import Inconclusive, describe_inconclusive
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.metric_window import (
    is_left_to_person,
    metric_checks,
    needed_soak_seconds,
    rollout_metric_checks,
)
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp

NO_PROMETHEUS = "the settings name no Prometheus under `metrics`"
_LONGEST_SOAKS = 4
"""The soaks that a check gets beyond the progress deadline, while it is still measuring."""


def record_missing_metrics(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the checks that are known to lack metrics, and forget those that have them again."""
    state = builder.state
    if state.offered is None:
        return builder if state.candidate or state.postponed else builder.with_state(inconclusive=())
    is_observed = builder.policy.proof is Proof.CLUSTER
    names = [check.name for check in rollout_metric_checks(inputs.kind, state)] if is_observed else []
    known = {check.name for step in builder.policy.steps for check in step.checks if check.external}
    builder = builder.drop_inconclusive(lambda record: record.check not in (*known, *names))
    missing = inputs.missing_metrics if inputs.has_prometheus else dict.fromkeys(names, NO_PROMETHEUS)
    is_same_offer = builder.previous is not None and builder.previous.offered == state.offered
    if missing is None or (inputs.has_prometheus and not is_same_offer):
        return builder
    builder = builder.drop_inconclusive(
        lambda record: record.check in names and record.check not in missing and not record.isFinal
    )
    for name in names:
        if name in missing:
            builder = builder.add_inconclusive(name, Inconclusive.NO_VERDICT, missing[name])
    return builder


def track_missing_data(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Keep the time since which a check has lacked data after its soak."""
    state = builder.state
    if state.health is None or not _read_findings(inputs, builder):
        return builder
    since = None
    if _has_soaked(inputs, builder) and _find_without_data(inputs, builder):
        since = state.health.unjudgedSince or format_timestamp(inputs.now)
    return builder.with_state(health=replace(state.health, unjudgedSince=since))


def end_undecided_checks(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder | None:
    """Ask a person about the step's undecided checks, or postpone the rollout. None if nothing is due."""
    findings = _read_findings(inputs, builder)
    decided = {check.name for check, finding in findings.items() if finding.answer is not Answer.UNKNOWN}
    updated = builder.drop_inconclusive(lambda record: record.check in decided)
    if gate is not None and _has_soaked(inputs, builder) and not builder.policy.suspend:
        for check, finding in findings.items():
            if cause := finding.inconclusive or _find_late_cause(inputs, builder, gate, finding):
                updated = _ask(updated, check, cause, finding)
        if updated.state == builder.state:
            updated = _end_wait_for_data(inputs, builder)
    return None if updated.state == builder.state else updated


def postpone(inputs: PlanInput, builder: PlanBuilder, *, may_resume: bool = False) -> PlanBuilder:
    """Return to stable without rejecting the candidate. The next try's first gate asks for the merge.

    With `may_resume`, that try also starts by itself once the metrics can be read, but only once.
    """
    earlier = builder.state.postponed
    asked = builder.approvals.unaccepted
    if not may_resume or (earlier is not None and earlier.unjudged):
        records = builder.state.inconclusive
        final = (replace(record, isFinal=True) if record in asked else record for record in records)
        builder = builder.with_state(inconclusive=tuple(final))
    reason = describe_inconclusive(asked)
    message = f"{builder.state.candidate} cannot be judged, and is postponed; it has not failed: {reason}"
    return waiting_for_room.postpone_unjudged(inputs, builder, reason).note("CHECK_INCONCLUSIVE", message)


def _find_late_cause(
    inputs: PlanInput, builder: PlanBuilder, gate: Gate, finding: Finding
) -> Inconclusive | None:
    """End a check that has requests, but too few for the rule that rejects a candidate in lasting doubt."""
    if finding.answer is not Answer.UNKNOWN or not finding.is_measuring or finding.lacks_requests:
        return None
    soaks = timedelta(seconds=_LONGEST_SOAKS * timing.required_soak_seconds(inputs, builder, gate))
    is_late = soaks and inputs.now >= timing.progress_deadline(inputs, builder, gate) + soaks
    return Inconclusive.SUSPECTED_FAULT if is_late else None


def _end_wait_for_data(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    since = builder.state.health.unjudgedSince if builder.state.health else None
    findings = _find_without_data(inputs, builder)
    if not findings or since is None or inputs.now - parse_timestamp(since) < builder.limits.progress:
        return builder
    for check, finding in findings.items():
        builder = _ask(builder, check, Inconclusive.NO_VERDICT, finding)
    if not _may_roll_back(findings) or not _can_stable_take_over(inputs, builder):
        return builder
    return postpone(inputs, builder, may_resume=all(finding.is_outage for finding in findings.values()))


def _ask(builder: PlanBuilder, check: Check, cause: Inconclusive, finding: Finding) -> PlanBuilder:
    # A later step has other requests, which nobody has seen yet.
    step = builder.state.published.step if cause is Inconclusive.SUSPECTED_FAULT else ""
    return builder.add_inconclusive(check.name, cause, finding.description, step=step or "")


def _may_roll_back(checks: Iterable[Check]) -> bool:
    """Under `Hold`, even a failed check keeps its traffic."""
    return any(check.on_failure is OnFailure.ROLLBACK for check in checks)


def _can_stable_take_over(inputs: PlanInput, builder: PlanBuilder) -> bool:
    state = builder.state
    ready = inputs.observation.request_replicas(state.stable)
    return inputs.kind.splits and not state.runs_without_stable and bool(ready) and all(ready.values())


def _has_soaked(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate serves its step, and has done so for the whole soak."""
    state = builder.state
    step = current_step(inputs.kind, state)
    end = soak_ends_at(state, needed_soak_seconds(state, step)) if step is not None else None
    is_serving = not inputs.observation.missing(transitions.soak_facts(state))
    return is_serving and end is not None and end <= inputs.now


def _find_without_data(inputs: PlanInput, builder: PlanBuilder) -> dict[Check, Finding]:
    return {
        check: finding
        for check, finding in _read_findings(inputs, builder).items()
        if finding.answer is Answer.UNKNOWN
        and not (finding.is_measuring or finding.lacks_requests or finding.inconclusive)
        and not is_left_to_person(builder.state, check.name, finding)
    }


def _read_findings(inputs: PlanInput, builder: PlanBuilder) -> Mapping[Check, Finding]:
    step = current_step(inputs.kind, builder.state) if builder.rolling_out else None
    findings = inputs.observation.findings
    facts = {check: Fact(FactType.PASSED, check.name) for check in (metric_checks(step) if step else ())}
    return {check: findings[fact] for check, fact in facts.items() if fact in findings}
