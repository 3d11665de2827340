"""Find the Services, pools, ModelServers and routes that a rollout would leave without pods.

Such an object is "stranded": it reaches pods of stable, but none of the new revision. That happens when the
new revision gets an object with another name, or when its pod labels change. The rollout itself would look
healthy while every request fails.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source, route_key
from gitops_rollout.source.passthrough.followed_services import (
    describe_keeping,
    forecast_followed,
    list_addresses,
)
from gitops_rollout.source.passthrough.istio_subsets import DESTINATION_RULE, list_used_subsets
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, parse_object
from gitops_rollout.source.passthrough.references import read_links
from gitops_rollout.source.passthrough.ways_in import (
    ROUTING_KINDS,
    InboundFinder,
    InboundKind,
    InboundPath,
    SenderIndex,
    selects,
)
from gitops_rollout.workloads.dynamograph.observation.pod_labels import GRAPH_LABEL
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels, template_labels
from gitops_rollout.workloads.registry import exposure_of, renamed_exposure
from gitops_rollout.workloads.rendering.injection import Injection

LAST_PODS_SELECTED = "LAST_PODS_SELECTED"
SELECTS_NEW_PODS_ONLY = "SELECTS_NEW_PODS_ONLY"
_POOL_RELAY = "DynamoPoolRelay"
"""It offers the graph that has its own name to the routers of other clusters."""
_SELECTING_KINDS = ("Service", "InferencePool", "ModelServer", "ServiceEntry", _POOL_RELAY)
SENDING_KINDS = frozenset({*_SELECTING_KINDS, *ROUTING_KINDS, DESTINATION_RULE})
"""The kinds that send requests to pods: by a selector, or through a Service that a controller generates."""
_POD_OWNING_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "LeaderWorkerSet", "Pod")
_NO_LABELS = Injection({})


@dataclass(frozen=True, slots=True)
class Sender:
    """An object that sends requests to pods."""

    key: ObjectKey
    selectors: tuple[Mapping[str, str], ...]
    """Sets of labels, each of which must match a pod. A ModelServer has one for prefill, one for decode."""
    backends: frozenset[tuple[str, str]]
    """The objects in the workload's namespace that it forwards to, as (kind, name)."""
    file: str = ""
    """Its file in the source; empty if it was read from the cluster."""
    document: int = 0
    is_elsewhere: bool = False
    """Whether it is in another namespace than the workload."""
    mention: str = ""
    """The field in which it mentions a backend's address; empty for a route or a selector."""

    def __str__(self) -> str:
        prefix = f"{self.key.namespace}/" if self.is_elsewhere else ""
        return f"{self.key.kind} {prefix}{self.key.name}"


@dataclass(frozen=True, slots=True)
class Stranded:
    """A sender that the new revision does not serve."""

    sender: Sender
    cause: str
    remedy: str

    @property
    def problem(self) -> Problem:
        place = "" if self.sender.file else " in the cluster"
        message = (
            f"{self.sender}{place} {self.cause}. Its requests would fail once the old pods are gone, so the "
            f"rollout is held. {self.remedy}"
        )
        path = self.sender.mention if self.sender.file else ""
        return Problem(self.sender.file, self.sender.document, path, LAST_PODS_SELECTED, message)


def read_sender(key: ObjectKey, manifest: Object, file: str = "", document: int = 0) -> Sender:
    """Read the selectors and backends of an object. Fields of the wrong type read as absent."""
    links, workload_selector = read_links(key, manifest), at(manifest, "spec", "workloadSelector")
    labels = mapping(
        at(workload_selector, "labels") if key.kind == "ServiceEntry" else at(links.selector, "matchLabels")
    )
    if key.kind == _POOL_RELAY:
        labels = {GRAPH_LABEL: key.name}
    by_role = (mapping(at(workload_selector, "pdGroup", side)) for side in ("prefillLabels", "decodeLabels"))
    selectors = [{**labels, **role} for role in by_role if role] or [labels]
    return Sender(
        key,
        tuple({name: text(value) for name, value in selector.items()} for selector in selectors if selector),
        frozenset((ref.kind, ref.name) for ref in links.backends if ref.namespace == key.namespace),
        file,
        document,
    )


def list_senders(
    finder: InboundFinder, exposure: Exposure, after: Exposure | None = None
) -> Iterator[Sender]:
    """Yield the selecting objects beside a workload, and the senders to backends that `after` lacks."""
    for index in finder.indexes:
        for key, value in index.list_selecting(_SELECTING_KINDS, finder.namespace, exposure.pods):
            if key not in finder.replaced and finder.without_followed([(key.kind, key.name)]):
                sender = read_sender(key, value)
                # Most select another workload's pods, and their files need not be loaded.
                if any(selects(labels, exposure.pods) for labels in sender.selectors) or names_hash(
                    sender, exposure
                ):
                    yield Sender(key, sender.selectors, frozenset(), *index.locate(key))
        yield from _list_subsets(index, finder.namespace, exposure, after or exposure)
    removed = finder.without_followed(exposure.generated - (after or Exposure()).generated)
    for way in finder.to(removed, are_removed=after is not None):
        if way.means is not InboundKind.EXPOSED:
            yield sender_of(way, finder.namespace)


def _list_subsets(index: SenderIndex, namespace: str, before: Exposure, after: Exposure) -> Iterator[Sender]:
    for key, _ in index.of_kind([DESTINATION_RULE]):
        for subset in list_used_subsets(index.references, key, namespace):
            if selects(subset.service_labels, (*before.pods, *after.pods)):
                # The labels that the Service itself loses are judged there.
                lasting = {
                    name: value
                    for name, value in subset.service_labels.items()
                    if all(selects({name: value}, side.pods) for side in (before, after))
                }
                labels = {name: text(value) for name, value in (lasting | subset.labels).items()}
                yield Sender(key, (labels,), frozenset(), *index.locate(key), key.namespace != namespace)


def sender_of(way: InboundPath, namespace: str) -> Sender:
    return Sender(
        way.origin,
        (),
        frozenset({(way.backend.kind, way.backend.name)}),
        way.file,
        way.document,
        is_elsewhere=way.origin.namespace not in ("", namespace),
        mention=way.place if way.means is InboundKind.DNS else "",
    )


def sender_keys_by_namespace(source: Source) -> dict[str, list[ObjectKey]]:
    """Index the source's senders, without loading them."""
    keys: dict[str, list[ObjectKey]] = {}
    for key in sorted(key for key in source.passthrough if key.kind in SENDING_KINDS):
        keys.setdefault(key.namespace, []).append(key)
    return keys


def index_source(source: Source) -> SenderIndex:
    objects = source.passthrough
    senders = {key: parse_object(objects[key].raw) for key in objects if key.kind in SENDING_KINDS}
    return SenderIndex(ReferenceIndex(senders), source)


def replaced_objects(source: Source, key: WorkloadKey, gateway: Gateway | None) -> frozenset[ObjectKey]:
    """Return the user's objects that a workload's generated ones replace. They get no requests afterwards.

    `gateway` stands in for a route that is derived, or whose document is refused.
    """
    found = [*source.replaced_route_keys(key), *source.generated_route_keys(key)]
    for route in gateway.routes if gateway is not None and gateway.replaces else ():
        found += [route_key(key.namespace, route.route_kind, name) for name in (route.replaces, route.name)]
    servers = (source.template_server_key(key), source.unshared_server_key(key, gateway))
    return frozenset((*found, *filter(None, servers)))


def other_pods(source: Source, key: WorkloadKey) -> Iterator[PodLabels]:
    """Yield the labels of the pods that the source runs in a workload's namespace, apart from its own."""
    for other in source.specs:
        if other.namespace == key.namespace and other != key:
            spec = source.specs[other]
            if any(source.kinds[other.kind].counts(spec.controls).values()):
                # Only certain labels count: a pod that merely may match is no reason to go ahead.
                yield from (PodLabels(pod.fixed) for pod in exposure_of(spec.text, other, _NO_LABELS).pods)
    yield from passthrough_pods(source, key.namespace)


def passthrough_pods(source: Source, namespace: str) -> Iterator[PodLabels]:
    """Yield the labels of the pods that Deployments and their like run in a namespace."""
    for object_key in source.passthrough:
        if object_key.namespace == namespace and object_key.kind in _POD_OWNING_KINDS:
            manifest = source.passthrough[object_key].value
            yield from template_labels(manifest) if at(manifest, "spec", "replicas") != 0 else ()


def without_new_hashes(before: Exposure, after: Exposure) -> Exposure:
    """Drop the hash labels from the changed pods of a revision that has never run.

    No selector can know those hashes yet, so one that names a hash means the old pods.
    """
    pods = []
    for pod in after.pods:
        patterns = {name: value for name, value in pod.patterns.items() if name not in pod.hashes}
        pods.append(pod if pod in before.pods else replace(pod, patterns=patterns))
    return replace(after, pods=tuple(pods))


def names_hash(sender: Sender, exposure: Exposure) -> bool:
    """Return whether a sender selects by a label in which the controller stores a hash."""
    return any(labels.keys() & pod.hashes for labels in sender.selectors for pod in exposure.pods)


def with_hashes_of(predicted: PodLabels, running: Sequence[Object]) -> PodLabels:
    """Narrow the hash labels, which may have any value, to the values in the labels of `running` pods."""
    patterns = {name: value for name, value in predicted.patterns.items() if name not in predicted.hashes}
    for name in predicted.hashes:
        if values := {re.escape(text(labels[name])) for labels in running if name in labels}:
            patterns[name] = "|".join(sorted(values))
    return PodLabels(predicted.fixed, patterns)


def find_stranded(
    senders: Iterable[Sender], before: Exposure, after: Exposure, others: Callable[[], Iterable[PodLabels]]
) -> Iterator[Stranded]:
    """Yield the senders that reach `before`, but neither `after` nor the `others`, which are read lazily."""
    remaining = cache(lambda: tuple(others()))
    for sender in senders:
        lost = (
            labels
            for labels in sender.selectors
            if selects(labels, before.pods)
            and not selects(labels, after.pods)
            and not selects(labels, remaining())
        )
        if labels := next(lost, None):
            cause = f"selects {_missing_labels(labels, after.pods)}, which no pod of the new revision has"
            remedy = _selector_remedy(labels, before, after)
            if sender.key.kind == _POOL_RELAY:
                cause = "finds its graph by having the same name, which the new revision's graph lacks"
                remedy = "Write `strategy: Whole`, which keeps the name, or remove it"
            yield Stranded(sender, cause, remedy)
        elif gone := sorted(sender.backends & before.generated - after.generated):
            action = "mentions the address of" if sender.mention else "sends requests to"
            cause = f"{action} {' '.join(gone[0])}, which is deleted with the old revision"
            can_be_named = sender.key.kind == HTTP_ROUTE and not (sender.is_elsewhere or sender.mention)
            start = "Name it under `route` in the RevisionRollout, or point" if can_be_named else "Point"
            remedy = f"{start} it at a Service of your own that selects labels of both revisions"
            yield Stranded(sender, cause, remedy)


def _missing_labels(labels: Mapping[str, str], pods: Sequence[PodLabels]) -> str:
    """Describe the labels that none of the pods has, or all of them if only their combination is missing."""
    missing = {
        name: value
        for name, value in labels.items()
        if not any(pod.may_match({"matchLabels": {name: value}}) for pod in pods)
    }
    return _format_labels(missing or labels)


def _selector_remedy(labels: Mapping[str, str], before: Exposure, after: Exposure) -> str:
    """Suggest the template labels that the selected pods keep in the new revision."""
    selected = [pod for pod in before.pods if selects(labels, [pod])]
    kept = {
        name: text(value)
        for name, value in selected[0].fixed.items()
        if is_user_label(name)
        and all(pod.fixed.get(name) == value for pod in selected)
        and selects({name: text(value)}, after.pods)
    }
    example = f", such as {_format_labels(kept)}" if kept else ""
    return f"Let it select labels that the pods of both revisions have{example}, or remove it"


def is_user_label(name: str) -> bool:
    """Return whether a label is one that users commonly write, and not one in a controller's domain."""
    return name.startswith("app.kubernetes.io/") or "/" not in name


def _format_labels(labels: Mapping[str, str]) -> str:
    return ",".join(f"{name}={value}" for name, value in sorted(labels.items()))


@dataclass(frozen=True)
class SelectorForecast:
    """Predicts stranded senders from a source alone, for `validate` and `diff`."""

    source: Source
    sender_keys: Mapping[str, Sequence[ObjectKey]]
    indexes: Sequence[SenderIndex] = ()
    """The places to look in; by default the source."""

    def warnings(
        self, key: WorkloadKey, earlier: Source, *, renames: bool, gateway: Gateway | None = None
    ) -> Iterator[Problem]:
        """Warn of the senders that a rollout from the spec in `earlier` to the source's would strand.

        `renames` says whether the new revision gets an object with another name.
        """
        if not renames and key.namespace not in self.sender_keys and earlier is self.source:
            return
        indexes = self.indexes or [index_source(self.source)]
        old_text = earlier.specs[key].text
        new_text = self.source.specs[key].text
        followed = forecast_followed(self.source, key, gateway, (old_text, new_text)) if renames else ()
        replaced = replaced_objects(self.source, key, gateway)
        finder = InboundFinder(indexes, key.namespace, replaced, gateway, followed)
        before = exposure_of(old_text, key, _NO_LABELS)
        unrenamed = exposure_of(new_text, key, _NO_LABELS)
        new = renamed_exposure(new_text, key, f"new-{key.name}") if renames else unrenamed
        after = without_new_hashes(before, new)
        senders = list(list_senders(finder, before, after))
        addresses = list_addresses(self.source.kinds[key.kind], key, old_text) if renames else {}
        if renames and before.generated and not (gateway or self.source.generated_route_keys(key)):
            # The user moves their own routes, which may name the object of any revision.
            senders = [sender for sender in senders if sender.selectors or sender.mention]
            if not finder.reaches(before) and not any(any(index.of_kind(ROUTING_KINDS)) for index in indexes):
                message = (
                    f"Parallel deletes the Services of {key.name} with each revision, so it is held without "
                    "a route. Write `route` or `gateway` in the RevisionRollout, or commit your own route"
                )
                yield Problem(file=self.source.specs.file(key), code=LAST_PODS_SELECTED, message=message)
        others = partial(other_pods, self.source, key)
        for stranded in find_stranded(senders, before, after, others):
            address = next((name for _, name in stranded.sender.backends if name in addresses), None)
            yield (replace(stranded, remedy=describe_keeping(address)) if address else stranded).problem
        # The obvious remedy for new labels is no better: the selector changes at once, and the pods do not.
        existing = (
            sender for sender in list_senders(finder, unrenamed, before) if sender.key in earlier.passthrough
        )
        for early in find_stranded(existing, unrenamed, before, others):
            message = (
                f"{early.sender} reaches only pods of the new revision. It changes without a gate, so its "
                "requests fail until those pods are ready, and after an abort. Let it select labels that the "
                "pods of both revisions have"
            )
            yield replace(early.problem, code=SELECTS_NEW_PODS_ONLY, message=message)
