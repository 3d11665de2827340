"""Read how one object refers to others: backends, selectors, dependencies and policy targets.

References are found by field name, so custom kinds that follow Kubernetes conventions work too.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.source.classify.cluster_scoped_kinds import CLUSTER_SCOPED
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.sops_secrets import list_products
from gitops_rollout.workloads.changes.references import find_references
from gitops_rollout.workloads.observation.pod_labels import PodLabels, template_labels
from gitops_rollout.workloads.values import without


class Ref(NamedTuple):
    """An object as others refer to it. Most references leave out the API group, so it is ignored."""

    kind: str
    namespace: str
    name: str


class Relation(Enum):
    """The purpose of a reference."""

    BACKEND = auto()
    """The object sends requests there."""
    USE = auto()
    TARGET = auto()
    """The object configures it, as a policy or an autoscaler does."""
    OTHER = auto()


_Path = tuple[str | int, ...]


@dataclass(frozen=True, slots=True)
class Reference:
    """One place in an object that names or selects another object."""

    origin: ObjectKey
    path: _Path
    relation: Relation
    target: Ref
    """For a selector, the name means nothing, and an empty namespace means all."""
    entry: Json
    """The value at `path`."""
    selector: Object | None = None
    """A LabelSelector; None if the target is named."""

    @property
    def place(self) -> str:
        """Return the path as messages show it, such as `spec.targetRefs[0]`."""
        return "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in self.path)[1:]

    @property
    def sections(self) -> tuple[str, ...]:
        """Return the rules or ports that it is limited to; none if it means the whole object."""
        names = (at(self.entry, "sectionName"), *sequence(at(self.entry, "sectionNames")))
        return tuple(str(name) for name in names if name)

    def selects(self, target: Ref, labels: Mapping[str, Json]) -> bool:
        if self.selector is None:
            return target == self.target
        is_in_scope = target.kind == self.target.kind and self.target.namespace in ("", target.namespace)
        return is_in_scope and PodLabels(labels).may_match(self.selector)


@dataclass(frozen=True, slots=True)
class Links:
    """The relations of one object."""

    provides: frozenset[Ref]
    """The object itself, and the objects that it creates or completes, as a RoleBinding completes a
    ServiceAccount.
    """
    role: str
    """Objects that provide the same Ref in the same role can replace each other."""
    selector: Object | None
    """The label selector for the pods that it sends requests to."""
    backends: frozenset[Ref]
    """The objects that it sends requests to."""
    uses: frozenset[Ref]
    """The other objects that it needs, such as Secrets and Gateways."""
    targets: frozenset[Ref]
    """The objects that it configures, as a policy or an autoscaler does."""
    target_selector: Object | None
    """Selects the pods that it configures."""
    pods: tuple[PodLabels, ...]
    """The labels of the pods that it runs."""


_CLUSTER_KINDS = frozenset(kind for _, kind in CLUSTER_SCOPED)
_BACKENDS: Mapping[str, str] = {
    "backendRef": "Service",
    "backendRefs": "Service",
    "modelServerName": "ModelServer",
    "poolRef": "InferencePool",
}
"""Maps a reference field to its default kind, for references that give none. So do the tables below."""
_BACKENDS_BY_KIND: Mapping[str, Mapping[str, str]] = {
    "Ingress": {"service": "Service"},
    "IngressRoute": {"services": "Service"},
    "Route": {"to": "Service", "alternateBackends": "Service"},
}
_TARGETS: Mapping[str, str] = {
    "targetRef": "",
    "targetRefs": "",
    "targetReference": "Service",
    "targetSelector": "",
    "targetSelectors": "",
    "scaleTargetRef": "Deployment",
}
OBJECTIVE = "InferenceObjective"
_TARGETS_BY_KIND: Mapping[str, Mapping[str, str]] = {
    OBJECTIVE: {"poolRefs": "InferencePool", "poolSelector": "InferencePool"},
}
_USES: Mapping[str, str] = {
    "caCertificateRefs": "ConfigMap",
    "certificateRefs": "Secret",
    "endpointPickerRef": "Service",
    "extensionRef": "Service",
    "externalModelProviderName": "ExternalModelProvider",
    "gatewayClassName": "GatewayClass",
    "ingressClassName": "IngressClass",
    "issuerRef": "Issuer",
    "middlewares": "Middleware",
    "parametersRef": "",
    "parentRef": "Gateway",
    "parentRefs": "Gateway",
    "policyRef": "AutoscalingPolicy",
    "roleRef": "",
    "secretStoreRef": "SecretStore",
    "volumeName": "PersistentVolume",
}
_USES_BY_KIND: Mapping[str, Mapping[str, str]] = {
    "ServiceAccount": {"secrets": "Secret"},
    "StatefulSet": {"serviceName": "Service"},
    "VirtualService": {"gateways": "Gateway"},
}
_CREATES: Mapping[str, tuple[str, tuple[str, ...]]] = {
    "Certificate": ("Secret", ("spec", "secretName")),
    "ComputeDomain": ("ResourceClaimTemplate", ("spec", "channel", "resourceClaimTemplate", "name")),
    "Endpoints": ("Service", ("metadata", "name")),
    "EndpointSlice": ("Service", ("metadata", "labels", "kubernetes.io/service-name")),
}
"""Kind → the kind that it creates or completes, and the path to that object's name."""
_NO_POD_POLICY = frozenset({"Gateway", "PersistentVolumeClaim", "Service", "ServiceMonitor"})
"""Kinds whose `selector` does not make them a policy for pods."""
_LABEL = r"[a-z0-9][a-z0-9-]{0,62}+"
_ADDRESS = re.compile(
    rf"(?<![\w.-])(?P<name>{_LABEL})(?:\.(?P<namespace>{_LABEL})(?P<svc>\.svc[\w.]*+)?)?(?P<port>:\d+)?(?![\w.-])"
)
"""Matches `name[.namespace[.svc...]][:port]` as a whole word, such as `nats.infra.svc:4222`."""
_ENVOY_ROUTE_NAME = re.compile(r"httproute/(?P<namespace>[a-z0-9-]+)/(?P<name>[a-z0-9.-]+)")
"""The name of an HTTPRoute in Envoy's configuration, which an EnvoyPatchPolicy edits."""
_HOST_VARIABLE = re.compile(r"(HOST|HOSTNAME|ADDR|ADDRESS|SERVER|SERVICE|ENDPOINT)S?$", re.IGNORECASE)


def ref(kind: str, namespace: str, name: str) -> Ref:
    """Build a reference; a cluster-scoped kind has no namespace."""
    return Ref(kind, "" if kind in _CLUSTER_KINDS else namespace, name)


def grants_for(source: Ref, target: Ref) -> tuple[Ref, Ref]:
    """Return the references to the two ReferenceGrants that would allow a cross-namespace reference.

    The first names the target itself, and the second its whole kind. They have the made-up kind "grant".
    """
    prefix = f"{source.kind}/{source.namespace}/{target.kind}"
    return Ref("grant", target.namespace, f"{prefix}/{target.name}"), Ref(
        "grant", target.namespace, f"{prefix}/"
    )


def read_links(key: ObjectKey, manifest: Object) -> Links:
    """Read the relations of an object. Fields of the wrong type read as absent."""
    kind, namespace = key.kind, key.namespace
    body = {} if kind == "CustomResourceDefinition" else without(manifest, ("metadata",))
    spec, pods = mapping(body.get("spec")), template_labels(manifest if kind == "Pod" else body)
    named: dict[Relation, set[Ref]] = {relation: set() for relation in Relation}
    for reference in read_references(key, manifest):
        if reference.selector is None:
            named[reference.relation].add(reference.target)
    uses = named[Relation.USE]
    uses.update(ref(used, namespace, name) for used, name in find_references(body))
    if pods or kind == "ConfigMap":
        uses.update(called_services(body, namespace))
    selector, pod_selector = _request_selector(kind, spec), spec.get("podSelector", spec.get("selector"))
    is_pod_policy = (
        isinstance(pod_selector, dict) and selector is None and not pods and kind not in _NO_POD_POLICY
    )
    return Links(
        frozenset({ref(kind, namespace, key.name), *_provided(key, manifest)}),
        _role(key, manifest),
        selector,
        frozenset(named[Relation.BACKEND]),
        frozenset(uses),
        frozenset(named[Relation.TARGET]),
        mapping(pod_selector) if is_pod_policy else None,
        pods,
    )


def read_references(key: ObjectKey, manifest: Object) -> Iterator[Reference]:
    """Yield the references in the known fields, and any other mapping of a kind with a name or a selector."""
    if key.kind == "CustomResourceDefinition":
        return
    tables = {
        Relation.BACKEND: {**_BACKENDS, **_BACKENDS_BY_KIND.get(key.kind, {})},
        Relation.USE: {**_USES, **_USES_BY_KIND.get(key.kind, {})},
        Relation.TARGET: {**_TARGETS, **_TARGETS_BY_KIND.get(key.kind, {})},
        Relation.OTHER: {"dependsOn": key.kind},
    }
    fields = {name: (relation, kind) for relation, table in tables.items() for name, kind in table.items()}
    for path, field, entry in _walk(without(manifest, ("kind", "metadata", "status")), (), ""):
        if field in fields or text(at(entry, "kind")):
            relation, default_kind = fields.get(field, (Relation.OTHER, ""))
            target = _ref_of(entry, default_kind, key.namespace)
            selector = _read_selector(mapping(entry)) if target.name in ("", "*") else None
            if selector is not None and at(entry, "namespaces", "from") in ("All", "Selector"):
                target = target._replace(namespace="")
            if target.name or selector or relation is Relation.TARGET:
                yield Reference(key, path, relation, target, entry, selector)
        elif key.kind == "EnvoyPatchPolicy" and (match := _ENVOY_ROUTE_NAME.search(text(entry))):
            target = Ref("HTTPRoute", match["namespace"], match["name"])
            yield Reference(key, path, Relation.OTHER, target, entry)
    spec = mapping(manifest.get("spec"))
    for path, host, entry in _backend_hosts(key.kind, spec):
        yield Reference(key, path, Relation.BACKEND, host_ref(host, key.namespace), entry)
    if key.kind == "DestinationRule":
        host = text(spec.get("host"))
        yield Reference(key, ("spec", "host"), Relation.TARGET, host_ref(host, key.namespace), host)


def _walk(value: Json, path: _Path, field: str) -> Iterator[tuple[_Path, str, Json]]:
    """Yield every mapping and string with its path, and the name of the field or list that holds it."""
    if isinstance(value, dict | str):
        yield path, field, value
    for index, element in enumerate(sequence(value)):
        yield from _walk(element, (*path, index), field)
    for name, member in mapping(value).items():
        yield from _walk(member, (*path, name), name)


def _read_selector(entry: Object) -> Object:
    """Read the labels beside a kind as a LabelSelector, in the spellings that vendors use."""
    written = mapping(entry.get("selector") or entry.get("labelSelector") or entry.get("labels"))
    fields = {**entry, **written}
    selector: Object = {name: fields[name] for name in ("matchLabels", "matchExpressions") if name in fields}
    return selector or ({"matchLabels": written} if written else {})


def called_services(value: Json, namespace: str, field: str = "") -> Iterator[Ref]:
    """Yield the Services whose DNS names appear in a value: `redis:6379`, `http://nats.infra`."""
    if isinstance(value, dict):
        for key, member in value.items():
            if key != "image":
                label = text(value.get("name")) if key == "value" else key
                yield from called_services(member, namespace, label)
    elif isinstance(value, list):
        for element in value:
            yield from called_services(element, namespace)
    elif isinstance(value, str):
        for match in _ADDRESS.finditer(value):
            in_url = value.endswith(("://", "@"), 0, match.start())
            if (
                in_url
                or match["port"]
                or match["svc"]
                or (match[0] == value and _HOST_VARIABLE.search(field))
            ):
                yield Ref("Service", match["namespace"] or namespace, match["name"])


def _refs(value: Json, fields: Mapping[str, str], namespace: str) -> Iterator[Ref]:
    """Yield the references under any of `fields`, at any depth. Each is a name, a mapping, or a list."""
    for element in sequence(value):
        yield from _refs(element, fields, namespace)
    for field, member in mapping(value).items():
        if field in fields:
            yield from (_ref_of(entry, fields[field], namespace) for entry in sequence(member) or [member])
        yield from _refs(member, fields, namespace)


def _ref_of(entry: Json, kind: str, namespace: str) -> Ref:
    if isinstance(entry, str):
        prefix, _, name = entry.rpartition("/")
        return ref(kind, prefix or namespace, name)
    reference = mapping(entry)
    return ref(
        text(reference.get("kind")) or kind,
        text(reference.get("namespace")) or namespace,
        text(reference.get("name")),
    )


def _backend_hosts(kind: str, spec: Object) -> Iterator[tuple[_Path, str, Json]]:
    """Yield the hosts that an ExternalName Service or an Istio VirtualService sends requests to."""
    if kind == "Service" and "externalName" in spec:
        yield ("spec",), text(spec["externalName"]), spec
    for protocol in ("http", "tcp", "tls"):
        for path, field, entry in _walk(spec.get(protocol), ("spec", protocol), protocol):
            destination = entry if field == "mirror" else at(entry, "destination")
            if host := text(at(destination, "host")):
                yield path, host, entry


def host_ref(host: str, namespace: str) -> Ref:
    name, *rest = host.split(".")
    return Ref("Service", rest[0] if rest else namespace, name)


def _request_selector(kind: str, spec: Object) -> Object | None:
    """Return the selector of a Service, a pool or a ModelServer as a LabelSelector."""
    if kind not in ("Service", "InferencePool", "ModelServer"):
        return None
    selector = mapping(spec.get("workloadSelector" if kind == "ModelServer" else "selector"))
    labels = mapping(selector.get("matchLabels", selector))
    return {"matchLabels": labels} if labels else None


def _provided(key: ObjectKey, manifest: Object) -> Iterator[Ref]:
    """Yield the objects that this one creates or completes, and the grants of a ReferenceGrant."""
    yield from (ref(kind, key.namespace, name) for kind, name in list_products(manifest))
    if key.kind in _CREATES:
        kind, path = _CREATES[key.kind]
        yield ref(kind, key.namespace, text(at(manifest, *path)))
    if key.kind in ("RoleBinding", "ClusterRoleBinding"):
        yield from _refs(manifest, {"subjects": ""}, key.namespace)
    if key.kind == "PersistentVolume":
        yield from _refs(manifest, {"claimRef": "PersistentVolumeClaim"}, "")
    if key.kind == "ReferenceGrant":
        for source in sequence(at(manifest, "spec", "from")):
            for target in sequence(at(manifest, "spec", "to")):
                grant, _ = grants_for(_ref_of(source, "", ""), _ref_of(target, "", key.namespace))
                yield grant


def _role(key: ObjectKey, manifest: Object) -> str:
    """Return the `Links.role` of an object."""
    if key.kind in ("RoleBinding", "ClusterRoleBinding"):
        return f"{key.namespace} {_ref_of(manifest.get('roleRef'), '', key.namespace)}"
    return key.kind if key.kind in ("Endpoints", "EndpointSlice", "PersistentVolume") else ""
