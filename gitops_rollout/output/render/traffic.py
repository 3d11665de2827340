"""Render the `traffic/` subfolder of a workload: its pools, pickers, ReferenceGrants, addresses and route.

The files are derived from the state alone, so weights are never read back from a published route. Only
objects that the service owns are rendered; a pool that the user provides is merely referenced.

Terms:
- `seq` is this commit's sequence number, which is stamped on the objects that change.
"""

import re
from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, MODEL_ROUTE, Backend, Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.context import RenderContext
from gitops_rollout.output.render.kustomization import render_kustomization
from gitops_rollout.output.render.object_files import render_live_object
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.adopted_selectors import publishable_pool_selector
from gitops_rollout.planner.traffic.selected_revisions import published_selectors
from gitops_rollout.workloads.rendering.prune_protection import (
    IGNORED_ONCE_REMOVED,
    overwrite_prune_protection,
)
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.routes.gateway_api.defaults import with_cookie_defaults
from gitops_rollout.workloads.routes.gateway_api.render import render_reference_grants, rule_name_suffix
from gitops_rollout.workloads.routes.kthena.objects import rules_of
from gitops_rollout.workloads.routes.objects import render_pool, render_route, route_backends
from gitops_rollout.workloads.routes.pickers.render import picker_files, render_picker_object
from gitops_rollout.workloads.routes.pools import Pool, TrafficSplit, owner_labels
from gitops_rollout.workloads.values import without

ROUTE = "traffic/httproute.yaml"
ROUTE_PATHS = {HTTP_ROUTE: ROUTE, MODEL_ROUTE: "traffic/modelroute.yaml"}
"""The file of the generated route, by its kind."""
_IP_FIELDS = ("ipFamilyPolicy", "ipFamilies")
KUSTOMIZATION = "traffic/kustomization.yaml"
ADDRESS_PREFIX = "traffic/address-"


def render_traffic(context: RenderContext, state: State, history: History, seq: int) -> dict[str, bytes]:
    """Render the files below `traffic/`; none if the workload has no managed traffic.

    Objects that are about to be removed lose their prune protection first.
    """
    routed = state.routed
    if routed is None:
        return {}
    # A deletion begins at the stage "delete"; its later stages remove the prune protection.
    keeps_protection = state.withdraw is None or state.withdraw.stage == "delete"
    gateway, key = routing.published_route(state), context.key
    objects: dict[str, tuple[Object, bool]] = {}  # by path: the object, and whether it is prune-protected
    # `ours` marks the pools that the service generates. No route references a `retiring` pool any more.
    for pool in (pool for pool in (*routed.pools, *routed.retiring) if pool.ours):
        protect = keeps_protection and pool not in routed.retiring
        objects[f"traffic/{pool.filename}"] = (_render_pool(context, state, pool), protect)
    for pool in routed.known_pools:
        for name, template in picker_files(pool).items():
            protect = keeps_protection and pool in routed.pools and routed.uses_picker_of(pool)
            published = context.published_files.get(f"traffic/{name}", b"")
            objects[f"traffic/{name}"] = (render_picker_object(key, pool, template, published), protect)
    objects |= {path: (address, keeps_protection) for path, address in _render_addresses(key, state)}
    if gateway is not None and not gateway.services:
        # At the stage "leaving", the route is about to be removed.
        protect = keeps_protection and routed.stage != "leaving"
        for namespace, grant in render_reference_grants(key, gateway).items():
            objects[_grant_path(namespace)] = (grant, protect)
        split = _traffic_split(context, state, history)
        if split is not None:
            # The next `attach` removes a route that the policy no longer lists.
            staying = {route.name for route in (routing.wanted_route(state) or gateway).routes}
            for path, route in _route_files(gateway).items():
                objects[path] = (
                    _with_newer_defaults(context, path, _render_route(context, path, route, split)),
                    protect and route.name in staying,
                )
        elif ROUTE_PATHS[gateway.route_kind] in context.published_files:
            # Stable's pool is unknown, so no route can be rendered. Keep the published files until it is
            # known.
            return {path: raw for path, raw in context.published_files.items() if path.startswith("traffic/")}
    files = {
        path: _render_file(value, context.reusable_file(path), seq, protect=protect)
        for path, (value, protect) in objects.items()
    }
    resources = sorted(path.removeprefix("traffic/") for path in files)
    return {**files, KUSTOMIZATION: render_kustomization(resources)} if files else {}


def address_path(service: str) -> str:
    return f"{ADDRESS_PREFIX}{service}.yaml"


def _render_addresses(key: WorkloadKey, state: State) -> Iterator[tuple[str, Object]]:
    """Render the fields that are applied over the Services which the workload's controller has created."""
    selectors = published_selectors(state)
    for service in (service for service in state.followed_services if service.is_generated):
        metadata: Object = {"name": service.name, "namespace": key.namespace, "labels": owner_labels(key)}
        if service.owner is not None:
            metadata["ownerReferences"] = [service.owner]
        if service.owned and not state.inherited.keeps_addresses:  # An abort hands it back.
            metadata["annotations"] = dict(IGNORED_ONCE_REMOVED)
        spec: Object = {"selector": dict(selectors[service.name]), "ports": [*service.ports]}
        yield (
            address_path(service.name),
            {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec},
        )


def _route_files(gateway: Gateway) -> dict[str, Gateway]:
    if gateway.services:
        return {}
    first, *more = gateway.routes
    return {ROUTE_PATHS[gateway.route_kind]: first} | {
        f"traffic/httproute-{route.name}.yaml": route for route in more
    }


def _render_pool(context: RenderContext, state: State, pool: Pool) -> Object:
    """Render a pool with the copied fields of the published route, or of the wanted one if only that fits."""
    routes = filter(None, (routing.published_route(state), routing.wanted_route(state)))
    pool = replace(pool, selector=publishable_pool_selector(state, pool))
    route = next((route for route in routes if route.backend is pool.backend), None)
    value = render_pool(context.key, pool, route and routing.with_kept_port(state, route, pool.revision))
    spec = mapping(value["spec"])
    published = context.published_files.get(f"traffic/{pool.filename}")
    if published is None or not any(name in spec for name in _IP_FIELDS):
        return value
    # The API server refuses to change a Service's primary IP family.
    before = mapping(at(load_single_or_none(published), "spec"))
    return {
        **value,
        "spec": without(spec, _IP_FIELDS) | {name: before[name] for name in _IP_FIELDS if name in before},
    }


def _render_file(value: Object, before: bytes | None, seq: int, *, protect: bool) -> bytes:
    """Render one object. A route or a pool loses its protection by new values, and not by omission.

    A gateway may write their status without their annotations, as agentgateway does. The API server then
    forgets who owns the annotations, and no server-side apply removes them any more.
    """
    raw = render_live_object(value, before, seq, protect=protect)
    if protect or raw == before or value["kind"] not in (HTTP_ROUTE, Backend.POOL):
        return raw
    return render_live_object(overwrite_prune_protection(value), before, seq, protect=False)


def _render_route(context: RenderContext, path: str, gateway: Gateway, split: TrafficSplit) -> Object:
    """Render the route. One from an earlier release may keep its short rule names, such as `default`.

    With InferencePools, it keeps them until its rules change anyway, so that an upgrade outdates no gate.
    With Services they do no harm, and stay for the policies that are attached to a rule by name.
    """
    route, suffix = render_route(context.key, gateway, split), rule_name_suffix(context.key, gateway)
    published = context.published_files.get(path)
    if gateway.route_kind != HTTP_ROUTE or published is None or suffix.encode() in published:
        return route
    rules: list[Json] = [
        {**rule, "name": text(rule["name"]).removesuffix(suffix)} for rule in rules_of(route)
    ]
    before = rules_of(load_single_or_none(published))
    has_short_names = any(re.fullmatch(r"default(-[0-9]+)?", text(rule.get("name"))) for rule in before)
    if before == rules or (has_short_names and gateway.backend is Backend.SERVICE):
        return {**route, "spec": {**mapping(route["spec"]), "rules": rules}}
    return route


def _with_newer_defaults(context: RenderContext, path: str, route: Object) -> Object:
    """Add the defaults that earlier releases left out, once the rules change anyway."""
    explicit = with_cookie_defaults(route)
    if explicit == route:
        return route
    before = rules_of(load_single_or_none(context.published_files.get(path, b"")))
    return route if before == rules_of(route) else explicit


def _traffic_split(context: RenderContext, state: State, history: History) -> TrafficSplit | None:
    """Return the traffic split between the two pools; None if stable's pool is unknown."""
    stable = routing.published_pool(context.kind, context.key, history, state, state.stable)
    candidate = routing.published_pool(context.kind, context.key, history, state, state.candidate)
    if stable is None:
        return None
    published = state.published
    if candidate is None:
        return TrafficSplit(stable)
    draining = _draining_pool(context, state, stable, candidate)
    return TrafficSplit(stable, candidate, bool(published.header), published.weight or 0, draining)


def _draining_pool(context: RenderContext, state: State, stable: Pool, candidate: Pool) -> Pool | None:
    """Return the pool that has lost its traffic, if the gateway needs it in the route while it drains."""
    gateway = routing.published_route(state)
    if gateway is None or not gateway.drains_at_zero_weight:
        return None
    if state.published.weight == 100:
        return stable
    if state.published.has_traffic or not state.is_draining:
        return None
    # A candidate that is already out of the route stays out: its pool may be broken.
    route = mapping(load_single_or_none(context.published_files.get(ROUTE, b"")))
    return candidate if (candidate.backend.value, candidate.name) in route_backends(route) else None


def traffic_items(key: WorkloadKey, state: State) -> list[str]:
    """List the generated traffic objects as kind/name, or as kind/namespace/name for ReferenceGrants."""
    routed, gateway = state.routed, routing.published_route(state)
    if routed is None:
        return []
    names = [pool.item for pool in (*routed.pools, *routed.retiring) if pool.ours]
    for pool in routed.known_pools:
        names += [f"{template['kind']}/{pool.picker_name}" for template in picker_files(pool).values()]
    names += [f"Service/{service.name}" for service in routed.services if service.is_generated]
    if gateway is None or gateway.services:
        return names
    grants = [
        f"ReferenceGrant/{namespace}/{at(grant, 'metadata', 'name')}"
        for namespace, grant in render_reference_grants(key, gateway).items()
    ]
    return [*names, *(f"{route.route_kind}/{route.name}" for route in gateway.routes), *grants]


def traffic_paths(state: State) -> tuple[str, ...]:
    """Return the paths of the generated files below `traffic/` for `state`."""
    routed = state.routed
    if routed is None:
        return ()
    pools: list[Pool] = [pool for pool in (*routed.pools, *routed.retiring) if pool.ours]
    gateway = routing.published_route(state)
    owned = _route_and_grant_paths(state, gateway) if gateway is not None else ()
    pickers = [f"traffic/{name}" for pool in routed.known_pools for name in picker_files(pool)]
    addresses = [address_path(service.name) for service in routed.services if service.is_generated]
    return (KUSTOMIZATION, *(f"traffic/{pool.filename}" for pool in pools), *pickers, *addresses, *owned)


def _route_and_grant_paths(state: State, gateway: Gateway) -> tuple[str, ...]:
    key = WorkloadKey("", state.workload.kind, "")
    return (
        *_route_files(gateway),
        *(_grant_path(namespace) for namespace in render_reference_grants(key, gateway)),
    )


def _grant_path(namespace: str) -> str:
    return f"traffic/referencegrant-{namespace}.yaml"
