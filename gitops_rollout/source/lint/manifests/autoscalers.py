"""Warn about autoscalers whose target's replica count is published, so that every sync resets it."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from gitops_rollout.api.policy.policy import Proof, ReplicasFrom
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.registry import workload_ref

_RESET = (
    "it scales {}, whose replica count comes from the source: each sync sets the count back and removes the "
    "added pods. Write replicasFrom: Cluster in the workload's policy"
)
_ROLES_RESET = (
    "it scales roles of {}, whose replica counts always come from the source: each sync sets them back. "
    "Scale whole groups instead, with replicasFrom: Cluster in the workload's policy"
)


def add_autoscaler_warnings(
    source: Source, objects: Iterable[SourceItem], default_policy: str | None
) -> Source:
    """Add a warning for each target of an autoscaler that a sync would scale back."""
    warnings = [
        warning for item in objects if item.scale_targets for warning in _check(item, source, default_policy)
    ]
    return replace(source, warnings=tuple(sorted({*source.warnings, *warnings}))) if warnings else source


def _check(item: SourceItem, source: Source, default_policy: str | None) -> Iterator[Problem]:
    for target in item.scale_targets:
        key = WorkloadKey(target.namespace, target.kind, target.name)
        if key in source.specs and (target.scales_roles or _publishes_count(source, key, default_policy)):
            message = (_ROLES_RESET if target.scales_roles else _RESET).format(workload_ref(key))
            yield Problem(item.file, item.document, target.path, "AUTOSCALER_CONFLICT", message)


def _publishes_count(source: Source, key: WorkloadKey, default_policy: str | None) -> bool:
    """Return whether the count stays published: the policy says so, or no cluster shows its new owner."""
    written = source.written_fields(key, default_policy)
    if source.find_suspects(key, default_policy) or "replicas_from" in written:
        return written.get("replicas_from") is ReplicasFrom.SOURCE
    is_blind = not source.allows_cluster_proof or written.get("proof") is Proof.MANUAL
    return is_blind and bool(source.kinds[key.kind].written_counts(source.specs[key].controls))
