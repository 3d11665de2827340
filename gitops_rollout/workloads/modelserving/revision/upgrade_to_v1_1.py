"""Find what an upgrade to Kthena v1.1 changes for a ModelServing, although it restarts no pod.

The facts come from the release's upgrade notes and its webhook.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.modelserving.controllers import KthenaBehavior
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name
from gitops_rollout.workloads.modelserving.schema import ENTRY_ADDRESS
from gitops_rollout.workloads.modelserving.validation.plugins import (
    ENTRY_ADDRESS_REMEDY,
    roles_without_entry_address,
)
from gitops_rollout.workloads.modelserving.validation.strategy_options import check_strategy_options
from gitops_rollout.workloads.values import read_count

GENERAL_NOTES = (
    "apply the new CRDs, and set `kthena: v1.1` in the settings afterwards",
    "the router serves /metrics on a port of its own, 9090: change what Prometheus scrapes",
    "a ModelServer without spec.workloadPort is rejected at its next update",
    "plugins and role names become immutable: changing them needs `strategy: Parallel`",
    "ModelBooster is deprecated: commit a ModelServing, a ModelServer and a ModelRoute instead",
)
"""The changes that affect every installation."""


def find_breakage(manifest: Object) -> Iterator[str]:
    """Yield what stops working after the upgrade, each with its remedy."""
    if roles := roles_without_entry_address(manifest):
        yield (
            f"re-created pods of {', '.join(roles)} get no {ENTRY_ADDRESS} and no entry Service, so their "
            f"workers may not find the entry pod. Right after the upgrade, {ENTRY_ADDRESS_REMEDY}"
        )
    for finding in check_strategy_options(ServingManifest(manifest)):
        yield f"v1.1 rejects every update until this is corrected: {finding.path}: {finding.message}"


def find_changed_behavior(manifest: Object, old: KthenaBehavior) -> Iterator[str]:
    """Yield the settings of a workload that mean something else after the upgrade from `old`."""
    serving = ServingManifest(manifest)
    if serving.spec.get("recoveryPolicy") == "None":
        yield "under recoveryPolicy None, Kthena no longer deletes a failed pod"
    if not old.ordinals_stay:
        yield (
            "a partition then protects only the ordinals below it. If Kthena has renumbered the "
            f"{'instances' if serving.by_role else 'groups'} in an update, the first step of the next "
            "rollout replaces all those with higher numbers"
        )
    unlimited = [
        role_name(role)
        for _, role in serving.roles()
        if role.get("maxUnavailable") is None and read_count(role.get("replicas"), 1) > 1
    ]
    if serving.by_role and unlimited and not old.role_limit_defaulted:
        yield f"maxUnavailable of {', '.join(unlimited)} becomes 1; it was unlimited"
