"""Find the ways by which requests reach a workload, from any namespace.

A "backend" is a Service or an InferencePool in the workload's namespace, as (kind, name). An inbound path is
a route or a caller that names a backend, or a Service that is exposed outside the cluster.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.addresses import WordIndex, find_mention, searched_text
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, parse_object
from gitops_rollout.source.passthrough.references import Ref, Reference, Relation
from gitops_rollout.workloads.dynamograph.rendering.own_name import with_own_name
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels
from gitops_rollout.workloads.observation.selector_index import SelectorIndex
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.routes.gateway_api.ownership import BackendName, list_rules, select_rules
from gitops_rollout.workloads.routes.neighbours import backend_selector
from gitops_rollout.workloads.values import without

ROUTING_KINDS = (
    *("HTTPRoute", "GRPCRoute", "TCPRoute", "TLSRoute"),
    *("Ingress", "IngressRoute", "Route", "VirtualService"),
)
_NO_CALLERS = ("CustomResourceDefinition", "DestinationRule", "ReferenceGrant")
_GENERATING_GROUPS = (
    "workload.serving.volcano.sh",
    "nvidia.com",
    "grove.io",
    "leaderworkerset.x-k8s.io",
    "inference.networking.k8s.io",
    "inference.networking.x-k8s.io",
)
"""The API groups of owners whose Services and pools come and go with them."""


@dataclass(frozen=True)
class SenderIndex:
    """The objects that users keep in one place: Git, or a part of the cluster."""

    references: ReferenceIndex
    source: Source | None = None
    """None for the cluster."""
    published_files: Mapping[ObjectKey, str] | None = None
    """The paths of the objects that were read from the output branch."""

    @classmethod
    def of_cluster(cls, objects: Iterable[Object]) -> SenderIndex:
        return cls(ReferenceIndex.of(filter(is_kept_by_user, objects)))

    def locate(self, key: ObjectKey) -> tuple[str, int]:
        """Return an object's file and document. An object of the cluster has no file."""
        if self.source is None or key not in self.source.passthrough:
            return (self.published_files or {}).get(key, ""), 0
        written = self.source.passthrough[key]
        return written.file, written.document

    @cached_property
    def by_kind(self) -> Mapping[str, Sequence[ObjectKey]]:
        keys: dict[str, list[ObjectKey]] = {}
        for key in sorted(self.references.objects):
            keys.setdefault(key.kind, []).append(key)
        return keys

    def of_kind(self, kinds: Iterable[str], namespace: str = "") -> Iterator[tuple[ObjectKey, Object]]:
        for kind in kinds:
            for key in self.by_kind.get(kind, ()):
                if namespace in ("", key.namespace):
                    yield key, self.references.objects[key]

    def list_selecting(
        self, kinds: Iterable[str], namespace: str, pods: Sequence[PodLabels]
    ) -> Iterator[tuple[ObjectKey, Object]]:
        """Like `of_kind`, but without the Services that certainly select none of these pods."""
        for kind in kinds:
            if kind != "Service":
                yield from self.of_kind((kind,), namespace)
                continue
            if selectors := self._service_selectors.get(namespace):
                yield from ((key, self.references.objects[key]) for key in sorted(selectors.find(pods)))

    @cached_property
    def _service_selectors(self) -> Mapping[str, SelectorIndex[ObjectKey]]:
        selectors: dict[str, dict[ObjectKey, Object]] = {}
        for key, service in self.of_kind(("Service",)):
            selectors.setdefault(key.namespace, {})[key] = backend_selector(service)
        return {namespace: SelectorIndex(written) for namespace, written in selectors.items()}

    def find_callers(self, service: Ref, *, is_removed: bool = False) -> Iterator[InboundPath]:
        """Yield the objects that mention a Service's address.

        If a rollout removes it, a caller without replicas counts too, and so does a less certain mention.
        """
        for key in self.words.containing(service.name):
            value = self._read(key)
            if key.kind in (*ROUTING_KINDS, "Service"):
                value = without(value, ("spec",))  # its backends are typed references
            counts = is_removed or at(value, "spec", "replicas") != 0
            if counts and (place := find_mention(value, key.namespace, service, is_unique=is_removed)):
                yield InboundPath(key, service, InboundKind.DNS, *self.locate(key), place)

    def find_calling_workloads(self, service: Ref) -> Iterator[InboundPath]:
        """Yield the workloads whose spec mentions the address of a Service that a rollout removes."""
        if self.source is None:
            return
        for key in self._spec_words.containing(service.name):
            spec = self.source.specs[key]
            # A graph's references to its own name follow a rename.
            value = (
                with_own_name(spec.text, key.namespace, key.name, "new") if key.kind == GRAPH else spec.text
            )
            if place := find_mention(value, key.namespace, service, is_unique=True):
                origin = ObjectKey(key.namespace, "", key.kind, key.name)
                yield InboundPath(origin, service, InboundKind.DNS, spec.file, spec.document, place)

    @cached_property
    def words(self) -> WordIndex[ObjectKey]:
        keys = {*self.references.objects, *(self.source.passthrough if self.source else ())}
        return WordIndex((key, self._read_text(key)) for key in sorted(keys) if key.kind not in _NO_CALLERS)

    @cached_property
    def _spec_words(self) -> WordIndex[WorkloadKey]:
        specs = self.source.specs if self.source else None
        return WordIndex(((key, specs.raw(key)) for key in sorted(specs)) if specs else ())

    def _read(self, key: ObjectKey) -> Object:
        if key in self.references.objects or self.source is None:
            return self.references.objects[key]
        return parse_object(self.source.passthrough.raw(key))

    def _read_text(self, key: ObjectKey) -> bytes:
        if self.source is not None and key in self.source.passthrough and key.kind != "Secret":
            return self.source.passthrough.raw(key)
        return searched_text(self._read(key))


def is_kept_by_user(live: Object) -> bool:
    """Return whether a live object stays, and neither this service nor a workload's controller created it."""
    metadata = mapping(live.get("metadata"))
    owners = (text(at(owner, "apiVersion")) for owner in sequence(metadata.get("ownerReferences")))
    return not (
        metadata.get("deletionTimestamp")
        or at(metadata, "labels", f"{LABEL_DOMAIN}/workload")
        or any(owner.partition("/")[0] in _GENERATING_GROUPS for owner in owners)
    )


class InboundKind(Enum):
    ROUTE = auto()
    MIRROR = auto()
    DNS = auto()
    EXPOSED = auto()


@dataclass(frozen=True, slots=True)
class InboundPath:
    origin: ObjectKey
    backend: Ref
    means: InboundKind
    file: str
    """Empty if it was read from the cluster."""
    document: int
    place: str = ""
    percent: int = 100
    """The share of its rule's requests that the backends get, rounded up."""

    @property
    def name(self) -> str:
        origin = self.origin
        prefix = "" if origin.namespace == self.backend.namespace else f"{origin.namespace}/"
        return f"{origin.kind} {prefix}{origin.name}{'' if self.file else ' in the cluster'}"

    @property
    def action(self) -> str:
        backend = f"{self.backend.kind} {self.backend.name}"
        return {
            InboundKind.ROUTE: f"sends requests to {backend}",
            InboundKind.MIRROR: f"mirrors requests to {backend}",
            InboundKind.DNS: f"calls {backend} by its DNS name",
            InboundKind.EXPOSED: "takes requests from outside the cluster",
        }[self.means]

    def problem(self, code: str, message: str) -> Problem:
        return Problem(self.file, self.document, self.place if self.file else "", code, message)


@dataclass(frozen=True, slots=True)
class InboundFinder:
    """Finds one workload's inbound paths. An object in Git and in the cluster counts in both versions."""

    indexes: Sequence[SenderIndex]
    namespace: str
    replaced: Collection[ObjectKey] = ()
    """The objects that generated ones replace. A shared route keeps its rules for other backends."""
    gateway: Gateway | None = None
    followed: Collection[str] = ()
    """The Services whose selector follows the rollout. They keep their address, and never lose their pods."""

    def without_followed(self, backends: Iterable[BackendName]) -> set[BackendName]:
        return {(kind, name) for kind, name in backends if kind != "Service" or name not in self.followed}

    def selecting(self, pods: Sequence[PodLabels]) -> dict[BackendName, Object]:
        """Return the user's backends that select any of these pods."""
        backends: dict[BackendName, Object] = {}
        for index in self.indexes:
            for key, value in index.list_selecting(("Service", "InferencePool"), self.namespace, pods):
                if selects(backend_selector(value), pods):
                    backends.setdefault((key.kind, key.name), value)
        return backends

    def reaches(self, exposure: Exposure) -> bool:
        """Return whether any backend or route of the user's leads to a revision."""
        return bool(self.selecting(exposure.pods)) or any(self.to(exposure.generated, are_removed=True))

    def to(self, backends: Iterable[BackendName], *, are_removed: bool = False) -> Iterator[InboundPath]:
        """Yield the ways to some backends. Those that a rollout removes are searched for in every spec."""
        targets = [Ref(kind, self.namespace, name) for kind, name in sorted(backends)]
        for index in self.indexes:
            yield from self._find_routes(index, targets)
            for target in targets:
                if target.kind == "Service":
                    yield from index.find_callers(target, is_removed=are_removed)
                    yield from index.find_calling_workloads(target) if are_removed else ()
                key = ObjectKey(self.namespace, "", target.kind, target.name)
                spec = mapping(at(index.references.objects.get(key), "spec"))
                if spec.get("type") in ("LoadBalancer", "NodePort") or spec.get("externalIPs"):
                    yield InboundPath(key, target, InboundKind.EXPOSED, *index.locate(key))

    def _find_routes(self, index: SenderIndex, targets: Sequence[Ref]) -> Iterator[InboundPath]:
        found = [reference for target in targets for reference in index.references.to(target)]
        for reference in found:
            origin = reference.origin
            if reference.relation is not Relation.BACKEND or origin.kind not in (*ROUTING_KINDS, "Service"):
                continue
            route = index.references.objects[origin]
            means = InboundKind.DNS if origin.kind == "Service" else InboundKind.ROUTE
            if {"requestMirror", "mirror", "mirrors"}.intersection(reference.path):
                means = InboundKind.MIRROR  # a generated route copies it
            elif self._is_replaced(reference, route):
                continue
            percent = _share_of_rule(route, reference, found)
            yield InboundPath(
                origin, reference.target, means, *index.locate(origin), reference.place, percent
            )

    def _is_replaced(self, reference: Reference, route: Object) -> bool:
        if reference.origin not in self.replaced:
            return False
        if reference.origin.kind != HTTP_ROUTE or self.gateway is None or not self.gateway.backends:
            return True
        own = select_rules(list_rules(route), self.namespace, self.gateway.backends)
        return any(reference.path[:3] == ("spec", "rules", number) for number in own)


def selects(labels: Mapping[str, Json], pods: Iterable[PodLabels]) -> bool:
    # A hash alone says nothing about whose pods are meant.
    return any(labels.keys() - pod.hashes and pod.may_match({"matchLabels": {**labels}}) for pod in pods)


def _share_of_rule(route: Object, reference: Reference, found: Iterable[Reference]) -> int:
    """Return the percentage that the `found` entries have in the list that holds `reference`."""
    path = reference.path[:-1]
    entries: Json = route
    for step in path:
        entries = sequence(entries)[step] if isinstance(step, int) else at(entries, step)
    # Istio ignores the weight of a single destination.
    if not isinstance(entries, list) or (len(entries) == 1 and reference.origin.kind == "VirtualService"):
        return 100
    own = [other.entry for other in found if (other.origin, other.path[:-1]) == (reference.origin, path)]
    return -(-100 * sum(map(_weight, own)) // max(1, sum(map(_weight, entries))))


def _weight(entry: Json) -> int:
    weight = at(entry, "weight")
    return weight if isinstance(weight, int) else 1
