"""Find the objects that name a workload, and that stop working when a Parallel rollout renames it."""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.autoscalers.targets import _FOLLOWING_KINDS
from gitops_rollout.kinds.deployment.manifest import KIND
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.passthrough.stale_selectors import GRAPH_RENAMED
from gitops_rollout.source.parsed_source import ObjectKey, Source

_IN_TEXT = r"""(?<![\w.-])deploy(?:ments?)?(?:\.apps)?(?:/|\s+|=~?\\?["']){}(?![\w.-])"""
"""As in kubectl's arguments, an API path, or a label matcher of kube-state-metrics."""


def warn_of_named_deployment(source: Source, key: WorkloadKey) -> Iterator[Problem]:
    """Yield a warning for each such object. Autoscalers are left out, because they follow the rename."""
    if key.kind != KIND:
        return
    pattern = re.compile(_IN_TEXT.format(re.escape(key.name)))
    targeting = _find_targeting(source, key)
    for found in _list_referrers(source, key):
        if found not in targeting and _names(source.passthrough[found].value, key, found.namespace, pattern):
            message = (
                f"{workload_ref(key)}: {found.kind}/{found.name} names this Deployment, but Parallel gives "
                "each revision another name. Select it by labels, or write strategy: Recreate, which keeps "
                "the name but has downtime"
            )
            yield Problem(file=source.passthrough.file(found), code=GRAPH_RENAMED, message=message)


def _find_targeting(source: Source, key: WorkloadKey) -> dict[ObjectKey, Problem]:
    """Return the objects that have a workload as their target and cannot follow it. They hold its rename."""
    remedy = "Remove it, or write strategy: Recreate, which has downtime" if key.kind == KIND else "Remove it"
    return {
        found: Problem(
            file=source.passthrough.file(found),
            code=GRAPH_RENAMED,
            message=f"{workload_ref(key)}: {found.kind}/{found.name} targets it by its name, which Parallel "
            f"changes, so its first rollout is held. {remedy}",
        )
        for found in _list_referrers(source, key)
        if _targets(source.passthrough[found].value.get("spec"), key, found.namespace)
    }


def _list_referrers(source: Source, key: WorkloadKey) -> Iterator[ObjectKey]:
    for found in source.passthrough.mentioning_deployments:
        raw = source.passthrough.raw(found)
        is_near = found.namespace == key.namespace or key.namespace.encode() in raw
        if is_near and key.name.encode() in raw and found.kind not in _FOLLOWING_KINDS:
            yield found


def _targets(value: Json, key: WorkloadKey, namespace: str) -> bool:
    for field, member in mapping(value).items():
        references = (
            sequence(member) or [member] if field.lower().endswith(("targetref", "targetrefs")) else []
        )
        for reference in references:
            place = text(at(reference, "namespace")) or namespace
            kind = text(at(reference, "kind")) or key.kind
            if WorkloadKey(place, kind, text(at(reference, "name"))) == key:
                return True
    return any(_targets(member, key, namespace) for member in (*sequence(value), *mapping(value).values()))


def _names(value: Json, key: WorkloadKey, namespace: str, pattern: re.Pattern[str]) -> bool:
    if isinstance(value, str):
        return pattern.search(value) is not None
    if isinstance(value, list):
        words = " ".join(member for member in value if isinstance(member, str))
        return any(_names(member, key, namespace, pattern) for member in (words, *value))
    if (at(value, "kind"), at(value, "name")) == (KIND, key.name):
        return (at(value, "namespace") or namespace) == key.namespace
    if key.name in sequence(at(value, "resourceNames")):
        resources = sequence(at(value, "resources"))
        return namespace in ("", key.namespace) and any(
            str(resource).startswith("deployments") for resource in resources
        )
    members = (member for field, member in mapping(value).items() if field != "metadata")
    return any(_names(member, key, namespace, pattern) for member in members)
