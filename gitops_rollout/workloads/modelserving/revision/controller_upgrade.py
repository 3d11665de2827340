"""Predict which pods of a ModelServing restart when Kthena is upgraded.

A version before v1.1 may hash an unchanged spec differently and replace every group. That has not been
observed, so it is reported as "maybe". v1.1 keeps running pods, but has other pitfalls, which
`upgrade_to_v1_1` finds.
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
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.revision import upgrade_to_v1_1
from gitops_rollout.workloads.protocol import Kind


def predict_kthena_upgrade(old: Kthena, new: Kthena, kind: Kind, manifest: Object) -> UpgradeImpact:
    """Predict the restarts of an upgrade from `old` to `new` and its other effects, with advice."""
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


def _predict_restarts(old: Kthena, new: Kthena, kind: Kind, manifest: Object) -> UpgradeImpact:
    footprint = count_pods_at_risk(kind, manifest)
    if footprint is None:
        return UNREADABLE_WORKLOAD
    total, _ = footprint
    if not total.pods:
        return UpgradeImpact("no", PodFootprint(), "it has no pods")
    if old is new:
        return UpgradeImpact("no", PodFootprint(), f"Kthena {new} runs already")
    if not CONTROLLERS[new].upgrade_restarts:
        advice = f"Kthena {new} compares specs by meaning, so a new hash restarts nothing"
        return UpgradeImpact("no", PodFootprint(), advice)
    advice = f"parking is not known to prevent restarts under Kthena {new}: upgrade in a quiet hour"
    return UpgradeImpact("maybe", total, advice)
