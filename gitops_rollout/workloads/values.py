"""Small functions for reading and copying manifest values, shared by all kinds.

Manifests are read before they are known to be valid, so a value of the wrong type is treated as absent; type
errors are reported separately. No function mutates its argument.
"""

import re
import unicodedata

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import DeviceClaims
from gitops_rollout.workloads.accelerators import count_accelerators

_BAD_CHARACTER = re.compile("[^!-~]")


def problem(path: str, code: str, message: str) -> Problem:
    """Create a `Problem` without a location. The file and document are attached later."""
    return Problem(path=path, code=code, message=message)


def without(value: Object, names: tuple[str, ...]) -> Object:
    """Return a shallow copy without the keys in `names`, preserving order."""
    return {key: part for key, part in value.items() if key not in names}


def with_field(value: Object, name: str, new_value: Json) -> Object:
    """Return a shallow copy with `name` set to `new_value`, or removed if that is None."""
    return {
        key: member for key, member in {**value, name: new_value}.items() if key != name or member is not None
    }


def without_nulls(value: Object) -> Object:
    """Return a shallow copy without null values, preserving order."""
    return {key: part for key, part in value.items() if part is not None}


def drop_nulls(value: Json) -> Json:
    """Return a deep copy without the keys whose value is null."""
    if isinstance(value, dict):
        return {key: drop_nulls(member) for key, member in value.items() if member is not None}
    return [drop_nulls(member) for member in value] if isinstance(value, list) else value


def explicit_count(value: Json, default: int) -> int | None:
    """Return the count as an integer, or None if the manifest does not set it."""
    return None if value is None else read_count(value, default)


def read_count(value: Json, default: int) -> int:
    """Return `value` as an integer, or `default` if it is absent, null or not a number."""
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        return default
    return int(value)


def is_negative(value: Json) -> bool:
    return isinstance(value, int | float) and value < 0


def describe_bad_character(string: str) -> str:
    """Describe the first character that is a space or not printable ASCII. Return "" if there is none."""
    if match := _BAD_CHARACTER.search(string):
        name = unicodedata.name(match[0], "a control character")
        return f"character {match.end()} is U+{ord(match[0]):04X} ({name})"
    return ""


def count_pod_gpus(template: Json, claims: DeviceClaims | None = None) -> int:
    """Count a pod's GPUs and other accelerators."""
    return count_accelerators(template, claims or {})
