"""Relate edited route settings to the recorded ones.

Policies attach to routes, rules and pools by name or label, and sync at another time than the route. So a
generated name keeps its meaning, and the fields outside `Gateway.gated` follow the source at once.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, UNGATED_RULE_FIELDS, Backend, Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.routes.route_input import further_route_name
from gitops_rollout.workloads.values import without


def keep_generated_names(
    key: WorkloadKey, new: Gateway, published: Gateway | None, accepted: Gateway | None
) -> Gateway:
    """Keep the generated names of existing routes and rules. New ones get names that are not in use."""
    generated = (gateway for gateway in (published, accepted) if gateway and not gateway.services)
    recorded = [route for gateway in generated for route in gateway.routes]
    if new.route_kind != HTTP_ROUTE or not recorded:
        return new
    names = {route.replaces: route.name for route in reversed(recorded)}
    routes = []
    for route in new.routes:
        name = further_route_name(key, route.replaces) if new.more_routes else route.name
        name = names.get(route.replaces, name)
        earlier = [other for other in recorded if other.name == name]
        routes.append(_keep_rule_numbers(replace(route, name=name), earlier))
    order = [route.name for route in (*recorded, *routes)]
    return new.with_routes(sorted(routes, key=lambda route: order.index(route.name))).activate(published)


def _keep_rule_numbers(route: Gateway, earlier: Sequence[Gateway]) -> Gateway:
    if not earlier:
        return route
    last = max(number for old in earlier for number in (old.last_rule_number, *old.rule_numbers))
    numbers: dict[int, int] = {}
    for old in earlier[-1:] if _have_same_matches(route, earlier[-1]) else earlier:
        for index, old_index in _pair_rules(route, old).items():
            if old.rule_numbers[old_index] not in numbers.values():
                numbers.setdefault(index, old.rule_numbers[old_index])
    for index in range(len(route.rules)):
        if index not in numbers:
            last += 1
            numbers[index] = last
    numbered = with_rule_numbers(route, [numbers[index] for index in sorted(numbers)])
    return replace(numbered, last_rule_number=0 if last in numbers.values() else last)


def with_rule_numbers(route: Gateway, numbers: Sequence[int]) -> Gateway:
    """Number the rules of a route from the source. A number that its position gives is not stored."""
    rows = zip(route.rules, route.rule_numbers, numbers, strict=True)
    return replace(
        route, rules=tuple(rule if new == old else {**rule, "number": new} for rule, old, new in rows)
    )


def _have_same_matches(first: Gateway, second: Gateway) -> bool:
    return [rule.get("matches") for rule in first.rules] == [rule.get("matches") for rule in second.rules]


def _pair_rules(first: Gateway, second: Gateway) -> dict[int, int]:
    """Map rule indexes between two versions of a route: by name, by matches, and if unnamed, by position."""
    if _have_same_matches(first, second):
        return {index: index for index in range(len(first.rules))}
    pairs: dict[int, int] = {}
    for field in ("name", "matches"):
        for index, rule in enumerate(first.rules):
            for other_index, other in enumerate(second.rules):
                if field in rule and rule[field] == other.get(field) and other_index not in pairs.values():
                    pairs.setdefault(index, other_index)
    if len(first.rules) == len(second.rules):
        for index, (rule, other) in enumerate(zip(first.rules, second.rules, strict=True)):
            if "name" not in rule | other and index not in pairs.values():
                pairs.setdefault(index, index)
    return pairs


def adds_only_names(recorded: Gateway | None, new: Gateway | None) -> bool:
    """Return whether a record only lacks the names of the user's backends and rules, as earlier ones do."""
    if recorded is None or new is None or recorded.backends or not new.backends:
        return False
    rules = new.rules if new.model_routing else tuple(without(rule, ("name",)) for rule in new.rules)
    return replace(new, backends=(), rules=rules) == recorded


def stays_narrow(published: Gateway | None, new: Gateway, stable_roles: Collection[str]) -> bool:
    """Return whether `component` has narrowed the published pools, and is still written.

    Stable's other roles have never had a request, so only the user's edit sends them any.
    """
    if published is None or published.pool_roles or not new.names_component:
        return False
    is_same = (published.backend, published.component) == (new.backend, new.component)
    return is_same and sum(new.pool_roles.get(role, False) for role in stable_roles) > 1


def keep_former_roles(recorded: Gateway, new: Gateway, source_roles: Collection[str]) -> Gateway:
    """Remember whether the roles that the source has lost were in the pools. Older revisions have them."""
    before = recorded.pool_roles or {recorded.component: True}
    former = {role: is_held for role, is_held in before.items() if role not in source_roles}
    if not former or new.backend is not Backend.POOL:
        return new
    present = new.pool_roles or {role: role == new.component for role in source_roles}
    return replace(new, pool_roles={**former, **present})


def follow_source(recorded: Gateway, new: Gateway) -> Gateway:
    """Return the recorded settings with the new values of the fields that need no gate."""
    if recorded.gated == new.gated:
        return new
    newer = {route.replaces: route for route in new.routes if route.route_kind == recorded.route_kind}
    if not any(route.replaces in newer for route in recorded.routes):
        return recorded
    routes = [_follow_route(route, newer.get(route.replaces, route)) for route in recorded.routes]
    # The protocol of another port would break the pools that still serve.
    is_same_port = (recorded.backend, recorded.port) == (new.backend, new.port)
    return replace(
        recorded.with_routes(routes),
        backends=new.backends,
        backend_metadata=new.backend_metadata,
        backend_settings=(new if is_same_port else recorded).backend_settings,
    )


def _follow_route(recorded: Gateway, new: Gateway) -> Gateway:
    rules = list(recorded.rules)
    for index, new_index in _pair_rules(recorded, new).items() if recorded.model_routing is None else ():
        rules[index] = _follow_rule(rules[index], new.rules[new_index])
    return replace(recorded, rules=tuple(rules), metadata=new.metadata)


def _follow_rule(recorded: Object, new: Object) -> Object:
    # The guards of other matches would change which requests the rule gets.
    fields = UNGATED_RULE_FIELDS if recorded.get("matches") == new.get("matches") else ("name",)
    return without(recorded, fields) | {field: new[field] for field in fields if field in new}
