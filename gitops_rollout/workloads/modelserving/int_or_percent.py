"""Parse and resolve the int-or-percent values of a ModelServing: partition, maxSurge and maxUnavailable."""

import re

from gitops_rollout.api.json_values import Json
from gitops_rollout.workloads.values import read_count

_PERCENT = re.compile(r"[0-9]{1,9}%", re.ASCII)


def is_int_or_percent(value: Json) -> bool:
    """Return whether `value` is a non-negative integer or a percentage from 0% to 100%."""
    if isinstance(value, str):
        share = parse_percent(value)
        return share is not None and share <= 100
    return read_count(value, -1) >= 0


def parse_percent(value: Json) -> int | None:
    """Return the number before the `%`, or None if `value` is not a percentage."""
    return int(value[:-1]) if isinstance(value, str) and _PERCENT.fullmatch(value) else None


def resolve_up(value: Json, total: int) -> int:
    """Resolve a partition or maxSurge. A percentage of `total` rounds up, and an absent value is 0."""
    share = parse_percent(value)
    return read_count(value, 0) if share is None else -(-share * total // 100)


def resolve_down(value: Json, total: int) -> int:
    """Resolve a maxUnavailable. A percentage of `total` rounds down, and an absent value is 0."""
    share = parse_percent(value)
    return read_count(value, 0) if share is None else share * total // 100


def normalize_int_or_percent(value: Json, default: int) -> Json:
    """Return the canonical spelling: `5%` for `05%`, 0 for `0%`, and None if the value equals `default`."""
    share = parse_percent(value)
    if share:
        return f"{share}%"
    number = 0 if share == 0 else read_count(value, default)
    return None if number == default else number
