"""Summarise the references and pod labels of a workload, for the search in `Dependencies`.

That search decides which ConfigMaps, Services and other objects must outlive their removal from the source.
The summary is small, so it can cover all workloads without keeping their revisions in memory.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.references import Ref, called_services, read_links, ref
from gitops_rollout.workloads.changes.references import find_references
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.registry import exposure_of
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.config_maps import PlainNames

Names = frozenset[tuple[str, str]]
"""Objects as a pod spec refers to them: (kind, name)."""


@dataclass(frozen=True, slots=True)
class WorkloadNeeds:
    """The references and pods of every revision of a workload that runs or can be rolled back to."""

    references_by_revision: Mapping[str, Names]
    """The objects that each revision refers to, by revision id."""
    target_revision: str | None
    """The revision that is being rolled out, or back to; None if there is none or its text is unknown."""
    pods: tuple[PodLabels, ...] = ()
    addresses: frozenset[Ref] = frozenset()
    """The workload's objects, and the Services and pools that its controller generates."""
    uses: frozenset[Ref] = frozenset()
    """Services that the pods call, and a generated route's Gateways, endpoint pickers and other targets."""
    keep_on_delete: bool = False
    """Its policy keeps the workload when its spec is removed, so no deletion gate will open."""
    is_being_deleted: bool = False
    """Its deletion gates have begun."""
    plain_names: PlainNames = field(default_factory=dict)
    """The ConfigMaps that any recorded revision uses under their plain names."""
    route: Gateway | None = None
    """The published route."""


def summarize_needs(
    key: WorkloadKey,
    revisions: Mapping[str, tuple[Object, Injection]],
    route: Gateway | None,
    object_names: Iterable[str] = (),
) -> WorkloadNeeds:
    """Summarise a workload from its revisions, given by id as (spec fields, injected labels).

    `object_names` are the names of its objects besides the workload's own.
    """
    namespace, keys = key.namespace, [replace(key, name=name) for name in sorted({key.name, *object_names})]
    exposures = [
        exposure_of(text, object_key, labels) for text, labels in revisions.values() for object_key in keys
    ]
    references = {revision: frozenset(find_references(text)) for revision, (text, _) in revisions.items()}
    addresses = {ref(kind, namespace, name) for exposure in exposures for kind, name in exposure.generated}
    addresses.update(ref(key.kind, namespace, object_key.name) for object_key in keys)
    uses = {ref(kind, namespace, name) for exposure in exposures for kind, name in exposure.attached}
    uses.update(service for text, _ in revisions.values() for service in called_services(text, namespace))
    if not any(kind == "ServiceAccount" for names in references.values() for kind, _ in names):
        uses.add(ref("ServiceAccount", namespace, "default"))
    if route is not None:
        links = read_links(ObjectKey(namespace, "", route.route_kind, route.name), route.to_json())
        uses |= links.uses | {ref("Service", namespace, name) for name in route.services}
        if route.model_routing is not None:
            uses |= links.backends - {ref("ModelServer", namespace, route.model_routing.server_name)}
        if route.picker is not None and route.picker.template is None:
            names = (route.picker.name.replace("{revision}", revision) for revision in revisions)
            uses.update(ref("Service", namespace, name) for name in names)
    pods = tuple(labels for exposure in exposures for labels in exposure.pods)
    return WorkloadNeeds(references, None, pods, frozenset(addresses), frozenset(uses), route=route)
