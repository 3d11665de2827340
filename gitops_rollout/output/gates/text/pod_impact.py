"""The "Pods" line of a gate's summary: the pods and GPUs that its merge restarts, adds or stops."""

from collections.abc import Iterable

from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.policy.policy import STEP_ALL, ReplicasFrom
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.step_phrases import (
    describe_pod_update,
    describe_step_restarts,
    describe_surge,
    format_pods_and_gpus,
    later_approved_steps,
    sum_pods_and_gpus,
)
from gitops_rollout.planner.allocation.describe import describe
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.parallel.next_gate import step_move
from gitops_rollout.planner.strategies.traits import strategy_traits

NO_RESTART = "no pod restarts"


def describe_moved_pods(key: WorkloadKey, context: GateContext, gate: Gate) -> str:
    """Describe the pods and GPUs that a gate with a partition restarts or adds."""
    is_parallel = strategy_traits(context.kind).object_per_revision
    outcome = _describe_outcome(context, gate)
    if context.impact is None or "COUNT_UNKNOWN" in {warning.code for warning in context.impact.warnings}:
        verb = "adds" if is_parallel else "restarts"
        return (
            f"{verb} pods{outcome}; their number is unknown, because the spec does not set the replica count"
        )
    if is_parallel:
        peak = f"; {describe_surge(context.impact.surge)}" if context.impact.surge else ""
        added = _describe_added_pods(key, context, gate)
        if kept := stable_replicas_making_room(context, gate):
            added = f"first {describe_stopped_pods(key, context, kept)}, then {added}"
        elif context.state.is_replacing_load:
            added += f" in place of {context.state.candidate}"
        elif added != NO_RESTART:
            added += " next to stable"
        return added + outcome + peak
    restarting = [
        component for component in context.impact.components if component.verdict is Verdict.RESTART
    ]
    total = format_pods_and_gpus(*sum_pods_and_gpus(restarting))
    this_step = describe_step_restarts(context, gate) or total
    whole = "" if this_step == total else f" (whole rollout: {total})"
    return f"restarts {this_step}{describe_scaling(context.impact)}{outcome}{whole}"


def describe_scaling(impact: Impact) -> str:
    """Return a suffix with the pods that a new replica count adds or removes along with the restart."""
    scaled = [part for part in impact.components if part.verdict is Verdict.SCALE_ONLY]
    suffix = ""
    for verb, sign in (("adds", 1), ("removes", -1)):
        pods, gpus = sum_pods_and_gpus([part for part in scaled if part.pods * sign > 0])
        suffix += f" and {verb} {format_pods_and_gpus(abs(pods), abs(gpus))}" if pods else ""
    return suffix


def _describe_outcome(context: GateContext, gate: Gate) -> str:
    """Name the effect of the whole rollout where the pods of this step would understate it."""
    update = describe_pod_update(context.state, context.impact)
    if later_approved_steps(context, gate):
        return f", and later steps {update}"
    is_full_size = strategy_traits(context.kind).object_per_revision and not any(
        (gate.partition or {}).values()
    )
    return f", to {update}" if gate.step == STEP_ALL.name or is_full_size else ""


def stable_replicas_making_room(context: GateContext, gate: Gate) -> Thresholds:
    """Return the replicas that stable keeps of each component that shrinks before the candidate grows."""
    if not context.state.accepted.parsed_policy.capacity.forbids_surge:
        return {}
    return {name: after for name, (_, after) in list_stable_losses(context, gate).items()}


def list_stable_losses(context: GateContext, gate: Gate) -> dict[str, tuple[int, int]]:
    """Return stable's replicas before and after a step, for each component that the step shrinks."""
    before = describe(context.kind, context.history, context.state).stable.published
    after = step_move(context.kind, context.history, context.state, gate.partition or {}).stable
    return {name: (before[name], count) for name, count in sorted(after.items()) if count < before[name]}


def describe_stopped_pods(key: WorkloadKey, context: GateContext, stable_replicas: Thresholds) -> str:
    """Describe the pods and GPUs that stop when a Parallel rollout scales stable to `stable_replicas`."""
    kind, state = context.kind, context.state
    counts = stable_counts(kind, state)
    current = {**counts, **graphs.replicas_of(state, state.stable)}
    (pods_before, gpus_before), (pods_after, gpus_after) = (
        _pods_and_gpus(key, context, counts, state.stable, replicas)
        for replicas in (current, {**current, **stable_replicas})
    )
    amount = format_pods_and_gpus(pods_before - pods_after, gpus_before - gpus_after)
    autoscaled = sizing.cluster_scaled_components(
        kind, context.history[state.stable].text, state.accepted.controls
    )
    return f"stops {'at least ' if autoscaled else ''}{amount} of stable"


def describe_deleted_pods(key: WorkloadKey, context: GateContext) -> str:
    """Describe the pods of a deleted workload, with their number if its stable spec determines it."""
    state, stable = context.state, context.history.get(context.state.stable)
    is_autoscaled = state.accepted.parsed_policy.replicas_from is not ReplicasFrom.SOURCE
    if stable is None or state.candidate is not None or is_autoscaled:
        return "stops all of its pods"
    amount = format_pods_and_gpus(*sum_pods_and_gpus(context.footprint(key, state.stable)))
    return f"stops all of its pods (in its spec: {amount})"


def _describe_added_pods(key: WorkloadKey, context: GateContext, gate: Gate) -> str:
    """Describe the pods that a Parallel step adds next to stable."""
    state, counts = context.state, gate.counts
    graph = state.graph(gate.revision)
    current = (graph.replicas or {}) if graph is not None else {}
    after = {name: count - (gate.partition or {}).get(name, 0) for name, count in counts.items()}
    pods_before, gpus_before = _pods_and_gpus(key, context, counts, gate.revision, current)
    pods_after, gpus_after = _pods_and_gpus(key, context, counts, gate.revision, after)
    pods, gpus = pods_after - pods_before, gpus_after - gpus_before
    if context.impact is not None and WHOLE not in counts and (graph is None or graph.stage == "named"):
        # The components that no step divides start with the first one.
        undivided = [part for part in context.impact.components if part.name not in counts]
        pods += sum(part.pods for part in undivided)
        gpus += sum(part.gpus for part in undivided)
    return f"adds {format_pods_and_gpus(pods, gpus)}" if pods > 0 else NO_RESTART


def _pods_and_gpus(
    key: WorkloadKey, context: GateContext, counts: Thresholds, revision: str, replicas: Thresholds
) -> tuple[int, int]:
    """Return the pods and GPUs that `replicas` of a revision use, where `counts` is its full size."""
    return count_pods_and_gpus(context.footprint(key, revision), counts, replicas)


def count_pods_and_gpus(
    components: Iterable[ComponentImpact], counts: Thresholds, replicas: Thresholds
) -> tuple[int, int]:
    pods, gpus = 0, 0
    for component in components:
        name = component.name if component.name in counts else WHOLE
        count, running = counts.get(name, 0), replicas.get(name, 0)
        if count:
            # Add the fraction running/count of the component's pods and GPUs, rounded up.
            pods += -(-component.pods * running // count)
            gpus += -(-component.gpus * running // count)
    return pods, gpus
