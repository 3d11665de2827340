"""Predict which ModelRoute and which rule a request follows.

Kthena's router finds the routes for the request's model in all namespaces, and tries them oldest first. The
first rule that matches wins. A route with `parentRefs` serves only those Gateways, and one without serves a
router that has none. Since v1.1 it also serves every Gateway of its namespace. Regular expressions are
compared as text, and never evaluated.
"""

from collections.abc import Iterable, Iterator, Set

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.workloads.routes.kthena.objects import (
    NamespacedName,
    RouterObjects,
    has_target,
    routing_of,
    rules_of,
)


def rival_routes(
    namespace: str, gateway: Gateway, objects: RouterObjects
) -> Iterator[tuple[NamespacedName, bool]]:
    """Yield the other routes for the same model, apart from the generated one and the one that it replaces.

    Each comes with whether it would take all requests of a rule that leads to the workload, if it is older.
    """
    routing = routing_of(gateway)
    own = {(namespace, gateway.name), (namespace, gateway.replaces)}
    models, parents = _models(routing.route_fields), gateways_of(gateway.parents, namespace)
    split_rules = [rule for rule in gateway.rules if has_target(rule, routing.server_name)]
    for key, route in sorted(objects.routes.items()):
        spec = mapping(route.get("spec"))
        if key in own or not models & _models(spec):
            continue
        other_parents = gateways_of(sequence(spec.get("parentRefs")), key[0])
        if (
            serves_any(objects, key[0], other_parents, parents)
            or serves_any(objects, namespace, parents, other_parents)
            or not (parents or other_parents)
        ):
            yield key, any(covers(other, rule) for other in rules_of(route) for rule in split_rules)


def serves_any(
    objects: RouterObjects, namespace: str, parents: Set[NamespacedName], gateways: Set[NamespacedName]
) -> bool:
    """Return whether a ModelRoute with this namespace and these parents serves one of the Gateways."""
    if parents or objects.needs_parents:
        return bool(parents & gateways)
    return any(gateway_namespace == namespace for gateway_namespace, _ in gateways)


def gateways_of(parents: Iterable[Json], namespace: str) -> set[NamespacedName]:
    """Return the Gateways that a route in `namespace` is attached to."""
    return {(text(at(parent, "namespace")) or namespace, text(at(parent, "name"))) for parent in parents}


def _models(spec: Object) -> set[str]:
    return {text(name) for name in (spec.get("modelName"), *sequence(spec.get("loraAdapters")))} - {""}


def covers(rule: Object, other: Object) -> bool:
    """Return whether `rule` matches every request that `other` matches."""
    narrower = _conditions(other)
    return all(_implies(narrower.get(name, {}), match) for name, match in _conditions(rule).items())


def _conditions(rule: Object) -> dict[str, Object]:
    """Return a rule's string matches, by the part of the request that they test."""
    match = mapping(rule.get("modelMatch"))
    found = {f"header {name.lower()}": mapping(test) for name, test in mapping(match.get("headers")).items()}
    if (uri := mapping(match.get("uri"))) and uri.get("prefix") not in ("/", "/v1", "/v1/"):
        found["uri"] = uri  # the router serves ModelRoutes only below /v1/
    if model := text(at(match, "body", "model")):
        found["model"] = {"exact": model}
    return found


def _implies(narrow: Object, wide: Object) -> bool:
    if "prefix" in wide and "exact" not in wide:
        return text(narrow.get("exact", narrow.get("prefix"))).startswith(text(wide["prefix"]))
    return not wide or narrow == wide
