"""Predict which pods of a ModelServing restart when Kthena is upgraded.

A new Kthena version may hash an unchanged spec differently and replace every group that no partition
protects. Setting the partition to 100% beforehand ("parking") prevents that. Only the upgrade from v1.0.0 to
main has been observed (see docs/reference/compatibility.md), so other restarts are reported as "maybe". v1.1
keeps running pods by design, but has other pitfalls, which `upgrade_to_v1_1` finds.
"""

from dataclasses import replace

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.changes.controller_upgrade import (
    UNREADABLE_WORKLOAD,
    PodFootprint,
    UpgradeImpact,
    count_pods_at_risk,
)
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS, KthenaBehavior
from gitops_rollout.workloads.modelserving.revision import upgrade_to_v1_1
from gitops_rollout.workloads.protocol import Kind

_QUIET_HOUR_ADVICE = "upgrade in a quiet hour"
_PARKING_ADVICE = "park it first: `parking: true` in its policy"
_LATE_PARKING_ADVICE = (
    "park it just before the upgrade: `parking: true` in its policy, or `partition: 100%` in its spec"
)


def predict_kthena_upgrade(old: Kthena, new: Kthena, kind: Kind, manifest: Object) -> UpgradeImpact:
    """Predict the restarts of an upgrade from `old` to `new` and its other effects, with advice.

    An upgrade from main to main is between two commits, whose hashes may differ.
    """
    impact = _predict_restarts(old, new, kind, manifest)
    if not _reaches_v1_1(old, new):
        return impact
    return replace(
        impact,
        breakage=tuple(upgrade_to_v1_1.find_breakage(manifest)),
        notes=tuple(upgrade_to_v1_1.find_changed_behavior(manifest, CONTROLLERS[old])),
    )


def list_upgrade_notes(old: Kthena, new: Kthena) -> tuple[str, ...]:
    """Return what an upgrade changes for all workloads alike."""
    return upgrade_to_v1_1.GENERAL_NOTES if _reaches_v1_1(old, new) else ()


def _reaches_v1_1(old: Kthena, new: Kthena) -> bool:
    return new is Kthena.V1_1 and old is not Kthena.V1_1


def _parking_advice(running: KthenaBehavior) -> str:
    if running.version is Kthena.V0_4:
        return "park it just before the upgrade: `partition: 100%` in its spec"
    return _PARKING_ADVICE if running.ordinals_stay else _LATE_PARKING_ADVICE


def _predict_restarts(old: Kthena, new: Kthena, kind: Kind, manifest: Object) -> UpgradeImpact:
    footprint = count_pods_at_risk(kind, manifest)
    if footprint is None:
        return UNREADABLE_WORKLOAD
    total, unprotected = footprint
    before, after = CONTROLLERS[old], CONTROLLERS[new]
    if not total.pods:
        return UpgradeImpact("no", PodFootprint(), "it has no pods")
    if old is new and new is not Kthena.MAIN:
        return UpgradeImpact("no", PodFootprint(), f"Kthena {new} runs already")
    if not after.upgrade_restarts:
        advice = f"Kthena {new} compares specs by meaning, so a new hash restarts nothing"
        return UpgradeImpact("no", PodFootprint(), advice)

    size = total
    if not kind.observed.replica_spans_components(manifest):
        advice = f"parking is untested under RoleRollingUpdate: {_QUIET_HOUR_ADVICE}"
    elif not after.ordinals_stay:
        advice = f"parking is not known to prevent restarts under Kthena {new}: {_QUIET_HOUR_ADVICE}"
    elif unprotected.pods:
        size, advice = unprotected, _parking_advice(before)
    else:
        return UpgradeImpact("no", unprotected, "it is parked: its partition protects every group")
    observed = (old, new) == (Kthena.V1_0, Kthena.MAIN) and size == unprotected
    return UpgradeImpact("yes" if observed else "maybe", size, advice)
