"""The controls of a ModelServing: the published fields that can change without creating a revision.

`controls_of` extracts them into one normal form, so that equal controls compare equal. The other functions
read or edit that form. Its keys are `metadata`, `replicas`, `rolloutStrategy`, `recoveryPolicy`,
`revisionHistoryLimit`, `bootstrapAccelerateStrategy`, `template`, `roles` (by name) and `floor`.

Values that equal the CRD's default are omitted. The exceptions are replicas, and values whose absence means
different things in different Kthena versions (a role's maxUnavailable and the strategy's type). These are
present exactly if the source sets them.
"""

from collections.abc import Collection

from gitops_rollout.api.controllers import NEWEST_KTHENA
from gitops_rollout.api.json_values import Json, Object, at, mapping, with_at
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.workloads.guarantees import OrdinalScope
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS, KthenaBehavior
from gitops_rollout.workloads.modelserving.int_or_percent import (
    normalize_int_or_percent,
    resolve_down,
    resolve_up,
)
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name, roles_of
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_form, coordination_in
from gitops_rollout.workloads.modelserving.schema import (
    BOOTSTRAP,
    DEFAULT_GRACE,
    DEFAULT_HISTORY,
    DEFAULT_MAX_UNAVAILABLE,
    DEFAULT_RECOVERY,
    DEFAULT_REPLICAS,
    DEFAULT_STRATEGY,
    DEFAULT_TOPOLOGY_MODE,
    DEFAULT_UPDATE_METHOD,
    ROLE_ROLLING_UPDATE,
)
from gitops_rollout.workloads.rendering.metadata import publishable_metadata
from gitops_rollout.workloads.values import explicit_count, read_count, without, without_nulls

_ROLLING_LIMITS = ("maxUnavailable", "maxSurge")
_NEWEST = CONTROLLERS[NEWEST_KTHENA]


def controls_of(manifest: Object) -> Object:
    """Extract the controls of a validated ModelServing, in normal form."""
    spec = mapping(manifest.get("spec"))
    strategy = mapping(spec.get("rolloutStrategy"))
    form: Object = {
        "metadata": publishable_metadata(mapping(manifest.get("metadata"))),
        "rolloutStrategy": _normalize_strategy(strategy),
        "recoveryPolicy": _unless_default(spec.get("recoveryPolicy"), DEFAULT_RECOVERY),
        "revisionHistoryLimit": normalize_int_or_percent(spec.get("revisionHistoryLimit"), DEFAULT_HISTORY),
        BOOTSTRAP: spec.get(BOOTSTRAP),
        "template": _template_controls(mapping(spec.get("template"))),
        "roles": {
            role_name(role): _role_controls(role, by_role=strategy.get("type") == ROLE_ROLLING_UPDATE)
            for role in roles_of(manifest)
        },
        "floor": _user_partition(manifest, strategy),
        "replicas": explicit_count(spec.get("replicas"), DEFAULT_REPLICAS),
    }
    return {key: part for key, part in form.items() if part not in (None, {})}


def _unless_default(value: Json, default: str) -> Json:
    return None if value == default else value


def _normalize_strategy(strategy: Object) -> Object:
    rolling = mapping(strategy.get("rollingUpdateConfiguration"))
    return without_nulls(
        {
            **without(strategy, ("rollingUpdateConfiguration",)),
            "rollingUpdateConfiguration": _normalize_rolling(without(rolling, ("partition",))) or None,
        }
    )


def _normalize_rolling(limits: Object) -> Object:
    return without_nulls(
        {
            **limits,
            "maxUnavailable": normalize_int_or_percent(limits.get("maxUnavailable"), DEFAULT_MAX_UNAVAILABLE),
            "maxSurge": normalize_int_or_percent(limits.get("maxSurge"), 0),
        }
    )


def _role_controls(role: Object, *, by_role: bool) -> Object:
    rolling = _normalize_rolling({field: role.get(field) for field in _ROLLING_LIMITS})
    # Normalising dropped an explicit `maxUnavailable: 1`. Put it back, because v1.0 treats an absent one as
    # unlimited. Under the group strategy, or without replicas, it does nothing and v1.0's webhook rejects it.
    if (
        by_role
        and role.get("maxUnavailable") is not None
        and read_count(role.get("replicas"), DEFAULT_REPLICAS)
    ):
        rolling.setdefault("maxUnavailable", DEFAULT_MAX_UNAVAILABLE)
    return without_nulls({"replicas": explicit_count(role.get("replicas"), DEFAULT_REPLICAS), **rolling})


def without_defaults(controls: Object, controller: KthenaBehavior = _NEWEST) -> Object:
    """Drop explicit values that this controller version assumes anyway, to compare controls by effect."""
    roles, strategy = mapping(controls.get("roles")), mapping(controls.get("rolloutStrategy"))
    if controller.role_limit_defaulted:
        roles = {name: _normalize_rolling(mapping(role)) for name, role in roles.items()}
    if controller.strategy_defaulted and strategy.get("type") == DEFAULT_STRATEGY:
        strategy = without(strategy, ("type",))
    if strategy.get("updateMethod") == DEFAULT_UPDATE_METHOD:
        strategy = without(strategy, ("updateMethod",))
    if (coordination := coordination_in(controls)) is not None:
        strategy = {**strategy, "roleCoordination": coordination_form(coordination)}
    return without_nulls({**controls, "roles": roles, "rolloutStrategy": strategy or None})


def _template_controls(template: Object) -> Object:
    topology, gang = template.get("networkTopology"), template.get("gangPolicy")
    return without_nulls(
        {
            "restartGracePeriodSeconds": normalize_int_or_percent(
                template.get("restartGracePeriodSeconds"), DEFAULT_GRACE
            ),
            # These are Go pointers, so empty differs from absent. A gang policy can never be removed once
            # set.
            "networkTopology": None if topology is None else _normalize_topology(mapping(topology)),
            "gangPolicy": None if gang is None else _normalize_gang_policy(mapping(gang)),
        }
    )


def _normalize_topology(topology: Object) -> Object:
    return {
        key: without_nulls({**policy, "mode": _unless_default(policy.get("mode"), DEFAULT_TOPOLOGY_MODE)})
        if isinstance(policy, dict)
        else policy
        for key, policy in without_nulls(topology).items()
    }


def _normalize_gang_policy(gang: Object) -> Object:
    minimum = mapping(gang.get("minRoleReplicas"))
    counts: Object = {role: read_count(replicas, 0) for role, replicas in minimum.items()}
    return without_nulls({**gang, "minRoleReplicas": counts or None})


def _user_partition(manifest: Object, strategy: Object) -> Json:
    if strategy.get("type") == ROLE_ROLLING_UPDATE:
        floors = {
            role_name(role): normalize_int_or_percent(role.get("partition"), 0) for role in roles_of(manifest)
        }
        return without_nulls(floors)
    return normalize_int_or_percent(at(strategy, "rollingUpdateConfiguration", "partition"), 0)


_REPLICAS_FROM = "replicasFrom"
"""An extra key of the controls, never published, that marks the number of groups as autoscaled."""


def rolls_by_role(controls: Object) -> bool:
    """Return whether the strategy is RoleRollingUpdate: each role rolls separately in every group."""
    return at(controls, "rolloutStrategy", "type") == ROLE_ROLLING_UPDATE


def group_count(controls: Object) -> int:
    """Return the desired number of serving groups."""
    return read_count(controls.get("replicas"), DEFAULT_REPLICAS)


def role_replicas(controls: Object, role: str) -> int:
    """Return the desired number of instances of a role in each group."""
    return read_count(at(controls, "roles", role, "replicas"), DEFAULT_REPLICAS)


def is_autoscaled(controls: Object) -> bool:
    """Return whether an autoscaler owns the number of groups."""
    return controls.get(_REPLICAS_FROM) == "Cluster"


def without_replicas(controls: Object) -> Object:
    """Hand the number of groups to an autoscaler. Role replicas still come from the source."""
    return {**{key: part for key, part in controls.items() if key != "replicas"}, _REPLICAS_FROM: "Cluster"}


def explicit_counts(controls: Object) -> Thresholds:
    """Return the number of groups if the source sets it."""
    return {WHOLE: group_count(controls)} if "replicas" in controls else {}


def with_counts(controls: Object, counts: Thresholds) -> Object:
    """Set the number of groups if `counts` has an entry for the whole workload."""
    return {**controls, "replicas": counts[WHOLE]} if WHOLE in counts else controls


def without_counts(controls: Object, components: Collection[str]) -> Object:
    """Remove the number of groups if `components` includes the whole workload."""
    return without(controls, ("replicas",)) if WHOLE in components else controls


def explicit_role_counts(controls: Object) -> Thresholds:
    """Return the explicit role replicas.

    Server-side apply treats `roles` as one atomic list, so these cannot be handed to an autoscaler.
    """
    roles = mapping(controls.get("roles"))
    return {
        name: role_replicas(controls, name) for name, role in roles.items() if "replicas" in mapping(role)
    }


def with_role_counts(controls: Object, counts: Thresholds) -> Object:
    for name in mapping(controls.get("roles")).keys() & counts.keys():
        controls = with_at(controls, ("roles", name, "replicas"), counts[name])
    return controls


def unit_counts(controls: Object) -> Thresholds:
    """Return the desired replicas of each unit that rolls: the groups, or each role.

    Autoscaled groups count as 100, so that their partitions are percentages.
    """
    if not rolls_by_role(controls):
        return {WHOLE: 100 if is_autoscaled(controls) else group_count(controls)}
    # With zero groups no role has pods, whatever its replicas.
    has_groups = group_count(controls) > 0
    return {
        role: role_replicas(controls, role) if has_groups else 0 for role in mapping(controls.get("roles"))
    }


def ordinal_scopes(controls: Object, controller: KthenaBehavior = _NEWEST) -> dict[str, OrdinalScope]:
    """Describe how many replicas move per ordinal, for the groups or for each role."""
    if rolls_by_role(controls):
        return {
            name: _role_ordinal_scope(controls, name, controller) for name in mapping(controls.get("roles"))
        }
    max_unavailable = at(controls, "rolloutStrategy", "rollingUpdateConfiguration", "maxUnavailable")
    limit = _resolve_max_unavailable(max_unavailable, unit_counts(controls)[WHOLE])
    return {WHOLE: OrdinalScope(1, limit, is_autoscaled(controls))}


def raise_unavailable(controls: Object, by: Thresholds, controller: KthenaBehavior) -> Object:
    """Raise the maxUnavailable of the groups, or of roles if the controller has such a limit."""
    scopes = ordinal_scopes(controls, controller) if by else {}
    for name in sorted(by.keys() & scopes.keys()):
        limit = scopes[name].max_unavailable + by[name]
        if name == WHOLE:
            controls = with_at(
                controls, ("rolloutStrategy", "rollingUpdateConfiguration", "maxUnavailable"), limit
            )
        elif controller.role_limits and not scopes[name].restarts_all_at_once:
            controls = with_at(controls, ("roles", name, "maxUnavailable"), limit)
    return controls


def _role_ordinal_scope(controls: Object, role: str, controller: KthenaBehavior) -> OrdinalScope:
    limit, total = at(controls, "roles", role, "maxUnavailable"), role_replicas(controls, role)
    return OrdinalScope(
        group_count(controls),
        _resolve_max_unavailable(limit, total, defaulted=controller.role_limit_defaulted),
        restarts_all_at_once=limit is None and not controller.role_limit_defaulted and total > 1,
        group_by_group=not controller.role_limits and group_count(controls) > 1,
    )


def resolve_floors(controls: Object) -> Thresholds:
    """Resolve the user's partitions against the desired replicas, rounding up.

    For autoscaled groups the result is a percentage: `25%` gives 25.
    """
    floor = controls.get("floor")
    if is_autoscaled(controls) and not rolls_by_role(controls):
        # The number of groups is unknown, so an absolute partition is taken to protect all of them.
        if isinstance(floor, str):
            return {WHOLE: resolve_up(floor, 100)}
        return {WHOLE: 100 if floor else 0}
    return {
        name: resolve_up(mapping(floor).get(name) if rolls_by_role(controls) else floor, total)
        for name, total in unit_counts(controls).items()
    }


def defer_unsafe_changes(old: Object, new: Object, controller: KthenaBehavior = _NEWEST) -> Object:
    """Return `new`, with the changes that would weaken protection during a rollout reverted to `old`.

    These are the strategy type together with the settings that depend on it, the recovery policy, and any
    higher maxUnavailable. Otherwise the floor follows `new`, since the planner never goes below it.
    """
    deferred = {**new, "recoveryPolicy": old.get("recoveryPolicy")}
    if rolls_by_role(old) != rolls_by_role(new):
        # The strategy type changed. Limits and partitions sit on the object under one type and on each role
        # under the other, so all of them stay as they were.
        deferred["rolloutStrategy"], deferred["floor"] = old.get("rolloutStrategy"), old.get("floor")
        deferred["roles"] = {
            name: {**without(mapping(role), _ROLLING_LIMITS), **_rolling_limits(at(old, "roles", name))}
            for name, role in mapping(new.get("roles")).items()
        }
    else:
        # The type is the same: accept the new settings, but keep the lower of each maxUnavailable.
        defaulted = controller.role_limit_defaulted or not rolls_by_role(new)
        deferred["rolloutStrategy"] = _tighter_strategy(old, new)
        deferred["roles"] = {
            name: _with_tighter_limit(
                at(old, "roles", name), mapping(role), role_replicas(new, name), defaulted=defaulted
            )
            for name, role in mapping(new.get("roles")).items()
        }
    return {key: part for key, part in deferred.items() if part not in (None, {})}


def defer_scale_up(old: Object, new: Object) -> Object:
    """Return `new` with no more groups than `old`: a group created mid-rollout would be entirely new."""
    if is_autoscaled(new) or group_count(new) <= group_count(old):
        return new
    deferred = without(new, ("replicas",))
    return {**deferred, "replicas": old["replicas"]} if "replicas" in old else deferred


def defer_role_scaling(old: Object, new: Object) -> Object:
    """Return `new` with the role replicas of `old`: changing them would stall the rollout."""
    before = mapping(old.get("roles"))
    roles: Object = {
        name: without_nulls({**mapping(role), "replicas": at(before, name, "replicas")})
        if name in before
        else role
        for name, role in mapping(new.get("roles")).items()
    }
    return {**new, "roles": roles} if "roles" in new else new


def _rolling_limits(role: Json) -> Object:
    return {field: part for field, part in mapping(role).items() if field in _ROLLING_LIMITS}


def _tighter_strategy(old: Object, new: Object) -> Object:
    config = "rollingUpdateConfiguration"
    before = at(old, "rolloutStrategy", config)
    rolling = mapping(at(new, "rolloutStrategy", config))
    # An autoscaler's count is unknown here, so the new limit must be no looser for few groups or for many.
    for groups in (group_count(new),) if "replicas" in new else (1, 100):
        rolling = _with_tighter_limit(before, rolling, groups)
    return without_nulls({**mapping(new.get("rolloutStrategy")), config: rolling or None})


def _with_tighter_limit(old: Json, new: Object, total: int, *, defaulted: bool = True) -> Object:
    """Return `new` with the maxUnavailable of `old` if that is lower, out of `total` replicas.

    `defaulted` says whether an absent limit means 1; otherwise it means all replicas.
    """
    before, after = (value.get("maxUnavailable") for value in (mapping(old), new))
    if _resolve_max_unavailable(after, total, defaulted=defaulted) <= _resolve_max_unavailable(
        before, total, defaulted=defaulted
    ):
        return new
    return without_nulls({**new, "maxUnavailable": before})


def _resolve_max_unavailable(value: Json, total: int, *, defaulted: bool = True) -> int:
    if value is None:
        return DEFAULT_MAX_UNAVAILABLE if defaulted else total
    return resolve_down(value, total)


def retain_removed_roles(old: Object, new: Object, components: Collection[str]) -> Object:
    """Return `new` plus the controls of those roles in `components` that only `old` still has."""
    before, after = mapping(old.get("roles")), mapping(new.get("roles"))
    removed = [name for name in before if name in components and name not in after]
    if not removed:
        return new
    result: Object = {**new, "roles": {**after, **{name: before[name] for name in removed}}}
    floor = mapping(old.get("floor"))
    if rolls_by_role(old) and rolls_by_role(new) and any(name in floor for name in removed):
        result["floor"] = {
            **mapping(new.get("floor")),
            **{name: floor[name] for name in removed if name in floor},
        }
    return result


def read_partition(published: Object, controls: Object) -> Thresholds:
    """Read the partitions from a published object. An absent partition is 0."""
    if rolls_by_role(controls):
        partitions = {role_name(role): role.get("partition") for role in roles_of(published)}
        totals = unit_counts(controls)
        return {
            role: resolve_up(part, totals.get(role, DEFAULT_REPLICAS)) for role, part in partitions.items()
        }
    path = ("spec", "rolloutStrategy", "rollingUpdateConfiguration", "partition")
    return {WHOLE: resolve_up(at(published, *path), unit_counts(controls)[WHOLE])}
