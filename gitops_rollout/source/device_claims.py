"""Count the accelerators of ResourceClaims and their templates, and attach the counts to the specs."""

from collections.abc import Mapping
from dataclasses import replace

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.documents.single_document import load_single_or_none
from gitops_rollout.kinds.accelerators import CLAIM_FIELDS, count_claimed_devices
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.parsed_source import LoadContent, ObjectKey


def add_device_claims(
    specs: Mapping[WorkloadKey, SourceItem],
    objects: Mapping[ObjectKey, SourceItem],
    load_content: LoadContent,
) -> Mapping[WorkloadKey, SourceItem]:
    """Add all claims of its namespace to each spec, because its older revisions may use other ones."""
    by_namespace: dict[str, dict[tuple[str, str], int]] = {}
    for key, item in objects.items():
        if key.group == "resource.k8s.io" and key.kind in CLAIM_FIELDS:
            count = count_claimed_devices(load_single_or_none(load_content(item)))
            by_namespace.setdefault(key.namespace, {})[key.kind, key.name] = count
    if not by_namespace:
        return specs
    return {key: replace(item, claims=by_namespace.get(key.namespace)) for key, item in specs.items()}
