"""Choose the steps of a canary for a workload's size, and compute the GPUs that they add."""

from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.kinds.protocol import Kind


@dataclass(frozen=True, slots=True)
class ProposedStep:
    """A step, as percentages of the replicas and of the traffic. Without a route it has no weight."""

    name: str
    percent: int
    weight: int | None = None

    def replicas(self, count: int) -> int:
        """Return the candidate's replicas out of `count`."""
        return ceil(count * self.percent / 100)

    def to_json(self) -> Object:
        """Return the step as a policy has it."""
        step: Object = {"name": self.name, "replicas": f"{self.percent}%"}
        if self.weight is None or self.weight == 100:
            return step
        return {**step, "traffic": {"weight": self.weight} if self.weight else {"header": True, "weight": 0}}


def _first_percent(count: int) -> int:
    return 10 if count >= 10 else 25


def replica_steps(count: int | None) -> tuple[ProposedStep, ...]:
    """Return steps that each add a replica. `count` is None if an autoscaler sets it."""
    steps = (
        ProposedStep("canary", _first_percent(count or 0)),
        ProposedStep("half", 50),
        ProposedStep("all", 100),
    )
    return tuple({step.replicas(count or 100): step for step in steps}.values())


def weighted_steps(count: int | None) -> tuple[ProposedStep, ...]:
    """Return steps by traffic weight. They differ even with a single replica."""
    first = ProposedStep("canary", _first_percent(count or 0), 10)
    return first, ProposedStep("half", 50, 50), ProposedStep("all", 100, 100)


def header_steps(count: int | None) -> tuple[ProposedStep, ...]:
    """Return steps for a gateway that cannot weight two backends: marked requests, then all."""
    return ProposedStep("canary", _first_percent(count or 0), 0), ProposedStep("all", 100, 100)


def total_gpus(kind: Kind, spec: Spec) -> int:
    """Return the GPUs that a workload requests."""
    return sum(component.gpus for component in kind.footprint(spec, Verdict.NEW))


def surge_gpus(kind: Kind, spec: Spec, steps: Sequence[ProposedStep]) -> int:
    """Return the most GPUs that a Parallel rollout uses beyond the workload's own.

    At each step the candidate grows first, while stable still has the size that the step before left it.
    """
    counts = kind.counts(spec.controls)
    sized = [
        (component.gpus, count)
        for component in kind.footprint(spec, Verdict.NEW)
        if (count := counts.get(component.name, counts.get(WHOLE, 0)))
    ]
    return max(
        sum(gpus * (step.replicas(count) - _released(before, count)) // count for gpus, count in sized)
        for before, step in zip((None, *steps), steps, strict=False)
    )


def _released(step: ProposedStep | None, count: int) -> int:
    """Return the replicas that stable has given up after a step."""
    if step is None:
        return 0
    return step.replicas(count) if step.weight is None else count * step.weight // 100
