"""The rules on replica counts by which the controllers' webhooks refuse an object.

These are the rules that a valid source can break once a rollout scales it. They are written independently of
the rendering code, which they check.
"""

from collections.abc import Iterator

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.values import read_count


def model_serving_refusals(manifest: Object, version: Kthena) -> Iterator[str]:
    """Yield the errors of Kthena's webhook. Limits are not checked against an autoscaler's count."""
    spec, strategy = mapping(manifest.get("spec")), at(manifest, "spec", "rolloutStrategy")
    roles = {text(at(role, "name")): mapping(role) for role in sequence(at(spec, "template", "roles"))}
    counts = {name: read_count(role.get("replicas"), 1) for name, role in roles.items()}
    if at(strategy, "type") == "RoleRollingUpdate":
        for name, role in roles.items():
            errors = _limit_errors(role, counts[name], version, is_role=True)
            yield from (f"spec.template.roles[{name}]: {error}" for error in errors)
    if isinstance(groups := spec.get("replicas"), int):
        errors = _limit_errors(mapping(at(strategy, "rollingUpdateConfiguration")), groups, version)
        yield from (f"spec.rolloutStrategy.rollingUpdateConfiguration: {error}" for error in errors)
        if _scale(at(strategy, "evictionStrategy", "minAvailable"), groups, 0) > groups:
            yield "spec.rolloutStrategy.evictionStrategy.minAvailable: cannot exceed replicas"
    for name, budget in mapping(at(strategy, "evictionStrategy", "roleMinAvailable")).items():
        if name not in counts or _scale(budget, counts[name], 0) > counts[name]:
            yield f"evictionStrategy.roleMinAvailable[{name}]: the role is missing or too small"
    for name, minimum in mapping(at(spec, "template", "gangPolicy", "minRoleReplicas")).items():
        if read_count(minimum, 0) > counts.get(name, -1):
            yield f"spec.template.gangPolicy.minRoleReplicas[{name}]: the role is missing or too small"


def _limit_errors(limits: Object, count: int, version: Kthena, *, is_role: bool = False) -> Iterator[str]:
    has_surge = version is Kthena.V1_1
    if limits.get("maxUnavailable") is None or (has_surge and not count):
        return
    unavailable = _scale(limits["maxUnavailable"], count, 1)
    if not unavailable and not (has_surge and limits.get("maxSurge") not in (None, 0, "0%")):
        yield "maxUnavailable cannot be 0"
    if unavailable > count and (is_role or version is Kthena.V1_1):
        yield f"maxUnavailable cannot be greater than replicas ({count})"


def _scale(value: Json, count: int, default: int) -> int:
    return (
        int(value.removesuffix("%")) * count // 100 if isinstance(value, str) else read_count(value, default)
    )


def graph_refusals(manifest: Object) -> Iterator[str]:
    """Yield the errors of Dynamo's CRD and webhook, for a graph of either API version."""
    listed = {text(at(entry, "name")): entry for entry in sequence(at(manifest, "spec", "components"))}
    for name, entry in {**listed, **mapping(at(manifest, "spec", "services"))}.items():
        replicas = read_count(at(entry, "replicas"), 1)
        if 0 < replicas < read_count(at(entry, "minAvailable"), 1):
            yield f"{name}: minAvailable must be less than or equal to replicas unless replicas is 0"
        if "epp" in (at(entry, "type"), at(entry, "componentType")) and replicas != 1:
            yield f"{name}: EPP component must have exactly 1 replica"
