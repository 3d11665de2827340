"""Warn where a workload's replicas or a step's weight keep `capacity` from working as written."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.strategies.parallel.downtime import find_workers
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.source.lint.fields import FIELD_INEFFECTIVE
from gitops_rollout.source.lint.steps import StepForecast

NO_SURGE = "capacity: {maxSurge: 0, maxUnavailable: 1}"
WITH_DOWNTIME = "capacity: {maxSurge: 0, maxUnavailable: 1, downtime: Accepted}"


def capacity_warnings(forecast: StepForecast) -> Iterator[Problem]:
    if forecast.policy.strategy is Strategy.RECREATE and (count := forecast.counts.get(WHOLE, 0)) > 1:
        message = (
            f"Recreate stops all {count} replicas at once. To replace them one at a time, write strategy: "
            f"Parallel and {NO_SURGE}"
        )
        yield Problem(path="strategy", code="NONE_READY", message=message)
    if not strategy_traits(forecast.kind).object_per_revision or forecast.stops_stable_first:
        return
    if forecast.policy.capacity.forbids_surge and (message := _explain_surge(forecast)):
        yield Problem(path="capacity.maxSurge", code=FIELD_INEFFECTIVE, message=message)
    for index, step in enumerate(forecast.policy.steps):
        weight = forecast.weight_by_taken_step.get(step.name)
        # Without a written weight, traffic follows the replicas.
        if weight is None or step.traffic is None or step.traffic.weight is None or forecast.service_shares:
            continue
        for name, count in forecast.counts.items():
            wanted = step.replicas.count_out_of(count)
            if (reached := _count_reachable(forecast, name, weight)) < wanted:
                message = (
                    f"step {step.name} stays at {reached} of its {wanted} replicas{_of(name)}: at {weight} % "
                    "of the traffic, `capacity` has no room for more. Raise its weight, or lower its replicas"
                )
                yield Problem(path=f"steps[{index}]", code="STEPS_CAPPED", message=message)
                break


def _explain_surge(forecast: StepForecast) -> str:
    if forecast.policy.replicas_from is ReplicasFrom.CLUSTER and WHOLE in forecast.counts:
        return ""  # the autoscaler decides how many replicas there are to divide
    counts = forecast.kind.counts(forecast.spec.controls)
    workers = find_workers(forecast.kind, forecast.spec)
    names = [name for name in workers if counts[name] and not forecast.is_dividable(name)]
    remedy = (
        "write `downtime: Accepted` to stop stable first" if forecast.may_stop_stable else "keep GPUs free"
    )
    if scaled := [name for name in names if name not in forecast.counts]:
        return f"the cluster scales {' and '.join(scaled)}, so a rollout still surges; {remedy}"
    if not names:
        return ""
    sizes = " and ".join(plural(counts[name], "replica") + _of(name) for name in names)
    return (
        f"with {sizes}, stable has none to give up, so a rollout still surges by "
        f"{max(map(forecast.smallest, names))}. Add replicas, or {remedy}"
    )


def _count_reachable(forecast: StepForecast, name: str, weight: int) -> int:
    """Return the most replicas that `capacity` gives the candidate at a weight."""
    capacity = forecast.policy.capacity
    count = forecast.counts[name]
    if capacity.max_surge is None or weight == 100:
        return count
    smallest = forecast.smallest(name)
    least = max(smallest, -(-count // 100))
    # Weights are rounded down: 33 % stands for 1 of 3 replicas.
    replaced = (count * (weight + 1) - 1) // 100 if weight else 0
    unavailable = capacity.max_unavailable.rounded_down(count)
    if capacity.forbids_surge and forecast.is_dividable(name):
        return min(count - smallest, replaced + max(least, unavailable))
    freed = min(count - smallest, replaced + unavailable)
    return freed + max(least, capacity.max_surge.rounded_up(count))


def _of(component: str) -> str:
    return "" if component == WHOLE else f" of {component}"
