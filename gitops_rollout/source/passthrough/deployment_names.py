"""Find the objects that name a workload, and that stop working when a Parallel rollout renames it."""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.stale_selectors import GRAPH_RENAMED
from gitops_rollout.workloads.autoscalers.targets import FOLLOWING_KINDS
from gitops_rollout.workloads.deployment.manifest import KIND
from gitops_rollout.workloads.registry import kind_named, workload_ref

_IN_TEXT = r"""(?<![\w.-])deploy(?:ments?)?(?:\.apps)?(?:/|\s+|=~?\\?["']){}(?![\w.-])"""
"""As in kubectl's arguments, an API path, or a label matcher of kube-state-metrics."""
_TYPE_FIELDS = ("kind", "resource", "type")


def warn_of_named_deployment(source: Source, key: WorkloadKey) -> Iterator[Problem]:
    """Yield a warning for each such object. Autoscalers are left out, because they follow the rename."""
    if key.kind != KIND:
        return
    pattern = re.compile(_IN_TEXT.format(re.escape(key.name)), re.IGNORECASE)
    targeting = find_targeting(source, key)
    for found in _list_referrers(source, key):
        if found not in targeting and _names(source.passthrough[found].value, key, found.namespace, pattern):
            message = (
                f"{workload_ref(key)}: {found.kind}/{found.name} names this Deployment, but Parallel gives "
                "each revision another name. Select it by labels, or write strategy: Recreate, which keeps "
                "the name but has downtime"
            )
            yield Problem(file=source.passthrough.file(found), code=GRAPH_RENAMED, message=message)


def find_targeting(source: Source, key: WorkloadKey) -> dict[ObjectKey, Problem]:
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
        if is_near and key.name.encode() in raw and found.kind not in FOLLOWING_KINDS:
            yield found


def _targets(value: Json, key: WorkloadKey, namespace: str) -> bool:
    for field, member in mapping(value).items():
        is_reference = field.lower().endswith(("targetref", "targetrefs"))
        for reference in (sequence(member) or [member]) if "target" in field.lower() else ():
            if _refers_to(reference, key, namespace, needs_type=not is_reference):
                return True
    return any(_targets(member, key, namespace) for member in (*sequence(value), *mapping(value).values()))


def _refers_to(reference: Json, key: WorkloadKey, namespace: str, *, needs_type: bool = True) -> bool:
    """Read a mapping with a name, or a string such as `deployment/chat`."""
    if isinstance(reference, str):
        spelling, _, name = reference.rpartition("/")
        reference = {"kind": spelling, "name": name}
    if at(reference, "name") != key.name or (text(at(reference, "namespace")) or namespace) != key.namespace:
        return False
    spellings = [
        text(value) for field, value in mapping(reference).items() if field.lower().endswith(_TYPE_FIELDS)
    ]
    return any(_spells(spelling, key.kind) for spelling in spellings) or not (needs_type or any(spellings))


def _spells(spelling: str, kind: str) -> bool:
    """Accept any case, the plural and the short name, also beside a group or version: `deployments.apps`."""
    words = re.split(r"[./:\s]", spelling.lower())
    found = (kind_named(word) or kind_named(word.removesuffix("s")) for word in words)
    return any(each is not None and each.kind == kind for each in found)


def _names(value: Json, key: WorkloadKey, namespace: str, pattern: re.Pattern[str]) -> bool:
    if isinstance(value, str):
        return pattern.search(value) is not None
    if isinstance(value, list):
        words = " ".join(member for member in value if isinstance(member, str))
        return any(_names(member, key, namespace, pattern) for member in (words, *value))
    if _refers_to(value, key, namespace):
        return True
    if namespace == key.namespace and key.name in (at(value, "deployment"), at(value, "deploymentName")):
        return True
    if key.name in sequence(at(value, "resourceNames")):
        resources = sequence(at(value, "resources"))
        return namespace in ("", key.namespace) and any(
            str(resource).startswith("deployments") for resource in resources
        )
    members = (member for field, member in mapping(value).items() if field != "metadata")
    return any(_names(member, key, namespace, pattern) for member in members)
