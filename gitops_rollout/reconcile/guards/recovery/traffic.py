"""Recover a workload's generated route and pools, provided that the policy still describes them."""

import re
from collections.abc import Mapping
from dataclasses import replace

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, text, with_at
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, MODEL_ROUTE, RATE_LIMIT, Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.drift import differences, is_equivalent
from gitops_rollout.cluster.observe.own_objects import OwnObjects
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Routed
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.adopted_selectors import publishable_selector
from gitops_rollout.planner.traffic.route_edits import with_rule_numbers
from gitops_rollout.reconcile.guards.recovery.service_records import is_address
from gitops_rollout.workloads.observation.owner_label import HASH_LABEL
from gitops_rollout.workloads.rendering.prune_protection import add_prune_protection
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.revisions.identity import data_digest
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.routes.gateway_api.defaults import with_cookie_defaults
from gitops_rollout.workloads.routes.gateway_api.ownership import backends_of, list_rules
from gitops_rollout.workloads.routes.gateway_api.render import IDLE_PATH, rule_name_suffix
from gitops_rollout.workloads.routes.kthena.objects import match_labels, rules_of
from gitops_rollout.workloads.routes.objects import render_pool, render_route, route_backends
from gitops_rollout.workloads.routes.pickers.render import picker_files, render_picker_object
from gitops_rollout.workloads.routes.pools import NoPool, Pool, TrafficSplit, build_pool
from gitops_rollout.workloads.routes.route_input import further_route_name
from gitops_rollout.workloads.values import without

_DEFAULT_RULE = re.compile(r"(?:default|redirect)(?:-([0-9]+))?")
_REMEDY = "Revert the route settings in the source to those that run, and change them after the adoption"


def recover_traffic(inputs: PlanInput, builder: PlanBuilder, own: OwnObjects) -> Routed | None:
    """Return the route and pools that run, or None if no route was attached. Raises Refused."""
    routes = [live for live in own.traffic if live["kind"] in (HTTP_ROUTE, MODEL_ROUTE)]
    if not routes:
        return _recover_service_route(inputs, builder, own)
    by_name = {name_of(live): live for live in routes}
    gateway = builder.policy.gateway and _with_live_names(inputs.key, builder.policy.gateway, by_name)
    names = [f"{live['kind']}/{name_of(live)}" for live in routes]
    if gateway is None or sorted(names) != sorted(
        f"{wanted.route_kind}/{wanted.name}" for wanted in gateway.routes
    ):
        raise Refused(f"its policy does not describe the generated {' and '.join(names)}. {_REMEDY}")
    if inputs.desired.route_obstructed:
        raise Refused(f"a file of yours claims the generated {names[0]}. Remove that file")
    route = by_name[gateway.name]
    if gateway.model_routing is not None and at(route, "spec", RATE_LIMIT) is None:
        fields = without(gateway.model_routing.route_fields, (RATE_LIMIT,))
        gateway = replace(gateway, model_routing=replace(gateway.model_routing, route_fields=fields))
    try:
        gateway, pool = _find_stable_pool(inputs, builder, own, gateway, route)
    except NoPool as error:
        raise Refused(f"{names[0]} cannot be kept: {error}. {_REMEDY}") from None
    for wanted in gateway.routes:
        if not _is_same_route(inputs.key, wanted, pool, by_name[wanted.name], own):
            raise Refused(
                f"the generated {wanted.route_kind}/{wanted.name} differs from the route in the source. "
                f"{_REMEDY}"
            )
    retiring = _list_unused_pools(own, pool)
    replaced = tuple(
        wanted.replaces for wanted in gateway.routes if _has_taken_over(inputs.key, wanted, route, own)
    )
    if len(replaced) == len(routes):
        return Routed(gateway.to_json(), "alone", (pool,), retiring)
    return Routed(gateway.to_json(), "beside", (pool,), retiring, replaced=replaced)


def _recover_service_route(inputs: PlanInput, builder: PlanBuilder, own: OwnObjects) -> Routed | None:
    """Return a Service route. Clients use none of its pools, so stable's need not run."""
    gateway = builder.policy.gateway
    if gateway is None or not gateway.services:
        return None
    stable = builder.history[builder.state.stable]
    try:
        pool = build_pool(
            inputs.kind, inputs.key, stable, gateway, routing.object_name(builder.state, stable.id)
        )
    except NoPool as error:
        raise Refused(f"its route cannot be kept: {error}. {_REMEDY}") from None
    return Routed(gateway.to_json(), pools=(pool,), retiring=_list_unused_pools(own, pool))


def _list_unused_pools(own: OwnObjects, stable: Pool) -> tuple[Pool, ...]:
    """Unused pools are published once more, without prune protection, so that a sync removes them later."""
    return tuple(
        _read_unused_pool(live, stable)
        for live in own.traffic
        if live["kind"] == stable.backend and name_of(live) != stable.name and not is_address(live)
    )


def _with_live_names(key: WorkloadKey, gateway: Gateway, live: Mapping[str, Object]) -> Gateway:
    """Take the names of routes and rules from the cluster, because earlier edits have decided them."""
    if gateway.model_routing is not None:
        return gateway
    routes = []
    for written in gateway.routes:
        name = further_route_name(key, written.replaces)
        route = replace(written, name=name if name in live else gateway.name)
        route = replace(route, is_idle=IDLE_PATH in str(rules_of(live.get(route.name))))
        suffix = rule_name_suffix(key, route)
        names = (text(rule.get("name")).removesuffix(suffix) for rule in rules_of(live.get(route.name)))
        numbers = [int(found[1] or 0) for found in map(_DEFAULT_RULE.fullmatch, names) if found]
        routes.append(with_rule_numbers(route, numbers) if len(numbers) == len(route.rules) else route)
    return gateway.with_routes(sorted(routes, key=lambda route: route.name != gateway.name))


def _has_taken_over(key: WorkloadKey, gateway: Gateway, generated: Object, own: OwnObjects) -> bool:
    """Return whether the user's live route is gone, or has only the rules of other backends."""
    if not gateway.replaces:
        return True
    live = own.get(text(generated["apiVersion"]), gateway.route_kind, gateway.replaces)
    if isinstance(live, Unreadable):
        raise Refused(f"{live.why}. Restore that access")
    if live is None or gateway.model_routing is not None or not gateway.backends:
        return live is None
    return backends_of(list_rules(live), key.namespace).isdisjoint(gateway.backends)


def _find_stable_pool(
    inputs: PlanInput, builder: PlanBuilder, own: OwnObjects, gateway: Gateway, route: Object
) -> tuple[Gateway, Pool]:
    """Return stable's pool under its live name, and the route configuration that yields it."""
    key = inputs.key
    stable = builder.history[builder.state.stable]
    object_name = routing.object_name(builder.state, stable.id)
    pool = build_pool(inputs.kind, key, stable, gateway, object_name)
    if not pool.ours:
        return gateway, pool
    selector = publishable_selector(builder.state, pool.selector)
    matching = [
        live
        for live in own.traffic
        if live["kind"] == pool.backend
        and {label: value for label, value in _selector(live).items() if label != HASH_LABEL} == selector
        and not is_address(live)
    ]
    if not matching and gateway.pool_roles:  # `component` may have narrowed it
        return _find_stable_pool(inputs, builder, own, replace(gateway, pool_roles={}), route)
    if not matching:
        raise NoPool(f"no live {pool.backend} has the selector that the source gives {stable.id}")
    live = max(matching, key=lambda other: (pool.backend.value, name_of(other)) in route_backends(route))
    pool = replace(pool, name=name_of(live))
    if gateway.model_routing is not None and not _is_unchanged(render_pool(key, pool, gateway), live):
        # The source's ModelServer describes the source's revision, so stable keeps the live settings.
        labels = match_labels(gateway.model_routing.server)
        server = with_at(mapping(live["spec"]), ("workloadSelector", "matchLabels"), labels)
        gateway = replace(
            gateway, model_routing=replace(gateway.model_routing, kept_servers={stable.id: server})
        )
        pool = replace(build_pool(inputs.kind, key, stable, gateway, object_name), name=pool.name)
    pickers = [render_picker_object(key, pool, template) for template in picker_files(pool).values()]
    # An earlier release copied no fields from the user's backend.
    plain = render_pool(key, pool)
    for rendered in (plain if _has_digest(plain, live) else render_pool(key, pool, gateway), *pickers):
        found = own.get(text(rendered["apiVersion"]), text(rendered["kind"]), name_of(rendered))
        if not isinstance(found, dict) or not (
            _has_digest(rendered, found) or not any(differences(rendered["spec"], found.get("spec")))
        ):
            raise NoPool(f"{rendered['kind']}/{name_of(rendered)} does not run as the source describes it")
    return gateway, pool


def _is_same_route(key: WorkloadKey, gateway: Gateway, pool: Pool, live: Object, own: OwnObjects) -> bool:
    """Compare the routes, apart from rule names, and from the weights and canary rules of a rollout."""
    rendered = with_cookie_defaults(render_route(key, gateway, TrafficSplit(pool)))
    if _is_unchanged(rendered, live):
        return True
    pools = {(text(other["kind"]), name_of(other)) for other in own.traffic}
    if route_backends(live) - pools != route_backends(rendered) - pools:
        return False
    with_header = with_cookie_defaults(render_route(key, gateway, TrafficSplit(pool, pool, header=True)))
    return any(
        is_equivalent(_without_backends(route), _without_backends(live)) for route in (rendered, with_header)
    )


def _without_backends(route: Object) -> Object:
    rules: list[Json] = [without(rule, ("name", "backendRefs", "targetModels")) for rule in rules_of(route)]
    return {**mapping(route["spec"]), "rules": rules}


def _is_unchanged(rendered: Object, live: Object) -> bool:
    return _has_digest(rendered, live) or is_equivalent(rendered["spec"], live.get("spec"))


def _has_digest(rendered: Object, live: Object) -> bool:
    """Return whether `live` was applied from `rendered`, whatever defaults the server has added."""
    return at(live, "metadata", "annotations", f"{LABEL_DOMAIN}/digest") == data_digest(
        add_prune_protection(rendered)
    )


def _selector(pool: Object) -> dict[str, str]:
    selector = mapping(at(pool, "spec", "workloadSelector") or at(pool, "spec", "selector"))
    return {name: text(value) for name, value in mapping(selector.get("matchLabels", selector)).items()}


def _read_unused_pool(live: Object, stable: Pool) -> Pool:
    picker = stable.picker
    if picker is not None and picker.template is None:
        picker = replace(picker, name=text(at(live, "spec", "endpointPickerRef", "name")))
    return replace(
        stable,
        name=name_of(live),
        revision=text(at(live, "metadata", "labels", REVISION_LABEL)) or name_of(live),
        selector=_selector(live),
        picker=picker,
        server=stable.server and mapping(live["spec"]),
    )
