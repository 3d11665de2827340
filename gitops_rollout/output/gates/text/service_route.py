"""The sentences of a gate about Services: their selectors, the share that they give, and a lost address."""

from dataclasses import replace

from gitops_rollout.api.workload import Thresholds, WorkloadKey
from gitops_rollout.output.gates.text.context import ChecklistHeading, GateContext
from gitops_rollout.planner.allocation.publish import graphs_after_step
from gitops_rollout.planner.state.gate import Gate, rollout_steps
from gitops_rollout.planner.state.model import State, encode_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import published_share, route_of
from gitops_rollout.planner.traffic.selected_revisions import (
    list_collected,
    list_route_services,
    published_selectors,
)

_NO_OWNERS = '{"metadata":{"ownerReferences":null}}'


def name_services(state: State) -> str:
    return f"Service {' and '.join(list_route_services(state))}"


def selects_candidate(state: State) -> bool:
    """Return whether a Service route selects the candidate, so that a new pod gets requests when ready."""
    return (
        route_of(state).selects_pods
        and state.phase is RolloutPhase.ROLLING_OUT
        and published_share(state) > 0
    )


def share_at_weight(state: State, weight: int) -> int:
    return published_share(replace(state, published=replace(state.published, weight=weight)))


def share_after_shrinking(state: State, stable_replicas: Thresholds) -> int:
    kept = {**graphs.replicas_of(state, state.stable), **stable_replicas}
    return published_share(replace(state, graphs=graphs.graphs_with_replicas(state, state.stable, kept)))


def grow_candidate(context: GateContext, gate: Gate, partition: Thresholds) -> State:
    """Return the state in which a step gate's replicas are published, before its traffic."""
    state = context.state
    weight = state.published.weight if state.candidate == gate.revision else None
    published = replace(state.published, partition=encode_partition(partition), weight=weight)
    grown = graphs_after_step(context.kind, context.history, state, partition)
    return replace(state, candidate=gate.revision, graphs=grown, published=published)


def forecast_share(context: GateContext, gate: Gate, partition: Thresholds) -> int:
    """Return the candidate's share once a step gate's replicas are ready, and its traffic has followed."""
    state = grow_candidate(context, gate, partition)
    traffic = next(
        (step.traffic for step in rollout_steps(context.kind, state) if step.name == gate.step), None
    )
    allowed = routing.limit_traffic(context.kind, context.history, state, traffic).weight if traffic else 0
    return share_at_weight(state, max(allowed or 0, state.published.traffic_percent))


def explain_no_traffic(context: GateContext, gate: Gate) -> str:
    """Explain why a step gets no traffic from a Service."""
    state = context.state
    steps = rollout_steps(context.kind, state)
    if any(step.name == gate.step and step.traffic and step.traffic.weight == 0 for step in steps):
        return "this step gets no traffic"
    if not state.can_select_both:
        has_own_ports = any(map(state.has_own_ports, list_route_services(state)))
        cause = (
            "needs another target port for each revision"
            if has_own_ports
            else "has no selector for only these two revisions"
        )
        return (
            f"traffic cannot be divided, because {name_services(state)} {cause}: "
            "the candidate gets none until the last step, and then all"
        )
    return "this step gets no traffic, because its workers could not carry the share of its frontends"


def selector_lines(key: WorkloadKey, state: State) -> list[str]:
    """Return the checklist lines with a kubectl command and the selector that it must show per Service."""
    selectors = published_selectors(state)
    names = [name for name in list_route_services(state) if name in selectors]
    if not names:
        return []
    command = f"kubectl get service {' '.join(names)} -n {key.namespace} -o wide"
    lines = ["", ChecklistHeading(f"Before you merge, `{command}` must show this selector:")]
    for name in names:
        labels = ",".join(f"{label}={value}" for label, value in sorted(selectors[name].items()))
        lines.append(f"- {name}: `{labels}`")
    return lines


def address_gap_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """State the gap of each such Service, the command that avoids it, and an address that has none."""
    state, lines = context.state, []
    names = list_collected(state, key)
    for service in (service for service in state.followed_services if service.name in names):
        name = graphs.graph_name_of(state, gate.revision, service.component)
        endpoint = context.kind.endpoint(context.history[gate.revision].text, name or "", service.component)
        lines += [
            "",
            ChecklistHeading(f"Kubernetes deletes Service {service.name} together with {key.name}."),
            "It returns at your sync tool's next run, with a new cluster IP. Until then, its clients fail.",
            "To avoid that gap, remove its ownerReferences just before you merge:",
            f"`kubectl patch service {service.name} -n {key.namespace} --type merge -p '{_NO_OWNERS}'`",
        ]
        if name and endpoint is not None and endpoint.service:
            lines.append(
                f"The address {endpoint.service}.{key.namespace} has no gap, until the next rollout."
            )
    return lines
