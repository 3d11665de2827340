"""Derive the rollout guarantees for a ModelServing from its strategy and the Kthena version.

Some versions cannot hold a partition or roll back a role, which forces a rollout into a single step. This
module turns the `KthenaBehavior` table into `ControllerGuarantees`, with the explanations that users see. It
also holds two spec transformations: reordering roles and swapping plugins.

Parking sets the partition of an idle workload to 100%, so that a Kthena upgrade restarts nothing.
"""

from dataclasses import replace
from itertools import islice, permutations

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Object, mapping, text
from gitops_rollout.workloads.guarantees import ControllerGuarantees
from gitops_rollout.workloads.modelserving.controllers import KthenaBehavior
from gitops_rollout.workloads.modelserving.rendering.limits import find_count_dependent_limits
from gitops_rollout.workloads.modelserving.revision.canonical_form import roles_of, with_roles
from gitops_rollout.workloads.modelserving.revision.controls import resolve_floors, rolls_by_role
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_in
from gitops_rollout.workloads.modelserving.schema import DEFAULT_RECOVERY


def guarantees_for(controls: Object, controller: KthenaBehavior, *, assumed: bool) -> ControllerGuarantees:
    """Return what `controller` guarantees for these controls. `assumed` means the version is a guess."""
    by_role = rolls_by_role(controls)
    if why := _why_single_step(controller, by_role=by_role):
        why = f"{why}. {_PARALLEL_HINT} {kthena_version_hint(controller, assumed=assumed)}"
    elif controller.coordinates_roles and coordination_in(controls) is not None:
        why = _COORDINATED
    return ControllerGuarantees(
        single_step_reason=why,
        can_raise_partition=controller.ordinals_stay,
        # Groups below the user's own partition may still carry an older hash, so that partition must stay to
        # protect them.
        rollback_omits_partition=not any(resolve_floors(controls).values()),
        count_labels=(f"{LABEL_PREFIX}name", f"{LABEL_PREFIX}role"),
        candidate_lifetime=describe_candidate_lifetime(controls),
        no_parking_reason=_why_no_parking(controller, by_role=by_role, assumed=assumed),
        needs_pod_history=controller.records_pod_revisions,
        autoscaling_risk=_describe_autoscaling_risk(controls, controller.limits_bounded or assumed),
    )


def _describe_autoscaling_risk(controls: Object, is_bounded: bool) -> str:
    strategy = mapping(controls.get("rolloutStrategy"))
    limits = find_count_dependent_limits(strategy, caps_unavailable=is_bounded)
    if not limits:
        return ""
    return (
        f"Kthena's webhook refuses `{'` and `'.join(limits)}` for too few groups, and a new object starts "
        "with one. It cannot be created then, and after a scale-down no step or abort is accepted. Write a "
        "limit that fits one group, such as 1"
    )


def guarantees_for_running_rollout(
    controls: Object, controller: KthenaBehavior, earlier: KthenaBehavior, *, assumed: bool
) -> ControllerGuarantees:
    """Return the guarantees of `controller` for a rollout whose steps were planned for `earlier`.

    The guarantees that shape the steps stay those of `earlier`. The rollout is held if `controller` is only a
    guess (`assumed`), or if it needs a single step where `earlier` allowed several.
    """
    current, planned = (guarantees_for(controls, version, assumed=False) for version in (controller, earlier))
    unsafe = current.single_step_reason and not planned.single_step_reason and not assumed
    return replace(
        current,
        single_step_reason=planned.single_step_reason,
        can_raise_partition=planned.can_raise_partition,
        awaited_setting=_UNCONFIRMED if assumed else "",
        unsafe_steps_reason=_UNSAFE_STEPS.format(controller.version) if unsafe else "",
    )


_UNCONFIRMED = (
    "the Kthena version, because this rollout began under another default: name it under `kthena:` in the "
    "settings, or by --kthena"
)
_UNSAFE_STEPS = (
    "a decision, because this rollout began in steps that Kthena {} cannot take safely: correct `kthena:` in "
    "the settings, or run `abort` and then `gate retry` to roll out in one step"
)


def _why_single_step(controller: KthenaBehavior, *, by_role: bool) -> str:
    """Explain why the rollout must be a single step, or return ""."""
    version = f"Kthena {controller.version}"
    if not by_role:
        return "" if controller.ordinals_stay else _ORDINALS_MOVE.format(version)
    return "" if controller.role_partitions else _NO_PARTITIONS.format(version)


def advise_on_role_updates(controller: KthenaBehavior) -> str:
    """Name the strategy that restarts only the changed roles, and what it lacks beside Parallel."""
    lost = "the probe, traffic weights and an abort without a reload"
    if _why_single_step(controller, by_role=True):
        lost = f"steps, {lost}"
    return (
        f"On Kthena {controller.version}, `strategy: InPlace` with the rolloutStrategy RoleRollingUpdate "
        f"restarts only the changed roles, and needs no extra GPUs. It gives up {lost}, and pairs old and "
        "new pods if prefill and decode both change"
    )


def _why_no_parking(controller: KthenaBehavior, *, by_role: bool, assumed: bool) -> str:
    """Explain why an idle workload cannot be parked behind a partition, or return ""."""
    if by_role:
        return "under RoleRollingUpdate parking is not known to prevent restarts in an upgrade; remove it"
    if controller.version is Kthena.V0_4:
        return _NO_PARKING.format(controller.version, kthena_version_hint(controller, assumed=assumed))
    return ""


def describe_candidate_lifetime(controls: Object) -> str:
    """Return a phrase for how long an updated replica below the partition stays on the candidate."""
    policy = text(controls.get("recoveryPolicy")) or DEFAULT_RECOVERY
    if policy == "ServingGroupRecreate":
        return "until its group is re-created"
    return (
        "until its whole group is re-created: one of several pods restarts on the same revision "
        f"(recoveryPolicy {policy})"
    )


def kthena_version_hint(controller: KthenaBehavior, *, assumed: bool) -> str:
    """Return a sentence that tells users how to configure another Kthena version."""
    other = "name it under `kthena:` in the settings, or by --kthena"
    if assumed:
        return f"No Kthena version is set, so {controller.version} is assumed: {other}"
    return f"If another Kthena runs, {other}"


_NO_PARKING = "on Kthena {} parking is not known to prevent restarts in an upgrade; remove it. {}"
_PARALLEL_HINT = (
    "`strategy: Parallel` supports steps on every Kthena version, with a separate object for each revision."
)
PARKED_PARTITION = "100%"
LABEL_PREFIX = "modelserving.volcano.sh/"
_NO_PARTITIONS = (
    "{} has no roles[].partition in its CRD, so no role can be held back: the revision rolls out in one "
    "step. A rollback during that step is untested"
)
_ORDINALS_MOVE = (
    "{} gives a replaced group a new, higher ordinal. A partition above 0 then restarts groups of stable, "
    "too (observed: all of them), so the revision rolls out in one step"
)
_COORDINATED = (
    "under roleCoordination Kthena paces the roles itself, and rejects partitions that are not the same "
    "percentage of every role: the revision rolls out in one step. For steps, write `strategy: Parallel`"
)


def reorder_roles(source_text: Object, permutation: int) -> Object:
    """Return the text with its roles in order number `permutation`, wrapping around after the last.

    Order is not part of a revision. See `State.turns`.
    """
    roles = roles_of(source_text)
    orders = list(islice(permutations(roles), 24))  # All orders of the four roles that the CRD allows.
    return with_roles(source_text, orders[permutation % len(orders)]) if permutation else source_text


def with_plugins_from(source_text: Object, published: Object) -> Object:
    spec, plugins = mapping(source_text.get("spec")), mapping(published.get("spec")).get("plugins")
    rest: Object = {name: part for name, part in spec.items() if name != "plugins"}
    return {**source_text, "spec": {**rest, **({"plugins": plugins} if plugins is not None else {})}}
