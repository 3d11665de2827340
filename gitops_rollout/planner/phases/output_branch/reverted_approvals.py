"""Handle a reverted gate merge.

After a `git revert`, the rollout file contains an earlier approval of the same attempt, or none. The rollout
falls back to the partition and the traffic that this approval allows. Unlike an abort, it stays in progress.

With a route, a step can have up to three gates, in this order: `half` starts the replicas of the candidate,
`half-traffic` sends them requests, and `drained` removes stable's idle replicas. An approval's `step` is the
gate's name. Its `allows` holds the details: the `weight` and canary `header` of a traffic gate, or the `step`
that a `drained` gate belongs to.

Under the parallel strategy, each revision has its own object. The router policy lists the workers that each
revision's routers may use.
"""

from dataclasses import replace

from gitops_rollout.planner.abort import waits
from gitops_rollout.planner.allocation.publish import publish_split, publish_traffic
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, Approval
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.partition_math import lowest_partition
from gitops_rollout.planner.state.router_state import is_stable_unbound
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.protocol import Kind


def is_approval_reverted(kind: Kind, builder: PlanBuilder, approval: Approval | None) -> bool:
    """Return whether `approval` is absent or precedes the recorded approval in the same attempt."""
    recorded = builder.approved
    if recorded is None or not builder.rolling_out:
        return False
    recorded_position = _approval_position(kind, builder, recorded)
    if recorded_position is None:
        return False
    if approval is None:
        return True
    position = _approval_position(kind, builder, approval)
    same_attempt = (approval.attempt, approval.digest) == (recorded.attempt, recorded.digest)
    return same_attempt and position is not None and position < recorded_position


def _approval_position(kind: Kind, builder: PlanBuilder, approval: Approval) -> tuple[int, int, int] | None:
    """Return a sort key for an approval, or None if it is not for a step.

    The key is the step's index, the phase (0 for replicas, 1 for traffic, 2 for drained) and the weight.
    """
    names = [step.name for step in gates.rollout_steps(kind, builder.state)]
    if approval.step == gates.DRAINED and approval.allows.get("step") in names:
        return names.index(str(approval.allows["step"])), 2, 0
    if approval.step == gates.DRAINED and names:
        return len(names), 0, 0
    name = approval.step.removesuffix(TRAFFIC_SUFFIX)
    if name not in names:
        return None
    return names.index(name), int(approval.step.endswith(TRAFFIC_SUFFIX)), _approved_weight(approval)


def _approved_weight(approval: Approval) -> int:
    weight = approval.allows.get("weight")
    return weight if isinstance(weight, int) else 0


def fall_back_to_approval(inputs: PlanInput, builder: PlanBuilder, approval: Approval | None) -> PlanBuilder:
    """Raise the partition and lower the traffic to the step that is still approved.

    Traffic moves at once. A higher ordinal partition does not revert updated pods; only an abort does.
    """
    bounds = replica_bounds(inputs.kind, builder.history, builder.state)
    target = bounds.initial_partition()
    step = approval.step.removesuffix(TRAFFIC_SUFFIX) if approval is not None else None
    if step is not None:
        target = gates.step_partitions(inputs.kind, builder.state, bounds).get(step, bounds.clamp(target))
    current = builder.state.partition or target
    if not strategy_of(inputs.kind).one_object:
        return _fall_back_parallel(inputs, replace(builder, approved=approval), approval, step)
    # Under some controllers, raising a partition restarts pods. The partition then stays where it is.
    raised = current
    if inputs.kind.guarantees(builder.state.accepted.controls).can_raise_partition:
        raised = {name: max(number, current.get(name, number)) for name, number in target.items()}
    builder = replace(builder, approved=approval).with_partition(
        raised, lowest_partition(builder.state.lowest_partition, current)
    )
    builder = _lower_traffic_to_approval(inputs, builder, approval)
    # While traffic waits for stable to recover, the published step is a marker of that wait and must stay.
    step = builder.state.published.step if routing.is_restoring_stable(builder.state) else step
    # `taken_back` explains what a raised partition does to the candidate's replicas.
    consequence = strategy_of(inputs.kind).taken_back(inputs.kind, builder.state.accepted.controls)
    message = f"an approval was reverted: {consequence}; to roll back, run `gitops-rollout abort`"
    return builder.with_published(step=step).note("PARTITION_RAISED", message)


def _fall_back_parallel(
    inputs: PlanInput, builder: PlanBuilder, approval: Approval | None, step: str | None
) -> PlanBuilder:
    """Fall back under the parallel strategy: restore stable's replicas, lower traffic, then drain."""
    before = builder.state.published
    if approval is not None and approval.step == gates.DRAINED:
        step = str(approval.allows.get("step"))
    builder = strategy_of(inputs.kind).stable_restored(inputs, builder)
    builder = _lower_traffic_to_approval(inputs, builder, approval)
    if builder.state.published != before:
        builder = waits.drain_before_stopping(inputs, builder)
    message = "an approval was reverted: traffic leaves first, then the idle replicas stop"
    step = builder.state.published.step if routing.is_restoring_stable(builder.state) else step
    return builder.with_published(step=step).note("APPROVAL_WITHDRAWN", message)


def _lower_traffic_to_approval(
    inputs: PlanInput, builder: PlanBuilder, approval: Approval | None
) -> PlanBuilder:
    """Lower the traffic to that of the remaining approval, or of the step before it.

    Example: `half-traffic` is reverted, which leaves the approval of `half`. That gate moved no traffic, so
    the traffic of the step before `half` applies. A revert never raises traffic, hence the min().
    """
    published = builder.state.published
    if not published.has_traffic:
        return builder
    # Stable was removed from the router policy, and cannot take traffic until it is back in it.
    if is_stable_unbound(builder.state):
        return waits.wait_for_stable_binding(inputs, builder)
    header, weight = False, 0
    if approval is not None and approval.step.endswith(TRAFFIC_SUFFIX):
        header, weight = approval.allows.get("header") is True, _approved_weight(approval)
    elif approval is not None:
        steps = gates.rollout_steps(inputs.kind, builder.state)
        names = [step.name for step in steps]
        # A `drained` gate comes after its step's traffic has moved. A step's replica gate comes before that.
        step_name = str(approval.allows.get("step")) if approval.step == gates.DRAINED else approval.step
        include_own_step = int(approval.step == gates.DRAINED)
        completed_steps = steps[: names.index(step_name) + include_own_step] if step_name in names else ()
        if completed_steps and completed_steps[-1].traffic is not None:
            traffic = routing.limit_traffic(
                inputs.kind, builder.history, builder.state, completed_steps[-1].traffic
            )
            header, weight = traffic.header, traffic.weight or 0
    builder = publish_traffic(builder, min(published.weight or 0, weight), header=published.header and header)
    return publish_split(builder, 0)
