"""The text of the gates that attach or detach the managed route.

Attaching publishes the route and then removes the source's own. Detaching removes the route's prune
protection and then the route.
"""

from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import RATE_LIMIT, Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.gates.text.context import GateContext, confirmation_lines, describe_acceptance
from gitops_rollout.output.gates.text.next_merge import needs_merge
from gitops_rollout.output.render.diff_text import change_line, value_text
from gitops_rollout.planner.state.gate import TAKE_OVER, Gate
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.adopted_selectors import publishable_selector
from gitops_rollout.planner.traffic.model_servers import adds_only_rate_limit
from gitops_rollout.workloads.routes.pools import Pool
from gitops_rollout.workloads.routes.resolve import format_picker


def attach_gate_lines(_key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of the gate that publishes the managed route."""
    published_route = routing.published_route(context.state)
    wanted_route = routing.wanted_route(context.state)
    route_lines = _route_lines(published_route, wanted_route, gate.revision)
    if wanted_route is not None and adds_only_rate_limit(published_route, wanted_route):
        fact = f"the source's ModelRoute {wanted_route.replaces} is no longer in the cluster"
        then = (
            f"After the merge, {wanted_route.name} gets its rate limit. Until then, the router applies none."
        )
        return [*confirmation_lines(fact, then=then), *route_lines]
    stable_pool = pool_of_gate(context, gate)
    name = stable_pool.name if stable_pool is not None else gate.revision
    selector = publishable_selector(context.state, stable_pool.selector) if stable_pool else {}
    labels = ",".join(f"{label}={value}" for label, value in sorted(selector.items()))
    facts = [
        f"{name} is applied and selects the serving pods of {gate.revision}: `{labels}`",
        *picker_facts(stable_pool),
    ]
    traffic = "its traffic for this workload" if stable_pool and stable_pool.server else "all of its traffic"
    then = (
        f"After the merge, the route {_list_generated_routes(wanted_route, gate)} sends {traffic} to {name}."
    )
    if published_route is not None and published_route.idle_names:
        facts.append(
            "the gateway has accepted the idle route, and its policies report that they are attached"
        )
    if wanted_route is not None and (idle := " and ".join(sorted(wanted_route.idle_names))):
        then = (
            f"After the merge, the route {idle} is idle: it matches no request, so that the gateway can load "
            "its policies first. One more `attach` activates it."
        )
        return [*confirmation_lines(*facts, then=then), *route_lines]
    replaced = _list_routes_to_replace(context)
    if wanted_route is None or not replaced:
        return [*confirmation_lines(*facts, then=then), *route_lines]
    until = (
        "the next gate"
        if needs_merge(context, gate, TAKE_OVER)
        else "the new one is accepted, and is then removed without another gate"
    )
    older_route = f"The source's route {replaced} is older, so it keeps the traffic until {until}."
    if wanted_route.model_routing is None:
        older_route = f"The source's route {replaced} stays until {until}. Either may get the traffic."
    return [*confirmation_lines(*facts, then=then), older_route, *route_lines]


def _list_routes_to_replace(context: GateContext) -> str:
    wanted = routing.wanted_route(context.state)
    routed = context.state.routed
    names = [route.replaces for route in wanted.routes] if wanted is not None else []
    return " and ".join(name for name in names if routed is None or not routed.has_replaced(name))


def _list_generated_routes(route: Gateway | None, gate: Gate) -> str:
    return " and ".join(
        [str(gate.allows.get("route")), *(more.name for more in (route.more_routes if route else ()))]
    )


def picker_facts(pool: Pool | None) -> list[str]:
    """Return the checklist's entry for a pool's endpoint picker, if it has one."""
    return [f"the endpoint picker {pool.picker_name} has a ready endpoint"] if pool and pool.picker else []


def pool_of_gate(context: GateContext, gate: Gate) -> Pool | None:
    """Return the pool of the gate's revision, if it has one. Of two, the later is for a changed route."""
    pools = context.state.routed.pools if context.state.routed else ()
    return next((pool for pool in reversed(pools) if pool.revision == gate.revision), None)


def _route_lines(before: Gateway | None, after: Gateway | None, stable: str) -> list[str]:
    """List the route's settings, or the changes to them, because the gate's own diff does not show them."""
    old, new = (_route_fields(route, stable) if route is not None else {} for route in (before, after))
    changes = [
        FieldChange(name, old.get(name), new.get(name))
        for name in {**new, **old}
        if old.get(name) != new.get(name)
    ]
    shown = [
        f"- {change_line(change)}" if before is not None else f"- {change.path}: {value_text(change.new)}"
        for change in changes
    ]
    return ["", "The route:" if before is None else "Changes to the route:", *shown] if shown else []


def _route_fields(route: Gateway, stable: str) -> Object:
    stored, settings = route.gated.to_json(), route.model_routing
    fields = {name: stored[name] for name in _ROUTE_FIELDS if name in stored}
    if route.picker is not None:
        fields["endpointPicker"] = format_picker(route)
    if settings is None:
        return fields
    fields = {name: value for name, value in fields.items() if value}
    return {**settings.route_fields, **fields, "modelServer": settings.server_for(stable)}


_ROUTE_FIELDS = (
    "parentRefs",
    "hostnames",
    "rules",
    "canaryHeader",
    "component",
    "backend",
    "targetPort",
    "moreRoutes",
    "idle",
)


def take_over_gate_lines(_key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of the gate that removes the source's own route in favour of the managed one."""
    wanted_route = routing.wanted_route(context.state)
    replaced_route = _list_routes_to_replace(context)
    names = _list_generated_routes(wanted_route, gate)
    fact = f"the route {names} is applied, and {describe_acceptance(context.state)}"
    then = f"After the merge, the source's route {replaced_route} is removed from the output branch."
    lines = confirmation_lines(fact, then=then)
    if wanted_route is not None and wanted_route.model_routing is None:
        lines.append("If it has rules for other backends, it stays with only those.")
    if _has_rate_limit(context.state.accepted.parsed_policy.gateway):
        lines.append("The router drops the rate limit with that route. One more gate, `attach`, restores it.")
    return lines


def _has_rate_limit(route: Gateway | None) -> bool:
    return (
        route is not None
        and route.model_routing is not None
        and RATE_LIMIT in route.model_routing.route_fields
    )


def _rate_limit_advice(key: WorkloadKey, context: GateContext) -> list[str]:
    """Explain how the user's ModelRoute gets its rate limit back once the generated one is deleted."""
    route = routing.published_route(context.state)
    if route is None or not _has_rate_limit(route):
        return []
    command = f"kubectl annotate -n {key.namespace} modelroute/{route.replaces} --overwrite reload=$RANDOM"
    return [
        f"The router drops the rate limit when {route.name} is deleted. "
        f"To restore it afterwards, run `{command}`."
    ]


def detach_gate_lines(key: WorkloadKey, context: GateContext, _gate: Gate) -> list[str]:
    """Return the body of the first gate that removes the managed route: it drops the prune protection."""
    fact = "another route for this traffic is applied and accepted, or none is needed"
    return [*confirmation_lines(fact), *_rate_limit_advice(key, context)]


def route_unprotected_gate_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of the second gate that removes the managed route: it deletes the route."""
    names = _list_generated_routes(routing.published_route(context.state), gate)
    fact = f"the route {names} no longer has prune protection in the cluster"
    then = "After the merge, its file is removed, and the next sync deletes it."
    return [*confirmation_lines(fact, then=then), *_rate_limit_advice(key, context)]
