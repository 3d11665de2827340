"""Canonical forms of scalar fields: one spelling for all values that Kubernetes considers equal.

A value of the wrong type is rejected, never coerced. Keys such as "s" and "i32" are the type codes of
`TypeRef`.
"""

import re
from collections.abc import Callable
from datetime import datetime
from functools import partial

from gitops_rollout.api.documents.scalars import int_if_whole
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.semantics.quantity import quantity_to_nano

_RANGES = {"i32": 2**31, "i64": 2**63}
_TIME = re.compile(
    r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:[.,](\d+))?(?:Z|([+-])([01]\d|2[0-4]):([0-5]\d))", re.ASCII
)
"""Matches RFC 3339. The groups are date and time, fraction, and the offset's sign, hours and minutes."""
_EPOCH = datetime(1970, 1, 1)
_JSON_NAMES = {
    bool: "boolean",
    int: "integer",
    float: "number",
    str: "string",
    list: "list",
    dict: "mapping",
    type(None): "null",
}


class WrongType(ValueError):
    """A type error. The message names the expected and the actual type, but never the value."""


def wrong_type_error(expected: str, value: Json) -> WrongType:
    """Build the error for a value of the wrong type, with a hint if quoting is the likely cause."""
    actual = _JSON_NAMES[type(value)]
    hint = ""
    if expected == "string" and not isinstance(value, list | dict):
        hint = "; quote it"
    elif expected in ("integer", "boolean") and isinstance(value, str):
        hint = "; remove the quotes"
    return WrongType(f"expected {expected}, got {actual}{hint}")


def _string(value: Json) -> Json:
    if isinstance(value, str):
        return value
    raise wrong_type_error("string", value)


def _boolean(value: Json) -> Json:
    if isinstance(value, bool):
        return value
    raise wrong_type_error("boolean", value)


def _integer(value: Json, kind: str) -> Json:
    number = int_if_whole(value) if isinstance(value, float) else value
    if isinstance(number, bool) or not isinstance(number, int):
        raise wrong_type_error("integer", value)
    if not -_RANGES[kind] <= number < _RANGES[kind]:
        raise WrongType(f"integer out of range for {kind.replace('i', 'int')}")
    return number


def _quantity(value: Json) -> Json:
    # Return a decimal string: 64Gi in nano units is too large for other JSON parsers to keep exactly.
    if isinstance(value, bool) or not isinstance(value, str | int | float):
        raise wrong_type_error("quantity", value)
    try:
        return str(quantity_to_nano(value))
    except ValueError:
        raise WrongType("expected quantity such as 500m or 1Gi, got something else") from None


def _int_or_string(value: Json) -> Json:
    if isinstance(value, str):
        return value
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise wrong_type_error("integer or string", value)
    return _integer(value, "i32")


def _time(value: Json) -> Json:
    """Return a timestamp as a decimal string of nanoseconds since 1970."""
    match = _TIME.fullmatch(value) if isinstance(value, str) else None
    try:
        if match is None:
            raise ValueError
        local = datetime.fromisoformat(match[1]) - _EPOCH
    except ValueError:
        raise WrongType("expected time as in 2006-01-02T15:04:05Z, got something else") from None
    offset = int(match[4] or 0) * 3600 + int(match[5] or 0) * 60
    seconds = local.days * 86400 + local.seconds + (offset if match[3] == "-" else -offset)
    return str(seconds * 10**9 + int((match[2] or "0")[:9].ljust(9, "0")))


def untyped_form(value: Json) -> Json:
    """Return the canonical form of a value of unknown type: the value without null mapping entries."""
    if isinstance(value, dict):
        return {key: untyped_form(item) for key, item in value.items() if item is not None}
    if isinstance(value, list):
        return [untyped_form(item) for item in value]
    return int_if_whole(value) if isinstance(value, float) else value


def raw_json_form(value: Json) -> Json:
    """Return the canonical form of a field that holds arbitrary JSON, in which nulls are significant."""
    if isinstance(value, dict):
        return {key: raw_json_form(item) for key, item in value.items()}
    if isinstance(value, list):
        return [raw_json_form(item) for item in value]
    return int_if_whole(value) if isinstance(value, float) else value


SCALAR_FORMS: dict[str, Callable[[Json], Json]] = {
    "s": _string,
    "b": _boolean,
    "i32": partial(_integer, kind="i32"),
    "i64": partial(_integer, kind="i64"),
    "q": _quantity,
    "ios": _int_or_string,
    "t": _time,
    "raw": raw_json_form,
}
"""The function that computes the canonical form, for each scalar `TypeRef`."""
# The canonical form of an absent field. "raw" has no zero value, so any content differs from absent.
ZERO_FORMS: dict[str, Json] = {
    "s": "",
    "b": False,
    "i32": 0,
    "i64": 0,
    "q": "0",
    "ios": 0,
    "t": str(-62_135_596_800 * 10**9),
    "raw": None,
}
