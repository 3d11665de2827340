"""Act on the results of the current step's checks.

The rollout does not advance until every check has passed. A failed check with `onFailure: Rollback` rejects
the candidate, and so does one that still suggests a fault after the progress deadline. `unjudged` ends the
other checks without a verdict. The metrics are queried elsewhere and arrive here as facts, each answered
yes, no or unknown.
"""

from gitops_rollout.api.policy.checks import Check, LowTraffic, OnFailure
from gitops_rollout.planner.phases.soak_demand import list_unpassed_facts
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.external_checks import blocking_checks, passed_probes
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.planner.state.gate import Gate, current_step
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.metric_window import is_last_soak, metric_checks
from gitops_rollout.planner.state.model import Rejected
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.quiet_steps import QuietStep, describe_quiet_steps
from gitops_rollout.planner.state.timestamps import format_timestamp


def unpassed_checks(inputs: PlanInput, builder: PlanBuilder) -> tuple[Fact, ...]:
    """Return the metric checks of the current step that have failed or have no result yet."""
    step = current_step(inputs.kind, builder.state)
    return list_unpassed_facts(inputs, builder, step) if step is not None else ()


def reject_on_failed_check(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Reject the candidate if a metric check with `onFailure: Rollback` has failed, else return None."""
    state, observation = builder.state, inputs.observation
    if state.phase is not RolloutPhase.ROLLING_OUT:
        return None
    fatal = [
        _passed_fact(check)
        for check in _current_metric_checks(inputs, builder)
        if check.on_failure is OnFailure.ROLLBACK
    ]
    failure = next((fact for fact in fatal if observation.answer_to(fact) is Answer.NO), None)
    if failure is None:
        return None
    return reject_for_check(
        builder,
        f"{failure.subject}: {observation.findings[failure]}"
        if failure in observation.findings
        else failure.subject,
    )


def reject_on_timed_out_check(
    inputs: PlanInput, builder: PlanBuilder, overdue: tuple[Fact, ...]
) -> PlanBuilder | None:
    """Reject the candidate if an overdue check with `onFailure: Rollback` has timed out, else return None.

    Under `Hold` a failed check keeps its traffic until a person decides, so an undecided one does too.
    A missing metric says nothing against the candidate.
    """
    for check in _current_metric_checks(inputs, builder):
        fact = _passed_fact(check)
        finding = inputs.observation.findings.get(fact)
        is_suspect = finding is not None and finding.has_timed_out and not finding.missing_metric
        if check.on_failure is OnFailure.ROLLBACK and fact in overdue and is_suspect:
            return reject_for_check(builder, f"{check.name}: undecided at the progress deadline: {finding}")
    return None


def record_quiet_step(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Record that the step's checks have passed on low traffic, and run its probes again; else None.

    A probe without a verdict is due, and blocks the next gate. So dropping its verdict repeats it.
    """
    state = builder.state
    counts = [finding.requests for finding in _find_low_traffic(inputs, builder).values()]
    soak = state.since.proven
    if not counts or soak is None or any(step.soak == soak for step in state.current_quiet_steps):
        return None
    # Minutes after the load test, only the step that ends stable is worth another probe.
    is_last = is_last_soak(inputs.kind, state)
    repeated = [] if state.since.clearSeconds and not is_last else passed_probes(state)
    now = format_timestamp(inputs.now)
    step = QuietStep(
        state.published.step or "",
        state.attempt,
        soak,
        max(counts),
        now,
        bool(repeated),
        testRequests=state.test_requests,
    )
    return builder.with_state(
        quietSteps=(*state.current_quiet_steps, step),
        verdicts=tuple(verdict for verdict in state.verdicts if verdict not in repeated),
    ).note("LOW_TRAFFIC", describe_quiet_steps([step]) + ("; the probe runs again" if repeated else ""))


def warn_of_low_traffic(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Report the checks that the step's traffic cannot decide. The figures are in their results."""
    findings = _find_low_traffic(inputs, builder)
    undecided = [check for check, finding in findings.items() if finding.answer is Answer.UNKNOWN]
    if not undecided:
        return builder
    names = ", ".join(check.name for check in undecided)
    outcome = "its soak may be extended"
    if any(check.low_traffic is LowTraffic.HOLD for check in undecided):
        outcome = "it waits for more; send some, or write lowTraffic: Pass on its presets"
    step = builder.state.published.step
    message = f"step {step} has too few requests so far to decide {names}, so {outcome}"
    return builder.note("LOW_TRAFFIC", message)


def _find_low_traffic(inputs: PlanInput, builder: PlanBuilder) -> dict[Check, Finding]:
    found = {}
    for check in _current_metric_checks(inputs, builder) if builder.rolling_out else ():
        finding = inputs.observation.findings.get(_passed_fact(check))
        if finding is not None and finding.lacks_requests and not finding.inconclusive:
            found[check] = finding
    return found


def missing_verdicts(builder: PlanBuilder, gate: Gate | None) -> tuple[Fact, ...]:
    """Return the external checks that block a gate, whether or not the cluster is observed."""
    return tuple(Fact(FactType.VERDICT, name) for name in blocking_checks(builder.state, gate))


def reject_for_check(builder: PlanBuilder, failure: str) -> PlanBuilder:
    """Roll back the offered revision because of a failed check, which `failure` describes."""
    state = builder.state
    revision = builder.history[state.offered or ""]
    rejected = Rejected(revision.id, revision.digest, state.attempt, state.published.step, "failed", failure)
    message = f"{revision.id} failed, and is rolled back to {state.stable}: {failure}"
    return end_attempt(builder.with_state(rejected=rejected)).note("CHECK_FAILED", message)


def _current_metric_checks(inputs: PlanInput, builder: PlanBuilder) -> tuple[Check, ...]:
    step = current_step(inputs.kind, builder.state)
    return metric_checks(step) if step is not None else ()


def _passed_fact(check: Check) -> Fact:
    return Fact(FactType.PASSED, check.name)
