"""The schema of HTTPRoute matches: path, headers, query parameters and method.

It follows `spec.rules[].matches[]` in the HTTPRoute CRD v1.6.1, including its CEL (Common Expression
Language) rules for paths. Those on a path's value are in `_PATH_RULES`, and its type is checked as an enum.
"""

import re
from collections.abc import Callable, Iterator

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.schema.field_types import TOKEN
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import (
    Choice,
    Fields,
    Items,
    Text,
    find_duplicates,
    quote_value,
)
from gitops_rollout.workloads.values import problem

METHODS = ("GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH")

_CHARACTERS = re.compile(r"(?:[-A-Za-z0-9/._~!$&'()*+,;=:@]|[%][0-9a-fA-F]{2})+")
_PATH_RULES: tuple[tuple[Callable[[str], bool], str], ...] = (
    (lambda path: not path.startswith("/"), 'a leading "/"'),
    (lambda path: "//" in path, 'no "//"'),
    (lambda path: "/./" in path, 'no "/./"'),
    (lambda path: "/../" in path, 'no "/../"'),
    (lambda path: "%2f" in path, 'no "%2f"'),
    (lambda path: "%2F" in path, 'no "%2F"'),
    (lambda path: "#" in path, 'no "#"'),
    (lambda path: path.endswith("/.."), 'no "/.." at the end'),
    (lambda path: path.endswith("/."), 'no "/." at the end'),
    (lambda path: not _CHARACTERS.fullmatch(path), "only letters, digits, -/._~!$&'()*+,;=:@ and %XX"),
)
"""Tests for an invalid Exact or PathPrefix path, each with the rule to show to the user."""


def _check_literal_path(path: Object) -> Iterator[Problem]:
    """Require an Exact or PathPrefix path to be normalized, like the request paths it is compared with."""
    value = path.get("value", "/")
    # The schema reports an unknown type separately.
    if path.get("type", "PathPrefix") not in ("Exact", "PathPrefix") or not isinstance(value, str):
        return
    violated = [rule for is_violated, rule in _PATH_RULES if is_violated(value)]
    if violated:
        yield problem(
            "value",
            "FORMAT",
            f"{quote_value(value)} matches no request; a path must have {', '.join(violated)}",
        )


def repeated_headers(items: list[Json]) -> Iterator[Problem]:
    """Forbid duplicate header names. Gateways ignore their case, although the API server does not."""
    names = ((index, mapping(item).get("name")) for index, item in enumerate(items))
    for index, first in find_duplicates((i, name.lower()) for i, name in names if isinstance(name, str)):
        message = (
            f"this header already appears at [{first}], ignoring case, and only that one counts; remove one"
        )
        yield problem(f"[{index}].name", "DUPLICATE", message)


def _repeated_parameters(items: list[Json]) -> Iterator[Problem]:
    names = ((index, mapping(item).get("name")) for index, item in enumerate(items))
    for index, first in find_duplicates((i, name) for i, name in names if isinstance(name, str)):
        yield problem(
            f"[{index}].name", "DUPLICATE", f"this parameter already appears at [{first}]; remove one"
        )


def _named_value(max_length: int) -> Fields:
    match_types = Choice(("Exact", "RegularExpression"))
    return Fields({"type": match_types, "name": TOKEN, "value": Text(1, max_length)}, ("name", "value"))


_PATH = Fields(
    {"type": Choice(("Exact", "PathPrefix", "RegularExpression")), "value": Text(0, 1024)},
    rules=(_check_literal_path,),
)

MATCH = Fields(
    {
        "path": _PATH,
        "headers": Items(_named_value(4096), 16, rules=(repeated_headers,)),
        "queryParams": Items(_named_value(1024), 16, rules=(_repeated_parameters,)),
        "method": Choice(METHODS),
    }
)
