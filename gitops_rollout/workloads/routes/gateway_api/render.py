"""Render a workload's HTTPRoute, its pools (one backend per revision) and the ReferenceGrants that it needs.

The canary rules come first, and send requests with the canary header to the candidate. They copy every match
that the user wrote and add one exact header, because Gateway API ranks each match separately and a longer
path beats any header. Only the default rules split traffic by weight. A revision without traffic is omitted,
because some gateways still send requests to a backend with weight 0. The exception is
`TrafficSplit.draining`.
"""

import hashlib
from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.gateway import Backend, Gateway, Header
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.routes.gateway_api.defaults import (
    EXPERIMENTAL_RULE_FIELDS,
    GATEWAY_GROUP,
    SERVICE_SETTINGS,
)
from gitops_rollout.workloads.routes.metadata import with_copied
from gitops_rollout.workloads.routes.pools import (
    INFERENCE_GROUP,
    Pool,
    TrafficSplit,
    owner_labels,
    pool_metadata,
)

IDLE_PATH = "/gitops-rollout-idle"
"""The start of an idle route's only path, which no engine serves.

agentgateway serves a new route a few milliseconds before its gateway policies. So such a route is first
published idle, and a second `attach` gives it the user's rules.
"""


def render_route(key: WorkloadKey, gateway: Gateway, split: TrafficSplit) -> Object:
    if gateway.is_idle:
        match: Json = {"path": {"type": "Exact", "value": f"{IDLE_PATH}/{gateway.name}"}}
        rule: Object = {"matches": [match], "number": gateway.rule_numbers[0]}
        gateway = replace(gateway, rules=(rule,))
    spec: Object = {"parentRefs": [*gateway.parents]}
    if gateway.hostnames:
        spec["hostnames"] = [*gateway.hostnames]
    spec["rules"] = [*_canary_rules(key, gateway, split), *_default_rules(key, gateway, split)]
    return {
        "apiVersion": f"{GATEWAY_GROUP}/v1",
        "kind": "HTTPRoute",
        "metadata": with_copied(
            {"name": gateway.name, "namespace": key.namespace, "labels": owner_labels(key)}, gateway.metadata
        ),
        "spec": spec,
    }


def rule_name_suffix(key: WorkloadKey, gateway: Gateway) -> str:
    """Return the ending that makes a route's rule names unique in the cluster.

    Istio merges the routes of a host, and then finds each endpoint picker by the name of its rule.
    """
    return f"-{gateway.name}-{hashlib.sha256(str(key).encode()).hexdigest()[:6]}"


def rule_names(key: WorkloadKey, gateway: Gateway) -> list[tuple[str, str]]:
    """Return the names of the default rule and the canary rule for each of `gateway.rules`."""
    names = []
    for rule, number in zip(gateway.rules, gateway.rule_numbers, strict=True):
        ending = (f"-{number}" if number else "") + rule_name_suffix(key, gateway)
        names.append((("redirect" if is_redirect(rule) else "default") + ending, f"canary{ending}"))
    return names


def with_header(match: Json, header: Header) -> Object:
    """Return a match that also requires the canary header."""
    entry: Object = {"type": "Exact", "name": header.name, "value": header.value}
    return {**mapping(match), "headers": [*sequence(at(match, "headers")), entry]}


def _canary_rules(key: WorkloadKey, gateway: Gateway, split: TrafficSplit) -> Iterator[Object]:
    if split.candidate is None or not split.header:
        return
    for rule, (_, name) in zip(gateway.rules, rule_names(key, gateway), strict=True):
        # Redirect rules are copied too, so that a canary request is redirected like any other.
        matches: list[Json] = [with_header(match, gateway.header) for match in sequence(rule.get("matches"))]
        yield _rule(_with_canary_cookie(rule), name, matches, [(split.candidate, 1)])


def _with_canary_cookie(rule: Object) -> Object:
    """Rename a session cookie, so that a marked request does not bind the client's other requests."""
    for path in (("sessionPersistence", "sessionName"), ("sessionPersistence", "cookie", "name")):
        if at(rule, "sessionPersistence", "type") == "Cookie" and (name := text(at(rule, *path))):
            rule = with_at(rule, path, f"{name[:121]}-canary")  # at most 128
    return rule


def _default_rules(key: WorkloadKey, gateway: Gateway, split: TrafficSplit) -> Iterator[Object]:
    for rule, (name, _) in zip(gateway.rules, rule_names(key, gateway), strict=True):
        matches = [*sequence(rule.get("matches"))]
        if split.candidate is None or not split.header:  # or else the canary rule has these matches
            matches += [with_header(match, gateway.header) for match in sequence(rule.get("guarded"))]
        # A session would stay with a backend of weight 0, which could then never drain.
        weighted = [
            (pool, weight)
            for pool, weight in split.weighted_pools
            if weight or "sessionPersistence" not in rule
        ]
        yield _rule(rule, name, matches, weighted)


def _rule(rule: Object, name: str, matches: list[Json], weighted: list[tuple[Pool, int]]) -> Object:
    rendered: Object = {"name": name, "matches": matches}
    rendered.update({field: rule[field] for field in ("filters", "timeouts") if rule.get(field)})
    rendered.update({field: rule[field] for field in EXPERIMENTAL_RULE_FIELDS if field in rule})
    filters = {"filters": rule["backendFilters"]} if "backendFilters" in rule else {}
    if not is_redirect(rule):
        rendered["backendRefs"] = [
            {**pool.reference, "weight": weight, **filters} for pool, weight in weighted
        ]
    return rendered


def is_redirect(rule: Object) -> bool:
    """Return whether a rule redirects, in which case it has no backends."""
    return any(
        text(at(rule_filter, "type")) == "RequestRedirect" for rule_filter in sequence(rule.get("filters"))
    )


def render_reference_grants(key: WorkloadKey, gateway: Gateway) -> dict[str, Object]:
    """Render the ReferenceGrants that the route needs, by namespace.

    Pools are always in the route's namespace, so only a request mirror can need one.
    """
    names: dict[str, set[tuple[str, str, str]]] = {}
    for rule in (rule for route in gateway.routes for rule in route.rules):
        for rule_filter in (*sequence(rule.get("filters")), *sequence(rule.get("backendFilters"))):
            backend = mapping(at(rule_filter, "requestMirror", "backendRef"))
            namespace = text(backend.get("namespace"))
            if namespace and namespace != key.namespace:
                to = (text(backend.get("group")), text(backend.get("kind")), text(backend.get("name")))
                names.setdefault(namespace, set()).add(to)
    return {namespace: _grant(key, namespace, sorted(to)) for namespace, to in sorted(names.items())}


def _grant(key: WorkloadKey, namespace: str, to: list[tuple[str, str, str]]) -> Object:
    source: Json = {"group": GATEWAY_GROUP, "kind": "HTTPRoute", "namespace": key.namespace}
    targets: list[Json] = [{"group": group, "kind": kind, "name": name} for group, kind, name in to]
    return {
        "apiVersion": f"{GATEWAY_GROUP}/v1beta1",
        "kind": "ReferenceGrant",
        "metadata": {
            "name": f"{key.namespace}-{key.name}-{hashlib.sha256(str(key).encode()).hexdigest()[:6]}",
            "namespace": namespace,
            "labels": owner_labels(key),
        },
        "spec": {"from": [source], "to": targets},
    }


def render_pool(key: WorkloadKey, pool: Pool, gateway: Gateway | None = None) -> Object:
    """Render a pool as an InferencePool or a Service, with all defaults spelled out."""
    metadata = pool_metadata(key, pool, gateway)
    copied = gateway.backend_settings if gateway is not None else {}
    if pool.backend is Backend.SERVICE:
        service_port: Object = {
            "name": copied.get("portName", "http"),
            "port": pool.port,
            "protocol": "TCP",
            "targetPort": pool.port,
        }
        if "appProtocol" in copied:
            service_port["appProtocol"] = copied["appProtocol"]
        service: Object = {"type": "ClusterIP", "selector": dict(pool.selector), "ports": [service_port]}
        for name, default in SERVICE_SETTINGS.items():
            if value := copied.get(name, default):
                service[name] = value
        return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service}
    inherited = pool.picker_template.pool if pool.picker_template else copied
    port: Json = {"number": pool.port}
    spec: Object = {
        "selector": {"matchLabels": dict(pool.selector)},
        "targetPorts": inherited["targetPorts"] if port in sequence(inherited.get("targetPorts")) else [port],
        "appProtocol": inherited.get("appProtocol", "http"),
    }
    if pool.picker is not None:
        spec["endpointPickerRef"] = {
            "group": "",
            "kind": "Service",
            "name": pool.picker_name,
            "port": {"number": pool.picker.port},
            "failureMode": inherited.get("failureMode", "FailClose"),
        }
    api_version = f"{INFERENCE_GROUP}/v1"
    return {"apiVersion": api_version, "kind": "InferencePool", "metadata": metadata, "spec": spec}
