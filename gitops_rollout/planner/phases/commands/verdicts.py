"""Accept or refuse the verdict of an external check, and roll back when a failure calls for it.

An external check is an evaluation that a team runs itself. Its verdict counts only for the revision and the
attempt that are being rolled out.

`State.published` is the traffic that the new revision gets: a `weight` in percent, and with `header` the
requests that carry the canary header. Merging a traffic gate only approves these values. The next pass writes
them to the route.
"""

from collections.abc import Iterable
from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.policy.checks import OnFailure
from gitops_rollout.planner.allocation.publish import publish_traffic
from gitops_rollout.planner.phases import due_gate
from gitops_rollout.planner.phases.observation import checks
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.check_verdict import CheckVerdict, single_line
from gitops_rollout.planner.state.external_checks import (
    CheckState,
    current_stable_answers,
    definition_of,
    external_checks,
    find_inconclusive,
    undecided_result,
    verdict_of,
)
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.inconclusive import Inconclusive, InconclusiveCheck
from gitops_rollout.planner.state.inputs import Command, PlanInput, PublishedPlanInput
from gitops_rollout.planner.state.load_test_record import LoadTest
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.stable_answers import StableAnswers, probe_fingerprint
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.workloads.registry import workload_ref

PATIENCE = timedelta(minutes=5)
"""How long a probe is repeated against an obstacle before a person is asked."""


def why_refused(inputs: PlanInput, builder: PlanBuilder, command: Command) -> str:
    """Explain why a verdict cannot be recorded; empty if it can."""
    state, verdict = builder.state, command.verdict
    if verdict is None:
        return "the report holds no verdict"
    refused = f"the verdict for {verdict.revision}, attempt {verdict.attempt} is not recorded"
    if state.offered is None:
        return f"{refused}: no revision is being rolled out"
    if (verdict.revision, verdict.attempt) != (state.offered, state.attempt):
        return f"{refused}: the rollout is at {state.offered}, attempt {state.attempt}; evaluate that one"
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    check_states = {check.name: check.state for check in external_checks(state, gate)}
    if verdict.check not in check_states:
        names = ", ".join(check_states) or "none"
        return f"{refused}: this rollout has no external check {verdict.check}; it has {names}"
    # A header gate that was merged since the last pass has not changed the route yet.
    published = (
        inputs.published.file.state.published if isinstance(inputs, PublishedPlanInput) else state.published
    )
    if check_states[verdict.check] is CheckState.EARLY or (
        state.published.header and not published.has_traffic
    ):
        return (
            f"{refused}: check {verdict.check} is not due yet, so the evaluation may have reached stable; "
            f"evaluate after: gitops-rollout wait {workload_ref(inputs.key)} --for check"
        )
    return ""


def record_verdict(inputs: PlanInput, builder: PlanBuilder, command: Command) -> PlanBuilder:
    """Store the command's verdict in place of the check's earlier one."""
    verdict, before = command.verdict, builder.previous
    if verdict is None:
        return builder
    state = builder.state
    check = definition_of(state, verdict.check)
    if verdict.passed and state.candidate is None and check is not None and check.probe is not None:
        # There is no candidate to pass yet. This only lets stable stop without a record of its answers.
        others = tuple(other for other in state.verdicts if other.check != check.name)
        blank = StableAnswers(check.name, state.attempt, probe_fingerprint(check.probe))
        return _store_answers(builder.with_state(verdicts=others), blank)
    if (
        not verdict.passed
        and before is not None
        and builder.state.published.traffic_percent > before.published.traffic_percent
    ):
        # A weight that was merged since the last pass is not in the route yet, and now must not get there.
        builder = publish_traffic(builder, before.published.weight, header=before.published.header)
    return _store(inputs, builder, verdict)


def waive_checks(inputs: PlanInput, builder: PlanBuilder, names: Iterable[str], reason: str) -> PlanBuilder:
    """Record that a promotion skipped these checks, so that they block no later gate."""
    revision, attempt = builder.state.offered or "", builder.state.attempt
    for name in names:
        waiver = CheckVerdict(name, revision, attempt, passed=True, reason=single_line(reason), skipped=True)
        builder = _store(inputs, builder, waiver)
    return builder


def roll_back_on_failure(builder: PlanBuilder) -> PlanBuilder:
    """Reject the candidate if a check with `onFailure: Rollback` has failed in this attempt."""
    state = builder.state
    for verdict in state.verdicts:
        if verdict.passed or verdict != verdict_of(state, verdict.check):
            continue
        check = definition_of(state, verdict.check)
        # A hold would leave the candidate with traffic that this check was to withhold.
        is_early = state.earlyTraffic.get(verdict.check) == state.attempt
        if check is not None and (is_early or check.on_failure is OnFailure.ROLLBACK):
            evidence = verdict.link or (check.probe and verdict.reason) or "reported as failed"
            return checks.reject_for_check(builder, f"{check.name}: {evidence}")
    return builder


def record_probe_results(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Store stable's answers, the verdicts of finished probes, and the reasons of undecided ones."""
    state, probed = builder.state, builder.previous
    # A merge or a command in this pass may have ended the attempt that was probed.
    if probed is None or state.offered is None or state.attempt != probed.attempt:
        return builder
    for answers in inputs.stable_answers:
        builder = _store_answers(builder, replace(answers, at=answers.at or format_timestamp(inputs.now)))
    builder = builder.with_state(
        earlyTraffic=state.earlyTraffic | dict.fromkeys(inputs.sound_probes, state.attempt)
    )
    waived = [answers.check for answers in current_stable_answers(state)] if probed.candidate is None else []
    for name, result in inputs.probe_results.items():
        if verdict_of(state, name) is not None or name in waived:
            continue
        passed = result.answer is Answer.YES
        verdict = CheckVerdict(name, state.offered, state.attempt, passed, reason=result.description)
        verdict = replace(verdict, samples=result.samples, answered=passed and result.requests > 0)
        if result.vectors_changed:
            verdict = replace(verdict, vectorsChanged=True)
            builder = builder.note("VECTORS_CHANGED", f"{name}: {result.description}")
            builder = builder.require_merge_for_vectors() if passed else builder
        if result.answers_changed:
            builder = builder.note("ANSWERS_CHANGED", f"{name}: {result.description}")
            evidence = "; ".join((result.description, *result.samples))
            builder = builder.add_inconclusive(name, Inconclusive.CHANGED_ANSWERS, evidence)
        if passed and result.untested:
            builder = builder.add_inconclusive(name, Inconclusive.INCOMPLETE, result.untested)
        if result.answer is not Answer.UNKNOWN:
            builder = _store(inputs, _store_load_test(inputs, builder, result.load_test), verdict)
        elif state.candidate == probed.candidate:
            builder = _store_undecided(inputs, builder, verdict, result)
    return builder.drop_inconclusive(lambda record: _has_lost_obstacle(builder.state, record))


def _store_undecided(
    inputs: PlanInput, builder: PlanBuilder, verdict: CheckVerdict, result: Finding
) -> PlanBuilder:
    """Store a probe's unknown result, and leave the probe to a person once its obstacle has lasted."""
    state, name = builder.state, verdict.check
    earlier = undecided_result(state, name)
    since, cause = "", None
    if not result.is_measuring:
        since = (earlier.since if earlier else "") or format_timestamp(inputs.now)
        # Nothing serves in a downtime, so the first obstacle ends the wait.
        if state.must_not_wait or inputs.now - parse_timestamp(since) >= PATIENCE:
            is_suspect = result.inconclusive is None and (result.is_broken or bool(result.samples))
            cause = Inconclusive.SUSPECTED_FAULT if is_suspect else Inconclusive.NO_VERDICT
    verdict = replace(
        verdict,
        revision=state.candidate or state.stable,
        at=(earlier.at if earlier else "") or result.since,
        failsOnLogprobs=result.fails_on_logprobs or bool(earlier and earlier.failsOnLogprobs),
        since=since,
        inconclusive=cause,
    )
    if cause is not None:
        builder = builder.add_inconclusive(name, cause, verdict.reason)
    if cause is not None and state.is_in_downtime:
        builder = builder.with_state(earlyTraffic=builder.state.earlyTraffic | {name: state.attempt})
    # Other samples or another pod's name must not rewrite the open gate.
    is_same = earlier is not None and (earlier.since, earlier.inconclusive) == (since, cause)
    if earlier is not None and is_same and (cause is not None or earlier.reason == verdict.reason):
        return builder
    return builder.with_state(undecided=(*_undecided_besides(builder.state, name), verdict))


def _has_lost_obstacle(state: State, record: InconclusiveCheck) -> bool:
    """Return whether a probe that was left to a person has a verdict now, or is about to get one."""
    unrecorded = [answers.check for answers in current_stable_answers(state) if answers.obstacle]
    if state.candidate is None and record.check in unrecorded:
        return False
    is_obstacle = record.cause in (Inconclusive.NO_VERDICT, Inconclusive.SUSPECTED_FAULT)
    is_probe = definition_of(state, record.check) is not None
    return (
        is_probe and is_obstacle and not record.isFinal and find_inconclusive(state, record.check) != record
    )


def forget_outdated_failures(builder: PlanBuilder, before: State) -> PlanBuilder:
    """Let a failed probe run again once its settings have changed, for example to declare a rename."""

    def is_outdated(verdict: CheckVerdict) -> bool:
        old, new = (definition_of(state, verdict.check) for state in (before, builder.state))
        is_failure = not verdict.passed and verdict == verdict_of(before, verdict.check)
        return is_failure and old is not None and new is not None and old.probe != new.probe

    kept = tuple(verdict for verdict in builder.state.verdicts if not is_outdated(verdict))
    return builder.with_state(verdicts=kept)


def _undecided_besides(state: State, name: str) -> tuple[CheckVerdict, ...]:
    return tuple(found for found in state.undecided if found.attempt == state.attempt and found.check != name)


def _store_load_test(inputs: PlanInput, builder: PlanBuilder, test: LoadTest | None) -> PlanBuilder:
    state = builder.state
    if test is None or state.offered is None:
        return builder
    now = format_timestamp(inputs.now)
    test = replace(test, revision=state.offered, attempt=state.attempt, start=test.start or now, end=now)
    kept = (
        other for other in state.loadTests if other.revision == state.stable or other.attempt == state.attempt
    )
    return builder.with_state(loadTests=(*kept, test))


def _store_answers(builder: PlanBuilder, answers: StableAnswers) -> PlanBuilder:
    others = [other for other in builder.state.stableAnswers if other.check != answers.check]
    undecided = _undecided_besides(builder.state, answers.check)
    if answers.obstacle and builder.state.candidate is None:
        builder = builder.add_inconclusive(answers.check, Inconclusive.NO_VERDICT, answers.obstacle)
    return builder.with_state(stableAnswers=(*others, answers), undecided=undecided)


def _store(inputs: PlanInput, builder: PlanBuilder, verdict: CheckVerdict) -> PlanBuilder:
    earlier = verdict_of(builder.state, verdict.check)
    if earlier is not None and replace(earlier, at=verdict.at) == verdict:
        return builder  # a repeated report must not rewrite the open gate
    others = [
        other for other in builder.state.verdicts if other.attempt == verdict.attempt and other != earlier
    ]
    if verdict.passed:
        early = {name: number for name, number in builder.state.earlyTraffic.items() if name != verdict.check}
        builder = builder.with_state(earlyTraffic=early)
    check = definition_of(builder.state, verdict.check)
    if earlier is None and check and check.probe and builder.state.current_quiet_steps:
        *before, last = builder.state.current_quiet_steps
        builder = builder.with_state(quietSteps=(*before, replace(last, probed=format_timestamp(inputs.now))))
    return builder.with_state(
        verdicts=(*others, replace(verdict, at=verdict.at or format_timestamp(inputs.now))),
        undecided=_undecided_besides(builder.state, verdict.check),
    )
