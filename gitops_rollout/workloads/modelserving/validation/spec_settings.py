"""Validation rules for a ModelServing's replicas, rollout strategy, recovery policy, gang policy and plugins.

The errors mirror the CRD and Kthena's admission webhook, so that a mistake is reported when the source is
read rather than when it is applied.
"""

from collections.abc import Iterator

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.modelserving.int_or_percent import (
    is_int_or_percent,
    parse_percent,
    resolve_down,
    resolve_up,
)
from gitops_rollout.workloads.modelserving.manifest import ROLES_PATH, ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name, worker_count
from gitops_rollout.workloads.modelserving.schema import (
    DEFAULT_MAX_UNAVAILABLE,
    DEFAULT_REPLICAS,
    DEFAULT_STRATEGY,
    HEADLESS_SERVICE,
    ROLE_ROLLING_UPDATE,
)
from gitops_rollout.workloads.validation.upstream import (
    check_enum,
    schema_problem,
    webhook_problem,
    webhook_rule,
)
from gitops_rollout.workloads.values import is_negative, problem, read_count

ROLLING_CONFIG_PATH = "spec.rolloutStrategy.rollingUpdateConfiguration"
_INT_OR_PERCENT_FIELDS = ("maxUnavailable", "maxSurge", "partition")

_BEFORE_V1_1 = frozenset(Kthena) - {Kthena.V1_1}
"""The versions that cannot take the other strategy's settings, or a surge above 100%.

Where such a version's webhook has no rule for a field, its CRD lacks the field. v0.4 does take
`rollingUpdateConfiguration` under RoleRollingUpdate, but no rollout can be planned for that.
"""

_ENUM_FIELDS = (
    (("rolloutStrategy", "type"), (DEFAULT_STRATEGY, ROLE_ROLLING_UPDATE)),
    (("recoveryPolicy",), ("ServingGroupRecreate", "RoleRecreate", "None")),
    (("template", "networkTopology", "groupPolicy", "mode"), ("hard", "soft")),
    (("template", "networkTopology", "rolePolicy", "mode"), ("hard", "soft")),
)
_NOT_NEGATIVE = (
    ("replicas",),
    ("revisionHistoryLimit",),
    ("template", "networkTopology", "groupPolicy", "highestTierAllowed"),
    ("template", "networkTopology", "rolePolicy", "highestTierAllowed"),
)
_TIER_NAME_LENGTH = 253


def check_enums_and_ranges(manifest: ServingManifest) -> Iterator[Problem]:
    """Check enum values, numbers that must not be negative, and the length of topology tier names."""
    for path, allowed in _ENUM_FIELDS:
        yield from check_enum(_spec_path(path), at(manifest.spec, *path), allowed)
    for path in _NOT_NEGATIVE:
        if is_negative(at(manifest.spec, *path)):
            yield problem(_spec_path(path), "RANGE", f"{at(manifest.spec, *path)} is negative")
    for policy in ("groupPolicy", "rolePolicy"):
        path = ("template", "networkTopology", policy, "highestTierName")
        if len(text(at(manifest.spec, *path))) > _TIER_NAME_LENGTH:
            yield schema_problem(_spec_path(path), "RANGE", f"at most {_TIER_NAME_LENGTH} characters")


def _spec_path(path: tuple[str, ...]) -> str:
    return ".".join(("spec", *path))


def check_role_counts(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that each role has non-negative counts and the templates that its pods need."""
    for path, role in manifest.roles():
        for field in ("replicas", "workerReplicas"):
            if is_negative(role.get(field)):
                yield problem(f"{path}.{field}", "RANGE", f"{role[field]} is negative")
        if role.get("workerReplicas") is None:
            yield problem(f"{path}.workerReplicas", "REQUIRED", "write 0 for a role without workers")
        if role.get("entryTemplate") is None:
            yield problem(f"{path}.entryTemplate", "REQUIRED", "a role needs the template of its entry pod")
        if worker_count(role) > 0 and role.get("workerTemplate") is None:
            message = f"{worker_count(role)} workers need a template"
            yield problem(f"{path}.workerTemplate", "REQUIRED", message)


def check_rolling_limits(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that partitions and limits are valid int-or-percent values that let an update progress."""
    rolling = mapping(manifest.strategy.get("rollingUpdateConfiguration"))
    yield from _check_int_or_percent(ROLLING_CONFIG_PATH, rolling)
    if not manifest.by_role:
        yield from _check_can_progress(ROLLING_CONFIG_PATH, rolling, manifest.replicas)
    for path, role in manifest.roles():
        replicas = read_count(role.get("replicas"), DEFAULT_REPLICAS)
        yield from _check_int_or_percent(path, role)
        if manifest.by_role:
            yield from _check_can_progress(path, role, replicas)
        unavailable = role.get("maxUnavailable")
        if is_int_or_percent(unavailable) and resolve_down(unavailable, replicas) > replicas > 0:
            message = f"{unavailable} is more than the role's {replicas} replicas"
            versions = None if manifest.by_role else _BEFORE_V1_1
            yield webhook_problem(f"{path}.maxUnavailable", "RANGE", message, versions)


def _check_int_or_percent(path: str, rolling: Object) -> Iterator[Problem]:
    for field in _INT_OR_PERCENT_FIELDS:
        value = rolling.get(field)
        if (
            isinstance(value, str | int | float)
            and not isinstance(value, bool)
            and not is_int_or_percent(value)
        ):
            is_large_surge = field == "maxSurge" and parse_percent(value) is not None
            if not is_large_surge:
                yield int_or_percent_problem(f"{path}.{field}", value)


def int_or_percent_problem(path: str, value: Json) -> Problem:
    shown = f'"{value}"' if isinstance(value, str) else value
    message = f"{shown}: write a whole number from 0, or a percentage from 0% to 100% such as 25%"
    return problem(path, "INT_OR_PERCENT", message)


@webhook_rule()
def _check_can_progress(path: str, rolling: Object, replicas: int) -> Iterator[Problem]:
    """Reject a maxUnavailable that rounds down to 0 without a maxSurge, since nothing could be replaced."""
    written = rolling.get("maxUnavailable")
    unavailable = DEFAULT_MAX_UNAVAILABLE if written is None else written
    if not is_int_or_percent(unavailable) or replicas <= 0 or resolve_down(unavailable, replicas) > 0:
        return
    if resolve_up(rolling.get("maxSurge"), replicas) > 0:
        return
    message = f"{written} of {replicas} replicas rounds down to 0, so nothing could be replaced; raise it"
    yield problem(f"{path}.maxUnavailable", "RANGE", message)


def check_settings_match_strategy(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that rolling update settings are where the strategy reads them, and that recovery fits it."""
    for path, message in misplaced_settings(manifest):
        yield webhook_problem(path, "STRATEGY", message, _BEFORE_V1_1)
    if manifest.by_role and manifest.spec.get("recoveryPolicy") == "ServingGroupRecreate":
        message = f"ServingGroupRecreate cannot be combined with {ROLE_ROLLING_UPDATE}; use RoleRecreate"
        yield webhook_problem("spec.recoveryPolicy", "STRATEGY", message)


def misplaced_settings(manifest: ServingManifest) -> Iterator[tuple[str, str]]:
    """Yield the path of each rolling update setting that belongs to the other strategy, with the remedy."""
    if manifest.by_role:
        if manifest.strategy.get("rollingUpdateConfiguration") is not None:
            yield ROLLING_CONFIG_PATH, _ONLY_BY_GROUP
        return
    for path, role in manifest.roles():
        for field in ("partition", "maxSurge"):
            if role.get(field) is not None:
                yield f"{path}.{field}", ONLY_BY_ROLE


_ONLY_BY_GROUP = f"{ROLE_ROLLING_UPDATE} takes these settings on each role; move them to {ROLES_PATH}[]"
ONLY_BY_ROLE = f"only {ROLE_ROLLING_UPDATE} reads it here; move it to {ROLLING_CONFIG_PATH}"


@webhook_rule()
def check_gang_policy(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that each `minRoleReplicas` entry names an existing role and does not exceed its replicas."""
    path = "spec.template.gangPolicy.minRoleReplicas"
    replicas = {
        role_name(role): read_count(role.get("replicas"), DEFAULT_REPLICAS) for _, role in manifest.roles()
    }
    for role, minimum in mapping(at(manifest.template, "gangPolicy", "minRoleReplicas")).items():
        if role not in replicas:
            yield problem(f"{path}.{role}", "UNKNOWN_ROLE", unknown_role_message(role, manifest))
        elif not 0 <= read_count(minimum, 0) <= replicas[role]:
            message = f"{read_count(minimum, 0)} is not between 0 and the role's {replicas[role]} replicas"
            yield problem(f"{path}.{role}", "RANGE", message)


def check_plugins(manifest: ServingManifest) -> Iterator[Problem]:
    """Check that each plugin has a name, a valid type and target, and a scope of existing roles."""
    for index, plugin in enumerate(sequence(manifest.spec.get("plugins"))):
        path, written = f"spec.plugins[{index}]", mapping(plugin)
        if written.get("name") in (None, ""):
            yield problem(f"{path}.name", "REQUIRED", "a plugin needs a name")
        yield from check_enum(f"{path}.type", written.get("type"), ("BuiltIn",))
        yield from check_enum(
            f"{path}.scope.target", at(plugin, "scope", "target"), ("", "All", "Entry", "Worker")
        )
        for position, role in enumerate(sequence(at(plugin, "scope", "roles"))):
            if isinstance(role, str) and role not in manifest.role_names():
                message = unknown_role_message(role, manifest)
                yield problem(f"{path}.scope.roles[{position}]", "UNKNOWN_ROLE", message)


BUILT_IN_PLUGINS = frozenset({"demo-pod-tweaks", "lws-standard-labels"})
"""The plugins that every Kthena version registers."""


def warn_unknown_strategy(manifest: ServingManifest) -> Iterator[Problem]:
    """Warn about a strategy that only a newer CRD or a relaxed rule lets through."""
    strategy = text(manifest.strategy.get("type"))
    if strategy and strategy not in (DEFAULT_STRATEGY, ROLE_ROLLING_UPDATE):
        message = (
            f"{strategy} is an unknown strategy, so its steps are planned as for {DEFAULT_STRATEGY}. If it "
            "ignores the partition, the first step updates every pod. Check that before you merge"
        )
        yield problem("spec.rolloutStrategy.type", "UNKNOWN_STRATEGY", message)


def warn_unknown_plugins(manifest: ServingManifest) -> Iterator[Problem]:
    """Warn about a plugin that no release registers. A controller that lacks it creates no pods."""
    for index, plugin in enumerate(sequence(manifest.spec.get("plugins"))):
        name = text(mapping(plugin).get("name"))
        if name and name not in (*BUILT_IN_PLUGINS, HEADLESS_SERVICE):
            known = " and ".join(sorted(BUILT_IN_PLUGINS))
            message = (
                f"no Kthena release has a plugin {name} (all have {known}). A controller without it creates "
                "no pods for new groups. Check that yours registers it before you merge"
            )
            yield problem(f"spec.plugins[{index}].name", "UNKNOWN_PLUGIN", message)


def unknown_role_message(role: str, manifest: ServingManifest) -> str:
    return f'there is no role "{role}"; roles are {", ".join(sorted(manifest.role_names()))}'


def warn_paused_by_partition(manifest: ServingManifest) -> Iterator[Problem]:
    """Warn if the user's partition covers every replica. This is allowed as a way to pause."""
    if manifest.by_role:
        for path, role in manifest.roles():
            replicas = read_count(role.get("replicas"), DEFAULT_REPLICAS)
            yield from _warn_if_paused(f"{path}.partition", role.get("partition"), replicas)
    else:
        partition = at(manifest.strategy, "rollingUpdateConfiguration", "partition")
        yield from _warn_if_paused(f"{ROLLING_CONFIG_PATH}.partition", partition, manifest.replicas)


def _warn_if_paused(path: str, partition: Json, replicas: int) -> Iterator[Problem]:
    if is_int_or_percent(partition) and 0 < replicas <= resolve_up(partition, replicas):
        message = (
            f"paused by partition: {partition} of {replicas} replicas leaves no replica that can be updated"
        )
        yield problem(path, "PAUSED_BY_PARTITION", message)
