"""The `Invariant` and `Violation` types, and the predicates that limit an invariant to some strategies.

The predicates take a `Kind`, the adapter for a workload's Kubernetes kind under its rollout strategy.
"""

from collections.abc import Callable
from dataclasses import dataclass

from gitops_rollout.workloads.protocol import Kind
from tests.preview.simulate.judge.commit_checks import CommitChange
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.snapshot import JudgedSnapshot


def any_strategy(_kind: Kind) -> bool:
    """Match every workload."""
    return True


def is_single_object(kind: Kind) -> bool:
    """Match workloads whose revisions share one object."""
    return kind.parallel is None


def uses_ordinals(kind: Kind) -> bool:
    """Match single-object workloads whose partition, if any, is a replica index as in a StatefulSet."""
    return kind.parallel is None and kind.component_partitions is None


def uses_component_partitions(kind: Kind) -> bool:
    """Match DynamoGraphDeployments under graph partitions, which have one partition per component."""
    return kind.component_partitions is not None


def is_parallel(kind: Kind) -> bool:
    """Match workloads that have a separate object for each revision."""
    return kind.parallel is not None


@dataclass(frozen=True, slots=True)
class Invariant:
    """A property that must hold throughout a simulation.

    At most one of `commit_check` and `step_check` is set. Both return a description of the violation, an
    `Excuse`, or an empty string. An invariant with neither is checked elsewhere, for a whole pass of the
    service or a whole run.
    """

    id: str
    """A short name, printed before the sentence."""
    sentence: str
    """The property, as a failed test shows it."""
    commit_check: Callable[[CommitChange], str] | None = None
    """Checks a commit of the service."""
    step_check: Callable[[JudgedSnapshot, JudgedSnapshot], str] | None = None
    """Checks a simulation step, given the snapshots before and after it."""
    needs_careful_users: bool = False
    """Whether it holds only while users verify a pull request's preconditions before they merge it, and do
    not edit the output branch by hand.
    """
    applies_to: Callable[[Kind], bool] = any_strategy
    """Selects the workloads that it applies to."""
    excuses: tuple[Excuse, ...] = ()
    """The events that suspend it, besides a careless user."""

    def accepted_excuses(self, present: set[Excuse]) -> set[Excuse]:
        """Return those of the present excuses that suspend it."""
        careless = (Excuse.CARELESS_USER,) if self.needs_careful_users else ()
        return present.intersection(self.excuses + careless)

    def read_result(self, result: str) -> tuple[str, set[Excuse]]:
        """Return the violation and the excuses in a check's result. An excuse that is not listed is none."""
        if not isinstance(result, Excuse):
            return result, set()
        excuses = self.accepted_excuses({result})
        return "" if excuses else f"it does not accept the excuse {result}", excuses


@dataclass(frozen=True, slots=True)
class Violation:
    """A violation of an invariant in simulation step number `tick`."""

    tick: int
    invariant: Invariant
    description: str

    def __str__(self) -> str:
        return f"tick {self.tick}: {self.invariant.id}: {self.invariant.sentence}: {self.description}"
