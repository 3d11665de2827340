"""The field `soak`: a duration, or `Auto` for a soak that ends once its checks are clear."""

from typing import Annotated, Final, Literal

from pydantic import (
    BeforeValidator,
    WithJsonSchema,
)

from gitops_rollout.api.base_model import DURATION_SCHEMA
from gitops_rollout.api.duration import DURATION_PATTERN, format_duration, parse_duration_value
from gitops_rollout.api.policy.fields import (
    Codec,
)

AUTO: Final = "Auto"
WrittenSoak = int | Literal["Auto"]
SHORTEST_AUTO_SECONDS = 120
FULL_AUTO_SECONDS = 600
"""The length of an `Auto` soak that does not end early."""


def parse_soak(value: object) -> WrittenSoak:
    """Raises ValueError."""
    if isinstance(value, str) and value.strip().lower() in ("auto", "automatic"):
        return AUTO
    return parse_duration_value(value)


def format_soak(soak: WrittenSoak) -> str:
    return format_duration(soak) if isinstance(soak, int) else soak


def full_length(soak: WrittenSoak) -> int:
    return soak if isinstance(soak, int) else FULL_AUTO_SECONDS


_SOAK_PATTERN = rf"{DURATION_PATTERN}|^\s*([Aa]uto(matic)?|AUTO(MATIC)?)\s*$"

Soak = Annotated[
    WrittenSoak,
    BeforeValidator(parse_soak),
    WithJsonSchema({**(DURATION_SCHEMA.json_schema or {}), "pattern": _SOAK_PATTERN}),
    Codec(format_soak, parse_soak, format_soak),
]

"""The field `soak` of a policy or a step."""
