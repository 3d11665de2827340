"""Choose the steps of a canary for a workload's size, and compute the GPUs that they add."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from math import ceil

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Gateway, Traffic
from gitops_rollout.api.policy.policy import Policy, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.strategy import UNLIMITED, Capacity
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.planner.strategies.parallel.surge import forecast_surge
from gitops_rollout.planner.traffic.service_share import why_share_cannot_follow
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.workloads.protocol import Kind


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


def weighted_steps() -> tuple[ProposedStep, ...]:
    """Return steps by traffic weight. They are the same for any count, even a single replica.

    The candidate gets more than its share of the replicas. It has not seen the turns of a conversation that
    went to stable, so it has up to twice the prompt tokens to process, which would overload a busy service.
    """
    return ProposedStep("canary", 25, 10), ProposedStep("half", 75, 50), ProposedStep("all", 100, 100)


def header_steps(count: int | None) -> tuple[ProposedStep, ...]:
    """Return steps for a gateway that cannot weight two backends: marked requests, then all."""
    return ProposedStep("canary", _first_percent(count or 0), 0), ProposedStep("all", 100, 100)


def service_steps(kind: Kind, spec: Spec, selected: str, *, is_autoscaled: bool) -> tuple[ProposedStep, ...]:
    """Return steps in which the candidate can carry the share that a Service gives its `selected` pods."""
    counts = kind.counts(spec.controls)
    if is_autoscaled:  # a graph may have a single frontend by then
        return replica_steps(None)[0 if WHOLE in counts else 1 :]
    last = ProposedStep("all", 100)

    def find_carried(name: str, percentages: Iterable[int]) -> list[ProposedStep]:
        for step in (ProposedStep(name, percent) for percent in percentages):
            forecast = StepForecast(_build_policy((step, last), selected), kind, spec)
            if forecast.service_shares[name].is_carried:
                return [step]
        return []

    half = find_carried("half", range(50, 100, 5))
    first = find_carried("canary", range(_first_percent(max(counts.values(), default=0)), 50, 5))
    # A step that adds no replica would give the candidate no other share.
    return (*first, *half, last) if count_sizes(kind, spec, first + half) > len(half) else (*half, last)


def from_written(
    written: Sequence[Step], count: int | None, *, is_weighted: bool
) -> tuple[ProposedStep, ...]:
    """Express a policy's own steps as percentages, to estimate the room that they need."""
    total = count or 100
    converted = []
    for step in written:
        percent = max(1, min(100, 100 * step.replicas.count_out_of(total) // total))
        weight = step.traffic.weight if step.traffic and step.traffic.weight is not None else percent
        converted.append(ProposedStep(step.name, percent, weight if is_weighted else None))
    return tuple({step.percent: step for step in converted}.values())


def count_entry_delays(kind: Kind, spec: Spec, steps: Sequence[ProposedStep], selected: str) -> int:
    """Return how many steps of a Service route add their frontends in a second gate, after the workers."""
    counts = kind.counts(spec.controls)
    delays = 0
    for before, step in pairwise(steps):
        grown = {name for name, count in counts.items() if step.replicas(count) > before.replicas(count)}
        delays += selected in grown and len(grown) > 1
    return delays


def count_drains(kind: Kind, spec: Spec, steps: Sequence[ProposedStep]) -> int:
    """Return how many of the steps move enough traffic to free a further replica of stable."""
    counts = kind.counts(spec.controls).values()
    freed = {tuple(count * (step.weight or 0) // 100 for count in counts) for step in steps}
    return sum(map(any, freed))


def count_sizes(kind: Kind, spec: Spec, steps: Sequence[ProposedStep]) -> int:
    """Return how many of the steps add replicas. A gang starts at its minimum size."""
    counts, minimums = kind.counts(spec.controls), kind.guarantees(spec.controls).min_replicas
    sizes = {
        tuple(max(step.replicas(count), minimums.get(name, 0)) for name, count in counts.items())
        for step in steps
    }
    return len(sizes)


@dataclass(frozen=True, slots=True)
class Size:
    """A number of pods, and their GPUs."""

    pods: int = 0
    gpus: int = 0

    def __str__(self) -> str:
        return plural(self.gpus, "GPU") if self.gpus else plural(self.pods, "pod")


def total_size(kind: Kind, spec: Spec) -> Size:
    """Return the pods and GPUs that a workload requests."""
    parts = kind.footprint(spec, Verdict.NEW)
    return Size(sum(part.pods for part in parts), sum(part.gpus for part in parts))


def surge_size(
    kind: Kind, spec: Spec, steps: Sequence[ProposedStep], capacity: Capacity = UNLIMITED, selected: str = ""
) -> Size:
    """Return the most that a Parallel rollout uses beyond the workload's own size."""
    surge = forecast_surge(kind, _build_policy(steps, selected, capacity), spec, spec)
    return Size(surge.pods, surge.gpus)


def can_limit(
    kind: Kind, spec: Spec, steps: Sequence[ProposedStep], capacity: Capacity, selected: str
) -> bool:
    """Return whether the route can follow the rounds that a capacity leads to."""
    return not why_share_cannot_follow(kind, _build_policy(steps, selected, capacity), spec)


def _build_policy(steps: Sequence[ProposedStep], selected: str, capacity: Capacity = UNLIMITED) -> Policy:
    """`selected` is the component behind a Service route, if the policy has one."""
    is_routed = bool(selected) or any(step.weight is not None for step in steps)
    planned = []
    for step in steps:
        traffic = Traffic(weight=step.percent if selected else step.weight) if is_routed else None
        planned.append(Step(name=step.name, replicas=Share(step.percent, True), traffic=traffic))
    route = Gateway(
        parents=(), rules=(), component=selected, name="any", services=("any",) if selected else ()
    )
    return Policy(steps=tuple(planned), gateway=route if is_routed else None, capacity=capacity)
