"""Find the pass-through objects that a workload still needs, so that they are not deleted too early.

An object removed from the source is "leaving". It is held, which means that it stays on the output branch,
while a workload needs it and no object in the source replaces it. The search has three steps:

1. Find the request path: the objects that select the workload's pods, and the routes that lead to those.
2. Follow everything that the pods and the request path use.
3. Add the policies that target held objects, so that a held route does not lose its authentication.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain, product

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.attachments.successors import SuccessorFinder, has_rule
from gitops_rollout.source.passthrough.display_names import object_name
from gitops_rollout.source.passthrough.normalization import normalize
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Ref, grants_for, read_links, ref
from gitops_rollout.source.passthrough.sops_secrets import list_entries, mask
from gitops_rollout.source.passthrough.workload_needs import WorkloadNeeds
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.routes.neighbours import Neighbours
from gitops_rollout.workloads.values import without

_ALL_PATHS: Object = {"path": {"type": "PathPrefix", "value": "/"}}


class _SelectorIndex:
    """Label selectors indexed by their rarest label, so that a workload is not tested against all of them."""

    def __init__(self, selectors: Mapping[ObjectKey, Object]) -> None:
        self._selectors = selectors
        self._by_label: dict[tuple[str, str], dict[str, list[ObjectKey]]] = defaultdict(dict)
        pairs = {
            key: [(label, str(value)) for label, value in mapping(selector["matchLabels"]).items()]
            for key, selector in selectors.items()
        }
        counts = Counter(pair for labels in pairs.values() for pair in labels)
        for key, labels in pairs.items():
            label, value = min(labels, key=counts.__getitem__)
            self._by_label[key.namespace, label].setdefault(value, []).append(key)

    def find(self, namespace: str, pods: PodLabels) -> list[ObjectKey]:
        """Return the objects that select some of these pods."""
        candidates = [
            key
            for label, value in pods.fixed.items()
            for key in self._by_label[namespace, label].get(str(value), ())
        ]
        for label in pods.patterns:
            candidates += chain.from_iterable(self._by_label[namespace, label].values())
        return [key for key in candidates if pods.may_match(self._selectors[key])]


class Dependencies:
    """The reference graph of the objects in the source and of the `leaving` ones.

    `providers` maps a reference to the objects that satisfy it, and `senders` maps a backend to the objects
    that send requests to it. `runners` are the objects that run pods.
    """

    def __init__(self, objects: Mapping[ObjectKey, Object], leaving: Collection[ObjectKey] = ()) -> None:
        self.objects, self.leaving = objects, frozenset(leaving)
        self.links = {key: read_links(key, objects[key]) for key in sorted(objects)}
        self.providers: dict[Ref, list[ObjectKey]] = defaultdict(list)
        self.senders: dict[Ref, list[ObjectKey]] = defaultdict(list)
        for key, links in self.links.items():
            for provided in links.provides:
                self.providers[provided].append(key)
            for backend in links.backends:
                self.senders[backend].append(key)
        self.selectors = _SelectorIndex(
            {key: links.selector for key, links in self.links.items() if links.selector is not None}
        )
        self.runners = [key for key, links in self.links.items() if links.pods]
        self.leaving_policies = [
            key
            for key, links in self.links.items()
            if key in self.leaving and (links.targets or links.target_selector is not None)
        ]

    @cached_property
    def leaving_references(self) -> ReferenceIndex:
        return ReferenceIndex({key: self.objects[key] for key in self.leaving})

    def request_path(
        self, workload: WorkloadKey, needs: WorkloadNeeds, ignored: Collection[ObjectKey] = ()
    ) -> dict[ObjectKey, frozenset[int]]:
        """Map each object that leads to the workload to the indexes of the `needs.pods` that it reaches."""
        path: dict[ObjectKey, frozenset[int]] = {}
        all_pods = frozenset(range(len(needs.pods)))
        queue = deque((key, all_pods) for address in needs.addresses for key in self.senders[address])
        for index, pods in enumerate(needs.pods):
            queue.extend((key, frozenset({index})) for key in self.selectors.find(workload.namespace, pods))
        while queue:
            key, reached = queue.popleft()
            if key not in ignored and (key not in path or not reached <= path[key]):
                path[key] = reached | path.get(key, frozenset())
                queue.extend((sender, path[key]) for sender in self.senders[_ref(key)])
        return path

    def needed_by(
        self,
        workload: WorkloadKey,
        needs: WorkloadNeeds,
        *,
        departing: bool,
        ignored: Collection[ObjectKey] = (),
    ) -> dict[ObjectKey, str]:
        """Return the leaving objects that the workload needs, each with the reason.

        `departing`: the workload awaits its deletion. `ignored` objects count as deleted already.
        """
        search = _Search(self, workload, needs, ignored, self.request_path(workload, needs, ignored))
        search.add_request_path(replaceable=not departing)
        search.add_pod_references()
        search.add_policies(departing=departing)
        search.add_policies_of_generated_routes()
        return {key: reason for key, reason in search.reasons.items() if key in self.leaving}


@dataclass(slots=True)
class _Search:
    """The state of the search for one workload."""

    index: Dependencies
    workload: WorkloadKey
    needs: WorkloadNeeds
    ignored: Collection[ObjectKey]
    path: Mapping[ObjectKey, frozenset[int]]
    """The result of `Dependencies.request_path`."""
    reasons: dict[ObjectKey, str] = field(default_factory=dict)
    """The objects found so far, each with the reason why it is needed."""

    def add_request_path(self, *, replaceable: bool) -> None:
        """Add the request path. A replaced object stays only while a remaining route refers to it."""
        index, name = self.index, workload_ref(self.workload)
        queue = deque(key for key in sorted(self.path) if not (replaceable and self._is_replaced(key)))
        remaining: dict[ObjectKey, str] = {}
        while queue:
            key = queue.popleft()
            if key not in remaining:
                selects = index.links[key].selector is not None
                remaining[key] = f"it {'selects the pods of' if selects else 'sends requests to'} {name}"
                backends = sorted(index.links[key].backends)
                queue.extend(
                    provider
                    for backend in backends
                    for provider in index.providers[backend]
                    if provider in self.path
                )
        self._add(remaining.items())

    def add_pod_references(self) -> None:
        """Add the objects that a live revision (one that runs or may come back) names or calls."""
        name, namespace = workload_ref(self.workload), self.workload.namespace
        for revision, names in self.needs.references_by_revision.items():
            reason = (
                f"{revision} of {name} refers to it, and is still running or may be restored by a rollback"
            )
            refs = (ref(kind, namespace, named) for kind, named in sorted(names))
            self._add((key, reason) for used in refs for key in self._providers(used))
        self._add(
            (key, f"{name} uses it") for used in sorted(self.needs.uses) for key in self._providers(used)
        )

    def add_policies(self, *, departing: bool) -> None:
        """Add the policies of held objects, and those of a workload that awaits its deletion."""
        index, name = self.index, workload_ref(self.workload)
        held = {_ref(key): object_name(key) for key in self.reasons if key in index.leaving}
        held |= dict.fromkeys(self.needs.addresses, name) if departing else {}
        for key in index.leaving_policies:
            links = index.links[key]
            targets = [held[target] for target in sorted(links.targets) if target in held]
            if departing and key.namespace == self.workload.namespace and links.target_selector is not None:
                targets += [name for pods in self.needs.pods if pods.may_match(links.target_selector)]
            if targets and key not in self.ignored:
                self._add([(key, f"it applies to {targets[0]}, which is still published")])

    def add_policies_of_generated_routes(self) -> None:
        """Add the policies that left together with their route or rule. Its successor leaves by a gate."""
        index = self.index
        for successor in SuccessorFinder(self.workload, Neighbours()).of_routes(self.needs.route):
            remaining = (key for key in index.providers[successor.old] if key not in index.leaving)
            original = next((index.objects[key] for key in remaining), {})
            reason = f"it applies to HTTPRoute {successor.new.name}, which is still published"
            for reference in index.leaving_references.to(successor.old, successor.old_labels):
                served = [name for name in reference.sections or ("",) if name in ("", *successor.sections)]
                is_orphaned = not all(has_rule(original, name) for name in served)
                if is_orphaned and reference.origin not in self.ignored:
                    self._add([(reference.origin, reason)])

    def _add(self, needed: Iterable[tuple[ObjectKey, str]]) -> None:
        """Add objects, and everything that they use in turn."""
        queue = deque(needed)
        while queue:
            key, reason = queue.popleft()
            if key not in self.reasons:
                self.reasons[key] = reason
                reason = f"{workload_ref(self.workload)} needs it through {object_name(key)}"
                queue.extend((used, reason) for used in self._used_by(key))

    def _used_by(self, key: ObjectKey) -> Iterator[ObjectKey]:
        """Yield the objects that one object needs: those it references, their grants, and the pods it
        selects.
        """
        index, links = self.index, self.index.links[key]
        # The other backends of a shared route belong to other workloads.
        backends = links.backends
        if key in self.path:
            backends = frozenset(backend for backend in backends if self._leads_here(backend))
        for used in sorted(links.uses | backends):
            yield from self._providers(used)
            if used.namespace not in ("", key.namespace):
                yield from self._providers(*grants_for(_ref(key), used))
        if links.selector is not None and key not in self.path:
            selected = [
                runner
                for runner in index.runners
                if runner.namespace == key.namespace
                and any(pods.may_match(links.selector) for pods in index.links[runner].pods)
            ]
            yield from self._preferred(selected)

    def _leads_here(self, backend: Ref) -> bool:
        """Return whether a backend leads to this workload's pods."""
        return backend in self.needs.addresses or any(
            key in self.path for key in self.index.providers[backend]
        )

    def _providers(self, *refs: Ref) -> list[ObjectKey]:
        """Return the objects that provide these, or else the SopsSecrets whose encrypted names may."""
        providers = self.index.providers
        certain = self._preferred([key for wanted in refs for key in providers[wanted]])
        masked = (wanted._replace(name=mask(wanted.name)) for wanted in refs if wanted.kind == "Secret")
        return certain or [key for wanted in masked for key in self._possible_providers(wanted)]

    def _possible_providers(self, masked: Ref) -> Iterator[ObjectKey]:
        """Skip a leaving SopsSecret whose ciphertexts of names are all in the source, as after a revert."""
        index = self.index
        names = {
            key: {text(entry.get("name")) for entry in list_entries(index.objects[key])}
            for key in index.providers[masked]
        }
        staying = {name for key in names if key not in index.leaving for name in names[key]}
        for key, own_names in names.items():
            if key not in self.ignored and not (key in index.leaving and own_names <= staying):
                yield key

    def _preferred(self, candidates: Sequence[ObjectKey]) -> list[ObjectKey]:
        """Drop each leaving candidate whose role a candidate in the source fills."""
        links, leaving = self.index.links, self.index.leaving
        filled = {links[key].role for key in candidates if key not in leaving}
        return [
            key
            for key in candidates
            if key not in self.ignored and (key not in leaving or links[key].role not in filled)
        ]

    def _is_replaced(self, key: ObjectKey) -> bool:
        """Return whether objects in the source accept the same requests and reach the same pods."""
        objects, leaving = self.index.objects, self.index.leaving
        if key not in leaving:
            return False
        covered = {
            request
            for other, reached in self.path.items()
            if other not in leaving and other.kind == key.kind and reached >= self.path[key]
            for request in _accepted_requests(other, objects[other])
        }
        return _accepted_requests(key, objects[key]) <= covered


def _ref(key: ObjectKey) -> Ref:
    return ref(key.kind, key.namespace, key.name)


def _accepted_requests(key: ObjectKey, manifest: Object) -> frozenset[bytes]:
    """Return one token for each class of requests that an object accepts.

    A set of objects replaces another object if together they have all of its tokens.
    """
    spec = mapping(normalize(manifest).get("spec"))
    classes = list(_request_classes(key, spec)) or [spec]
    return frozenset(canonical_bytes([key.kind, entry]) for entry in classes)


def _request_classes(key: ObjectKey, spec: Object) -> Iterator[Json]:
    """Yield the classes of requests that an object accepts, such as each port of a Service."""
    if key.kind == "Service":
        exposure = [spec.get("type"), spec.get("clusterIP") == "None"]  # the type, and whether it is headless
        yield from (
            [*exposure, at(port, "port"), at(port, "protocol")] for port in sequence(spec.get("ports"))
        )
    elif key.kind in ("InferencePool", "ModelServer"):
        yield key.namespace  # reachable through routes only
    elif key.kind == "ModelRoute":
        yield from filter(None, (spec.get("modelName"), *sequence(spec.get("loraAdapters"))))
    elif key.kind == "Ingress":
        for rule in sequence(spec.get("rules")):
            for path in sequence(at(rule, "http", "paths")):
                yield [spec.get("ingressClassName"), at(rule, "host"), without(mapping(path), ("backend",))]
        yield from [[spec.get("ingressClassName")]] if "defaultBackend" in spec else []
    elif "parentRefs" in spec:
        parents: list[Json] = [
            [at(parent, "namespace") or key.namespace, at(parent, "name"), at(parent, "sectionName")]
            for parent in sequence(spec["parentRefs"])
        ]
        rules = sequence(spec.get("rules"))
        matches = [match for rule in rules for match in sequence(at(rule, "matches")) or [_ALL_PATHS]]
        yield from map(list, product(parents, sequence(spec.get("hostnames")) or [""], matches))
