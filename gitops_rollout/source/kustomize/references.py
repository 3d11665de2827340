"""Locate the names by which a document refers to other objects."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.kind_names import names_kind
from gitops_rollout.api.policy import probe_requests
from gitops_rollout.api.policy.gateway import ROUTE_GROUPS, SERVICE_ROUTE
from gitops_rollout.api.policy.parsing import POLICY_ANNOTATION
from gitops_rollout.workloads.changes.references import find_references
from gitops_rollout.workloads.registry import KINDS, kind_named

type Location = tuple[str | int, ...]
"""The keys and list indexes that lead to a value."""

_CLAIM = "PersistentVolumeClaim"
_SKIPPED_SECTIONS = frozenset({"binaryData", "data", "metadata", "sops", "stringData"})
_FREE_FORM_FIELDS = frozenset({"annotations", "labels", "nodeSelector"})
_ROLLOUT_FIELDS = {
    ("spec", "policyRef"): "RolloutPolicy",
    ("spec", "gateway", "endpointPicker", "name"): "Service",
    ("spec", "gateway", "endpointPicker", "template"): "Deployment",
}
_DEFAULT_KINDS = {
    "backendRef": "Service",
    "backendRefs": "Service",
    "endpointPickerRef": "Service",
    "parentRefs": "Gateway",
    "poolRef": "InferencePool",
    "poolRefs": "InferencePool",
}
"""The kind of a reference that names none."""


@dataclass(frozen=True, slots=True, order=True)
class Rename:
    """A former name of an object. `namespace` is empty if it is cluster-scoped."""

    namespace: str
    kind: str
    former: str
    name: str


class Reference(NamedTuple):
    """A name in a document, and the kind that it refers to."""

    location: Location
    kind: str
    name: str

    @property
    def path(self) -> str:
        """The location as messages show it."""
        steps = (f"[{step}]" if isinstance(step, int) else f".{step}" for step in self.location)
        return "".join(steps).removeprefix(".")


def workload_references(manifest: Object) -> Iterator[Reference]:
    """Yield a workload's references to its policy and to the objects that its pods use."""
    location = ("metadata", "annotations", POLICY_ANNOTATION)
    if policy := text(at(manifest, *location)):
        yield Reference(location, "RolloutPolicy", policy)
    yield from _pod_references(manifest)
    yield from _graph_claim_references(manifest)


def rollout_references(manifest: Object) -> Iterator[Reference]:
    """Yield a RevisionRollout's references to its workload, policy, route, Gateways and endpoint picker."""
    word, _, name = text(at(manifest, "spec", "workload")).partition("/")
    if (kind := kind_named(word)) is not None:
        yield Reference(("spec", "workload"), kind.kind, name)
    yield from _route_references(at(manifest, "spec", "route"), ("spec", "route"))
    for location, referred_kind in _ROLLOUT_FIELDS.items():
        if name := text(at(manifest, *location)):
            yield Reference(location, referred_kind, name)
    yield from (reference for reference in _typed_references(manifest) if reference.kind == "Gateway")
    yield from policy_references(manifest)


def _route_references(written: Json, location: Location) -> Iterator[Reference]:
    for index, entry in enumerate(sequence(written)):
        yield from _route_references(entry, (*location, index))
    spelling, _, name = text(written).rpartition("/")
    for route_kind, group in ROUTE_GROUPS.items():
        if name and (not spelling or names_kind(spelling, group, route_kind)):
            yield Reference(location, route_kind, name)
    if name and names_kind(spelling, "", SERVICE_ROUTE):
        yield Reference(location, SERVICE_ROUTE, name)


def policy_references(manifest: Object) -> Iterator[Reference]:
    """Yield a policy's references to the requests of its probes."""
    for location, name in probe_requests.find_references(manifest):
        yield Reference(location, probe_requests.KIND, name)


def object_references(manifest: Object) -> Iterator[Reference]:
    """Yield the references of a pass-through object that Kubernetes' naming conventions reveal."""
    yield from _pod_references(manifest)
    yield from _typed_references(manifest)


def find_mentioned_names(manifest: Object) -> set[str]:
    """Return every string that kustomize itself may take for the name of another object."""
    annotations = mapping(at(manifest, "metadata", "annotations"))
    names = {text(name) for key, name in annotations.items() if key.endswith("secret")}
    for location, _, name in _walk_strings(manifest):
        key = next(step for step in reversed(location) if isinstance(step, str))
        if key.lower().endswith(("name", "names", "namespace")):
            names.add(name)
    return names - {""}


def replace_name(value: Json, location: Location, name: str) -> Json:
    """Return a copy with another name at `location`. A kind before the name, as in `ms/chat`, stays."""
    if not location:
        return "".join((*text(value).rpartition("/")[:2], name))
    step, rest = location[0], location[1:]
    if isinstance(step, int):
        members = list(sequence(value))
        members[step] = replace_name(members[step], rest, name)
        return members
    return {**mapping(value), step: replace_name(mapping(value)[step], rest, name)}


def _pod_references(manifest: Object) -> Iterator[Reference]:
    namespace = at(manifest, "metadata", "namespace")
    for location, parent, name in _walk_strings(manifest):
        if not isinstance(location[-1], str) or parent.get("namespace") not in (None, namespace):
            continue
        # `find_references` recognises a reference by its last two keys, and whether a list is between them.
        excerpt: Json = {location[-1]: name}
        for step in reversed(location[-3:-1]):
            excerpt = [excerpt] if isinstance(step, int) else {step: excerpt}
        for kind, _name in dict.fromkeys(find_references(excerpt)):
            yield Reference(location, kind, name)


def _graph_claim_references(manifest: Object) -> Iterator[Reference]:
    """Yield the claims of a Dynamo graph that its operator does not create, and the mounts of those.

    The operator names a volume after its claim, so a mount without a volume of its own names the claim.
    """
    strings = list(_walk_strings(manifest))
    declared = [
        (location, name)
        for location, parent, name in strings
        if _is_name_in(location, "pvcs") and parent.get("create") is not True
    ]
    claims = {name for _, name in declared} | {
        name for location, _, name in strings if location[-1] == "pvcName"
    }
    # The first three steps lead to the component: spec.services.NAME or spec.components[N].
    volumes = {(location[:3], name) for location, _, name in strings if _is_name_in(location, "volumes")}
    mounts = [
        (location, name)
        for location, _, name in strings
        if _is_name_in(location, "volumeMounts") and name in claims and (location[:3], name) not in volumes
    ]
    yield from (Reference(location, _CLAIM, name) for location, name in (*declared, *mounts))


def _is_name_in(location: Location, list_field: str) -> bool:
    return location[-1] == "name" and location[-3:-2] == (list_field,)


def _typed_references(manifest: Object) -> Iterator[Reference]:
    """Yield the references of the form `somethingRef: {kind, name}` within the document's namespace."""
    namespace = at(manifest, "metadata", "namespace")
    naming_keys = {"modelServerName": "ModelServer"}
    # The pod label that holds the name of a workload refers to it.
    for workload in KINDS.values():
        naming_keys |= {
            label: workload.kind for label, value in workload.observed.pods("").items() if not value
        }
    for location, parent, name in _walk_strings(manifest):
        *_, field, key = ("", *(step for step in location if isinstance(step, str)))
        if key in naming_keys:
            yield Reference(location, naming_keys[key], name)
        elif key == "name" and field.endswith(("Ref", "Refs")):
            kind = text(parent.get("kind")) or _DEFAULT_KINDS.get(field)
            if kind and parent.get("namespace") in (None, namespace):
                yield Reference(location, kind, name)


def _walk_strings(manifest: Object) -> Iterator[tuple[Location, Object, str]]:
    """Yield (location, enclosing mapping, string) outside metadata, data and free-form fields."""
    waiting: list[tuple[Location, Object, Json]] = [
        ((), {}, {key: member for key, member in manifest.items() if key not in _SKIPPED_SECTIONS})
    ]
    while waiting:
        location, parent, value = waiting.pop()
        members: Sequence[tuple[str | int, Json]] = ()
        if isinstance(value, str):
            yield location, parent, value
        elif isinstance(value, list):
            members = list(enumerate(value))
        elif isinstance(value, dict):
            parent = value
            members = [(key, member) for key, member in value.items() if key not in _FREE_FORM_FIELDS]
        waiting += [((*location, step), parent, member) for step, member in reversed(members)]
