"""Explain why a ResourceQuota keeps a pod from being created.

A Deployment reports the refusal in a condition. Kthena only logs it, so its pod templates are compared with
the quotas themselves.
"""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.quantity import quantity_to_nano
from gitops_rollout.workloads.observation.pod_labels import PodLabels

_SCOPES_OF_SERVERS = ("NotTerminating", "NotBestEffort")


def reported_refusal(deployment: Object) -> str:
    """Return the API server's words if a quota has refused a Deployment's pod, or ""."""
    for condition in sequence(at(deployment, "status", "conditions")):
        message = text(at(condition, "message"))
        has_failed = at(condition, "type") == "ReplicaFailure" and at(condition, "status") == "True"
        if has_failed and "exceeded quota" in message:
            return message
    return ""


def predicted_refusal(quota: Object, template: Object) -> str:
    """Describe the limit that one more pod would exceed, or return ""."""
    if not is_in_scope(quota, template):
        return ""
    usage = _usage(template)
    for resource, hard in sorted(mapping(at(quota, "status", "hard")).items()):
        used = at(quota, "status", "used", resource) or "0"
        needed = usage[resource] or usage[f"requests.{resource}"]
        if needed and _amount(used) + needed > _amount(hard):
            name = at(quota, "metadata", "name")
            return f"exceeded quota: {name}, used: {resource}={used}, limited: {resource}={hard}"
    return ""


def limit_exceeded_by(quota: Object, stopped: Sequence[Object], started: Sequence[Object]) -> str:
    """Name the limit that the started pods would exceed once the others have stopped, or return ""."""
    freed, needed = (
        sum((_usage(pod) for pod in pods if is_in_scope(quota, pod)), Counter[str]())
        for pods in (stopped, started)
    )
    for resource, hard in sorted(mapping(at(quota, "status", "hard")).items()):
        name = resource if resource in needed else f"requests.{resource}"
        used = at(quota, "status", "used", resource) or "0"
        if needed[name] and _amount(used) - freed[name] + needed[name] > _amount(hard):
            return f"{resource}={hard}"
    return ""


def is_in_scope(quota: Object, template: Object) -> bool:
    """Return whether a quota counts the pods of a template."""
    scopes: Object = dict.fromkeys(_SCOPES_OF_SERVERS, "")
    if priority := at(template, "spec", "priorityClassName"):
        scopes["PriorityClass"] = priority
    rules: list[Json] = [
        {"key": name, "operator": "Exists"} for name in sequence(at(quota, "spec", "scopes"))
    ]
    for rule in map(mapping, sequence(at(quota, "spec", "scopeSelector", "matchExpressions"))):
        rules.append({**rule, "key": rule.get("scopeName")})
    return PodLabels(scopes).may_match({"matchExpressions": rules})


def _usage(template: Object) -> Counter[str]:
    """Return the least that a pod is charged, by a quota's resource names."""
    usage = Counter(dict.fromkeys(("pods", "count/pods"), _amount(1)))
    for container in sequence(at(template, "spec", "containers")):
        limits = mapping(at(container, "resources", "limits"))
        for name, quantity in (limits | mapping(at(container, "resources", "requests"))).items():
            usage[f"requests.{name}"] += _amount(quantity)
            if "/" not in name:  # quotas ignore the limits of extended resources
                usage[f"limits.{name}"] += _amount(limits.get(name, 0))
    return usage


def _amount(quantity: Json) -> int:
    with suppress(ValueError):  # validation reports it
        return quantity_to_nano(str(quantity))
    return 0
