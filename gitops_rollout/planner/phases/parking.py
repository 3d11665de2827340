"""Postpone parking while it would do harm.

Parking keeps the partition at 100% between rollouts, so that an upgrade of Kthena restarts nothing. It is
wrong in two cases, during which `State.unparked` is set:

- Kthena records a revision only when it creates a group at or above the partition. A workload that is created
  parked has no record, so a group that is lost during its first rollout would return as the candidate.
- Kthena v1.0 numbers replacements upwards. As soon as it has to create a group under a partition, it fills
  all the ordinals below it and deletes the other groups at once. There, a rollout or a scale-up ends parking.

On later versions, a rollout lowers the partition and restores it afterwards. An abort keeps the partition,
because groups that never left stable may have the older hash. If a lost group returns as the candidate, the
partition is lowered to that group.

Under Parallel, stable's object keeps its partition until it is removed. It needs no record, because it never
has another template.
"""

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput

_UNRECORDED = "it is parked as soon as Kthena has created a group and recorded its revision"
_RENUMBERED = (
    "it is not parked any more: on this Kthena, a rollout or a scale-up ends parking. To park it again, "
    "remove `parking` in one commit and restore it in the next, just before you upgrade Kthena"
)
_UNOBSERVED = (
    "it is published parked. If it does not run yet, Kthena will keep no record of this revision, and a "
    "group that is lost in the first rollout returns as the candidate: add `parking` once it runs"
)
_FRAGILE = (
    "while it is parked on this Kthena, a lost group or an autoscaler's scale-up restarts at once all groups "
    "that a rollout has renumbered. Upgrade Kthena now, or remove `parking` until you do"
)


def postpone_for_new_workload(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Publish a workload that does not run yet without its parking partition, if the cluster is observed."""
    live = inputs.live_workload
    if (
        not builder.policy.parking
        or is_parallel(builder.policy.strategy)
        or (live is not None and live.spec is not None)
    ):
        return builder
    if live is None or builder.policy.proof is not Proof.CLUSTER:
        return builder.note("PARKED_UNRECORDED", _UNOBSERVED)
    return builder.with_state(unparked=True).note("NOT_PARKED", _UNRECORDED)


def update_parking(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Set or clear `State.unparked`, and tell the user what the parking partition is waiting for or risks."""
    if not builder.policy.parking:
        return builder.with_state(unparked=False) if builder.state.unparked else builder
    keeps_ordinals = inputs.kind.under(None).guarantees(builder.state.accepted.controls).can_raise_partition
    if builder.state.candidate is not None:
        return builder.with_state(unparked=not keeps_ordinals)
    if not keeps_ordinals and _is_scaled_up(inputs, builder):
        why = _RENUMBERED
    else:
        why = _why_still_unparked(inputs, builder, keeps_ordinals=keeps_ordinals)
    builder = builder.with_state(unparked=bool(why))
    if why:
        return builder.note("NOT_PARKED", why)
    return builder if keeps_ordinals else builder.note("PARTITION_RESTARTS", _FRAGILE)


def _is_scaled_up(inputs: PlanInput, builder: PlanBuilder) -> bool:
    before, after = (
        inputs.kind.counts(state.accepted.controls).get(WHOLE, 0)
        for state in (builder.previous or builder.state, builder.state)
    )
    return after > before


def _why_still_unparked(inputs: PlanInput, builder: PlanBuilder, *, keeps_ordinals: bool) -> str:
    if not builder.state.unparked:
        return ""
    if builder.policy.proof is not Proof.CLUSTER or is_parallel(builder.policy.strategy):
        return "" if keeps_ordinals else _RENUMBERED
    observation = inputs.observation
    if not keeps_ordinals and any(numbering.gaps for numbering in observation.numberings):
        return _RENUMBERED
    return "" if observation.stable_recorded and observation.numberings else _UNRECORDED
