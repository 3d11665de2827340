"""Propose the endpoint picker template for a workload that has an InferencePool already."""

from dataclasses import dataclass, field
from functools import partial

from gitops_rollout.api.json_values import Object, at, mapping, name_of, namespace_of, text
from gitops_rollout.api.policy.gateway import Backend, Picker
from gitops_rollout.api.policy.gateway_schema import PickerModel
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.routes.neighbours import Neighbours
from gitops_rollout.workloads.routes.pickers.identity import without_defaults
from gitops_rollout.workloads.routes.pickers.render import picker_files, render_picker_object
from gitops_rollout.workloads.routes.pickers.template import (
    COMPANION_KINDS,
    BadTemplate,
    find_picker_deployment,
    read_picker,
)
from gitops_rollout.workloads.routes.pools import MAX_POOL_NAME_LENGTH, Pool


@dataclass(frozen=True, slots=True)
class PickerProposal:
    """The fields of `gateway` for a picker, and the objects to add to the source for it."""

    fields: Object = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    objects: tuple[Object, ...] = ()


def with_live_objects(written: Neighbours, cluster: ClusterFacts, namespace: str) -> Neighbours:
    """Add the pools and pickers that are only in the cluster, unless a controller or a rollout made them."""
    loaders = {kind: dict(by_name) for kind, by_name in written.loaders.items()}
    for live in cluster.of_kind("Deployment", *COMPANION_KINDS):
        is_generated = at(live, "metadata", "ownerReferences") or at(
            live, "metadata", "labels", f"{LABEL_DOMAIN}/workload"
        )
        if namespace_of(live) == namespace and not is_generated:
            loaders.setdefault(text(live["kind"]), {}).setdefault(name_of(live), partial(dict, live))
    return Neighbours(loaders)


def propose_picker(key: WorkloadKey, pool: Object, written: Neighbours, known: Neighbours) -> PickerProposal:
    """Propose the picker of `pool`. `known` has the cluster's objects besides the `written` ones."""
    if not (name := find_picker_deployment(pool, known)):
        return PickerProposal()
    copied = f"Each revision gets a copy of the endpoint picker {name}."
    by_name = PickerProposal(
        {"endpointPicker": {"template": name}}, (f"{copied} Keep its Deployment in the source.",)
    )
    if written.get("Deployment", name):
        return by_name
    try:
        picker = read_picker(PickerModel.model_validate({"template": name}), known, key.namespace)
    except BadTemplate:
        return by_name  # validation then asks for the Deployment
    objects = _template_objects(key, pool, picker)
    replicas = at(known.get("Deployment", name), "spec", "replicas") or 1
    origin = (
        f"{copied} Its template, in the policy's file, is from the cluster: check it for credentials, and "
        "keep the picker's ServiceAccount, roles and ConfigMap installed."
    )
    return PickerProposal(
        {"endpointPicker": {"template": name_of(objects[0]), "replicas": replicas}}, (origin,), objects
    )


def _template_objects(key: WorkloadKey, original_pool: Object, picker: Picker) -> tuple[Object, ...]:
    """Copy a picker and its pool under other names and without pods, so that the originals are untouched."""
    stem = key.name[: MAX_POOL_NAME_LENGTH - len("-template")]
    pool = Pool(f"{stem}-template", "template", {}, 0, Backend.POOL, picker)
    objects: list[Object] = []
    for template in picker_files(pool).values():
        spec = mapping(without_defaults(render_picker_object(key, pool, template)["spec"]))
        if template["kind"] == "Deployment":
            spec["replicas"] = 0
        metadata: Object = {
            "name": pool.picker_name,
            "namespace": key.namespace,
            **mapping(template["metadata"]),
        }
        objects.append({**template, "metadata": metadata, "spec": spec})
    spec = dict(mapping(original_pool["spec"]))
    spec["endpointPickerRef"] = {**mapping(spec.get("endpointPickerRef")), "name": pool.picker_name}
    metadata = {"name": pool.name, "namespace": key.namespace}
    return (
        *objects,
        {
            "apiVersion": original_pool["apiVersion"],
            "kind": pool.backend.value,
            "metadata": metadata,
            "spec": spec,
        },
    )
