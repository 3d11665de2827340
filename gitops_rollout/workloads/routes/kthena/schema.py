"""Validate a ModelRoute offline, by the rules of Kthena's CRD and webhook.

Unknown fields pass, because a newer Kthena may have them.
"""

import re
from collections.abc import Iterator
from functools import partial

from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.go_regexp import go_regexp_error
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import (
    INT32,
    Choice,
    Fields,
    Items,
    Number,
    StringFormat,
    Table,
    Text,
)
from gitops_rollout.workloads.routes.kthena.objects import MAX_WEIGHT, rules_of, server_name, targets_of
from gitops_rollout.workloads.values import drop_nulls, problem

MAX_ENTRIES = 16
"""The most rules of a ModelRoute, and the most targets of a rule."""
_PROVIDER = "externalModelProviderName"


def model_route_problems(route: Object, *, has_providers: bool = True) -> Iterator[Problem]:
    """Yield why Kthena would refuse a route. `has_providers` is false for versions without external ones."""
    yield from _ROUTE.problems(drop_nulls(route))
    for rule_index, rule in enumerate(rules_of(route)):
        for index, target in enumerate(targets_of(rule)):
            path = f"spec.rules[{rule_index}].targetModels[{index}].modelServerName"
            if server_name(target) and target.get(_PROVIDER):
                yield problem(path, "FORMAT", f"write either this or {_PROVIDER}")
            elif target.get("modelServerName"):
                continue
            elif not target.get(_PROVIDER):
                yield problem(path, "REQUIRED", "it is missing or empty; name a ModelServer")
            elif not has_providers or at(route, "spec", "loraAdapters"):
                subject = "a route with loraAdapters" if has_providers else "this version of Kthena"
                yield problem(path, "REQUIRED", f"{subject} cannot use {_PROVIDER}; name a ModelServer")


def _check_model(spec: Object) -> Iterator[Problem]:
    if not spec.get("modelName") and not spec.get("loraAdapters"):
        yield problem("modelName", "REQUIRED", "write spec.modelName or spec.loraAdapters")


def _check_weights(targets: list[Json]) -> Iterator[Problem]:
    if targets and all(at(target, "weight") == 0 for target in targets):
        yield problem("", "RANGE", "write a target with a weight above 0")


def _check_pattern(match: Object) -> Iterator[Problem]:
    if why := go_regexp_error(text(match.get("regex"))):
        yield problem("regex", "FORMAT", f"{why}; write a regular expression in Go's syntax (RE2)")


_fields = partial(Fields, rejects_unknown=False)
_STRING_MATCH = _fields({"exact": Text(), "prefix": Text(), "regex": Text()}, rules=(_check_pattern,))
_HEADERS = Table(StringFormat(re.compile(".*"), "the name of a header"), _STRING_MATCH)
_TARGET = _fields({"modelServerName": Text(), _PROVIDER: Text(), "weight": Number(0, MAX_WEIGHT)})
_RULE = _fields(
    {
        "name": Text(),
        "modelMatch": _fields(
            {"headers": _HEADERS, "uri": _STRING_MATCH, "body": _fields({"model": Text()})}
        ),
        "targetModels": Items(_TARGET, MAX_ENTRIES, 1, (_check_weights,)),
    },
    ("targetModels",),
)
_RATE_LIMIT = _fields(
    {
        "inputTokensPerUnit": Number(1, 2 * INT32 + 1),
        "outputTokensPerUnit": Number(1, 2 * INT32 + 1),
        "unit": Choice(("second", "minute", "hour", "day", "month")),
        "global": _fields({"redis": _fields({"address": Text()}, ("address",))}),
    }
)
_SPEC = _fields(
    {
        "modelName": Text(),
        "loraAdapters": Items(Text(1), 10),
        "parentRefs": Items(_fields({"name": Text(1)}, ("name",)), INT32),
        "rules": Items(_RULE, MAX_ENTRIES),
        "rateLimit": _RATE_LIMIT,
    },
    ("rules",),
    (_check_model,),
)
_ROUTE = _fields({"spec": _SPEC}, ("spec",))
