"""The size of a rollout step, and the validation of step names and sizes.

A step's `Share` is the part of the replicas that runs the candidate.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from decimal import Decimal
from typing import ClassVar

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.spelling.numbers import match_percentage


@dataclass(frozen=True, slots=True)
class Share(Amount):
    """The part of the desired replicas that runs the candidate at a step: a count or a percentage."""

    least: ClassVar[int] = 1
    noun: ClassVar[str] = "a share"

    def count_out_of(self, desired: int) -> int:
        """Return the candidate's replica count out of `desired`: rounded up, and at most `desired`."""
        return max(0, min(self.rounded_up(desired), desired))

    @property
    def is_100_percent(self) -> bool:
        """Return whether this is 100%, and so covers any replica count."""
        return self.percent and self.number == 100

    @property
    def step_name(self) -> str:
        """Return the default name of a step with this share: `1`, `25pct`, `12-5pct`."""
        return _percentage_name(self.number) if self.percent else str(self.number)


def normalize_step_name(name: str) -> str:
    """Convert a step name as typed, `50 %` or `Canary`, to its real name, `50pct` or `canary`."""
    percentage = None if _STEP_NAME.fullmatch(name) else match_percentage(name)
    return name.lower() if percentage is None else _percentage_name(percentage)


def _percentage_name(percentage: int | Decimal) -> str:
    return f"{percentage}pct".replace(".", "-")


MAX_STEPS = 100
STEP_NAME_LIMIT = 20
RESERVED_STEPS = ("complete", "drained", "delete", "unprotected", "attach", "detach", "replicas")
"""Names of the gates (approval pull requests) that the service opens besides those of the steps."""
_STEP_NAME = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?", re.ASCII)


def step_faults(steps: Iterable[tuple[str, Share]]) -> Iterator[tuple[str, str]]:
    """Yield (path below `steps`, message) for each invalid name or share in a list of steps."""
    steps = list(steps)
    if not steps or not steps[-1][1].is_100_percent:
        yield "", "the last step must be 100%, or the rollout would never end"
    # Keyed by `share.percent`: counts and percentages cannot be compared, so each must rise on its own.
    highest: dict[bool, int | Decimal] = {}
    names: set[str] = set()
    for index, (name, share) in enumerate(steps):
        fault = _name_fault(name, names)
        if fault:
            yield f"[{index}].name", fault
        names.add(name)
        if share.number <= highest.get(share.percent, 0):
            yield f"[{index}].replicas", f"{share} must be larger than the step before it"
        highest[share.percent] = max(share.number, highest.get(share.percent, 0))


def _name_fault(name: str, taken: set[str]) -> str:
    if len(name) > STEP_NAME_LIMIT or not _STEP_NAME.fullmatch(name):
        return (
            f"{name[:40]!r} is not a valid step name; use at most {STEP_NAME_LIMIT} characters: a-z, 0-9 "
            "and inner dashes"
        )
    if name in RESERVED_STEPS or name.endswith(("-traffic", "-policy")):
        return f"{name!r} is a reserved step name; choose another"
    if name in taken:
        return f"another step is already named {name!r}; rename one of them"
    return ""
