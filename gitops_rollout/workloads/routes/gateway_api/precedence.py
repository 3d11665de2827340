"""Simulate how a gateway chooses the HTTPRoute rule that serves a request.

This follows the documentation of `spec.hostnames` and `spec.rules[].matches` in the HTTPRoute CRD v1.6.1.
Where that leaves the behaviour to the implementation, two choices are made. A regular expression must match
the whole value, and ranks below all other path types. A request falls through to a less specific hostname if
no rule of a more specific one matches, whereas gateways with one table per hostname return 404.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import is_integer

type Rank = tuple[int, ...]
"""A sort key. The smallest rank takes precedence."""

_PORT = re.compile(r":[0-9]*\Z")
_EXACT, _PREFIX, _REGEX = range(3)


@dataclass(frozen=True, slots=True)
class Request:
    """The parts of an HTTP request that routing depends on. A port in `host` is ignored."""

    host: str
    path: str
    method: str = "GET"
    headers: Mapping[str, str] = field(default_factory=dict)
    query: Mapping[str, str] = field(default_factory=dict)


def request_for(host: str, match: Object) -> Request:
    """Build a request that satisfies a match under a hostname, which may be a wildcard."""
    return Request(
        host.replace("*", "any"),
        text(at(match, "path", "value")) or "/",
        text(match.get("method")) or "GET",
        _values_by_name(match, "headers"),
        _values_by_name(match, "queryParams"),
    )


def _values_by_name(match: Object, section: str) -> dict[str, str]:
    entries = [mapping(entry) for entry in sequence(match.get(section))]
    return {text(entry.get("name")): text(entry.get("value")) for entry in entries}


@dataclass(frozen=True, slots=True)
class WeightedBackend:
    """A backend of the matching rule, with defaults applied."""

    name: str
    weight: int = 1
    group: str = ""
    kind: str = "Service"
    namespace: str = ""
    """Empty for the route's own namespace."""
    port: int | None = None


def route_request(routes: Iterable[Object], request: Request) -> tuple[WeightedBackend, ...] | None:
    """Return the backends of the rule that serves a request, or None if no rule matches (404).

    All `routes` must be valid and attached to the listener that received the request.
    """
    matching = [entry for route in routes for entry in _matching_rules(route, request)]
    if not matching:
        return None
    _, rule = min(matching, key=lambda entry: entry[0])
    return tuple(_backend(mapping(ref)) for ref in sequence(rule.get("backendRefs")))


def backend_shares(backends: Sequence[WeightedBackend]) -> tuple[Fraction, ...]:
    """Return each backend's fraction of the total weight. All are 0 if the total is 0."""
    total = sum(backend.weight for backend in backends)
    return tuple(Fraction(backend.weight, total or 1) for backend in backends)


def _matching_rules(route: Object, request: Request) -> Iterator[tuple[tuple[Rank, str, str, int], Object]]:
    """Yield (sort key, rule) for every match in a route that the request satisfies.

    The key is the rank, with ties broken by the route's age, its name, and the position of the rule.
    """
    host_rank = _host_rank(route, request.host)
    if host_rank is None:
        return
    # a route that is not created yet sorts as the newest
    created = text(at(route, "metadata", "creationTimestamp")) or "~"
    name = f"{text(at(route, 'metadata', 'namespace'))}/{text(at(route, 'metadata', 'name'))}"
    for index, rule in enumerate(sequence(at(route, "spec", "rules")) or [{}]):
        for match in sequence(mapping(rule).get("matches")) or [{}]:
            rank = _match_rank(mapping(match), request)
            if rank is not None:
                yield ((*host_rank, *rank), created, name, index), mapping(rule)


def _host_rank(route: Object, host: str) -> Rank | None:
    """Rank a route by its best hostname, exact before wildcard and longer first. None if none matches."""
    names = [text(name).lower() for name in sequence(at(route, "spec", "hostnames"))]
    if not names:
        return (0, 0)
    hostname = _PORT.sub("", host).lower()
    fitting = [name for name in names if _host_fits(name, hostname)]
    return min(((0 if name.startswith("*.") else -len(name), -len(name)) for name in fitting), default=None)


def _host_fits(name: str, hostname: str) -> bool:
    # "*.example.com" matches any number of leading labels, but not "example.com" itself.
    if name.startswith("*."):
        suffix = name[1:]
        return hostname.endswith(suffix) and hostname != suffix
    return hostname == name


def _match_rank(match: Object, request: Request) -> Rank | None:
    """Rank a match by path, method, header count and parameter count. None if it does not match."""
    path = _path_rank(mapping(match.get("path")), request.path)
    method = match.get("method")
    headers = _index_by_name(match.get("headers"), caseless=True)
    query = _index_by_name(match.get("queryParams"), caseless=False)
    request_headers = {name.lower(): value for name, value in request.headers.items()}
    fits = (
        path is not None
        and method in (None, request.method)
        and all(_value_fits(entry, request_headers.get(name)) for name, entry in headers.items())
        and all(_value_fits(entry, request.query.get(name)) for name, entry in query.items())
    )
    return (*(path or ()), 0 if method else 1, -len(headers), -len(query)) if fits else None


def _path_rank(path: Object, request_path: str) -> Rank | None:
    """Rank a path, exact first and then by prefix length. None if it does not match."""
    value = text(path.get("value", "/"))
    match path.get("type", "PathPrefix"):
        case "Exact":
            return (_EXACT, 0) if request_path == value else None
        case "PathPrefix":
            # Prefixes are compared by path segment, and a trailing slash is ignored.
            prefix = value.rstrip("/")
            return (
                (_PREFIX, -len(prefix))
                if request_path == prefix or request_path.startswith(f"{prefix}/")
                else None
            )
        case _:
            return (_REGEX, 0) if _regex_matches(value, request_path) else None


def _index_by_name(entries: Json, *, caseless: bool) -> dict[str, Object]:
    """Index header or query matches by name. The first of several with the same name wins."""
    by_name: dict[str, Object] = {}
    for entry in sequence(entries):
        name = text(mapping(entry).get("name"))
        by_name.setdefault(name.lower() if caseless else name, mapping(entry))
    return by_name


def _value_fits(entry: Object, request_value: str | None) -> bool:
    if request_value is None:
        return False
    value = text(entry.get("value"))
    return (
        _regex_matches(value, request_value)
        if entry.get("type") == "RegularExpression"
        else request_value == value
    )


def _regex_matches(pattern: str, value: str) -> bool:
    try:
        return re.fullmatch(pattern, value) is not None
    except re.error, OverflowError, RecursionError:  # a pattern that Python cannot compile matches nothing
        return False


def _backend(ref: Object) -> WeightedBackend:
    weight, port = ref.get("weight"), ref.get("port")
    return WeightedBackend(
        name=text(ref.get("name")),
        weight=int(weight) if is_integer(weight) else 1,
        group=text(ref.get("group")),
        kind=text(ref.get("kind")) or "Service",
        namespace=text(ref.get("namespace")),
        port=port if isinstance(port, int) else None,
    )
