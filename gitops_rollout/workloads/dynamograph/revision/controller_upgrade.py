"""Predict which pods of a DynamoGraphDeployment (a "graph") restart when Dynamo's operator is upgraded.

The answer for a running graph is always "maybe", because no upgrade has been observed. Dynamo's maintainers
intend the worker hash to survive upgrades. But it covers what the operator renders, and frontends roll with
their Deployments, so a changed default could still restart everything.
"""

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.dynamo_version import parse_dynamo_version
from gitops_rollout.workloads.changes.controller_upgrade import (
    UNREADABLE_WORKLOAD,
    UpgradeImpact,
    count_pods_at_risk,
)
from gitops_rollout.workloads.dynamograph.controllers import possible_behaviors
from gitops_rollout.workloads.dynamograph.revision.controls import controls_of
from gitops_rollout.workloads.protocol import Kind


def predict_dynamo_upgrade(mode: Dynamo | None, version: str, kind: Kind, manifest: Object) -> UpgradeImpact:
    """Return the most that an upgrade to `version` could restart, and how, in the operator mode `mode`."""
    footprint = count_pods_at_risk(kind, manifest)
    if footprint is None:
        return UNREADABLE_WORKLOAD
    total, _unprotected = footprint
    controllers = possible_behaviors(mode, _parse_release(version), manifest, controls_of(manifest))
    if not total.pods:
        return UpgradeImpact("no", total, "it has no pods")
    if not controllers[0].deletes_old_workers:
        how = "old workers keep their GPUs until you delete them"
    elif not all(controller.surges for controller in controllers):
        how = "they stop one at a time, before their replacements start"
    else:
        how = "new ones start first and need spare GPUs"
    return UpgradeImpact(
        "maybe",
        total,
        f"if {version} renders other pods, {how}. Parking is not available for graphs, so try the "
        "upgrade in staging",
    )


def _parse_release(version: str) -> str | None:
    """Return None for a name such as `main`."""
    try:
        return parse_dynamo_version(version)
    except ValueError:
        return None
