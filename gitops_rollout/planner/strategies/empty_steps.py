"""Keep a replica of the candidate in the published step of an update in place.

Only pods that have served prove a step, but scaling can leave it without any. For example, the canary is
group 3 of 4, and the user scales to 3. `Published.vacated` then names the component, and the step gets one
replica again, under its earlier approval. If that would be stable's last replica, the rollout waits.
"""

from collections.abc import Iterable

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Answer
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.suggested_commands import suggest_override
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def list_uncovered(kind: Kind, history: History, state: State) -> frozenset[str]:
    """Return the components that the step must prove, although its partition updates none of them.

    After a scale-up they still have their updated replicas, but one that is lost returns as stable.
    """
    if state.phase is not RolloutPhase.ROLLING_OUT or not strategy_traits(kind).rolls_back_by_template:
        return frozenset()
    if live_groups.count_groups(state):
        # Only the live count shows what a percentage updates.
        return frozenset({WHOLE} if live_groups.rounds_up(state) else ())
    bounds, partition = replica_bounds(kind, history, state), state.partition or {}
    return frozenset(
        name
        for name, count in bounds.counts.items()
        if bounds.floors.get(name, 0) < count <= partition.get(name, 0)
    )


def record_scale_down(builder: PlanBuilder, bounds: ReplicaBounds) -> PlanBuilder:
    """Record the components whose new counts end below the lowest replica of the candidate."""
    lowest = builder.state.lowest_partition or {}
    vacated = {
        name
        for name, count in bounds.counts.items()
        if name in lowest and count <= lowest[name] and not 0 < count <= bounds.floors.get(name, 0)
    }
    return _add_vacated(builder, vacated) if builder.rolling_out else builder


def record_lost_replicas(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Record the components whose last updated replica has returned as stable; None if there is none."""
    state, seen = builder.state, inputs.observation
    if seen.observed_pods is None or seen.answer_to(LIVE) is not Answer.YES or state.published.groups:
        return None
    updated = {
        pod.component
        for pod in seen.observed_pods
        if state.candidate in pod.revisions and state.stable not in pod.revisions
    }
    lost = list_uncovered(inputs.kind, builder.history, state) - updated - ({WHOLE} if updated else set())
    return _add_vacated(builder, lost) if lost - {*state.published.vacated} else None


def _add_vacated(builder: PlanBuilder, names: Iterable[str]) -> PlanBuilder:
    return builder.with_published(vacated=tuple(sorted({*builder.state.published.vacated, *names})))


def forget_filled(builder: PlanBuilder, bounds: ReplicaBounds) -> PlanBuilder:
    """Keep only the vacated components whose partition still updates no replica."""
    state, partition = builder.state, builder.state.partition or {}
    if state.published.groups:
        empty = () if live_groups.updated_share(state) else state.published.vacated
    else:
        counts = bounds.counts
        empty = tuple(
            name for name in state.published.vacated if partition.get(name, 0) >= counts.get(name, 1)
        )
    return builder.with_published(vacated=empty)


def partition_for_one_replica(state: State, bounds: ReplicaBounds) -> Thresholds:
    """Return the partitions that give each empty component one replica, where that leaves stable another."""
    if state.published.groups:
        return live_groups.partition_for_one_group(state)
    goal = state.published.goal or {}  # the step's remaining rounds bring their own replicas
    return {
        name: count - 1
        for name, count in bounds.counts.items()
        if name in state.published.vacated and 1 < count <= goal.get(name, count)
    }


def find_hold(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> Hold | None:
    """Keep the rollout from leaving a step whose replicas it cannot get back."""
    published, promoted = builder.state.published, builder.approvals.promotion
    if gate is None or not published.vacated or published.step in (None, gate.base_step):
        return None
    if promoted is not None and promoted.override and promoted.step != published.step:
        return None
    override = suggest_override(
        inputs, ", or update the rest untested with", builder.state.offered, gate.base_step, skips_soak=True
    )
    remedy = f"raise the replicas to at least 2{override}"
    message = f"a replica that proves step {published.step}, since scaling has left it none: {remedy}"
    return Hold(HoldKind.CONTROLLER, message, (inputs.kind.kind,), remedy=remedy)
