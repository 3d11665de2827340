"""The schema of HTTPRoute filters: header modifiers, mirror, redirect, rewrite and CORS.

It follows `spec.rules[].filters[]` in the HTTPRoute CRD v1.6.1. The filters of a backendRef have the same
schema. In the definitions at the end, `Fields` takes the fields and then the required names, `Items` an item
and the maximum count, and `Text` a minimum and maximum length.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.schema.field_types import (
    NAMESPACE,
    PORT,
    PRECISE_HOST,
    REFERENCE,
    TOKEN,
)
from gitops_rollout.workloads.routes.gateway_api.schema.matches import METHODS, repeated_headers
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import (
    Choice,
    Fields,
    Flag,
    Items,
    Number,
    SchemaNode,
    StringFormat,
    Text,
    find_duplicates,
    is_integer,
    repeated_texts,
)
from gitops_rollout.workloads.values import problem

FIELD_OF = {
    "RequestHeaderModifier": "requestHeaderModifier",
    "ResponseHeaderModifier": "responseHeaderModifier",
    "RequestMirror": "requestMirror",
    "RequestRedirect": "requestRedirect",
    "URLRewrite": "urlRewrite",
    "ExtensionRef": "extensionRef",
    "CORS": "cors",
}
"""The configuration field that belongs to each filter type."""

_SINGLE_USE_TYPES = (
    "CORS",
    "RequestHeaderModifier",
    "ResponseHeaderModifier",
    "RequestRedirect",
    "URLRewrite",
)


def check_service_port(ref: Object) -> Iterator[Problem]:
    """Require a port in a reference to a core Service, which is the default group and kind."""
    if ref.get("group", "") == "" and ref.get("kind", "Service") == "Service" and "port" not in ref:
        message = "a Service needs a port; write it, or group and kind if no Service is meant"
        yield problem("port", "REQUIRED", message)


def _check_type_field(rule_filter: Object) -> Iterator[Problem]:
    """Require the field that belongs to the filter's type, and forbid those of other types."""
    filter_type = text(rule_filter.get("type"))
    if filter_type not in FIELD_OF:
        return
    own_field = FIELD_OF[filter_type]
    if own_field not in rule_filter:
        yield problem(own_field, "REQUIRED", f"a filter of type {filter_type} needs {own_field}; write it")
    for other in FIELD_OF.values():
        if other != own_field and other in rule_filter:
            message = (
                f"a filter of type {filter_type} has {own_field} only; "
                "remove this, or make it a filter of its own"
            )
            yield problem(other, "CONFLICT", message)


def _check_single_use(filters: list[Json]) -> Iterator[Problem]:
    """Forbid repeating a filter type that may appear only once."""
    kinds = ((index, text(mapping(rule_filter).get("type"))) for index, rule_filter in enumerate(filters))
    for index, first in find_duplicates((i, kind) for i, kind in kinds if kind in _SINGLE_USE_TYPES):
        message = f"a filter of this type already appears at [{first}]; put both into one"
        yield problem(f"[{index}].type", "DUPLICATE", message)


def _check_redirect_or_rewrite(filters: list[Json]) -> Iterator[Problem]:
    """Forbid combining a redirect with a rewrite: a redirected request reaches no backend."""
    kinds = [text(mapping(rule_filter).get("type")) for rule_filter in filters]
    if "RequestRedirect" in kinds and "URLRewrite" in kinds:
        path = f"[{kinds.index('URLRewrite')}].type"
        yield problem(path, "CONFLICT", "URLRewrite cannot be combined with RequestRedirect; remove one")


def _check_path_modifier(path: Object) -> Iterator[Problem]:
    """Require the field that belongs to a path modifier's type, and forbid the other."""
    fields = {"ReplaceFullPath": "replaceFullPath", "ReplacePrefixMatch": "replacePrefixMatch"}
    kind = text(path.get("type"))
    for needed_by, field in fields.items():
        if kind == needed_by and field not in path:
            yield problem(field, "REQUIRED", f"type {kind} needs {field}; write it")
        if kind in fields and kind != needed_by and field in path:
            yield problem(field, "CONFLICT", f"type {kind} has no {field}; remove it, or correct the type")


def _check_wildcard_alone(items: list[Json]) -> Iterator[Problem]:
    """Forbid other entries next to "*"."""
    if "*" in items and len(items) > 1:
        yield problem(
            "", "CONFLICT", '"*" allows everything and must be the only entry; remove it or the others'
        )


def _check_percent_or_fraction(mirror: Object) -> Iterator[Problem]:
    if "percent" in mirror and "fraction" in mirror:
        yield problem("fraction", "CONFLICT", "percent is set, too; keep either percent or fraction")


def _check_fraction(fraction: Object) -> Iterator[Problem]:
    numerator, denominator = fraction.get("numerator"), fraction.get("denominator", 100)
    if is_integer(numerator) and is_integer(denominator) and numerator > denominator:
        yield problem("numerator", "RANGE", "it is larger than the denominator (100 unless written)")


_HEADERS = Items(
    Fields({"name": TOKEN, "value": Text(1, 4096)}, ("name", "value")), 16, rules=(repeated_headers,)
)
_HEADER_MODIFIER = Fields(
    {"set": _HEADERS, "add": _HEADERS, "remove": Items(Text(), 16, rules=(repeated_texts,))}
)

_PATH = Fields(
    {
        "type": Choice(("ReplaceFullPath", "ReplacePrefixMatch")),
        "replaceFullPath": Text(0, 1024),
        "replacePrefixMatch": Text(0, 1024),
    },
    ("type",),
    rules=(_check_path_modifier,),
)
_REDIRECT = Fields(
    {
        "scheme": Choice(("http", "https")),
        "hostname": PRECISE_HOST,
        "path": _PATH,
        "port": PORT,
        "statusCode": Choice((301, 302, 303, 307, 308)),
    }
)
_REWRITE = Fields({"hostname": PRECISE_HOST, "path": _PATH})

_MIRROR = Fields(
    {
        "backendRef": Fields(
            {**REFERENCE, "namespace": NAMESPACE, "port": PORT},
            ("name",),
            rules=(check_service_port,),
        ),
        "percent": Number(0, 100),
        "fraction": Fields(
            {"numerator": Number(0), "denominator": Number(1)}, ("numerator",), rules=(_check_fraction,)
        ),
    },
    ("backendRef",),
    rules=(_check_percent_or_fraction,),
)

_ORIGIN = StringFormat(
    re.compile(
        r"(^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)", re.ASCII
    ),
    'an origin such as https://app.example.com:8443; "*" may stand for the first part, or for all',
    code="FORMAT",
)


def _string_set(item: SchemaNode, max_items: int, *, star_alone: bool = True) -> Items:
    return Items(
        item, max_items, rules=(repeated_texts, _check_wildcard_alone) if star_alone else (repeated_texts,)
    )


_CORS = Fields(
    {
        "allowOrigins": _string_set(Text(1, 253, _ORIGIN), 64),
        "allowCredentials": Flag(),
        "allowMethods": _string_set(Choice((*METHODS, "*")), 9),
        "allowHeaders": _string_set(TOKEN, 64),
        "exposeHeaders": _string_set(TOKEN, 64, star_alone=False),
        "maxAge": Number(1),
    }
)

_FILTER = Fields(
    {
        "type": Choice(tuple(FIELD_OF)),
        "requestHeaderModifier": _HEADER_MODIFIER,
        "responseHeaderModifier": _HEADER_MODIFIER,
        "requestMirror": _MIRROR,
        "requestRedirect": _REDIRECT,
        "urlRewrite": _REWRITE,
        "extensionRef": Fields(REFERENCE, ("group", "kind", "name")),
        "cors": _CORS,
    },
    ("type",),
    rules=(_check_type_field,),
)

FILTERS = Items(_FILTER, 16, rules=(_check_single_use, _check_redirect_or_rewrite))
