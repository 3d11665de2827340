"""Mutation testing for the simulator: inject a bug into the planner and see which invariants catch it."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.world import World
from tests.preview.simulate.judge.catalog import INVARIANTS, PASS_AND_RUN_INVARIANTS
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.mistake_sweep import moments
from tests.preview.simulate.support.runs import SCENARIOS

Change = Callable[[Any], Any]
SENTENCES = {invariant.id: invariant.sentence for invariant in (*INVARIANTS, *PASS_AND_RUN_INVARIANTS)}
_MAX_TICKS = 700


@dataclass(frozen=True)
class Mutation:
    """A deliberate bug: the attribute `name` of `where` is replaced by `change(original)`."""

    where: Any
    name: str
    change: Change
    told: str
    """The sentence of the invariant that must catch the bug."""
    policy: str = "routed"
    faults: str = "some"
    seed: int = 0
    """A seed known to expose the bug.

    It is tried first, because other seeds may run long without a violation.
    """
    also: tuple[str, ...] = ()
    """The IDs of further invariants that must catch it."""
    script: Callable[[str], World] | None = None
    """Runs the scenario in place of random faults."""

    @property
    def expected(self) -> set[str]:
        return {self.told, *(SENTENCES[name] for name in self.also)}


def invariants_catching(mutation: Mutation, monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """Apply the mutation, and return the violated invariants. Stop once they include the expected ones."""
    if mutation.script is not None:
        moments(mutation.policy)  # they are cached, so they must come from the real planner
    real = getattr(mutation.where, mutation.name)
    monkeypatch.setattr(mutation.where, mutation.name, mutation.change(real))
    if mutation.script is not None:
        return _violated(mutation.script(mutation.policy))
    faults = Faults.parse(mutation.faults)
    violated: set[str] = set()
    for seed in dict.fromkeys((mutation.seed, *range(40 if faults else 0))):
        simulation = prepare_simulation(SCENARIOS[mutation.policy], faults, seed)
        for snapshot in simulation.snapshots():
            if mutation.expected <= violated | _violated(simulation.world) or snapshot.tick > _MAX_TICKS:
                break
        violated |= _violated(simulation.world)
        if mutation.expected <= violated:
            break
    return violated


def _violated(world: World) -> set[str]:
    return {violation.invariant.sentence for violation in world.monitor.violations}


def partition_falls(real: Any) -> Any:
    def hold(inputs: Any, draft: Any, **kwargs: Any) -> Any:
        draft = real(inputs, draft, **kwargs)
        now = draft.state.partition
        if draft.state.offered is None or not now:
            return draft
        lower = {name: max(0, number - 1) for name, number in now.items()}
        return draft.with_partition(lower, lower)

    return hold
