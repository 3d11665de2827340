"""Copy settings, such as the service account, from the old Flux or Argo CD objects to the generated ones."""

from collections.abc import Iterator, Sequence

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import (
    Json,
    Object,
    at,
    mapping,
    name_of,
    namespace_of,
    sequence,
    text,
    with_at,
)
from gitops_rollout.api.semantics.flux_variables import OPEN_VARIABLES
from gitops_rollout.api.settings.locations import folders_overlap
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.sync_tools.syncers import HELM_RELEASE, Syncer, SyncTools, tool_object
from gitops_rollout.output.render.flux import PART_LABEL
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.kustomize.post_build import POST_BUILD
from gitops_rollout.source.lint.manifests.sync_fields import DESTINATION_FIELDS
from gitops_rollout.source.lint.manifests.sync_objects import is_self_sync, syncs_output
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.post_build import PARTS, merge_post_builds
from gitops_rollout.source.passthrough.sync_review import Destination, list_carried
from gitops_rollout.source.survey.units import contains
from gitops_rollout.source.sync_folders import list_synced_folders
from gitops_rollout.source.sync_overlays import find_overlays

_PARTS_BY_FIELD = {
    "decryption": "=others",
    "dependsOn": " in (others, cluster)",
    "kubeConfig": "",
    "postBuild": f" in ({', '.join(PARTS)})",
}
"""The fields that only folders get, and which of them. An abort must not wait for a dependency."""
_OWNERSHIP_LABELS = (
    "kustomize.toolkit.fluxcd.io/",
    "helm.toolkit.fluxcd.io/",
    "argocd.argoproj.io/",
    "app.kubernetes.io/instance",
    "app.kubernetes.io/managed-by",
    PART_LABEL,
)
_SUBSCRIPTIONS = ("notifications.argoproj.io/subscri", "event.toolkit.fluxcd.io/")


def find_predecessors(
    kind: str, pipeline: Pipeline, cluster: ClusterFacts, source: Source | None = None
) -> list[Object]:
    """Return the objects that apply the pipeline's source or, once those are removed, its output."""
    tools = SyncTools(
        {tool_object(kind, namespace_of(value), name_of(value)): value for value in cluster.of_kind(kind)}
    )
    paths = pipeline.source.paths
    inside = []
    above = []
    successors = []
    elsewhere = []
    for syncer in (each for each in tools.syncers.values() if not is_self_sync(each.live)):
        folders = list(list_synced_folders(syncer.live, cluster.objects, pipeline.source.url))
        has_workload = any(
            cluster.is_workload(name.group, name.kind, name.namespace, name.name)
            for name in syncer.objects or ()
        )
        if syncs_output(syncer.live):
            if syncer.paths_below(pipeline.output.root, pipeline.output.branch):
                successors.append(syncer.live)
        elif (source and _is_replaced(syncer, folders, source)) or any(
            contains(path, folder) for path in paths for folder in folders
        ):
            inside.append(syncer.live)
        elif has_workload and any(folders_overlap(path, folder) for path in paths for folder in folders):
            above.append(syncer.live)
        elif has_workload and folders:  # its kustomization may include the pipeline's folders
            elsewhere.append(syncer.live)
    # The owners of earlier workloads may be gone, and their variables and keys are still needed.
    lasting = [
        value
        for value in successors
        if at(value, "spec", "postBuild") or at(value, "spec", "decryption", "secretRef")
    ]
    if inside or above:
        return [*inside, *above, *lasting]
    return successors or (elsewhere if len(elsewhere) == 1 else [])


def _is_replaced(syncer: Syncer, folders: Sequence[str], source: Source) -> bool:
    """Return whether the source has an overlay for a sync object, or renders it or its HelmRelease."""
    releases = [syncer.name, *(name for name in syncer.objects or () if name.kind == HELM_RELEASE)]
    keys = (ObjectKey(name.namespace, name.group, name.kind, name.name) for name in releases)
    return bool(folders and find_overlays(syncer.live, source.overlays)) or any(
        map(source.find_rendered_origin, keys)
    )


def assume_variable_owners(source: Source, namespace: str) -> Iterator[Object]:
    """Stand in for unseen owners with the `postBuild` that the source states, if an object needs it.

    No reference stays optional: in a wrong namespace the sync must fail, instead of overwriting a Secret.
    """
    if not any(OPEN_VARIABLES.encode() in source.passthrough.raw(key) for key in source.passthrough):
        return
    for overlay in source.overlays.values():
        stated = mapping(
            load_single_or_none(text(at(overlay, "metadata", "annotations", POST_BUILD)).encode())
        )
        references: list[Json] = [
            {"kind": at(entry, "kind"), "name": at(entry, "name")}
            for entry in sequence(stated.get("substituteFrom"))
        ]
        spec: Object = {"postBuild": {**stated, "substituteFrom": references}}
        yield {"kind": "Kustomization", "metadata": {"namespace": namespace}, "spec": spec}


def carry_to_flux(
    owners: Sequence[Object], repository: Object, parent: Object, destination: Destination | None = None
) -> list[Object]:
    """Return the output's GitRepository, and its Kustomization with patches for those that it creates."""
    fields = _collect_fields(owners, destination)
    fields["dependsOn"] = _collect_dependencies(owners)
    fields["postBuild"] = merge_post_builds(owners, namespace_of(parent))
    metadata = _collect_metadata(owners)
    patches = [
        _build_patch(_PARTS_BY_FIELD.get(name, ""), {"spec": {name: value}})
        for name, value in sorted(fields.items())
        if value
    ]
    if metadata:
        patches.append(_build_patch("", {"metadata": {"name": "every", **metadata}}))
    spec = dict(mapping(parent["spec"]))
    spec |= {name: value for name, value in fields.items() if name not in _PARTS_BY_FIELD}
    spec["patches"] = [*sequence(spec["patches"]), *patches]
    # A sharded controller sees only the sources that have its label.
    return [_with_metadata(repository, metadata), _with_metadata({**parent, "spec": spec}, metadata)]


def carry_to_argocd(
    owners: Sequence[Object], application_set: Object, destination: Destination | None = None
) -> Object:
    """Return an ApplicationSet of the output with the carried fields in its template."""
    template = _with_metadata(mapping(at(application_set, "spec", "template")), _collect_metadata(owners))
    if destination and destination.fields:  # Argo CD refuses a name beside a server
        namespace = at(template, "spec", "destination", "namespace")
        template = with_at(template, ("spec", "destination"), {"namespace": namespace})
    for name, value in _collect_fields(owners, destination).items():
        *parents, last = ("spec", *name.split("."))
        if parents[-1] == "syncOptions":
            template = with_at(template, parents, [*sequence(at(template, *parents)), f"{last}={value}"])
        else:
            template = with_at(template, (*parents, last), value)
    # Cluster-scoped objects need no namespace, but a project that lists its namespaces demands one of them.
    place = ("spec", "destination", "namespace")
    if "{{" not in text(at(template, *place)):
        namespaces = (text(at(owner, *place)) for owner in owners)
        template = with_at(template, place, max(namespaces, default="") or "default")
    return with_at(application_set, ("spec", "template"), template)


def _collect_fields(owners: Sequence[Object], destination: Destination | None) -> Object:
    """The first owner's value wins. The hand-over is held if owners differ in their access."""
    carried = (field for owner in reversed(owners) for field in list_carried(owner))
    fields = {field.path: field.value for field in carried if field.path not in DESTINATION_FIELDS}
    return fields | (destination.fields if destination else {})


def _collect_dependencies(owners: Sequence[Object]) -> list[Json]:
    """Return the owners' dependencies, except those on each other, which end with the hand-over."""
    seen = {(namespace_of(owner), name_of(owner)) for owner in owners}
    dependencies: list[Json] = []
    for owner in owners:
        for entry in map(mapping, sequence(at(owner, "spec", "dependsOn"))):
            namespace = text(entry.get("namespace")) or namespace_of(owner)
            if (key := (namespace, text(entry.get("name")))) not in seen:
                seen.add(key)
                dependencies.append({**entry, "namespace": namespace})
    return dependencies


def _collect_metadata(owners: Sequence[Object]) -> Object:
    """Return the labels, by which alerts and shards select, and the annotations for notifications."""
    metadata: Object = {}
    for owner in reversed(owners):
        for name, value in mapping(at(owner, "metadata", "labels")).items():
            if not name.startswith(_OWNERSHIP_LABELS):
                metadata = with_at(metadata, ("labels", name), value)
        for name, value in mapping(at(owner, "metadata", "annotations")).items():
            if name.startswith(_SUBSCRIPTIONS):
                metadata = with_at(metadata, ("annotations", name), value)
    return metadata


def _with_metadata(value: Object, metadata: Object) -> Object:
    for name, members in metadata.items():
        value = with_at(value, ("metadata", name), mapping(members) | mapping(at(value, "metadata", name)))
    return value


def _build_patch(parts: str, body: Object) -> Object:
    header: Object = {
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1",
        "kind": "Kustomization",
        "metadata": {"name": "every"},
    }
    return {
        "target": {"kind": "Kustomization", "labelSelector": PART_LABEL + parts},
        "patch": emit(header | body),
    }
