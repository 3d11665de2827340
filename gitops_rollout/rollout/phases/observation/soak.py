"""Start, pause and resume the soak of a step from cluster observations (`proof: Cluster`).

A soak is the time for which the candidate must serve a step before the next gate opens. It runs while its
facts hold: conditions in the cluster, such as "the candidate serves requests". Stable's health and drain are
not among them. An interruption pauses it, and the time already soaked is kept.

The clock is stored in `State.since`:
- `proven`: when the soak started, or None if it has not.
- `paused`: when the current pause began, or None.
- `pausedSeconds`: the total length of earlier pauses, by which the end is postponed.
- `pauses`: how often it was paused.
"""

from dataclasses import replace

from gitops_rollout.rollout import transitions
from gitops_rollout.rollout.phases import timing
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.facts import LIVE, Answer, Fact
from gitops_rollout.rollout.state.gate import Gate, current_step
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.metric_window import soak_seconds
from gitops_rollout.rollout.state.timestamps import format_timestamp, parse_timestamp, soak_ends_at

MAX_PAUSES = 10
"""After this many pauses, an unreadable cluster no longer pauses the soak, because each pause costs two
commits. The next gate still needs every fact, and pod status shows interruptions afterwards."""


def track_soak(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder:
    """Update the soak clock from this pass's observation. `gate` is the next gate, open or not.

    Example: a 10-minute soak starts at 12:00. A pod is not ready from 12:04 to 12:06, so it ends at 12:12.
    """
    state, since = builder.state, builder.state.since
    step = current_step(inputs.kind, state)
    if step is None or builder.rolling_back:
        return builder
    step_seconds = soak_seconds(step, builder.policy.proof)
    # `step_seconds` is the step's own soak. `seconds_before_gate` is the soak that the next gate demands, and
    # 0 also means "do not start or resume now". Example: step `half` has its replicas, and the next gate,
    # `half-traffic`, sends them requests. There is nothing to soak until that gate is taken.
    if gate is not None:
        seconds_before_gate = timing.required_soak_seconds(inputs, builder, gate)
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
        return builder.with_state(since=replace(since, proven=format_timestamp(inputs.now)))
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
