"""Validate an HTTPRoute v1 offline, as the API server would.

This follows the HTTPRoute CRD of Gateway API v1.6.1, standard channel: its schema with defaults applied, its
list keys and its CEL (Common Expression Language) rules. It also rejects values that the API server accepts
but no gateway supports: IP addresses as hostnames, header names that differ only in case, and null for an
absent field.

In the definitions below, `Fields` takes the fields and then the required names, and `Items` takes an item,
the maximum count and then the minimum.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.schema.field_types import (
    GROUP,
    HOST,
    KIND,
    NAME,
    NAMESPACE,
    PORT,
    REFERENCE,
    STATUS,
    SUBDOMAIN,
    object_schema,
)
from gitops_rollout.workloads.routes.gateway_api.schema.filters import FILTERS, check_service_port
from gitops_rollout.workloads.routes.gateway_api.schema.matches import MATCH
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import (
    Fields,
    Items,
    Number,
    StringFormat,
    Text,
    find_duplicates,
)
from gitops_rollout.workloads.values import problem

GATEWAY_GROUP = "gateway.networking.k8s.io"
API_VERSIONS = (f"{GATEWAY_GROUP}/v1", f"{GATEWAY_GROUP}/v1beta1")
MAX_WEIGHT = 1_000_000
MAX_RULES = 16
MAX_MATCHES = 128
"""The limit on the matches of all rules together."""

_DURATION = StringFormat(
    re.compile(r"^([0-9]{1,5}(h|m|s|ms)){1,4}$"),
    "a duration such as 90s or 1h30m: up to four of h, m, s and ms with whole numbers of at most 5 digits",
    code="FORMAT",
)
_MILLISECONDS = {"h": 3_600_000, "m": 60_000, "s": 1_000, "ms": 1}
_REPLACING = ("requestRedirect", "urlRewrite")


def route_problems(route: Object) -> tuple[Problem, ...]:
    """Return every reason why the API server or a gateway would reject this HTTPRoute."""
    return tuple(ROUTE.problems(route))


def _check_parents(refs: list[Json]) -> Iterator[Problem]:
    """Require a distinct sectionName in each of several references to the same parent."""
    parents = [_parent_identity(ref) for ref in refs]
    sections = [text(mapping(ref).get("sectionName")) for ref in refs]
    named = [index for index, (_group, _kind, name, _namespace) in enumerate(parents) if name]
    for index, first in find_duplicates((i, (*parents[i], sections[i])) for i in named):
        message = f"the same as [{first}]; remove one, or give each a sectionName of its own"
        yield problem(f"[{index}]", "DUPLICATE", message)
    sectioned = {parents[index]: index for index in reversed(named) if sections[index]}
    for index in named:
        if not sections[index] and parents[index] in sectioned:
            other_index = sectioned[parents[index]]
            message = (
                f"[{other_index}] names a section of the same parent, so this one needs a sectionName, too"
            )
            yield problem(f"[{index}].sectionName", "REQUIRED", message)


def _parent_identity(ref: Json) -> tuple[str, str, str, str]:
    # The API server compares the values as written, so an explicit namespace differs from an omitted one.
    group, parent_kind = at(ref, "group"), at(ref, "kind")
    return (
        GATEWAY_GROUP if group is None else text(group),
        "Gateway" if parent_kind is None else text(parent_kind),
        text(at(ref, "name")),
        text(at(ref, "namespace")),
    )


def _check_match_count(rules: list[Json]) -> Iterator[Problem]:
    """Limit the total number of matches. A rule without `matches` has one by default."""
    matches_by_rule = [mapping(rule).get("matches", [{}]) for rule in rules]
    count = sum(len(sequence(matches)) for matches in matches_by_rule)
    if count > MAX_MATCHES:
        message = f"{count} matches in all rules together, at most {MAX_MATCHES} are allowed"
        yield problem("", "RANGE", message)


def _check_redirect_has_no_backends(rule: Object) -> Iterator[Problem]:
    redirects = [
        i
        for i, rule_filter in enumerate(sequence(rule.get("filters")))
        if "requestRedirect" in mapping(rule_filter)
    ]
    if redirects and sequence(rule.get("backendRefs")):
        message = (
            f"a rule that redirects (filters[{redirects[0]}]) cannot have backends; remove one of the two"
        )
        yield problem("backendRefs", "CONFLICT", message)


def _check_prefix_replacement(rule: Object) -> Iterator[Problem]:
    """Require exactly one PathPrefix match in a rule that uses ReplacePrefixMatch.

    The API server only enforces this if exactly one filter or backend uses it. The field's documentation
    makes no such exception, and neither does this check.
    """
    matches = rule.get("matches", [{}])
    if not isinstance(matches, list):
        return
    if len(matches) == 1 and at(matches[0], "path", "type") in (None, "PathPrefix"):
        return
    for path, rule_filter in _filters(rule):
        for field in _REPLACING:
            modifier = mapping(at(rule_filter, field, "path"))
            if modifier.get("type") == "ReplacePrefixMatch" and "replacePrefixMatch" in modifier:
                message = "it needs exactly one match in its rule, with a path of type PathPrefix"
                yield problem(f"{path}.{field}.path.replacePrefixMatch", "CONFLICT", message)


def _filters(rule: Object) -> Iterator[tuple[str, Json]]:
    """Yield the path and value of each filter of a rule and of its backends."""
    for index, rule_filter in enumerate(sequence(rule.get("filters"))):
        yield f"filters[{index}]", rule_filter
    for ref_index, ref in enumerate(sequence(rule.get("backendRefs"))):
        for index, rule_filter in enumerate(sequence(mapping(ref).get("filters"))):
            yield f"backendRefs[{ref_index}].filters[{index}]", rule_filter


def _check_timeouts(timeouts: Object) -> Iterator[Problem]:
    """Require `backendRequest` to be no longer than `request`, unless that is 0 (no timeout)."""
    request, backend = (text(timeouts.get(field)) for field in ("request", "backendRequest"))
    if (
        _DURATION.fits(request)
        and _DURATION.fits(backend)
        and 0 < _milliseconds(request) < _milliseconds(backend)
    ):
        message = f"{backend} is longer than the request's {request}; shorten it, or raise request"
        yield problem("backendRequest", "CONFLICT", message)


def _milliseconds(duration: str) -> int:
    parts = re.findall(r"([0-9]+)(ms|h|m|s)", duration)
    return sum(int(number) * _MILLISECONDS[unit] for number, unit in parts)


_PARENT_REF = Fields(
    {
        "group": GROUP,
        "kind": KIND,
        "namespace": NAMESPACE,
        "name": NAME,
        "sectionName": SUBDOMAIN,
        "port": PORT,
    },
    ("name",),
)

_BACKEND_REF = Fields(
    {
        **REFERENCE,
        "namespace": NAMESPACE,
        "port": PORT,
        "weight": Number(0, MAX_WEIGHT),
        "filters": FILTERS,
    },
    ("name",),
    rules=(check_service_port,),
)

_RULE = Fields(
    {
        "name": SUBDOMAIN,
        "matches": Items(MATCH, 64),
        "filters": FILTERS,
        "backendRefs": Items(_BACKEND_REF, 16),
        "timeouts": Fields(
            {"request": Text(string_format=_DURATION), "backendRequest": Text(string_format=_DURATION)},
            rules=(_check_timeouts,),
        ),
    },
    rules=(_check_redirect_has_no_backends, _check_prefix_replacement),
)

_SPEC = Fields(
    {
        "parentRefs": Items(_PARENT_REF, 32, rules=(_check_parents,)),
        "hostnames": Items(HOST, 16),
        "rules": Items(_RULE, MAX_RULES, 1, rules=(_check_match_count,)),
    }
)
ROUTE = object_schema("HTTPRoute", API_VERSIONS, spec=_SPEC, status=STATUS)


def backend_refs(route: Json) -> list[Object]:
    """Return the backendRefs of all rules in order. A value of the wrong type is treated as absent."""
    rules = sequence(at(route, "spec", "rules"))
    return [mapping(ref) for rule in rules for ref in sequence(at(rule, "backendRefs"))]
