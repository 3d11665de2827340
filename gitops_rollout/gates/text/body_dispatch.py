"""Select the function that renders a gate's body, by the gate's type and the rollout strategy.

The body states what the reviewer confirms by merging, what the merge does, and what follows. With `proof:
Manual` the service does not look at the cluster, and the merge is the evidence that it is healthy. A body
therefore only asks to confirm things that were published earlier, never the effects of the merge itself.
"""

from collections.abc import Callable, Mapping
from itertools import dropwhile

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.gates.text import service_route
from gitops_rollout.gates.text.complete_gate import complete_gate_lines
from gitops_rollout.gates.text.context import FactsHeading, GateContext, is_checked_by_service
from gitops_rollout.gates.text.delete_gates import delete_gate_lines, unprotected_gate_lines
from gitops_rollout.gates.text.metric_checks_section import metric_check_lines, upcoming_checks
from gitops_rollout.gates.text.replicas_gate import replicas_gate_lines
from gitops_rollout.gates.text.route_gates import (
    attach_gate_lines,
    detach_gate_lines,
    route_unprotected_gate_lines,
    take_over_gate_lines,
)
from gitops_rollout.gates.text.step_gates.checklist import step_checklist
from gitops_rollout.gates.text.step_gates.in_place import in_place_lines
from gitops_rollout.gates.text.step_gates.ordinals import ordinal_lines
from gitops_rollout.gates.text.step_gates.parallel import parallel_lines
from gitops_rollout.gates.text.step_gates.whole_graph import whole_lines
from gitops_rollout.gates.text.traffic_and_drain_gates import (
    drained_gate_lines,
    stable_traffic_gate_lines,
    traffic_gate_lines,
)
from gitops_rollout.rollout.state.gate import (
    ATTACH,
    COMPLETE,
    DELETE,
    DETACH,
    DRAINED,
    REPLICAS,
    TAKE_OVER,
    TRAFFIC_TO_STABLE,
    UNPROTECTED,
    Gate,
)
from gitops_rollout.rollout.strategies.traits import strategy_traits


def gate_body_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return a gate's body and its sections on metric checks, as Markdown that also reads as plain text."""
    lines = _gate_lines(key, context, gate)
    if is_checked_by_service(context.state, gate):
        lines = _without_facts(lines)
    elif context.state.candidate is not None:
        lines += service_route.selector_lines(key, context.state)
    return [
        *lines,
        *metric_check_lines(key, context),
        *upcoming_checks(context, gate),
    ]


def _without_facts(body: list[str]) -> list[str]:
    """Remove the lists of facts to confirm, for a gate whose facts the service checks."""
    for index, line in enumerate(body):
        if isinstance(line, FactsHeading):
            rest = dropwhile(lambda item: item.startswith(("- ", "  ")), body[index + 1 :])
            return [*body[:index], *_without_facts([*rest])]
    return body


def _gate_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    # The step `unprotected` confirms the removal of a workload or, with `route_digest`, of its route.
    if gate.step == UNPROTECTED and gate.route_digest:
        return route_unprotected_gate_lines(key, context, gate)
    if gate.step in _BODY_BY_STEP:
        return _BODY_BY_STEP[gate.step](key, context, gate)
    if gate.partition is None:  # the gate moves no replicas
        return traffic_gate_lines(key, context, gate)
    return _step_lines(key, context, gate)


def _step_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of a gate that moves replicas: the effect of its merge, and what to check first."""
    traits = strategy_traits(context.kind)
    if traits.object_per_revision:  # the Parallel strategy
        return parallel_lines(context, gate)
    if traits.has_graph_partitions:
        effect = in_place_lines(context, gate)
    else:  # a kind that does not `split` can only be updated all at once
        effect = ordinal_lines(context, gate) if context.kind.splits else whole_lines(context, gate)
    return [*effect, "", *step_checklist(key, context, gate)]


_BODY_BY_STEP: Mapping[str, Callable[[WorkloadKey, GateContext, Gate], list[str]]] = {
    COMPLETE: complete_gate_lines,
    DELETE: delete_gate_lines,
    UNPROTECTED: unprotected_gate_lines,
    ATTACH: attach_gate_lines,
    TAKE_OVER: take_over_gate_lines,
    DETACH: detach_gate_lines,
    TRAFFIC_TO_STABLE: stable_traffic_gate_lines,
    DRAINED: drained_gate_lines,
    REPLICAS: replicas_gate_lines,
}
