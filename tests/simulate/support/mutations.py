"""Mutation testing for the simulator: inject a bug into the planner and see which invariants catch it."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from tests.simulate.support.runs import first_findings

Change = Callable[[Any], Any]


@dataclass(frozen=True)
class Mutation:
    """A deliberate bug: the attribute `name` of `where` is replaced by `change(original)`."""

    where: Any
    name: str
    change: Change
    told: str
    """The sentence of the invariant that must catch the bug."""
    policy: str = "routed-main"
    faults: str = "some"
    seed: int = 0
    """A seed known to expose the bug.

    It is tried first, because other seeds may run long without a violation.
    """


def invariants_catching(mutation: Mutation, monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """Apply the mutation, simulate until the first violation, and return the violated invariants."""
    real = getattr(mutation.where, mutation.name)
    monkeypatch.setattr(mutation.where, mutation.name, mutation.change(real))
    seeds = (mutation.seed, *range(40))
    findings = (first_findings(mutation.policy, mutation.faults, seed) for seed in seeds)
    first = next((violations for violations in findings if violations), [])
    return {finding.invariant.sentence for finding in first}


def partition_falls(real: Any) -> Any:
    def hold(inputs: Any, draft: Any, **kwargs: Any) -> Any:
        draft = real(inputs, draft, **kwargs)
        now = draft.state.partition
        if draft.state.offered is None or not now:
            return draft
        lower = {name: max(0, number - 1) for name, number in now.items()}
        return draft.with_partition(lower, lower)

    return hold
