"""The text of the `complete` gate, which ends a rollout or a rollback.

The reviewer confirms that only one revision still runs: the candidate (the new revision) after a rollout, or
stable after a rollback. There are three variants: for the Parallel (blue/green) strategy, where each revision
has its own object, called a graph; for Kthena versions whose status is unreliable, where the gate lists
`kubectl` commands that find leftover pods; and the default.
"""

from collections.abc import Iterator

from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.output.gates.text import service_route
from gitops_rollout.output.gates.text.context import CONFIRM_HEADING, GateContext, confirmation_lines
from gitops_rollout.output.gates.text.step_gates.whole_graph import leftover_cleanup_lines
from gitops_rollout.output.render.diff_text import component_display_name
from gitops_rollout.planner.phases.source_spec.image_updates import components_sharing_labels
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.revisions.record import Revision


def leftover_pod_commands(key: WorkloadKey, context: GateContext) -> list[str]:
    """Return `kubectl` commands that list the remaining pods of the revision being retired.

    Return none if the workload's status reliably shows which revision runs.
    """
    state, history = context.state, context.history
    # `count_labels` is set if pods have to be counted.
    count_labels = context.kind.guarantees(state.accepted.controls).count_labels
    stable, candidate = history.get(state.stable), history.get(state.candidate)
    if count_labels is None or stable is None or candidate is None:
        return []
    is_rollback = state.phase is RolloutPhase.ROLLING_BACK
    retired, remaining = (candidate, stable) if is_rollback else (stable, candidate)
    name_label, component_label = count_labels
    lines = []
    for component_name, label in _distinct_labels(retired, remaining):
        component_selector = "" if component_name == WHOLE else f",{component_label}={component_name}"
        lines.append(
            f"`kubectl get pods -n {key.namespace} -l {name_label}={key.name}{component_selector},{label}`"
        )
    return lines


def _distinct_labels(retired: Revision, remaining: Revision) -> Iterator[tuple[str, str]]:
    """Yield, for each component whose labels differ, a selector that matches only the retired revision."""
    before, after = retired.injection.labels, remaining.injection.labels
    for name in sorted(before.keys() | after.keys()):
        old, new = before.get(name, {}), after.get(name, {})
        if old == new:
            continue
        has_label = [f"{label}={value}" for label, value in sorted(old.items()) if new.get(label) != value]
        lacks_label = [f"{label}!={value}" for label, value in sorted(new.items()) if old.get(label) != value]
        yield name, (has_label or lacks_label)[0]


def complete_gate_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of the gate that confirms that only one revision still runs."""
    if strategy_traits(context.kind).object_per_revision:
        return [*parallel_complete_lines(context), *service_route.address_gap_lines(key, context, gate)]
    pod_commands, image_lines = leftover_pod_commands(key, context), _compare_images_lines(key, context)
    if pod_commands:
        return [*_complete_by_pod_count(context, pod_commands), *image_lines]
    return [
        CONFIRM_HEADING,
        f"- every replica runs {gate.revision} and is updated and available;",
        "- no replica of another revision is left.",
        *image_lines,
        *leftover_cleanup_lines(key, context),
        "After the merge, the partition in the source applies again, and the other revision is retired."
        if context.kind.splits
        else "After the merge, the other revision is retired.",
    ]


def _compare_images_lines(key: WorkloadKey, context: GateContext) -> list[str]:
    """Explain how to identify the revisions after an in-place update, where their labels are equal."""
    state, history = context.state, context.history
    count_labels = context.kind.guarantees(state.accepted.controls).count_labels
    stable, candidate = history.get(state.stable), history.get(state.candidate)
    if count_labels is None or stable is None or candidate is None:
        return []
    components = components_sharing_labels(context.kind, stable, candidate)
    if not components:
        return []
    columns = "custom-columns=POD:.metadata.name,IMAGES:.status.containerStatuses[*].image"
    return [
        f"The pods of {', '.join(components)} have the same labels in both revisions, and the object's "
        "status may be ahead of them. Compare their images:",
        f"`kubectl get pods -n {key.namespace} -l {count_labels[0]}={key.name} -o '{columns}'`",
    ]


def _complete_by_pod_count(context: GateContext, pod_commands: list[str]) -> list[str]:
    """Ask the reviewer to count pods, because the workload's status does not show which revision runs."""
    state = context.state
    is_rollback = state.phase is RolloutPhase.ROLLING_BACK
    retired = state.candidate if is_rollback else state.stable
    lines = [
        CONFIRM_HEADING,
        "- all pods are ready;",
        f"- no pod of {retired} is left, so this command lists nothing:",
        *[f"  {command}" for command in pod_commands],
        "Count the pods instead of reading the object's status: this Kthena version may report a revision as "
        "current before all pods run it.",
    ]
    # An empty partition, unlike None, means that the rollback was published without one.
    no_partition = is_rollback and state.partition == {}
    if is_rollback and not no_partition:
        lines.append(
            "If a group below the partition was re-created, it may run that revision until the partition "
            "is lowered."
        )
    # Parking keeps the partition at 100% between rollouts, so that upgrading Kthena restarts nothing.
    if state.accepted.parsed_policy.parking and not state.unparked:
        ending = "the parking partition of 100% returns without a restart"
    elif no_partition:
        ending = "no partition is written and nothing restarts"
    else:
        ending = "the partition in the source applies again"
    return [*lines, f"After the merge, {ending}, and {retired} is retired."]


def parallel_complete_lines(context: GateContext) -> list[str]:
    """Return the body of a Parallel rollout's `complete` gate: confirm that the retired pods are gone."""
    state = context.state
    retired = state.candidate if state.phase is RolloutPhase.ROLLING_BACK else state.stable
    remaining = state.offered or state.stable
    serving = state.graph(remaining)
    all_serving = f"every replica of {serving.name if serving else remaining} is updated, ready and serving"
    if state.shares_object:
        then = f"After the merge, {remaining} is stable. No object is removed."
        return confirmation_lines(f"no pod of {retired} is left", all_serving, then=then)
    # A `leaving` object has lost its prune protection and is about to be removed.
    retiring = [graph.name for graph in state.graphs if graph.stage == "leaving"]
    if retiring:
        names, many = " and ".join(retiring), len(retiring) > 1
        facts = (
            f"{names} no longer {'have' if many else 'has'} prune protection in the cluster",
            f"none of {'their' if many else 'its'} pods is left",
            all_serving,
        )
        file = "their files are" if many else "its file is"
        return confirmation_lines(
            *facts,
            then=f"After the merge, {file} removed, and the next sync deletes {'them' if many else 'it'}.",
        )
    # No object is removed: the remaining revision has only routers, and uses the workers in the retired
    # revision's object. Only the components that the two do not share have to be gone.
    graph = state.graph(retired)
    name = graph.name if graph is not None else retired
    components = sorted(graphs.unshared_components(state, context.kind.counts(state.accepted.controls)))
    fact = f"none of the pods of {', '.join(map(component_display_name, components))} is left in {name}"
    return confirmation_lines(
        fact,
        all_serving,
        then=f"After the merge, {remaining} serves alone. It keeps using the workers of {name}.",
    )
