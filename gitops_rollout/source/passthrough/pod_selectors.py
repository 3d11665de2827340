"""Read the selectors by which objects configure pods: network policies, budgets, monitors and affinities.

Selectors are found by field name, so custom kinds that follow Kubernetes conventions work too. Objects that
send requests to pods are the subject of `selectors.py`.
"""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.selectors import SENDING_KINDS
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS as AUTOSCALER_VERSIONS
from gitops_rollout.workloads.observation.pod_labels import PodLabels, template_labels

LIVE_KINDS = {
    "NetworkPolicy": "networking.k8s.io/v1",
    "PodDisruptionBudget": "policy/v1",
    "PodMonitor": "monitoring.coreos.com/v1",
}
"""The kinds that are also looked up in the cluster, with their API versions."""
_IGNORED_KINDS = frozenset(
    {
        *SENDING_KINDS,
        *AUTOSCALER_VERSIONS,
        *("ConfigMap", "Secret", "CustomResourceDefinition", "Gateway", "PersistentVolumeClaim"),
    }
)
_SELECTOR_FIELDS = frozenset(
    {
        *("selector", "podSelector", "labelSelector", "workloadSelector"),
        *("endpointSelector", "fromEndpoints", "toEndpoints"),
    }
)
MESH_ACCESS_KINDS = ("AuthorizationPolicy", "PeerAuthentication", "RequestAuthentication", "Server")
NAMESPACE_NAME = "kubernetes.io/metadata.name"
_CILIUM_NAMESPACE = "io.kubernetes.pod.namespace"
_CILIUM_PREFIX = re.compile("^(k8s|any):")
_PEER_INDEX = re.compile(r"\[\d+\](\.podSelector)?$")


@dataclass(frozen=True, slots=True, kw_only=True)
class PodSelector:
    """One label selector in an object."""

    key: ObjectKey
    file: str
    """Empty if the object was read from the cluster."""
    document: int
    path: str
    requirements: tuple[Object, ...]
    """The selector as a list of `matchExpressions`."""
    namespaces: tuple[Object, ...]
    """The requirements on the name of the pods' namespace. Its other labels are assumed to match."""
    purpose: str
    """Selectors with the same purpose have the same effect on the pods that they select."""
    is_subject: bool
    """Whether it selects the pods to which the object applies, and not their peers."""
    controls_access: bool
    allows: bool
    """False for an access policy that only denies."""

    def __str__(self) -> str:
        return f"{self.key.kind} {self.key.name}"

    def reaches(self, namespace: str) -> bool:
        return satisfies(PodLabels({NAMESPACE_NAME: namespace}), self.namespaces)

    def selects(self, pods: Iterable[PodLabels]) -> bool:
        return any(satisfies(pod, self.requirements) for pod in pods)


def satisfies(pod: PodLabels, requirements: Iterable[Object]) -> bool:
    return pod.may_match({"matchExpressions": list(requirements)})


def may_select_pods(kind: str) -> bool:
    return kind not in _IGNORED_KINDS


def read_source_selectors(source: Source) -> Iterator[PodSelector]:
    """Yield the pod selectors of all pass-through objects."""
    for key in sorted(key for key in source.passthrough if may_select_pods(key.kind)):
        found = source.passthrough[key]
        if b"selector" in found.raw.lower():
            yield from read_selectors(key, found.value, found.file, found.document)


def read_live_selectors(objects: Iterable[Object]) -> Iterator[PodSelector]:
    """Yield the pod selectors of those objects that are of the `LIVE_KINDS`."""
    for live in objects:
        if live.get("kind") not in LIVE_KINDS:
            continue
        namespace, name = (text(at(live, "metadata", field)) for field in ("namespace", "name"))
        group = text(live.get("apiVersion")).rpartition("/")[0]
        yield from read_selectors(ObjectKey(namespace, group, text(live.get("kind")), name), live)


def read_selectors(
    key: ObjectKey, manifest: Object, file: str = "", document: int = 0
) -> Iterator[PodSelector]:
    """Yield the pod selectors of one object. Fields of the wrong type read as absent."""
    spec = mapping(manifest.get("spec"))
    owns_pods = bool(template_labels(spec))
    is_network_policy = key.kind.endswith("NetworkPolicy")
    for path, field, parent, selector in _find_selectors(spec, "spec"):
        if owns_pods and field == "selector":
            continue
        is_subject = parent is spec
        if is_subject:
            rules = {name: value for name, value in spec.items() if name != field}
            purpose = json.dumps([key.kind, rules], sort_keys=True)
        else:
            purpose = f"{key} {_PEER_INDEX.sub('', path)}"
        requirements = list(_read_requirements(selector))
        named_namespaces = tuple(
            {**entry, "key": NAMESPACE_NAME} for entry in requirements if entry["key"] == _CILIUM_NAMESPACE
        )
        has_rules = any(spec.get(direction) for direction in ("ingress", "egress"))
        yield PodSelector(
            key=key,
            file=file,
            document=document,
            path=path,
            requirements=tuple(entry for entry in requirements if entry["key"] != _CILIUM_NAMESPACE),
            namespaces=named_namespaces or read_namespaces(parent, key.namespace),
            purpose=purpose,
            is_subject=is_subject,
            controls_access=is_network_policy or key.kind in MESH_ACCESS_KINDS,
            allows=has_rules if is_network_policy else text(spec.get("action")).lower() != "deny",
        )


def _find_selectors(value: Json, path: str) -> Iterator[tuple[str, str, Object, Object]]:
    """Yield the path, the field name, the enclosing mapping and the value of each selector."""
    for index, element in enumerate(sequence(value)):
        yield from _find_selectors(element, f"{path}[{index}]")
    parent = mapping(value)
    for field, member in parent.items():
        if field not in _SELECTOR_FIELDS and not _is_custom_selector(field, member):
            yield from _find_selectors(member, f"{path}.{field}")
        elif isinstance(member, dict):
            yield f"{path}.{field}", field, parent, member
        else:
            for index, element in enumerate(sequence(member)):
                yield f"{path}.{field}[{index}]", field, parent, mapping(element)


def _is_custom_selector(field: str, value: Json) -> bool:
    """Return whether a field such as `targetSelector` holds a LabelSelector that may be meant for pods."""
    if not field.endswith("Selector") or field.lower().endswith(("namespaceselector", "nodeselector")):
        return False
    return bool(at(value, "matchLabels") or at(value, "matchExpressions"))


def _read_requirements(selector: Object) -> Iterator[Object]:
    """Read a LabelSelector, Istio's `labels` or a plain mapping of labels."""
    labels = mapping(selector.get("matchLabels") or selector.get("labels")) or selector
    for name, value in labels.items():
        if isinstance(value, str):
            yield {"key": _CILIUM_PREFIX.sub("", name), "operator": "In", "values": [value]}
    for entry in map(mapping, sequence(selector.get("matchExpressions"))):
        yield {**entry, "key": _CILIUM_PREFIX.sub("", text(entry.get("key")))}


def read_namespaces(parent: Object, own_namespace: str) -> tuple[Object, ...]:
    """Read the namespaces beside a selector, as a NetworkPolicy, an affinity or a monitor writes them."""
    selector = parent.get("namespaceSelector")
    names = sequence(at(selector, "matchNames") or parent.get("namespaces"))
    if at(selector, "any") is True:
        return ()
    # A monitor, which has a `selector`, can only name namespaces. The others select them by label.
    if not names and isinstance(selector, dict) and "selector" not in parent:
        return tuple(entry for entry in _read_requirements(selector) if entry["key"] == NAMESPACE_NAME)
    if not names and not own_namespace:
        return ()
    return ({"key": NAMESPACE_NAME, "operator": "In", "values": list(names) or [own_namespace]},)
