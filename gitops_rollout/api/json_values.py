"""JSON value types, and accessors that tolerate missing or mistyped values.

Manifests are handled as plain dicts and lists. The accessors return an empty value instead of raising, so
callers can read nested fields without checking each level.
"""

import json
from collections.abc import Sequence

from pydantic import JsonValue

Json = JsonValue
Object = dict[str, JsonValue]
_MAX_DIGITS = 18
"""This many digits always fit into the 64-bit integers that other programs use."""


def mapping(value: Json) -> Object:
    """Return `value` if it is a mapping, otherwise an empty one, so that absent, null and {} read alike."""
    return value if isinstance(value, dict) else {}


def sequence(value: Json) -> list[Json]:
    """Return `value` if it is a list, otherwise an empty list."""
    return value if isinstance(value, list) else []


def text(value: Json) -> str:
    """Return `value` if it is a string, otherwise an empty string."""
    return value if isinstance(value, str) else ""


def parse_natural(digits: str) -> int | None:
    """Parse a non-negative integer of at most 18 ASCII digits; None for anything else.

    Unlike `int`, this never raises, not even for thousands of digits.
    """
    return int(digits) if len(digits) <= _MAX_DIGITS and digits.isascii() and digits.isdigit() else None


def at(value: Json, *path: str) -> Json:
    """Return the value at `path` in nested mappings; None if any key is missing."""
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value


def with_at(value: Json, path: Sequence[str | int], new: Json) -> Object:
    """Return a copy of a mapping with `new` at `path`. Missing mappings are added; numbers index lists."""

    def put(part: Json, step: str | int, *rest: str | int) -> Json:
        if isinstance(step, str):
            return {**mapping(part), step: put(at(part, step), *rest) if rest else new}
        items = list(sequence(part))
        items[step] = put(items[step], *rest) if rest else new
        return items

    return mapping(put(value, *path))


def name_of(value: Json) -> str:
    return text(at(value, "metadata", "name"))


def namespace_of(value: Json) -> str:
    return text(at(value, "metadata", "namespace"))


def namespaced_name(value: Json) -> tuple[str, str]:
    return namespace_of(value), name_of(value)


def kind_and_name(value: Json) -> str:
    """Return a manifest's name as in `Service/chat`."""
    return f"{text(at(value, 'kind'))}/{name_of(value)}"


def labels_of(value: Json) -> Object:
    return mapping(at(value, "metadata", "labels"))


def parse_json(raw: bytes | str) -> Json:
    """Parse a response; None if it is not JSON."""
    try:
        value: Json = json.loads(raw)
    except ValueError, RecursionError:
        return None
    return value
