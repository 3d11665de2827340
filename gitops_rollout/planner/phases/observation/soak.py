"""Start, pause and resume the soak of a step from cluster observations (`proof: Cluster`).

A soak is the time for which the candidate must serve a step before the next gate opens. It runs while its
facts hold: conditions in the cluster, such as "the candidate serves requests". Stable's health and drain are
not among them. An interruption pauses it, and the time already soaked is kept.

The clock is stored in `State.since`:
- `proven`: when the soak started, or None if it has not.
- `paused`: when the current pause began, or None.
- `pausedSeconds`: the total length of earlier pauses, by which the end is postponed.
- `pauses`: how often it was paused.
- `clearSeconds`: its length, if it has ended early.
"""

from dataclasses import replace

from gitops_rollout.api.policy.policy import Step
from gitops_rollout.planner import transitions
from gitops_rollout.planner.phases import timing
from gitops_rollout.planner.phases.soak_demand import find_soak_demand, has_failing_check, list_check_facts
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import soak_ends_at
from gitops_rollout.planner.state.facts import LIVE, Answer, Fact
from gitops_rollout.planner.state.gate import Gate, current_step
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.metric_window import needed_soak_seconds
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp

MAX_PAUSES = 10
"""After this many pauses, an unreadable cluster no longer pauses the soak, because each pause costs two
commits. The next gate still needs every fact, and pod status shows interruptions afterwards."""


def track_soak(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder:
    """Update the soak clock from this pass's observation. `gate` is the next gate, open or not.

    Example: a 10-minute soak starts at 12:00. A pod is not ready from 12:04 to 12:06, so it ends at 12:12.
    """
    step = current_step(inputs.kind, builder.state)
    if step is None or builder.rolling_back:
        return builder
    builder = _remember_failure(inputs, builder, step)
    builder = _run_clock(inputs, builder, step, gate)
    return _start_retire_delay(inputs, _end_if_clear(inputs, builder, step), gate)


def _remember_failure(inputs: PlanInput, builder: PlanBuilder, step: Step) -> PlanBuilder:
    """Each round restarts the checks, so one that has failed under `onFailure: Hold` would hold nothing.

    Other pipelines also learn of the failure from this record.
    """
    health = builder.state.health
    is_needed = builder.policy.capacity.max_surge is not None or inputs.desired.order is not None
    if health is None or not is_needed or not has_failing_check(inputs, step):
        return builder
    return builder.with_state(health=replace(health, failedCheck=True))


def _end_if_clear(inputs: PlanInput, builder: PlanBuilder, step: Step) -> PlanBuilder:
    """End an `Auto` soak once all its checks are clear at the same time."""
    state = builder.state
    start = soak_ends_at(state, 0)
    if start is None or not builder.rolling_out or not step.may_end_early(builder.policy.proof):
        return builder
    seconds = int((inputs.now - start).total_seconds())
    findings = map(inputs.observation.findings.get, list_check_facts(step))
    is_clear = all(finding and finding.answer is Answer.YES and finding.is_clear for finding in findings)
    if not is_clear or not step.shortest_soak <= seconds < needed_soak_seconds(state, step):
        return builder
    # A candidate that has crashed once needs time to do so again, which the health rules wait for.
    pods = inputs.observation.pods
    if (state.health and state.health.interruptions) or (pods and pods.restarts):
        return builder
    return builder.with_state(since=replace(state.since, clearSeconds=seconds))


def _start_retire_delay(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder:
    state = builder.state
    if not awaits_retire_delay(inputs, builder, gate) or inputs.observation.missing(
        transitions.soak_facts(state)
    ):
        return builder
    return builder.with_state(since=replace(state.since, idle=format_timestamp(inputs.now)))


def awaits_retire_delay(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> bool:
    """Return whether a gate needs the clock `since.idle`, and that has not started."""
    is_unset = builder.policy.retire_delay > 0 and builder.state.since.idle is None
    return is_unset and gate is not None and find_soak_demand(inputs, builder, gate).idle > 0


def _run_clock(inputs: PlanInput, builder: PlanBuilder, step: Step, gate: Gate | None) -> PlanBuilder:
    state = builder.state
    since = state.since
    step_seconds = needed_soak_seconds(state, step)
    # `step_seconds` is the step's own soak. `seconds_before_gate` is the soak that the next gate demands, and
    # 0 also means "do not start or resume now". Example: step `half` has its replicas, and the next gate,
    # `half-traffic`, sends them requests. There is nothing to soak until that gate is taken.
    if gate is not None:
        demand = find_soak_demand(inputs, builder, gate)
        seconds_before_gate = demand.soak or (step_seconds if demand.is_between_rounds else 0)
    else:
        # No gate is due. `loweredFrom` is set while the candidate's traffic is reduced because it lost
        # replicas. It is then not serving the full step, so the soak must not start or resume.
        seconds_before_gate = 0 if state.health and state.health.loweredFrom else step_seconds
    missing_facts = inputs.observation.missing(transitions.soak_facts(state))
    # The 0 only prevents a start. A soak that already runs must still be paused by an interruption before its
    # end, so that end is then computed from the step's own length.
    soak_end = soak_ends_at(state, seconds_before_gate or step_seconds)
    # The soak has not started or is paused. It runs once a soak is demanded and all of its facts hold.
    # `has_settled` waits for `timeouts.settle` after the last commit, so that a flapping fact does not cause
    # a commit in every pass.
    if soak_end is None:
        return (
            _start_or_resume(inputs, builder)
            if seconds_before_gate and not missing_facts and timing.has_settled(inputs, builder)
            else builder
        )
    # Pause a running soak if a fact is false, or if one is unknown and `MAX_PAUSES` is not reached.
    failing = any(inputs.observation.answer_to(fact) is Answer.NO for fact in missing_facts)
    if inputs.now < soak_end and (failing or (missing_facts and since.pauses < MAX_PAUSES)):
        return builder.with_state(
            since=replace(since, paused=format_timestamp(inputs.now), pauses=since.pauses + 1)
        )
    return builder


def _start_or_resume(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    since = builder.state.since
    if since.proven is None or since.paused is None:
        now = format_timestamp(inputs.now)
        health = builder.state.health
        if health and (since.began or any(step.has_auto_soak for step in builder.policy.steps)):
            health = replace(health, firstSoak=health.firstSoak or now)
        return builder.with_state(since=replace(since, proven=now), health=health)
    pause = max(0, int((inputs.now - parse_timestamp(since.paused)).total_seconds()))
    return builder.with_state(since=replace(since, paused=None, pausedSeconds=since.pausedSeconds + pause))


def missing_for_soak(inputs: PlanInput, builder: PlanBuilder) -> tuple[Fact, ...]:
    """Return the facts that a paused or unstarted soak waits for; none when it runs or has ended."""
    since = builder.state.since
    if since.proven is not None and since.paused is None:
        return ()
    # All facts can hold although the soak has yet to start, for example during `timeouts.settle`. An
    # empty result would let the gate open, so `LIVE` ("the cluster has applied the output") is a placeholder.
    return inputs.observation.missing(transitions.soak_facts(builder.state)) or (LIVE,)
