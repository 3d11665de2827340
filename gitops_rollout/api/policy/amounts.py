"""Replica amounts, written as a count (`3`) or as a percentage (`25%`, `12.5%`)."""

import math
from dataclasses import dataclass
from decimal import Decimal
from fractions import Fraction
from typing import ClassVar, Self

from gitops_rollout.api.json_values import Json, text
from gitops_rollout.api.spelling.numbers import match_count, match_percentage


@dataclass(frozen=True, slots=True)
class Amount:
    """A count of at least `least` replicas, or a percentage from `least` to 100."""

    number: int | Decimal
    """A Decimal only for a percentage that is not whole."""
    percent: bool = False

    least: ClassVar[int] = 0
    noun: ClassVar[str] = "an amount"
    """The name of this type in error messages."""

    def __post_init__(self) -> None:
        if self.number < self.least or (self.percent and self.number > 100):
            message = f"a count of at least {self.least} or a percentage from {self.least}% to 100%"
            raise ValueError(f"{self.noun} is {message}")

    @classmethod
    def parse(cls, value: Json) -> Self:
        """Parse `3` or `25%`. Raises ValueError for anything else, or for less than `least`."""
        if isinstance(value, int) and not isinstance(value, bool):
            return cls(value)
        if (count := match_count(text(value))) is not None:
            return cls(count)
        percentage = match_percentage(text(value))
        if percentage is None or not cls.least <= percentage <= 100:
            raise ValueError(
                f"write a count of at least {cls.least}, such as 2, or a percentage from {cls.least}% to "
                '100%, such as "25%"'
            )
        return cls(percentage, percent=True)

    def rounded_up(self, replicas: int) -> int:
        """Resolve to a count for a total of `replicas`, rounding a percentage up."""
        return math.ceil(self._exact_count(replicas))

    def rounded_down(self, replicas: int) -> int:
        """Resolve to a count for a total of `replicas`, rounding a percentage down."""
        return math.floor(self._exact_count(replicas))

    def _exact_count(self, replicas: int) -> Fraction:
        numerator, denominator = self.number.as_integer_ratio()
        return Fraction(numerator * replicas, denominator * 100) if self.percent else Fraction(self.number)

    @property
    def yaml_value(self) -> int | str:
        """Return the value as it is written in YAML: `3` or `"25%"`."""
        return f"{Decimal(self.number):f}%" if self.percent else int(self.number)

    def __str__(self) -> str:
        return str(self.yaml_value)
