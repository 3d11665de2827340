"""The text of the gates that shift traffic between revisions, and of the `drained` gate.

Traffic moves between stable and the candidate (the new revision). The `drained` gate confirms that a
revision's in-flight requests have finished, so that its pods may stop. Under the Parallel (blue/green)
strategy each revision has its own object, which the code calls a graph.
"""

from collections.abc import Sequence

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.output.gates.text import service_route
from gitops_rollout.output.gates.text.context import GateContext, confirmation_lines, describe_acceptance
from gitops_rollout.output.gates.text.metric_checks_section import in_flight_note
from gitops_rollout.output.gates.text.route_gates import picker_facts, pool_of_gate
from gitops_rollout.output.render.diff_text import component_display_name
from gitops_rollout.planner.abort.shutdown_order import stopped_senders
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.rounds import weight_to_publish
from gitops_rollout.planner.traffic.route_kinds import route_of


def stable_traffic_gate_lines(_key: WorkloadKey, context: GateContext, _gate: Gate) -> list[str]:
    """Return the body of the gate that sends the remaining traffic back to stable during a rollback."""
    state = context.state
    limit = format_duration(int(state.limits.reload.total_seconds()))
    fact = f"the restored pods of {state.stable} are ready and serving"
    otherwise = (
        "Until then it keeps serving, and the newer revision waits."
        if state.is_superseded
        else _without_merge(limit)
    )
    if state.accepted.parsed_policy.proof is Proof.CLUSTER or state.abort.awaits_pods:
        otherwise = "If nobody merges, traffic returns as stable's pods become ready."
    then = f"After the merge, {state.candidate} gets no traffic. {otherwise}"
    return confirmation_lines(fact, then=then)


def _without_merge(limit: str) -> str:
    return f"If nobody merges, that happens automatically {limit} after the last commit."


def _describe_idle(revision: str) -> str:
    """An applied route is not enough: Kthena's router and kube-proxy do not report when they follow it."""
    return f"no new request reaches {revision}, and its in-flight requests have finished"


def drained_gate_lines(_key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of the gate that confirms that a revision has drained, so that its pods may stop."""
    state = context.state
    # Only the Parallel strategy sets `stable_replicas`.
    if gate.stable_replicas is not None:
        return parallel_drained_lines(context, gate.stable_replicas)
    draining = state.draining_revision
    facts = [
        f"the route without {draining} is applied, and {describe_acceptance(state)}",
        f"{_describe_idle(draining)}{in_flight_note(context, draining)}",
    ]
    if senders := stopped_senders(context.kind, context.history, state, draining):
        facts[1] = f"its pods of {', '.join(sorted(senders))} are gone, not only terminating"
    if gate.partition is not None:
        return confirmation_lines(
            *facts, then=f"The merge moves the last replicas of {draining} to {gate.revision}."
        )
    limit = format_duration(state.accepted.parsed_policy.timeouts.drain)
    return confirmation_lines(*facts, then=f"After the merge, its pods stop. {_without_merge(limit)}")


def traffic_gate_lines(_key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of a gate that shifts traffic to the candidate, by header or by weight."""
    state, route = context.state, routing.published_route(context.state)
    pool = pool_of_gate(context, gate)
    name = pool.name if pool is not None else gate.revision
    is_first_shift = not state.published.has_traffic
    facts = [
        f"the current replicas of {gate.revision} are ready and serving",
        f"{name} is applied"
        if is_first_shift and not route_of(state).selects_pods
        else f"the current route is applied, and {describe_acceptance(state)}",
        *picker_facts(pool),
    ]
    header = f"{route.header.name}: {route.header.value}" if route is not None else ""
    effects = []
    if gate.header and not state.published.header:
        effects.append(f"Requests with the header `{header}` then go to {gate.revision}.")
    if gate.weight == 100:
        first = weight_to_publish(context.kind, state, gate)
        first = service_route.share_at_weight(state, first)
        rounds = f": {first}% at once, and the rest after the soak" if first < 100 else ""
        effects.append(f"All traffic then goes to {gate.revision}{rounds}.")
    if not gate.header and state.published.header:
        effects.append(f"The routing rule for the header `{header}` is removed.")
    if 0 < (gate.weight or 0) < 100 and route_of(state).selects_pods:
        effects.append(_describe_selection(context, gate))
    elif 0 < (gate.weight or 0) < 100:
        share = f"{gate.weight}% of {'other' if gate.header else 'all'} traffic"
        effects.append(f"{share} then goes to {gate.revision}.")
    if gate.weight == 100 and state.stops_stable_first:
        effects.append("That ends the downtime.")
    elif gate.weight == 100 and state.cleans_up_at_deadline:
        limit = format_duration(state.accepted.parsed_policy.timeouts.drain)
        effects.append(
            f"After any soak, and at least {limit}, the pods of {state.stable} stop without another merge, "
            "if the service sees the route in the cluster. Otherwise a further gate opens."
        )
    return [*confirmation_lines(*facts), *(effects or ["The merge moves no traffic."])]


def _describe_selection(context: GateContext, gate: Gate) -> str:
    state = context.state
    services = service_route.name_services(state)
    share = service_route.share_at_weight(state, gate.weight or 0)
    if state.published.has_traffic:
        return f"{services} selects both revisions already. The soak starts, and stable may then shrink."
    return (
        f"{services} then selects both revisions, and {gate.revision} has {share}% of the replicas behind "
        "it. Open connections stay on their pod, so its share of the requests may differ."
    )


def parallel_drained_lines(context: GateContext, stable_replicas: Thresholds) -> list[str]:
    """Return the body of a Parallel rollout's `drained` gate, which scales stable to `stable_replicas`.

    Stable keeps the replicas that its remaining traffic needs, or none if it gets no traffic.
    """
    state, retires_stable = context.state, not any(stable_replicas.values())
    current = graphs.replicas_of(state, state.stable)
    changes = ", ".join(
        f"{component_display_name(component, state.workload.kind)} {current.get(component, count)} → {count}"
        for component, count in sorted(stable_replicas.items())
        if count != current.get(component)
    )
    facts = (
        f"the current route is applied, and {describe_acceptance(state)}",
        _describe_idle(state.stable)
        if state.published.traffic_percent == 100
        else "stable's pods finish their requests when they are deleted (preStop)",
    )
    if sizing.is_unrouted(context.kind, state):
        facts = (
            f"every replica of {state.candidate} is ready and serving",
            "your Services or routers select its pods",
        )
    # There are three outcomes. Stable shrinks; or its objects are scaled to zero; or, if the candidate uses
    # their workers, they keep those and lose the rest.
    objects = [graph.name for graph in graphs.graphs_of(state, state.stable)]
    shared = graphs.shared_graph_names(state, state.stable)
    if not retires_stable:
        losing = {graphs.graph_name_of(state, state.stable, name) or state.stable for name in stable_replicas}
        keep = _names_with_verb(sorted(losing), "keeps", "keep")
        outcome = f"{keep} only the replicas that its traffic needs: {changes}"
        if service_route.selects_candidate(state):
            share = service_route.share_after_shrinking(state, stable_replicas)
            outcome += f". {state.candidate} then gets {share}% of traffic"
    elif state.shares_object:
        outcome = f"no pod changes, because {state.stable} has already stopped"
    elif retiring := [name for name in objects if name not in shared]:
        last = "; components that others depend on stop last" if WHOLE not in stable_replicas else ""
        outcome = f"{_names_with_verb(retiring, 'is', 'are')} scaled to zero{last}"
    else:
        outcome = f"{next(iter(objects), state.stable)} keeps its workers, which serve both: {changes}"
    return confirmation_lines(*facts, then=f"After the merge, {outcome}.")


def _names_with_verb(names: Sequence[str], singular: str, plural: str) -> str:
    return f"{' and '.join(names)} {singular if len(names) < 2 else plural}"
