"""Fill in the defaults of HTTPRoute v1.

Argo CD compares Git with the live object. A default that is left to the API server would show as a permanent
difference, so rendered routes spell every default out.
"""

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at

GATEWAY_GROUP = "gateway.networking.k8s.io"
EXPERIMENTAL_RULE_FIELDS = ("retry", "sessionPersistence")
"""Fields of the experimental channel. Their schema still changes, so they are copied without validation."""
SERVICE_SETTINGS: Object = {
    "sessionAffinity": "None",
    "internalTrafficPolicy": "Cluster",
    "sessionAffinityConfig": None,
    "trafficDistribution": None,
    "ipFamilyPolicy": None,
    "ipFamilies": None,
}
"""The fields that a generated Service copies from the user's, with the defaults that it spells out."""
MATCH_ALL: Object = {"path": {"type": "PathPrefix", "value": "/"}}


def parent_with_defaults(parent: Object) -> Object:
    return {"group": GATEWAY_GROUP, "kind": "Gateway", **parent}


def match_with_defaults(match: Object) -> Object:
    """Return a match with its default path, and the default type of its headers and query parameters."""
    path = {**mapping(MATCH_ALL["path"]), **mapping(match.get("path"))}
    typed: Object = {
        name: [{"type": "Exact", **mapping(entry)} for entry in sequence(match[name])]
        for name in ("headers", "queryParams")
        if sequence(match.get(name))
    }
    return {**{name: value for name, value in match.items() if name not in typed}, "path": path, **typed}


def matches_with_defaults(matches: Json) -> list[Json]:
    """Return a rule's matches with their defaults. An empty list becomes a match for every request."""
    return [match_with_defaults(mapping(entry)) for entry in sequence(matches)] or [MATCH_ALL]


def session_with_defaults(session: Object) -> Object:
    explicit: Object = {"type": "Cookie", **session}
    if "cookieConfig" in session:
        explicit["cookieConfig"] = {"lifetimeType": "Session", **mapping(session["cookieConfig"])}
    return explicit


def with_cookie_defaults(route: Object) -> Object:
    """Spell out the defaults of `sessionPersistence.cookie`, which replaced `cookieConfig` in 1.7."""
    for index, rule in enumerate(sequence(at(route, "spec", "rules"))):
        if isinstance(cookie := at(rule, "sessionPersistence", "cookie"), dict):
            path = ("spec", "rules", index, "sessionPersistence", "cookie")
            route = with_at(route, path, {"lifetimeType": "Session", "path": "/", **cookie})
    return route


def filters_with_defaults(filters: Json) -> list[Json]:
    return [_filter_with_defaults(mapping(entry)) for entry in sequence(filters)]


def _filter_with_defaults(rule_filter: Object) -> Object:
    explicit = dict(rule_filter)
    if "requestRedirect" in rule_filter:
        explicit["requestRedirect"] = {"statusCode": 302, **mapping(rule_filter["requestRedirect"])}
    if "cors" in rule_filter:
        explicit["cors"] = {"maxAge": 5, **mapping(rule_filter["cors"])}
    if "requestMirror" in rule_filter:
        mirror = mapping(rule_filter["requestMirror"])
        backend: Object = {"group": "", "kind": "Service", **mapping(mirror.get("backendRef"))}
        explicit["requestMirror"] = {**mirror, "backendRef": backend}
        if "fraction" in mirror:
            fraction: Object = {"denominator": 100, **mapping(mirror["fraction"])}
            explicit["requestMirror"] = {**mirror, "backendRef": backend, "fraction": fraction}
    return explicit
