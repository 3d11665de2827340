"""Find the objects that name a Deployment, and that stop working when a Parallel rollout renames it."""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, at, mapping, sequence
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.autoscalers.targets import API_VERSIONS as AUTOSCALERS
from gitops_rollout.kinds.deployment.manifest import KIND
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.passthrough.stale_selectors import GRAPH_RENAMED
from gitops_rollout.source.parsed_source import Source

_IN_TEXT = r"""(?<![\w.-])deploy(?:ments?)?(?:\.apps)?(?:/|\s+|=~?\\?["']){}(?![\w.-])"""
"""As in kubectl's arguments, an API path, or a label matcher of kube-state-metrics."""


def warn_of_named_deployment(source: Source, key: WorkloadKey) -> Iterator[Problem]:
    """Yield a warning for each such object. Autoscalers are left out, because they follow the rename."""
    if key.kind != KIND:
        return
    pattern = re.compile(_IN_TEXT.format(re.escape(key.name)))
    for found in source.passthrough.mentioning_deployments:
        raw = source.passthrough.raw(found)
        may_refer = key.name.encode() in raw and (
            found.namespace == key.namespace or key.namespace.encode() in raw
        )
        if not may_refer or found.kind in AUTOSCALERS:
            continue
        if _names(source.passthrough[found].value, key, found.namespace, pattern):
            message = (
                f"{workload_ref(key)}: {found.kind}/{found.name} names this Deployment, but Parallel gives "
                "each revision another name. Select it by labels, or write strategy: Recreate, which keeps "
                "the name but has downtime"
            )
            yield Problem(file=source.passthrough.file(found), code=GRAPH_RENAMED, message=message)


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
