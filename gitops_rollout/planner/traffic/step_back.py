"""Shrink a postponed Parallel rollout to the workload's own size, and keep the replicas that it has replaced.

For example, of 3 replicas stable runs 2, and the candidate has 2 ready, 1 pending and a weight of 50. The
first commit lowers the weight to 33. Once that is in effect, the second leaves the candidate one replica.
"""

from dataclasses import replace

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.allocation.describe import describe, to_replicas
from gitops_rollout.planner.allocation.model import Direction, Goal
from gitops_rollout.planner.allocation.next_move import next_move
from gitops_rollout.planner.allocation.observe import is_weight_in_effect, observe_step
from gitops_rollout.planner.allocation.publish import publish_move
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Health
from gitops_rollout.planner.state.ready_replicas import ready_units
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import Sizes
from gitops_rollout.planner.strategies.parallel import downtime, sizing


def is_stable_short(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable still serves, but with fewer replicas than its traffic needs."""
    now = describe(inputs.kind, builder.history, builder.state)
    needed = limits.stable_need(now, may_lack=False)
    return any(0 < count < needed[name] for name, count in now.stable.published.items())


def step_back(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Make the next commit's change, if one is left. Return None if the whole candidate has to go."""
    state = builder.state
    weight = min(state.published.traffic_percent, _replaced_share(inputs, builder))
    if not weight or state.autoscaling is not None:
        return None
    bounds = sizing.parallel_bounds(inputs.kind, builder.history, state, state.candidate)
    partition = {name: count * (100 - weight) // 100 for name, count in bounds.counts.items()}
    goal = Goal(Direction.BACK, to_replicas(bounds.counts, bounds.round_up_candidate(partition)), weight)
    now = observe_step(inputs, builder)
    now = replace(now, route=replace(now.route, is_settled=is_weight_in_effect(inputs, builder)))
    smaller = publish_move(inputs.kind, builder, next_move(now, goal))
    if smaller.state == state:
        return builder
    # The pods that go are no interruption.
    health = replace(
        state.health or Health(), notServingSince=format_timestamp(inputs.now), waitingSince=None
    )
    return smaller.with_state(health=health)


def _replaced_share(inputs: PlanInput, builder: PlanBuilder) -> int:
    """Return the percentage of its workers that stable has given up, and whose successors found room."""
    state = builder.state
    spec = builder.history.spec(inputs.key, builder.history[state.stable].text, state.accepted.controls)
    counts = inputs.kind.counts(state.accepted.controls)
    running = graphs.replicas_of(state, state.stable)
    ready: Thresholds = {}
    if state.waiting_since is not None:
        ready = ready_units(inputs.kind, state.accepted.controls, inputs.observation, state.candidate or "")
    shares = []
    for name in downtime.find_workers(inputs.kind, spec):
        if counts[name] and name in running:
            sizes = Sizes.of(inputs.kind, state, name)
            given_up = sizes.to_candidate(max(0, sizes.stable - running[name]), round_up=True)
            shares.append(100 * min(given_up, ready.get(name, given_up)) // counts[name])
    return min(shares, default=0)
