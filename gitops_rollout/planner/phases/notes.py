"""Add warnings and explanations to a plan.

The notes are derived from the final state, regardless of which phase produced it. They never affect a
decision.
"""

from collections.abc import Iterator, Mapping

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.skipped_steps import describe_losses
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.phases import postponement
from gitops_rollout.planner.phases.observation.replacements import describe_watched
from gitops_rollout.planner.phases.observation.start_errors import describe_blocked, list_blocked_pods
from gitops_rollout.planner.phases.source_spec import replica_ownership
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate, why_steps_collapse
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.guarantees import OrdinalScope
from gitops_rollout.workloads.protocol import Kind

STEPS_COLLAPSE_MESSAGE = "its steps become one gate, `all`: {}"

NO_AFFINITY_MESSAGE = (
    "under strategy Whole, the operator updates the graph itself, and one request may reach "
    "pods of both revisions. Write strategy: Parallel"
)


def unsupported_affinity_fields(policy: Policy | None, kind: Kind) -> Iterator[str]:
    """Yield the policy fields that request revision affinity for a workload that updates all at once."""
    for index, group in enumerate(policy.release_groups if policy is not None else ()):
        # `affine`: a request must stay within one revision. `splits`: the workload can be updated in part.
        if group.affine and not kind.splits:
            yield f"releaseGroups[{index}].revisionAffinity"


_LABEL_SHARED = (
    "the pods of stable and the candidate both have {}, and Kthena deletes by that label alone. Removing the "
    "pods of either revision restarts those of the other, and requests fail until they are ready. So the "
    "gate `drained` waits for your approval: give it when that outage is acceptable"
)
_APPROVAL_OUTDATED = (
    "the policy has changed since this rollout was approved: any further step needs a new approval"
)


def add_notes(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Add notes on blocked traffic, collapsed steps, replica ownership and unserved requests."""
    kind, history, state = inputs.kind, builder.history, builder.state
    why = routing.why_traffic_refused(kind, history, state)
    if why and not any(note.message == why for note in builder.notes):
        builder = builder.note("TRAFFIC_REFUSED", why)
    builder = replica_ownership.note_new_owner(kind, builder)
    if state.offered is not None and (why := why_steps_collapse(kind, state)):
        *skipped, last = state.accepted.parsed_policy.steps
        message = STEPS_COLLAPSE_MESSAGE.format(why) + describe_losses(skipped, last)
        builder = builder.note("STEPS_NOT_KEPT", message)
    if state.offered is not None and any(unsupported_affinity_fields(inputs.desired.policy, kind)):
        builder = builder.note("AFFINITY_NOT_KEPT", NO_AFFINITY_MESSAGE)
    builder = strategy_of(kind).explain(inputs, builder)
    builder = _warn_of_mid_update_rollback(inputs, builder)
    builder = postponement.note_wait(inputs, builder)

    for pod in state.health.watched if builder.rolling_out and state.health else ():
        if description := describe_watched(pod):
            builder = builder.note("POD_FAILING", description)
    if builder.rolling_out and (blocked := list_blocked_pods(state, inputs.observation, inputs.now)):
        builder = builder.note("POD_CANNOT_START", describe_blocked(blocked[0]))
    if label := graphs.shared_deletion_label(history, state):
        builder = builder.note("LABEL_SHARED", _LABEL_SHARED.format(label))
    if builder.approvals.is_once_outdated:
        builder = builder.note("APPROVAL_OUTDATED", _APPROVAL_OUTDATED)
    if unserved := routing.unserved_share(kind, history, state):
        builder = builder.note("STABLE_UNSERVED", _UNSERVED.format(unserved, state.stable))
    return builder


def _warn_of_mid_update_rollback(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Warn of the consequences if a rollback begins while the controller may still be updating."""
    state, previous = builder.state, builder.previous
    stable, candidate = builder.history.get(state.stable), builder.history.get(state.candidate)
    begins = builder.rolling_back and previous is not None and previous.offered is not None
    if not begins or stable is None or candidate is None:
        return builder
    effects = inputs.kind.mid_update_effects(inputs.key, stable.text, candidate.text, state.accepted.controls)
    message = f"if the update to {candidate.id} has not ended, {effects.rollback_effect}"
    return builder.note("BACK_IN_MID_UPDATE", message) if effects.rollback_effect else builder


_UNSERVED = (
    "the route sends {} % of the traffic to {}, which has no replica left: merge the gate that moves the "
    "traffic, or abort the rollout"
)


def warn_of_downtime(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder:
    """Warn if merging the gate would temporarily leave a component without a ready replica."""
    # With an object for each revision, stable keeps serving while the candidate starts.
    if gate is None or gate.partition is None or strategy_traits(inputs.kind).object_per_revision:
        return builder
    controls = builder.state.accepted.controls
    for warning in downtime_warnings(inputs.kind.ordinal_scopes(controls), builder.state.partition, gate):
        builder = builder.note("NONE_READY", f"gate {gate.step}: {warning}")
    return builder


def downtime_warnings(
    scopes: Mapping[str, OrdinalScope], current_partition: Thresholds | None, gate: Gate
) -> Iterator[str]:
    """Yield a warning for each component whose replicas all restart at once, as maxUnavailable allows.

    A partition is the number of replicas that stay on stable, so lowering it from 4 to 1 restarts 3. Without
    a current partition, all are on stable. `scopes` holds the controller's update limits for each component,
    or under the key `WHOLE` for whole groups.
    """
    for name, new_partition in sorted((gate.partition or {}).items()):
        count, scope = gate.counts.get(name, 0), scopes.get(name)
        restarting = min((current_partition or gate.counts).get(name, count), count) - new_partition
        # Warn only if the gate restarts all `count` replicas, and maxUnavailable allows that at once.
        if scope is None or scope.in_percent or not 0 < count <= min(restarting, scope.max_unavailable):
            continue
        if name == WHOLE:
            yield _NO_GROUP.format(count)
        elif not scope.group_by_group:
            yield (_NO_LIMIT if scope.restarts_all_at_once else _NO_INSTANCE).format(
                name, count, scope.groups
            )


_NO_GROUP = "no group is ready until the new one is: all {} restart at once (maxUnavailable allows it)"
_NO_LIMIT = (
    "no instance of {0} is ready in any group until the new ones are: {1} in each of {2} groups restart at "
    "once, because this Kthena sets no limit by default. Write maxUnavailable on the role"
)
_NO_INSTANCE = (
    "no instance of {0} is ready in any group until the new ones are: {1} in each of {2} groups restart at "
    "once (maxUnavailable applies per group and role). Add replicas to the role, or roll whole groups"
)
