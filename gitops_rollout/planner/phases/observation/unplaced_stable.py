"""Keep stable's pending replicas from blocking a return in place.

Say that 4 replicas with one GPU became 2 with two GPUs, and the rollout is aborted on a full cluster. The
count is 4 again, and the two further replicas are pending. They use up `maxUnavailable`, so the controller
stops no replica of the candidate, although they wait for its GPUs. So that limit is raised by their number,
for as long as nothing else moves.
"""

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation.observe import count_ready, is_stable_blocked
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.strategies.own_sizes import Sizes, counted_revision
from gitops_rollout.planner.strategies.traits import strategy_traits


def record_unplaced_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    if builder.previous is not None and builder.previous.published.weight != builder.state.published.weight:
        return builder  # a commit changes the route or the workload, because they sync in any order
    unplaced = _count_unplaced(inputs, builder)
    return (
        builder if unplaced == builder.state.unplacedStable else builder.with_state(unplacedStable=unplaced)
    )


def _count_unplaced(inputs: PlanInput, builder: PlanBuilder) -> dict[str, int]:
    state, observation = builder.state, inputs.observation
    is_returning = builder.rolling_back and strategy_traits(inputs.kind).rolls_back_by_template
    if not is_returning or builder.policy.proof is not Proof.CLUSTER:
        return {}
    if is_stable_blocked(inputs, builder) and counted_revision(inputs.kind, state) == state.stable:
        return _count_added(inputs, builder, count_ready(inputs, builder, state.candidate))
    wait = observation.capacity_waits.get(state.stable)
    is_moving = wait is None or wait.starting_pods or wait.stopping_pods
    is_seen = observation.observed_pods is not None and not observation.unapplied
    return {} if is_moving and is_seen else state.unplacedStable


def _count_added(inputs: PlanInput, builder: PlanBuilder, candidate: Thresholds) -> dict[str, int]:
    """Count the replicas that are not ready, but at most those that the candidate's count does not have."""
    state = builder.state
    added = {}
    for name, ready in count_ready(inputs, builder, state.stable).items():
        sizes = Sizes.of(inputs.kind, state, name)
        count = sizes.stable - max(sizes.candidate, ready + candidate.get(name, 0))
        if count > 0:
            added[name] = count
    return added
