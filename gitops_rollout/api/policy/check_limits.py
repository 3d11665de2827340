"""Parse the limits of a check, which may have units: `1%`, `500ms`, `1.5x`."""

import re
from collections.abc import Callable
from decimal import Decimal
from typing import Annotated

from pydantic import BeforeValidator, Field, ValidationInfo

from gitops_rollout.api.duration import parse_seconds
from gitops_rollout.api.metrics.presets import MEASURES, Preset
from gitops_rollout.api.policy.probe import PROBE
from gitops_rollout.api.spelling.numbers import match_percentage

_NUMBER = re.compile(r"[-+]?(?:\d{1,20}(?:\.\d{0,20})?|\.\d{1,20})(?:e-?\d\d?)?")

_Unit = Callable[[str], Decimal | None]
"""Converts a number with one kind of unit to a plain number; None if it has another unit."""


def _from_percentage(text: str) -> Decimal | None:
    percentage = match_percentage(text)
    return None if percentage is None else Decimal(percentage) / 100


def _from_duration(text: str) -> Decimal | None:
    try:
        return parse_seconds(text)
    except ValueError:
        return None


def _parse_number(value: object, units: tuple[_Unit, ...], example: str) -> object:
    """Convert a quoted number, or one with a unit, to a float. Times become seconds, and shares fractions."""
    if not isinstance(value, str):
        return value
    written = value.strip()
    if _NUMBER.fullmatch(written):
        return float(written)
    sign, magnitude = -1 if written.startswith("-") else 1, written.removeprefix("-").removeprefix("+")
    for unit in units:
        if (number := unit(magnitude)) is not None:
            return float(sign * number)
    raise ValueError(f"cannot read {value[:40]!r}; write {example}")


def _parse_limit(value: object, info: ValidationInfo) -> object:
    preset = info.data.get("preset")
    if preset in (None, PROBE, Preset.ANSWERS):
        # The unit of a query is unknown, and Kubernetes writes thousandths as `500m`.
        is_milli = isinstance(value, str) and _NUMBER.fullmatch(value.strip().removesuffix("m").strip())
        units = () if is_milli else (_from_percentage, _from_duration)
        return _parse_number(value, units, "a number, such as 0.5, 1%, 500ms or 2min")
    if MEASURES[Preset(preset)].unit:
        return _parse_number(value, (_from_duration,), "a time, such as 500ms or 2s")
    share = _parse_number(value, (_from_percentage,), "a rate, such as 1% or 0.01")
    if isinstance(share, int | float) and not 0 <= share < 1:
        raise ValueError("a rate must be at least 0 and below 1 (100%); for one percent write 1% or 0.01")
    return share


def _parse_ratio(value: object) -> object:
    factor = value.strip().lower().removesuffix("x") if isinstance(value, str) else value
    return _parse_number(factor, (), "a factor, such as 1.5")


Limit = Annotated[float, Field(allow_inf_nan=False), BeforeValidator(_parse_limit)]
"""The field `max` or `min`. Its unit depends on the check's `preset`, which must be declared before it."""
Ratio = Annotated[float, Field(allow_inf_nan=False), BeforeValidator(_parse_ratio)]
