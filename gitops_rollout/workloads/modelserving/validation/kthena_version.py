"""Validation of a ModelServing against the configured Kthena version.

These checks follow the version-independent ones and amend their `CheckResult`. They catch fields that this
version's CRD lacks, for which server-side apply would reject the whole object, and partitions that this
version cannot honour.

Error codes:

    UNKNOWN_FIELD       a field that only later versions have
    STRATEGY            a role partition, if the CRD lacks it; a role's maxUnavailable that v1.0 does not read
    POLICY_INVALID      a route, if no partition can keep a stable group serving

Warning codes:

    UNKNOWN_FIELD       a role's default maxUnavailable, which is dropped if the CRD lacks it
    PARTITION_RESTARTS  a partition that restarts the groups it is meant to protect
    NO_EFFECT           a setting that the chosen strategy or update method does not read
    NOT_IN_PLACE        `updateMethod: InPlace` in a spec whose pods are always re-created
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Object, at, sequence
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import strip_indices
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS, KthenaBehavior
from gitops_rollout.workloads.modelserving.guarantees import kthena_version_hint
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.controls import (
    controls_of,
    resolve_floors,
    without_defaults,
)
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_in
from gitops_rollout.workloads.modelserving.revision.update_method import (
    asks_for_in_place,
    why_always_recreated,
)
from gitops_rollout.workloads.modelserving.schema import DEFAULT_MAX_UNAVAILABLE, ENTRY_ADDRESS
from gitops_rollout.workloads.modelserving.validation.plugins import warn_of_plugins
from gitops_rollout.workloads.modelserving.validation.pods import warn_overwritten_env
from gitops_rollout.workloads.modelserving.validation.spec_settings import (
    ONLY_BY_ROLE,
    ROLLING_CONFIG_PATH,
    misplaced_settings,
)
from gitops_rollout.workloads.modelserving.validation.strategy_options import check_strategy_options
from gitops_rollout.workloads.protocol import CheckResult
from gitops_rollout.workloads.validation.upstream import (
    DEFAULT_RULES,
    UpstreamRules,
    schema_problem,
    webhook_rule,
)
from gitops_rollout.workloads.validation.validator import drop_already_reported
from gitops_rollout.workloads.values import problem


def check_partition_support(
    result: CheckResult, document: Object, controller: KthenaBehavior, *, assumed: bool
) -> CheckResult:
    """Add errors and warnings to `result` for partitions that this Kthena version cannot honour.

    `assumed` means that the version is a guess, because the settings name none.
    """
    manifest = ServingManifest(document)
    refused = tuple(_check_role_partitions(manifest, controller, assumed=assumed))
    if refused:
        return replace(result, spec=None, problems=(*result.problems, *refused))
    if result.spec is None:
        return result
    warnings = (*result.warnings, *_warn_partition_restarts(manifest, controller, assumed=assumed))
    return replace(result, spec=replace(result.spec, warnings=warnings), warnings=warnings)


def check_route_support(policy: Policy, controller: KthenaBehavior, *, assumed: bool) -> Iterator[Problem]:
    """Reject a route if this Kthena cannot keep one stable group running until the traffic has moved."""
    if policy.gateway is None or controller.ordinals_stay:
        return
    message = (
        "a route needs a partition to keep one group of stable serving, but under Kthena "
        f"{controller.version} a partition restarts groups. Write strategy: Parallel, "
        f"or leave the route out. {kthena_version_hint(controller, assumed=assumed)}"
    )
    yield problem("route" if policy.gateway.replaces else "gateway", "POLICY_INVALID", message)


def _check_role_partitions(
    manifest: ServingManifest, controller: KthenaBehavior, *, assumed: bool
) -> Iterator[Problem]:
    if controller.role_partitions or not manifest.by_role:
        return
    for path, role in manifest.roles():
        if role.get("partition") is not None:
            message = (
                f"Kthena {controller.version} has no roles[].partition. Server-side apply refuses it; if it "
                "is dropped instead, all instances of the role restart. Remove it. "
                f"{kthena_version_hint(controller, assumed=assumed)}"
            )
            yield problem(f"{path}.partition", "STRATEGY", message)


def _warn_partition_restarts(
    manifest: ServingManifest, controller: KthenaBehavior, *, assumed: bool
) -> Iterator[Problem]:
    partition = at(manifest.strategy, "rollingUpdateConfiguration", "partition")
    if controller.ordinals_stay or manifest.by_role or partition is None:
        return
    floor = resolve_floors(controls_of(manifest.value)).get(WHOLE, 0)
    if floor:
        message = (
            f"Kthena {controller.version} gives replaced groups new, higher ordinals. After a rollout it "
            f"re-creates the ordinals below {floor} and deletes other groups, so this partition restarts "
            f"groups (observed: 4 of 4). {kthena_version_hint(controller, assumed=assumed)}"
        )
        yield problem(f"{ROLLING_CONFIG_PATH}.partition", "PARTITION_RESTARTS", message)


def check_coordinated_route(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Reject a route under role coordination, where no partition can keep stable serving."""
    if policy.gateway is not None and coordination_in(spec.controls) is not None:
        message = (
            "a route needs partitions to keep stable serving, but under roleCoordination a revision rolls "
            "out in one step. Write strategy: Parallel, or leave the route out"
        )
        yield problem("route" if policy.gateway.replaces else "gateway", "POLICY_INVALID", message)


def add_version_warnings(
    result: CheckResult, document: Object, controller: KthenaBehavior, *, owns_entry_address: bool
) -> CheckResult:
    """Add warnings to `result` for settings that this Kthena version accepts but does not act on."""
    if result.spec is None:
        return result
    manifest = ServingManifest(document)
    found = (
        *warn_of_plugins(manifest, controller),
        *_warn_of_ignored(manifest, result.spec, controller),
        *(warn_overwritten_env(manifest, (ENTRY_ADDRESS,)) if owns_entry_address else ()),
    )
    warnings = (*result.warnings, *drop_already_reported(found, result.warnings))
    return replace(result, spec=replace(result.spec, warnings=warnings), warnings=warnings)


def _warn_of_ignored(manifest: ServingManifest, spec: Spec, controller: KthenaBehavior) -> Iterator[Problem]:
    for path, remedy in misplaced_settings(manifest):
        yield problem(path, "NO_EFFECT", f"Kthena ignores it: {remedy}")
    if not asks_for_in_place(spec.controls):
        if manifest.strategy.get(_DEADLINE) is not None:
            message = (
                "it limits only updates in place; write updateMethod: InPlace, or use `timeouts.progress` in "
                "the policy"
            )
            yield problem(f"spec.rolloutStrategy.{_DEADLINE}", "NO_EFFECT", message)
        return
    reasons = (why_always_recreated(spec, controller, role) for _, role in manifest.roles())
    if why := "; ".join(dict.fromkeys(filter(None, reasons))):
        message = f"pods are re-created even for a new image: {why}"
        yield problem("spec.rolloutStrategy.updateMethod", "NOT_IN_PLACE", message)


_HISTORY, _SURGE, _ROLE_LIMIT = "revisionHistoryLimit", "maxSurge", "roles[].maxUnavailable"
_DEADLINE = "progressDeadlineSeconds"
_WORKLOAD_REF, _USER_ANNOTATIONS = "workloadRef", "podCertificate.userAnnotations"
_STRATEGY_FIELDS = ("updateMethod", _DEADLINE, "evictionStrategy", "roleCoordination")
_VERSIONS_WITH_FIELD: Mapping[str, Sequence[Kthena]] = {
    _ROLE_LIMIT: [version for version, controller in CONTROLLERS.items() if controller.role_limits],
    **dict.fromkeys((*_STRATEGY_FIELDS, _SURGE, _HISTORY, _WORKLOAD_REF, _USER_ANNOTATIONS), (Kthena.V1_1,)),
}


def check_versioned_fields(
    result: CheckResult,
    document: Object,
    controller: KthenaBehavior,
    known_fields: Collection[str],
    upstream: UpstreamRules = DEFAULT_RULES,
) -> CheckResult:
    """Add an error to `result` for each field that is neither in this Kthena's CRD nor in `known_fields`.

    The exception is a role's `maxUnavailable: 1`, the default of newer versions. If the CRD lacks that field,
    it is dropped with a warning. The rules that only one version's webhook has are checked here too.
    """
    manifest = ServingManifest(document)
    unknown = _unsupported_field_errors(manifest, controller.version)
    errors = (
        *(error for error in unknown if strip_indices(error.path) not in known_fields),
        *drop_already_reported(check_strategy_options(manifest), result.problems),
        *_check_unused_role_limits(manifest),
    )
    result = upstream.for_version(controller.version).amend(result, errors)
    return result if controller.role_limits else _drop_role_limits(result, manifest, controller)


@webhook_rule({Kthena.V1_0})
def _check_unused_role_limits(manifest: ServingManifest) -> Iterator[Problem]:
    """Reject a role's maxUnavailable when groups roll as a whole. A value of 1 is never published."""
    for path, role in manifest.roles():
        if not manifest.by_role and role.get("maxUnavailable") not in (None, DEFAULT_MAX_UNAVAILABLE):
            yield problem(f"{path}.maxUnavailable", "STRATEGY", ONLY_BY_ROLE)


def find_dropped_fields(document: Object, controller: KthenaBehavior) -> tuple[str, ...]:
    """Return the fields that the installed CRD may lack, because they are not published."""
    limits = (role.get("maxUnavailable") for _, role in ServingManifest(document).roles())
    is_dropped = not controller.role_limits and all(
        limit in (None, DEFAULT_MAX_UNAVAILABLE) for limit in limits
    )
    return ("spec.template.roles.maxUnavailable",) if is_dropped else ()


def _drop_role_limits(
    result: CheckResult, manifest: ServingManifest, controller: KthenaBehavior
) -> CheckResult:
    """Accept a role's `maxUnavailable: 1`, which exports of newer versions carry, with a warning."""
    paths = [path for path, role in manifest.roles() if role.get("maxUnavailable") == DEFAULT_MAX_UNAVAILABLE]
    if result.spec is None or not manifest.by_role or not paths:
        return result
    message = (
        f"the CRD of Kthena {controller.version} has no {_ROLE_LIMIT}, so it is not published: all instances "
        "of the role restart together, one group at a time. Remove it, or set your Kthena version"
    )
    warnings = (
        *result.warnings,
        *(problem(f"{path}.maxUnavailable", "UNKNOWN_FIELD", message) for path in paths),
    )
    spec = replace(result.spec, controls=without_defaults(result.spec.controls), warnings=warnings)
    return replace(result, spec=spec, warnings=warnings)


def _unsupported_field_errors(manifest: ServingManifest, version: Kthena) -> Iterator[Problem]:
    for path, field in _versioned_fields_in_use(manifest):
        if version not in _VERSIONS_WITH_FIELD[field]:
            options = " or ".join(f"--kthena {supported}" for supported in _VERSIONS_WITH_FIELD[field])
            message = (
                f"the CRD of Kthena {version.value} has no {field}, so server-side apply refuses the whole "
                f"object. Remove it, or set your Kthena version ({options})"
            )
            yield schema_problem(path, "UNKNOWN_FIELD", message)


def _versioned_fields_in_use(manifest: ServingManifest) -> Iterator[tuple[str, str]]:
    """Yield the path and name of each version-dependent field that the manifest sets."""
    if manifest.spec.get(_HISTORY) is not None:
        yield f"spec.{_HISTORY}", _HISTORY
    for field in _STRATEGY_FIELDS:
        if manifest.strategy.get(field) is not None:
            yield f"spec.rolloutStrategy.{field}", field
    if at(manifest.strategy, "rollingUpdateConfiguration", _SURGE) is not None:
        yield f"spec.rolloutStrategy.rollingUpdateConfiguration.{_SURGE}", _SURGE
    for path, role in manifest.roles():
        if role.get("maxUnavailable") not in (None, DEFAULT_MAX_UNAVAILABLE):
            yield f"{path}.maxUnavailable", _ROLE_LIMIT
        if role.get(_SURGE) is not None:
            yield f"{path}.{_SURGE}", _SURGE
    yield from _versioned_pod_fields(manifest)


def _versioned_pod_fields(manifest: ServingManifest) -> Iterator[tuple[str, str]]:
    for template in manifest.templates():
        if template.spec.get(_WORKLOAD_REF) is not None:
            yield f"{template.path}.spec.{_WORKLOAD_REF}", _WORKLOAD_REF
        for index, volume in enumerate(sequence(template.spec.get("volumes"))):
            for position, source in enumerate(sequence(at(volume, "projected", "sources"))):
                if at(source, *_USER_ANNOTATIONS.split(".")) is not None:
                    path = f"{template.path}.spec.volumes[{index}].projected.sources[{position}]"
                    yield f"{path}.{_USER_ANNOTATIONS}", _USER_ANNOTATIONS
