"""Fit the limits of a ModelServing to the counts that it is published with.

A user writes limits for the full size, but a rollout also publishes smaller objects, down to none. Kthena's
webhook checks every limit against the object's own counts: `maxUnavailable: 25%` of one group is 0, which it
refuses. Only values that it would refuse are changed, and none of them shapes a pod.
"""

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_down
from gitops_rollout.workloads.modelserving.schema import (
    BOOTSTRAP,
    DEFAULT_MAX_UNAVAILABLE,
    DEFAULT_REPLICAS,
    ROLE_BUDGETS,
    ROLE_ROLLING_UPDATE,
    TEMPLATE_FIELDS,
)
from gitops_rollout.workloads.values import read_count, with_field, without


def fit_limits(manifest: Object, *, caps_unavailable: bool = False) -> Object:
    """Return the object with limits that the webhook accepts.

    `caps_unavailable` is for a webhook that refuses a `maxUnavailable` above the number of groups.
    """
    spec = dict(mapping(manifest.get("spec")))
    roles = [mapping(role) for role in sequence(at(spec, "template", "roles"))]
    counts = {text(role.get("name")): read_count(role.get("replicas"), DEFAULT_REPLICAS) for role in roles}
    if roles:
        by_role = at(spec, "rolloutStrategy", "type") == ROLE_ROLLING_UPDATE
        template = _fit_gang_policy(mapping(spec["template"]), counts)
        spec["template"] = {**template, "roles": [_fit_role(role) if by_role else role for role in roles]}
    if bootstrap := mapping(spec.get(BOOTSTRAP)):
        spec = with_field(spec, BOOTSTRAP, _fit_bootstrap(bootstrap, roles))
    if strategy := mapping(spec.get("rolloutStrategy")):
        strategy = _fit_role_budgets(strategy, counts)
        # Without `replicas`, the count is the default that the source was validated with, or an autoscaler's.
        groups = spec.get("replicas")
        if isinstance(groups, int):
            strategy = _fit_group_limits(strategy, groups, cap=caps_unavailable)
        spec = with_field(spec, "rolloutStrategy", strategy or None)
    return {**manifest, "spec": spec}


def find_count_dependent_limits(strategy: Object, *, caps_unavailable: bool) -> list[str]:
    """Return the limits of a rollout strategy that the webhook refuses for a single group."""
    fitted = _fit_group_limits(strategy, 1, cap=caps_unavailable)
    return [
        f"{field}: {written}"
        for section, field in (
            ("rollingUpdateConfiguration", "maxUnavailable"),
            ("evictionStrategy", "minAvailable"),
        )
        if (written := at(strategy, section, field)) != at(fitted, section, field)
    ]


def _fit_group_limits(strategy: Object, groups: int, *, cap: bool) -> Object:
    fitted = dict(strategy)
    if rolling := mapping(strategy.get("rollingUpdateConfiguration")):
        fitted["rollingUpdateConfiguration"] = _fit_unavailable(rolling, groups, cap=cap)
    if eviction := mapping(strategy.get("evictionStrategy")):
        fitted["evictionStrategy"] = _cap(eviction, "minAvailable", groups)
    return fitted


def _fit_role_budgets(strategy: Object, counts: Thresholds) -> Object:
    """Cap the eviction budgets of roles, and drop those of roles that only another revision has."""
    eviction = mapping(strategy.get("evictionStrategy"))
    field = next((field for field in ROLE_BUDGETS if eviction.get(field)), "")
    budgets = mapping(eviction.get(field))
    fitted: Object = {name: _cap(budgets, name, counts[name])[name] for name in budgets if name in counts}
    if not fitted and eviction.get("protectionLevel") == "Role":
        return without(strategy, ("evictionStrategy",))  # this level needs at least one budget
    return {**strategy, "evictionStrategy": {**eviction, field: fitted}} if budgets else strategy


def _fit_bootstrap(bootstrap: Object, roles: list[Object]) -> Json:
    """Drop the roles that only another revision has, or whose engine container has another name here."""
    engines = sequence(at(bootstrap, "modelExpress", "engineContainers"))

    def has_engine(template: Json) -> bool:
        return any(
            at(container, "name") in engines for container in sequence(at(template, "spec", "containers"))
        )

    names = [
        role.get("name")
        for role in roles
        if not engines or all(has_engine(role[field]) for field in TEMPLATE_FIELDS if role.get(field))
    ]
    listed = sequence(bootstrap.get("roles"))
    kept = [entry for entry in listed if (at(entry, "name") or entry) in names]
    if len(kept) == len(listed):
        return bootstrap
    return {**bootstrap, "roles": kept} if kept else None


def _fit_gang_policy(template: Object, counts: Thresholds) -> Object:
    """Drop the gang minimums of roles that only another revision has.

    The minimums are immutable once set. While a role's scale-up is deferred, they therefore all wait for it.
    """
    gang = mapping(template.get("gangPolicy"))
    if "minRoleReplicas" not in gang:
        return template
    minimums = {name: count for name, count in mapping(gang["minRoleReplicas"]).items() if name in counts}
    fits = all(read_count(count, 0) <= counts[name] for name, count in minimums.items())
    fitted = {**gang, "minRoleReplicas": minimums} if fits else without(gang, ("minRoleReplicas",))
    return {**template, "gangPolicy": fitted}


def _fit_role(role: Object) -> Json:
    replicas = read_count(role.get("replicas"), DEFAULT_REPLICAS)
    if not replicas and not role.get("maxSurge"):
        return without(role, ("maxUnavailable",))  # no value is both above 0 and within the replicas
    return _fit_unavailable(role, replicas, cap=True)


def _fit_unavailable(limits: Object, count: int, *, cap: bool) -> Object:
    """Raise a `maxUnavailable` that rounds down to 0 without a surge; with `cap`, lower one above `count`."""
    written = limits.get("maxUnavailable")
    if written is not None and not resolve_down(written, count) and not limits.get("maxSurge"):
        return {**limits, "maxUnavailable": DEFAULT_MAX_UNAVAILABLE}
    return _cap(limits, "maxUnavailable", count) if cap and count else limits


def _cap(limits: Object, field: str, count: int) -> Object:
    value = limits.get(field)
    return {**limits, field: count} if isinstance(value, int) and value > count else limits
