"""How each version of the Kthena controller treats a ModelServing during a rollout.

The planner, validation, `diff`, gate descriptions and the simulator all take their statements about pods from
the table here. A "group" is a ServingGroup: one replica of the ModelServing, with pods of every role.

Behaviour that has not been verified is assumed absent. The rows were observed on a real API server with
v0.4.0 (2916fb7), v1.0.0 (2d67015) and v1.1.0 (24f0e136). docs/reference/compatibility.md lists the evidence.

Groups are numbered by ordinal. Those below the partition stay on the old (stable) revision, and the others
move to the new one (the candidate).
"""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.controllers import Kthena


@dataclass(frozen=True, slots=True, kw_only=True)
class KthenaBehavior:
    """The rollout behaviour of one Kthena version."""

    version: Kthena
    ordinals_stay: bool
    """Whether a replaced group keeps its ordinal.

    Otherwise it gets a new, higher one. Any partition above 0 then makes Kthena refill the lower ordinals
    with stable and delete other groups.
    """
    role_partitions: bool
    """Whether the CRD has `roles[].partition`. Otherwise the field is rejected, or pruned and ineffective."""
    role_limits: bool = True
    """Whether the CRD has `roles[].maxUnavailable`.

    Otherwise all instances of a role restart together, one group at a time.
    """
    role_limit_defaulted: bool = True
    """Whether a role's `maxUnavailable` defaults to 1. Otherwise it is unlimited, as in v1.0.0."""
    strategy_defaulted: bool = True
    """Whether whole groups are replaced by default. v0.4.0 replaces only the changed roles."""
    roles_come_back: bool
    """Under RoleRollingUpdate, whether restoring stable's template replaces the candidate's pods.

    Otherwise nothing happens while the group still counts as stable.
    """
    plugins_return: bool
    """Whether a group lost below the partition returns with its original plugins, not the current ones."""
    plugins_hashed: bool
    """Whether a change to the plugins alone starts an update. Otherwise a template must change too."""
    spelling_hashed: bool
    """Whether an equivalent spec in another spelling gets a new hash, and so restarts everything."""
    upgrade_restarts: bool
    """Whether an upgrade from or to this version changes hashes and restarts unprotected pods."""
    partition_by_ordinal: bool = False
    """Whether a partition protects the ordinals below it, rather than that many of the existing replicas."""
    scale_down_protects: bool = True
    """Whether a scale-down deletes the replicas above the partition first, before unready ones below it."""
    limits_bounded: bool = False
    """Whether the webhook rejects a partition or the groups' maxUnavailable above the replica count."""
    history_kept: bool = False
    """Whether Kthena records every revision, and keeps it at least while a pod or the status names it."""
    records_pod_revisions: bool = False
    """Whether Kthena compares a pod with the spec through its ControllerRevision, and so needs that."""
    keeps_current_revision: bool = False
    """Whether the revision from which protected groups return changes only when all groups are updated."""
    updates_in_place: bool = False
    """Whether `updateMethod: InPlace` changes the images of running pods."""
    entry_address_built_in: bool = True
    """Whether roles with workers get ENTRY_ADDRESS and an entry Service without a plugin."""
    coordinates_roles: bool = False
    """Whether the webhook ties the partitions of roles together under `roleCoordination`."""


CONTROLLERS: Mapping[Kthena, KthenaBehavior] = {
    Kthena.V0_4: KthenaBehavior(
        version=Kthena.V0_4,
        role_limits=False,
        strategy_defaulted=False,
        role_limit_defaulted=False,
        ordinals_stay=False,
        role_partitions=False,
        roles_come_back=False,
        plugins_return=False,
        plugins_hashed=False,
        spelling_hashed=True,
        upgrade_restarts=True,
    ),
    Kthena.V1_0: KthenaBehavior(
        version=Kthena.V1_0,
        role_limit_defaulted=False,
        ordinals_stay=False,
        role_partitions=False,
        roles_come_back=False,
        plugins_return=False,
        plugins_hashed=False,
        spelling_hashed=True,
        upgrade_restarts=True,
    ),
    Kthena.V1_1: KthenaBehavior(
        version=Kthena.V1_1,
        ordinals_stay=True,
        role_partitions=True,
        roles_come_back=True,
        plugins_return=True,
        plugins_hashed=True,
        spelling_hashed=False,
        upgrade_restarts=False,
        partition_by_ordinal=True,
        scale_down_protects=False,
        limits_bounded=True,
        history_kept=True,
        records_pod_revisions=True,
        keeps_current_revision=True,
        updates_in_place=True,
        entry_address_built_in=False,
        coordinates_roles=True,
    ),
}
