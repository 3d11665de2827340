"""Predict which steps of a policy a rollout will take, and warn about the others.

With few replicas, several steps can round to the same count, and the rollout skips all but one. The
prediction uses the planner's own arithmetic, for a revision that changes every component. A partition or a
pause in the source is a deliberate hold, and is ignored.

Both replica counts and partitions are kept by component, or under `WHOLE` for the whole workload.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Traffic
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.api.policy.skipped_steps import describe_losses
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.planner.state.partition_math import ReplicaBounds, build_stages
from gitops_rollout.planner.strategies.parallel.downtime import may_stop_stable
from gitops_rollout.planner.strategies.parallel.sizing import cluster_scaled_components
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.routing import ReplicaSplit
from gitops_rollout.workloads.protocol import Kind

_WHOLE_GRAPH = (
    "under strategy Whole, the operator updates the whole graph. For steps, write strategy: "
    "Parallel with a route"
)


def why_one_step(kind: Kind, controls: Object) -> str:
    """Explain why a workload is updated in one step under any policy, with the remedy; empty if it is not."""
    # `splits`: the kind can roll out in steps at all. If so, the controller's version may still prevent it.
    return kind.guarantees(controls).single_step_reason if kind.splits else _WHOLE_GRAPH


@dataclass(frozen=True, slots=True)
class _ServiceShare:
    """The candidate's percentages at one step of a Service route."""

    first: int
    """Of the entry replicas, beside all of stable's."""
    settled: int
    """Of the entry replicas, once stable has shrunk."""
    workers: int
    """Of the other components, at the least."""

    @property
    def is_carried(self) -> bool:
        return self.settled <= self.workers


@dataclass(frozen=True)
class StepForecast:
    """The predicted steps of a workload's next rollout. `kind` is configured for the policy's strategy."""

    policy: Policy
    kind: Kind
    spec: Spec

    @cached_property
    def counts(self) -> Thresholds:
        """Return the replicas that the steps divide, by component."""
        controls = self.spec.controls
        if self.policy.replicas_from is ReplicasFrom.CLUSTER:
            if strategy_traits(self.kind).object_per_revision:
                return {}
            controls = self.kind.without_replicas(controls)
        scaled = cluster_scaled_components(self.kind, self.spec.text, controls)
        return {name: n for name, n in self.kind.counts(controls).items() if n and name not in scaled}

    def smallest(self, component: str) -> int:
        """Return the fewest replicas with which a component serves."""
        return max(1, self.kind.guarantees(self.spec.controls).min_replicas.get(component, 1))

    def is_dividable(self, component: str) -> bool:
        """Return whether two revisions can share a component's replicas."""
        return self.counts.get(component, 0) >= 2 * self.smallest(component)

    @cached_property
    def may_stop_stable(self) -> bool:
        """Whether `capacity.downtime` would take effect."""
        is_parallel = strategy_traits(self.kind).object_per_revision
        return is_parallel and may_stop_stable(self.kind, self.policy, self.spec)

    @property
    def stops_stable_first(self) -> bool:
        return self.policy.capacity.accepts_downtime and self.may_stop_stable

    @cached_property
    def weight_by_taken_step(self) -> dict[str, int | None]:
        """Map each step that the rollout stops at to the candidate's weight there; None without a route."""
        steps, traits = self.policy.steps, strategy_traits(self.kind)
        if why_one_step(self.kind, self.spec.controls) or self.stops_stable_first:
            steps = steps[-1:]
        if not self.counts:  # scaled to zero, or sized by the cluster: any step may count later
            return {step.name: step.traffic.weight if step.traffic else None for step in steps}
        # If both revisions share one object, stable keeps one replica of each component that gets traffic.
        minimums = {} if traits.object_per_revision else dict.fromkeys(self.routed_counts, 1)
        bounds = ReplicaBounds(self.counts, {}, minimums, needs_all_components=traits.has_graph_partitions)
        weights: dict[str, int | None] = {}
        weight, previous = 0, None
        for stage in build_stages(steps, self.counts):
            partition, traffic = bounds.clamp(stage.partition), stage.step.traffic
            # The weight never falls from one step to the next.
            weight = max(weight, self._effective_weight(partition, traffic)) if traffic else 0
            reached = (partition, weight, traffic and traffic.header)
            # A step is taken only if it changes the partition, the weight or the header match.
            if reached != previous:
                weights[stage.step.name] = weight if traffic else None
            previous = reached
        return weights

    @cached_property
    def service_shares(self) -> dict[str, _ServiceShare]:
        """Map each step to its shares under a Service route. They are 0 unless frontends decide them."""
        route = self.policy.gateway
        if route is None or not route.services:
            return {}
        count = self.counts.get(route.component, 0)
        shares = {}
        for step in self.policy.steps:
            sizes = {
                name: min(total, max(step.replicas.count_out_of(total), self.smallest(name)))
                for name, total in self.routed_counts.items()
            }
            own = sizes.pop(route.component, 0)
            workers = min((100 * size // self.counts[name] for name, size in sizes.items()), default=100)
            if not own:
                shares[step.name] = _ServiceShare(0, 0, workers)
                continue
            written = step.traffic.weight if step.traffic else None
            weight = min(workers, 100 * own // count, 100 if written is None else written)
            kept = count - count * weight // 100
            shares[step.name] = _ServiceShare(100 * own // (own + count), 100 * own // (own + kept), workers)
        return shares

    @cached_property
    def routed_counts(self) -> Thresholds:
        """Return the replicas that bound the candidate's traffic; none without a route."""
        gateway, traits = self.policy.gateway, strategy_traits(self.kind)
        if gateway is None:
            return {}
        serving = (
            self.kind.roles(self.spec.text)
            if traits.object_per_revision or traits.has_graph_partitions
            else ()
        )
        groups = (
            members
            for members in self.policy.components_by_release_group({}).values()
            if gateway.component in members
        )
        # Besides the route's backend, count the components that are released together with it. Without such a
        # release group, count those in `serving`.
        names = {WHOLE, gateway.component, *next(groups, serving)}
        return {name: count for name, count in self.counts.items() if name in names}

    def _effective_weight(self, partition: Thresholds, traffic: Traffic) -> int:
        """Return the configured weight, capped at the share that the candidate's replicas can handle."""
        parallel = strategy_traits(self.kind).object_per_revision
        splits = (ReplicaSplit(count, partition[name]) for name, count in self.routed_counts.items())
        shares = (
            100 * split.candidate // split.total if parallel else split.weight_limit(traffic, 0)
            for split in splits
        )
        return min([*shares, 100 if traffic.weight is None else traffic.weight])


def refuse_unkept_steps(forecast: StepForecast) -> Iterator[Problem]:
    """Refuse steps that would replace several replicas at once. A single one has only one step anyway."""
    if len(forecast.policy.steps) == 1 or {*forecast.counts.values()} == {1}:
        return
    why = why_one_step(forecast.kind, forecast.spec.controls)
    if forecast.policy.strategy is Strategy.RECREATE:
        why = "Recreate stops all replicas at once. For steps, write strategy: Parallel"
    if why:
        message = f"they cannot be kept: {why.rstrip('.')}. To update everything at once, write steps: [100%]"
        yield Problem(path="steps", code="STEPS_NOT_KEPT", message=message)


def step_warnings(forecast: StepForecast) -> Iterator[Problem]:
    """Warn about steps that are skipped, or get less traffic, because there are too few replicas."""
    steps, size = forecast.policy.steps, _describe_size(forecast.counts)
    if 1 in forecast.routed_counts.values() and not strategy_traits(forecast.kind).object_per_revision:
        message = f"a route cannot split a single replica in place ({size}), so no rollout can start"
        yield _warn("steps", f"{message}. Scale it to 2, or write strategy: Parallel")
        return
    if why_one_step(forecast.kind, forecast.spec.controls):
        return
    if forecast.stops_stable_first:
        if len(steps) > 1:
            message = "stable stops first, so its steps become one gate, `all`"
            yield _warn(
                "steps", f"{message}{describe_losses(steps[:-1], steps[-1])}. Keep only the last step"
            )
        return
    yield from _service_warnings(forecast)
    for index, step in enumerate(steps):
        if step.name not in forecast.weight_by_taken_step:
            yield from _skipped_step_warnings(forecast, index)
        elif (
            not forecast.service_shares
            and step.traffic
            and (weight := forecast.weight_by_taken_step[step.name] or 0) < (step.traffic.weight or 0)
        ):
            message = f"with {size}, step {step.name} carries only {weight} % of the traffic"
            yield _warn(f"steps[{index}]", f"{message}. Lower its weight, or give it more replicas")


def _service_warnings(forecast: StepForecast) -> Iterator[Problem]:
    """Warn about steps whose workers cannot carry the share that a Service gives their frontends."""
    route = forecast.policy.gateway
    # Validation refuses rounds that would overload a revision.
    if route is None or not route.services or forecast.policy.capacity.max_surge is not None:
        return
    has_traffic = False
    for index, step in enumerate(forecast.policy.steps):
        if not forecast.weight_by_taken_step.get(step.name):
            continue
        share = forecast.service_shares[step.name]
        has_traffic = has_traffic or share.first <= share.workers
        if not share.is_carried:
            effect = "may overload them" if has_traffic else "gets no traffic"
            message = (
                f"with {_describe_size(forecast.counts)}, a Service would give step {step.name} "
                f"{share.settled} % of the requests for {share.workers} % of the workers, so it {effect}. "
                f"Give the step more replicas, or scale {route.component} up"
            )
            yield _warn(f"steps[{index}]", message)


def _skipped_step_warnings(forecast: StepForecast, index: int) -> Iterator[Problem]:
    steps, counts = forecast.policy.steps, forecast.counts
    step = steps[index]
    # The step that takes its place: the next one that is taken, or else the last one before it.
    instead = next(
        other for other in (*steps[index:], *reversed(steps)) if other.name in forecast.weight_by_taken_step
    )
    losses = describe_losses([step], instead)
    if steps.index(instead) < index:
        cause = f"with {_describe_size(counts)}, step {instead.name} already takes all the traffic"
        field = "percentage of replicas" if forecast.service_shares else "traffic.weight"
        remedy = f"Write a lower {field} on step {instead.name}, or add replicas"
        yield _warn(f"steps[{index}]", f"{cause}, so step {step.name} is skipped{losses}. {remedy}")
        return
    # With four replicas, a step of `1` before one of `25%` is the same step, and needs no warning.
    repeated = not step.replicas.percent and all(
        step.replicas.number == instead.replicas.count_out_of(count) < count for count in counts.values()
    )
    if losses or not repeated:
        message = f"with {_describe_size(counts)}, step {step.name} is skipped for step {instead.name}"
        yield _warn(f"steps[{index}]", f"{message}{losses}. Add replicas, or remove or resize the step")


def _describe_size(counts: Thresholds) -> str:
    return ", ".join(
        plural(count, "replica") + ("" if name == WHOLE else f" of {name}") for name, count in counts.items()
    )


def _warn(path: str, message: str) -> Problem:
    return Problem(path=path, code="STEPS_NOT_KEPT", message=message)
