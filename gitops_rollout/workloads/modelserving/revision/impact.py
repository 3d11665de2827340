"""Predict what a change to a ModelServing does to its running pods.

This combines the changed values with the pod counts into an `Impact`, which is shown by `diff` and in gates.
It adds warnings where the configured Kthena version behaves differently than users would expect.

Warning codes:

    PARTITION_RAISED             raising the partition does not roll any pod back
    GROUPS_ROLL_TOGETHER         unchanged roles restart too
    PLUGINS_OF_TODAY             a stable group that is lost mid-rollout returns with the new plugins
    NOT_APPLIED_TO_RUNNING_PODS  the change affects only pods created from now on
    INACTIVE                     the change reaches no pod: an unused worker template or plugin
    SURGE                        maxSurge adds pods and GPUs during the update
    COMBINED_CHANGE              replica counts and templates change together
"""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.impact import FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.workloads.changes.diff import SpecChanges, with_untouched
from gitops_rollout.workloads.modelserving.controllers import KthenaBehavior
from gitops_rollout.workloads.modelserving.guarantees import describe_candidate_lifetime
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_names, without_crd_defaults
from gitops_rollout.workloads.modelserving.revision.controls import (
    group_count,
    resolve_floors,
    rolls_by_role,
    unit_counts,
    without_defaults,
)
from gitops_rollout.workloads.modelserving.revision.diff import PARTITION_PATH, diff_model_servings
from gitops_rollout.workloads.modelserving.revision.restarts import (
    changed_roles,
    restarted_roles,
    scaled_roles,
)
from gitops_rollout.workloads.modelserving.revision.update_method import surge_warnings
from gitops_rollout.workloads.values import problem


def kthena_version_warnings(changes: SpecChanges, controller: KthenaBehavior) -> Iterator[Problem]:
    """Warn about changes to plugins that this Kthena version mishandles."""
    if any(_is_plugin_change(change) for change in changes.revision) and not controller.plugins_return:
        yield problem("plugins", "PLUGINS_OF_TODAY", _PLUGINS_MESSAGE.format(controller.version))


def _is_plugin_change(change: FieldChange) -> bool:
    return change.path == "plugins" or change.path.startswith("plugins[")


_PLUGINS_MESSAGE = (
    "Kthena {} compares roles, not plugins, so it is the new revision label that restarts the pods. Until "
    "the rollout ends, a re-created group of stable gets the new plugins"
)


_PLACEMENT_PATHS = ("template/networkTopology", "template/gangPolicy")


def compute_impact(
    old: Spec, new: Spec, controller: KthenaBehavior, rejections: tuple[Problem, ...]
) -> Impact:
    """Describe the effect of publishing `new` over `old`. The most disruptive effect decides the verdict.

    `rejections` are the reasons, if any, why `new` cannot be published at all.
    """
    changed = changed_roles(old.text, new.text)  # Use the original texts, whose projections are cached.
    old, new = (replace(side, text=without_crd_defaults(side.text)) for side in (old, new))
    old, new = (replace(side, controls=without_defaults(side.controls, controller)) for side in (old, new))
    changes = diff_model_servings(old, new)
    scale, restart = tuple(scaled_roles(old, new)), tuple(restarted_roles(old, new, changed))
    warnings = [*new.warnings, *_update_warnings(old, new, changes, controller)]
    unchanged = sorted(role.name for role in restart if role.name not in changed)
    if unchanged:
        message = (
            f"{', '.join(unchanged)}: restarts, too, because a group is replaced as a whole (rolloutStrategy "
            "ServingGroupRollingUpdate)"
        )
        warnings.append(problem("", "GROUPS_ROLL_TOGETHER", message))
    warnings += surge_warnings(new, restart, controller)
    if scale and restart:
        message = (
            "replica counts and pod templates change together, so pods may be created in outdated groups "
            "and then deleted; use two commits to avoid that"
        )
        warnings.append(problem("", "COMBINED_CHANGE", message))

    if role_names(old.text) != role_names(new.text):
        verdict = Verdict.TOPOLOGY
    elif changed:
        verdict = Verdict.RESTART
    elif scale:
        verdict = Verdict.SCALE_ONLY
    else:
        verdict = Verdict.CONTROL_ONLY if changes.controls or changes.revision else Verdict.NO_CHANGE
    return Impact(
        Verdict.REJECT if rejections else verdict,
        () if rejections else with_untouched((*scale, *restart), role_names(new.text)),
        tuple(_note_new_ordinals(change, old, new) for change in changes.all()),
        tuple(warnings),
        rejections,
    )


def _update_warnings(
    old: Spec, new: Spec, changes: SpecChanges, controller: KthenaBehavior
) -> Iterator[Problem]:
    yield from _raised_partition_warnings(old.controls, new.controls)
    for change in changes.controls:
        if change.path.startswith(_PLACEMENT_PATHS):
            message = "running pods stay where they are; only new groups follow it"
            yield problem(change.path, "NOT_APPLIED_TO_RUNNING_PODS", message)
    yield from kthena_version_warnings(changes, controller)
    for change in changes.inactive:
        message = "inactive: no pod reads it now, so nothing restarts and the revision stays"
        yield problem(change.path, "INACTIVE", message)


def _raised_partition_warnings(old: Object, new: Object) -> Iterator[Problem]:
    """Warn that the ordinals which a raised partition newly covers are not rolled back.

    With 4 replicas, raising the partition from 1 to 3 names ordinals 1-2.
    """
    before, after, totals = resolve_floors(old), resolve_floors(new), unit_counts(old)
    for name in sorted(before.keys() & after.keys()):
        last = min(after[name], totals[name]) - 1
        if before[name] <= last and before[name] < after[name]:
            path = PARTITION_PATH if name == WHOLE else f"{name}/partition"
            message = (
                f"partition {before[name]} -> {after[name]}: {_format_ordinals(before[name], last)} keep the "
                f"revision that they run {describe_candidate_lifetime(new)}; to roll back, "
                "revert the template in the source"
            )
            yield problem(path, "PARTITION_RAISED", message)


def _note_new_ordinals(change: FieldChange, old: Spec, new: Spec) -> FieldChange:
    """Annotate a scale-up under a partition with the revision that each new ordinal starts on.

    Scaling from 2 to 5 groups under partition 4 starts ordinals 2-3 on stable and ordinal 4 on the newest.
    """
    first_new, total = group_count(old.controls), group_count(new.controls)
    if change.path != "replicas" or rolls_by_role(new.controls) or total <= first_new:
        return change
    floor = resolve_floors(new.controls)[WHOLE]
    if floor <= first_new:
        return change
    note = f"{_format_ordinals(first_new, min(floor, total) - 1)} on the stable revision"
    if floor < total:
        note += f", {_format_ordinals(floor, total - 1)} on the newest"
    return replace(change, note=note)


def _format_ordinals(first: int, last: int) -> str:
    return f"ordinal {first}" if first == last else f"ordinals {first}-{last}"
