"""Check that the Gateways have accepted a workload's HTTPRoute and its InferencePools.

`Accepted` alone only means that at least one rule works, so `ResolvedRefs` is required too. Both must refer
to the object's current generation (Gateway API, RouteParentStatus). `PartiallyInvalid` must not be true,
whichever generation it refers to. Pools are checked as well, because a missing endpoint picker is reported in
the pool's own status (Gateway API Inference Extension).
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from gitops_rollout.api.gateway_profiles import KTHENA_ROUTER, profile_name_of
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.cluster.observe.read_results import Live, Unreadable
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.workloads.routes.gateway_api.parents import ParentRef
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName

_GROUP = "gateway.networking.k8s.io"
_REQUIRED_CONDITIONS = ("Accepted", "ResolvedRefs")


def route_parents(route: Object) -> list[ParentRef]:
    """Return the parents that a route is attached to."""
    namespace = text(at(route, "metadata", "namespace"))
    return [ParentRef.read(reference, namespace) for reference in sequence(at(route, "spec", "parentRefs"))]


def check_route_accepted(
    route: Live, pools: Mapping[str, Live], controllers: Mapping[NamespacedName, str | Unreadable]
) -> Finding:
    """Check that every parent of a live route accepts the current generation of the route and its pools.

    `pools` holds the live InferencePools that the route refers to, by name. `controllers` holds each
    Gateway's controller name; status entries from other controllers are ignored.
    """
    obstacle = next(_find_obstacles(route, pools, controllers), None)
    return obstacle or Finding(Answer.YES)


def _find_obstacles(
    route: Live, pools: Mapping[str, Live], controllers: Mapping[NamespacedName, str | Unreadable]
) -> Iterator[Finding]:
    """Yield a finding for each obstacle to acceptance."""
    if isinstance(route, Unreadable):
        yield route.finding
        return
    if route is None:
        yield Finding(Answer.NO, "its HTTPRoute is not in the cluster")
        return
    attached = route_parents(route)
    for parent in attached:
        controller = controllers.get(parent.namespaced_name, "") if parent.is_gateway else ""
        if isinstance(controller, Unreadable):
            description = f"the controller of {parent} is unknown: {controller.why}"
            yield replace(controller.finding, description=description)
        elif not is_kthena_router(controller):
            yield from _check_parent_status(route, "HTTPRoute", parent, controller)
    # Check each Gateway once, even if the route is attached to several of its listeners.
    reporting = {
        parent.namespaced_name: parent
        for parent in attached
        if parent.is_gateway and not is_kthena_router(controllers.get(parent.namespaced_name, ""))
    }
    for name, pool in sorted(pools.items()):
        if isinstance(pool, Unreadable):
            yield pool.finding
        elif pool is None:
            yield Finding(Answer.NO, f"InferencePool {name} is not in the cluster")
        else:
            for gateway in reporting.values():
                yield from _check_parent_status(pool, "InferencePool", gateway, "")


def is_outdated_at_gateway(route: Object) -> bool:
    """Return whether a parent of a live route reports on nothing but an earlier generation of it."""
    namespace, generation = text(at(route, "metadata", "namespace")), at(route, "metadata", "generation")
    newest: dict[ParentRef, int] = {}
    for entry in sequence(at(route, "status", "parents")):
        parent = ParentRef.read(at(entry, "parentRef"), namespace)
        for condition in sequence(at(entry, "conditions")):
            if isinstance(observed := at(condition, "observedGeneration"), int):
                newest[parent] = max(observed, newest.get(parent, 0))
    return isinstance(generation, int) and any(
        newest.get(parent, generation) < generation for parent in route_parents(route)
    )


def is_kthena_router(controller: str | Unreadable) -> bool:
    """Return whether a Gateway's controller is Kthena's router, which writes no status."""
    return isinstance(controller, str) and profile_name_of(controller) == KTHENA_ROUTER


def _check_parent_status(value: Object, kind: str, parent: ParentRef, controller: str) -> Iterator[Finding]:
    """Yield the reason why a parent has not accepted an object; nothing if one status entry accepts it.

    Only entries written by `controller` count. If it is empty, those of any controller do.
    """
    name, namespace = text(at(value, "metadata", "name")), text(at(value, "metadata", "namespace"))
    command = f"kubectl get {kind.lower()} {name} -n {namespace} -o yaml"
    entries = [
        entry
        for entry in map(mapping, sequence(at(value, "status", "parents")))
        if _is_same_parent(
            ParentRef.read(entry.get("parentRef"), namespace), parent, whole=kind == "HTTPRoute"
        )
        and controller in ("", text(entry.get("controllerName")))
    ]
    if not entries:
        yield Finding(
            Answer.NO, f"{parent} has reported no status for {kind} {name} yet", inspect_command=command
        )
        return
    generation = at(value, "metadata", "generation")
    failures = [next(_unmet_conditions(entry, generation), None) for entry in entries]
    if None not in failures:
        reason, since = next(failure for failure in failures if failure is not None)
        yield Finding(Answer.NO, f"{parent} on {kind} {name}: {reason}", since, command)


def _is_same_parent(first: ParentRef, second: ParentRef, *, whole: bool) -> bool:
    """Compare two parents.

    For pools `whole` is False, because they attach to a Gateway and not to a listener.
    """
    return first == second if whole else first.namespaced_name == second.namespaced_name


def _unmet_conditions(status: Object, generation: Json) -> Iterator[tuple[str, str]]:
    """Yield each unmet condition of one status entry, with its transition time (empty if it is only
    outdated).
    """
    by_type = {
        text(condition.get("type")): condition
        for condition in map(mapping, sequence(status.get("conditions")))
    }
    for name in _REQUIRED_CONDITIONS:
        condition = by_type.get(name, {})
        since = text(condition.get("lastTransitionTime"))
        if condition.get("status") != "True":
            reason = f" ({text(condition.get('reason'))})" if condition.get("reason") else ""
            yield f"{name} is {text(condition.get('status')) or 'not said'}{reason}", since
        elif condition.get("observedGeneration") != generation:
            yield f"{name} refers to an older generation", ""
    partly = by_type.get("PartiallyInvalid", {})
    if partly.get("status") == "True":
        yield (
            "it drops a rule, or falls back to an older one (PartiallyInvalid)",
            text(partly.get("lastTransitionTime")),
        )
