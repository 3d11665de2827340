"""Graphs as a cluster holds them, read so that they compare with what stands in Git."""

from gitops_rollout.api.values import Json, Object, at, mapping, sequence
from gitops_rollout.kinds.dynamograph.check import check
from gitops_rollout.kinds.dynamograph.words import WORKLOAD_PROVIDER, is_operators_own
from gitops_rollout.kinds.metadata import unlabelled
from gitops_rollout.kinds.protocol import Checked
from gitops_rollout.kinds.written import with_part
from gitops_rollout.semantics.canonical import folded


def read_live(value: Object) -> Checked:
    """Check and split a live object: what server and operator write of their own is dropped.

    That is status, server-owned metadata, the operator's notes among the annotations, and labels under
    our own prefix in pod templates, which are no part of a text (R23). Aliases are folded.
    """
    metadata = mapping(value.get("metadata"))
    annotations: Object = {
        key: part
        for key, part in mapping(metadata.get("annotations")).items()
        if not is_operators_own(key) and not key.startswith(WORKLOAD_PROVIDER)
    }
    kept: Object = {**metadata, "annotations": annotations}
    spec = dict(mapping(value.get("spec")))
    if isinstance(spec.get("components"), list):
        spec["components"] = [_component(one) for one in sequence(spec["components"])]
    if isinstance(spec.get("services"), dict):
        spec["services"] = {name: _service(one) for name, one in mapping(spec["services"]).items()}
    return check({**value, "metadata": kept, "spec": spec}, "")


def _component(component: Json) -> Json:
    template = at(component, "podTemplate")
    if not isinstance(component, dict) or not isinstance(template, dict):
        return component
    bare = with_part(template, "metadata", unlabelled(template.get("metadata")))
    return {**component, "podTemplate": folded(bare)}


def _service(service: Json) -> Json:
    if not isinstance(service, dict):
        return service
    read = with_part(service, "extraPodMetadata", unlabelled(service.get("extraPodMetadata")))
    if isinstance(read.get("extraPodSpec"), dict):
        read["extraPodSpec"] = folded({"spec": read["extraPodSpec"]})["spec"]
    return read


def restored(_data: Json, _current: Object) -> Object | None:
    """The operator keeps no history of its own: its worker hash says that something changed, not what."""
    return None
