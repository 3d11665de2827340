"""Postpone a rollout whose pods get no room, if their wait does harm. The revision is not rejected.

A wait does harm if stable has given up replicas for these pods, or if another rollout needs the same GPUs
(see `reconcile/guards/turns.py`, which passes a CAPACITY hold). Any other wait goes on without a deadline.
So does one for room that the service itself is freeing, because `State.waiting_since` is not set meanwhile.

A candidate that serves steps back until both revisions together have the workload's own size. If that leaves
it no replica, or it shares one object with stable, it is rolled back and offered again.
"""

from dataclasses import replace
from datetime import timedelta
from textwrap import shorten

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Json, at, sequence
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.abort import causes
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import ApprovalLoss
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.external_checks import external_checks
from gitops_rollout.planner.state.facts import CapacityWait
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.postponement import Postponement
from gitops_rollout.planner.state.ready_replicas import ready_units
from gitops_rollout.planner.state.room import MAX_SCHEDULER_MESSAGE, Shortage
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import rounds, step_back
from gitops_rollout.workloads.pod_sets import list_pod_sets

_MAX_RETRY_DELAY = timedelta(days=7)
_PLACEMENT_FIELDS = ("nodeSelector", "affinity", "tolerations", "priorityClassName", "resourceClaims")
AUTOSCALER_DELAY = timedelta(minutes=2)
"""Enough for a node autoscaler to announce a node of a kind that does not exist yet."""


def postpone_if_harmful(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Begin or continue to withdraw the candidate's pending pods. Return None if there is nothing to do."""
    state = builder.state
    if not builder.rolling_out or state.published.diverted:
        return None
    if state.is_postponed and (smaller := _give_way(inputs, builder)).state != state:
        return smaller
    wait = inputs.observation.capacity_waits.get(state.candidate or "")
    turn = inputs.desired.find_hold(HoldKind.CAPACITY)
    if wait is None and turn is not None and not state.is_postponed:
        wait = CapacityWait(0, message=f"its pods made room for {first_few(turn.subject)}")
    if wait is None or (state.waiting_since is None and turn is None) or state.rejected is not None:
        return None
    waited = inputs.now - parse_timestamp(state.waiting_since) if state.waiting_since else timedelta()
    is_down = _is_down(inputs, builder)
    costs_nothing = is_down or (turn is not None and rounds.is_controller_surging(inputs, builder))
    if not inputs.kind.splits and not costs_nothing and _has_ready_worker(inputs, builder):
        return None  # the controller would delete those pods at once, before stable's have loaded
    is_long = waited >= _patience(builder, wait, is_down=is_down)
    is_harmful = is_long and (is_down or _is_stable_short(inputs, builder))
    # One that has stepped back already, and then lost a pod, has no smaller size to fall back on.
    was_postponed = state.is_postponed
    if not is_harmful and (turn is None or was_postponed):
        return None
    record = _build_record(inputs, builder, wait, turn)
    if is_down:
        record = replace(record, causedOutage=True, steps=(), once=False)
    elif is_harmful or (is_long and state.published.has_traffic):
        record = _delay_retry(inputs, builder, record)
    builder = builder.with_state(postponed=record)
    return _withdraw(builder) if is_down or was_postponed else _give_way(inputs, builder)


def postpone_unjudged(inputs: PlanInput, builder: PlanBuilder, reason: str) -> PlanBuilder:
    """Withdraw the whole candidate, because its checks have no verdict."""
    record = _build_record(inputs, builder, CapacityWait(0, message=reason), None)
    builder = _withdraw(builder.with_state(postponed=replace(record, unjudged=True, shortage=None)))
    return causes.postpone(builder) if strategy_traits(inputs.kind).object_per_revision else builder


def _patience(builder: PlanBuilder, wait: CapacityWait, *, is_down: bool) -> timedelta:
    """Return for how long pods may wait for room while stable's are missing."""
    limits = builder.limits
    if wait.shortage is Shortage.NO_MATCHING_NODE:
        return min(limits.outage, AUTOSCALER_DELAY)
    if is_down and wait.shortage is not Shortage.NODE_COMING:
        return limits.outage
    return limits.progress


def _has_ready_worker(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a return would cost a model's load. A router is replaced in seconds."""
    candidate = builder.state.candidate or ""
    roles = inputs.kind.roles(builder.history[candidate].text)
    ready = inputs.observation.request_replicas(candidate)
    return any(count for name, count in ready.items() if roles.get(name) != "router")


def _count_ready(inputs: PlanInput, builder: PlanBuilder) -> dict[str, int]:
    """Count the ready replicas of both revisions together, for each component that should have any."""
    state = builder.state
    controls = state.accepted.controls
    counts = inputs.kind.counts(controls)
    stable = ready_units(inputs.kind, controls, inputs.observation, state.stable)
    candidate = ready_units(inputs.kind, controls, inputs.observation, state.candidate or "")
    return {name: stable.get(name, 0) + count for name, count in candidate.items() if counts.get(name)}


def _is_down(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the rollout has left a component without any ready replica."""
    state = builder.state
    if state.stops_stable_first and not state.published.traffic_percent:
        return True
    unserved = [name for name, count in _count_ready(inputs, builder).items() if not count]
    if not strategy_traits(inputs.kind).object_per_revision:
        return bool(unserved)
    return any(graphs.replicas_of(state, state.stable).get(name) == 0 for name in unserved)


def _is_stable_short(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable lacks replicas that it could get back."""
    if strategy_traits(inputs.kind).object_per_revision:
        return step_back.is_stable_short(inputs, builder)
    if _would_lose_more(inputs, builder):
        return False
    if not inputs.kind.splits:
        return True  # the controller may have stopped any of stable's pods
    counts = inputs.kind.counts(builder.state.accepted.controls)
    return any(count < counts[name] for name, count in _count_ready(inputs, builder).items())


def _would_lose_more(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a return in place would stop serving pods, for others that find no more room."""
    state = builder.state
    if not _has_ready_worker(inputs, builder):
        return False
    old, new = (
        builder.history.spec(inputs.key, builder.history[revision].text, state.accepted.controls)
        for revision in (state.stable, state.candidate or "")
    )
    return _list_placements(old) == _list_placements(new)


def _list_placements(spec: Spec) -> list[list[Json]]:
    """Return the fields of each pod template that decide where it finds room."""
    placements = []
    for pods in list_pod_sets(spec):
        resources = [at(container, "resources") for container in sequence(pods.spec.get("containers"))]
        placements.append([pods.count, resources, *map(pods.spec.get, _PLACEMENT_FIELDS)])
    return placements


def _build_record(
    inputs: PlanInput, builder: PlanBuilder, wait: CapacityWait, turn: Hold | None
) -> Postponement:
    state = builder.state
    earlier = state.postponed
    now = format_timestamp(inputs.now)
    names = [step.name for step in gates.rollout_steps(inputs.kind, state)]
    approvals = builder.approvals
    approved = approvals.steps.union(approvals.carried_steps)
    if promoted := approvals.promotion:
        approved |= {names[-1] if promoted.step == gates.COMPLETE else promoted.step}
    last = max((index for index, name in enumerate(names) if name in approved), default=-1)
    probes = {check.name for check in external_checks(state, None) if check.is_probe}
    return Postponement(
        revision=state.candidate or "",
        attempt=state.attempt,
        since=earlier.since if earlier else state.waiting_since or now,
        queuedAt=now,
        gpus=wait.gpus,
        shortage=wait.shortage,
        message=shorten(wait.message, MAX_SCHEDULER_MESSAGE),
        slots=max(1, len(turn.subject)) if turn else 1,
        retries=earlier.retries if earlier else 0,
        policy=state.accepted.policy_digest,
        steps=tuple(names[: last + 1]) if approvals.loss in (None, ApprovalLoss.INCONCLUSIVE) else (),
        once=approvals.once,
        verdicts=tuple(
            verdict
            for verdict in state.verdicts
            if verdict.passed and verdict.attempt == state.attempt and verdict.check not in probes
        ),
    )


def _delay_retry(inputs: PlanInput, builder: PlanBuilder, record: Postponement) -> Postponement:
    """Space the tries out, because each of them restarts pods that serve."""
    retries = record.retries + 1
    seconds = min(builder.limits.progress.total_seconds() * 2**retries, _MAX_RETRY_DELAY.total_seconds())
    return replace(record, retries=retries, retryAt=format_timestamp(inputs.now + timedelta(seconds=seconds)))


def _give_way(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    if not strategy_traits(inputs.kind).object_per_revision:
        return _withdraw(builder)
    if smaller := step_back.step_back(inputs, builder):
        return smaller
    return causes.postpone(_withdraw(builder))


def _withdraw(builder: PlanBuilder) -> PlanBuilder:
    """Roll back. The revision is not rejected, so the attempt after this rollback offers it again."""
    builder = end_attempt(builder)
    return builder.with_postponement(attempt=builder.state.attempt + 1)
