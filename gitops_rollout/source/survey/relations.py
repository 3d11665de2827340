"""Follow the references of a pipeline's workloads, to tell their folders from those of other applications."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.workload import Spec
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.dependencies import Dependencies
from gitops_rollout.source.passthrough.references import Ref
from gitops_rollout.source.passthrough.workload_needs import summarize_needs
from gitops_rollout.workloads.autoscalers.targets import ADAPTER, scale_target_name
from gitops_rollout.workloads.registry import kind_named
from gitops_rollout.workloads.revisions.record import NO_INJECTION


@dataclass(frozen=True, slots=True)
class Contents:
    """The valid documents of one folder."""

    specs: tuple[Spec, ...] = ()
    objects: Mapping[ObjectKey, Object] = field(default_factory=dict)
    policies: tuple[SourceItem, ...] = ()
    """Its RolloutPolicies, RevisionRollouts and Freezes."""


@dataclass(frozen=True, slots=True)
class Relations:
    """How folders relate to some workloads."""

    evidence: Mapping[str, str]
    """For each folder that the workloads need: one reason."""
    foreign: Mapping[str, Sequence[ObjectKey]]
    """For each folder: the objects that seem to belong to another application."""


def find_relations(specs: Sequence[Spec], folders: Mapping[str, Contents]) -> Relations:
    """Judge each folder. If several define the same object, only the first can be needed for it.

    A folder is needed for a route to a workload, an autoscaler, a ConfigMap or a policy. Gateways or Secrets
    are no reason, because a platform team usually applies them, but they are not foreign either.
    """
    owners: dict[ObjectKey, str] = {}
    for folder, contents in folders.items():
        for key in contents.objects:
            owners.setdefault(key, folder)
    objects = {key: folders[folder].objects[key] for key, folder in owners.items()}
    graph = Dependencies(objects, leaving=objects)
    evidence: dict[str, str] = {}
    related: set[ObjectKey] = set()
    namespaces = {spec.key.namespace for spec in specs}
    for spec in specs:
        needs = summarize_needs(spec.key, {"": (spec.text, NO_INJECTION)}, None)
        needs = replace(needs, addresses=needs.addresses | _list_adapters(spec))
        request_path = graph.request_path(spec.key, needs)
        for key in sorted(graph.needed_by(spec.key, needs, departing=True)):
            related.add(key)
            if key in request_path:
                relation = "leads to"
            elif graph.links[key].targets & needs.addresses:
                relation = "targets"
            elif key.kind == "ConfigMap" and (key.kind, key.name) in needs.references_by_revision[""]:
                relation = "is read by"
            else:
                continue
            namespaces.add(key.namespace)
            evidence.setdefault(owners[key], f"{key.kind} {key.name} {relation} {spec.key.name}")
    for folder, reason in _find_policies(specs, folders):
        evidence.setdefault(folder, reason)

    def is_foreign(key: ObjectKey) -> bool:
        links = graph.links[key]
        acts_on_others = links.pods or links.backends or links.selector or links.targets
        namespace = key.name if key.kind == "Namespace" else key.namespace
        return key not in related and bool(acts_on_others or namespace not in namespaces)

    foreign = {folder: list(filter(is_foreign, contents.objects)) for folder, contents in folders.items()}
    return Relations(evidence, foreign)


def _list_adapters(spec: Spec) -> set[Ref]:
    """Return the scaling adapters that a workload may have, which autoscalers target in its place."""
    kind = kind_named(spec.key.kind)
    components = kind.components(spec.text) if kind is not None else {}
    return {Ref(ADAPTER, spec.key.namespace, scale_target_name(spec.key.name, name)) for name in components}


def _find_policies(specs: Sequence[Spec], folders: Mapping[str, Contents]) -> Iterator[tuple[str, str]]:
    """Yield each folder with a policy that may apply to the workloads, and the reason."""
    names = {(spec.key.namespace, spec.key.name) for spec in specs}
    seen: set[tuple[str, str, str]] = set()
    for folder, contents in folders.items():
        for item in contents.policies:
            identity = (item.kind, item.namespace, item.name)
            workload = text(at(item.value, "spec", "workload")).rpartition("/")[2] or item.name
            applies = item.kind != "RevisionRollout" or (item.namespace, workload) in names
            if applies and identity not in seen:
                yield folder, f"it has the {item.kind} {item.name}"
            seen.add(identity)
