"""Make workloads and RevisionRollouts refer to objects by the names that a build gave them.

kustomize does this only for the kinds that it knows. Its `nameReference` configuration cannot close the gap,
because it has no wildcard for the keys of a graph's `services` and cannot edit `ModelServing/chat`.

kustomize records each object's former names in annotations that it removes before it prints. A second build
with one more transformer copies them to a field that survives. Only names are taken from that build, since
its JSON patch rounds large numbers.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import astuple, dataclass, field, replace
from itertools import takewhile

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Document, Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import SERVICE_ROUTE
from gitops_rollout.api.policy.parsing import GROUP
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.classify.cluster_scoped_kinds import CLUSTER_SCOPED
from gitops_rollout.source.items import ItemCategory
from gitops_rollout.source.kustomize.folders import Kustomizations, KustomizeFolder
from gitops_rollout.source.kustomize.references import (
    Rename,
    find_mentioned_names,
    object_references,
    policy_references,
    replace_name,
    rollout_references,
    workload_references,
)
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from gitops_rollout.workloads.changes.references import produced_kind, produced_object
from gitops_rollout.workloads.registry import exposure_of
from gitops_rollout.workloads.revisions.record import NO_INJECTION

_TRACE = "gitopsRolloutTrace"
_TRACE_TRANSFORMER: Object = {
    "apiVersion": "builtin",
    "kind": "PatchJson6902Transformer",
    "metadata": {"name": "gitops-rollout-trace"},
    "target": {"name": ".*"},
    "jsonOp": json.dumps([{"op": "copy", "from": "/metadata", "path": f"/{_TRACE}"}]),
}
_FIND_REFERENCES = {
    ItemCategory.SPEC: workload_references,
    ItemCategory.ROLLOUT: rollout_references,
    ItemCategory.POLICY: policy_references,
    ItemCategory.OTHER: object_references,
}
_CLUSTER_KINDS = frozenset({"RolloutPolicy", "ProbeRequests", *(kind for _, kind in CLUSTER_SCOPED)})
_KINDS_ACROSS_NAMESPACES = ("APIService", "Binding", "CustomResourceDefinition", "WebhookConfiguration")
"""The endings of the kinds in which kustomize also updates the namespace of a reference."""
ANY_NAMESPACE = "*"


@dataclass(frozen=True, slots=True)
class NameHistory:
    """An object's former names, and the prefixes and suffixes that it got. Each list is oldest first."""

    names: Sequence[str] = ()
    prefixes: Sequence[str] = ()
    suffixes: Sequence[str] = ()

    @property
    def affixes(self) -> list[list[str]]:
        """The prefixes and the suffixes. Objects that passed through the same overlays have equal ones."""
        return [[affix for affix in affixes if affix] for affixes in (self.prefixes, self.suffixes)]


@dataclass(frozen=True, slots=True)
class OpenReference:
    """A reference, at `path` of a document in `file`, that names no object of its build."""

    file: str
    referrer: str
    path: str
    namespace: str
    kind: str
    name: str


@dataclass(frozen=True, slots=True)
class BuildNames:
    """The facts about one build's names that are checked against the rest of the source."""

    renames: Sequence[Rename] = ()
    open_references: Sequence[OpenReference] = ()
    mentions: Sequence[tuple[str, str]] = ()
    """(namespace, name) for each string in a pass-through object that may name an object of another build."""
    followed: Mapping[str, Sequence[Rename]] = field(default_factory=dict)
    """The renames that were applied to each workload's spec, by `namespace/name` of the workload."""
    identities: Sequence[tuple[str, str, str]] = ()
    """(namespace, kind, name) of each object, before a generator's hash is appended."""
    loose_references: Sequence[tuple[str, str]] = ()
    """(kind, name) of the references whose target did not pass through the same overlays as the referrer."""

    def encode(self) -> bytes:
        """Serialize as one line."""
        return json.dumps(astuple(self)).encode()

    @staticmethod
    def decode(raw: bytes) -> BuildNames:
        """Parse the output of `encode`."""
        renames, references, mentions, followed, identities, loose_references = json.loads(raw)
        return BuildNames(
            [Rename(*row) for row in renames],
            [OpenReference(*row) for row in references],
            [*map(tuple, mentions)],
            {workload: [Rename(*row) for row in rows] for workload, rows in followed.items()},
            [*map(tuple, identities)],
            [*map(tuple, loose_references)],
        )


@dataclass(frozen=True, slots=True)
class _BuiltObject:
    value: Object
    history: NameHistory
    namespace: str
    kind: str
    name: str
    category: ItemCategory

    @property
    def identity(self) -> tuple[str, str, str]:
        return self.namespace, self.kind, (self.history.names or [self.name])[-1]


def scope_of(kind: str, namespace: str) -> str:
    """Return the namespace in which a reference from `namespace` finds an object of this kind."""
    return "" if kind in _CLUSTER_KINDS else namespace


def trace_names(
    kustomizations: Kustomizations, folder: KustomizeFolder, kustomize: KustomizeRunner, limits: Limits
) -> dict[tuple[str, ...], NameHistory]:
    """Return the history of each object of a build that may rename any. Raises NotBuilt and Unreadable."""
    if not kustomizations.may_rename(folder):
        return {}
    # The copied metadata must not push a build over the limits that it meets without it.
    kustomize = replace(kustomize, max_output_bytes=4 * kustomize.max_output_bytes)
    limits = replace(limits, file_bytes=4 * limits.file_bytes, nodes=4 * limits.nodes)
    histories = {}
    for document in load(kustomizations.build_with(folder, kustomize, _TRACE_TRANSFORMER), limits):
        metadata = mapping(at(document.value, _TRACE))
        recorded = {
            key.rpartition("/")[2]: text(entries).split(",")
            for key, entries in mapping(metadata.get("annotations")).items()
            if key.partition("/")[0].endswith("config.kubernetes.io")
        }
        # The name in the copy is the last one before a generator's hash was appended.
        names = [*recorded.get("previousNames", ()), text(metadata.get("name"))]
        history = NameHistory(names, recorded.get("prefixes", ()), recorded.get("suffixes", ()))
        histories[_identify(document.value)] = history
    return histories


def follow_renames(
    documents: Sequence[tuple[Document, str]],
    histories: Mapping[tuple[str, ...], NameHistory],
    options: ParseOptions,
    *,
    withholds_secrets: bool,
) -> tuple[list[tuple[Document, str]], BuildNames]:
    """Update the references in a build's documents, each given with its source file.

    With `withholds_secrets`, plain Secrets are not published. A reference to one then stays as written, since
    no Secret of the new name would reach the cluster.
    """
    objects = [_describe(mapping(document.value), histories, options) for document, _ in documents]
    by_name: dict[tuple[str, str, str], list[_BuiltObject]] = {}
    for built in objects:
        if not (withholds_secrets and built.kind == "Secret" and not is_encrypted(built.value)):
            for name in {*built.history.names, built.name}:
                by_name.setdefault((built.namespace, built.kind, name), []).append(built)
    by_name = _index_generated_services(objects) | by_name
    results, open_references = [], []
    followed: dict[str, list[Rename]] = {}
    for (document, file), built in zip(documents, objects, strict=True):
        value: Json = built.value
        for reference in _FIND_REFERENCES[built.category](built.value):
            key = (scope_of(reference.kind, built.namespace), reference.kind, reference.name)
            new_name = _resolve(reference.name, built, by_name.get(key, ()))
            if new_name == reference.name:
                continue
            # A pass-through object stays as kustomize built it.
            if new_name is None or built.category is ItemCategory.OTHER:
                open_references.append(
                    OpenReference(file, f"{built.kind} {built.name}", reference.path, *key)
                )
                continue
            value = replace_name(value, reference.location, new_name)
            if built.category is ItemCategory.SPEC and reference.location[0] == "spec":
                followed.setdefault(f"{built.namespace}/{built.name}", []).append(Rename(*key, new_name))
        updated = (
            document if value is built.value else replace(document, value=value, raw=emit(value).encode())
        )
        results.append((updated, file))
    renames = sorted({rename for built in objects for rename in _renames_of(built)})
    mentions, loose = sorted({*_find_mentions(objects)}), sorted({*_find_loose_references(objects)})
    identities = [built.identity for built in objects]
    return results, BuildNames(renames, open_references, mentions, followed, identities, loose)


def _identify(value: Json) -> tuple[str, ...]:
    paths = (("apiVersion",), ("kind",), ("metadata", "namespace"), ("metadata", "name"))
    return tuple(text(at(value, *path)) for path in paths)


def _describe(
    value: Object, histories: Mapping[tuple[str, ...], NameHistory], options: ParseOptions
) -> _BuiltObject:
    version, kind, namespace, name = identity = _identify(value)
    categories = dict.fromkeys(options.certain_kinds, ItemCategory.SPEC) | {
        (GROUP, "RevisionRollout"): ItemCategory.ROLLOUT
    }
    category = categories.get((version.rpartition("/")[0], kind), ItemCategory.OTHER)
    scope = scope_of(kind, namespace or options.default_namespace)
    return _BuiltObject(value, histories.get(identity, NameHistory()), scope, kind, name, category)


def _index_generated_services(
    objects: Sequence[_BuiltObject],
) -> dict[tuple[str, str, str], list[_BuiltObject]]:
    """Index the Services that a controller names after a renamed workload, under each of its names."""
    by_name: dict[tuple[str, str, str], list[_BuiltObject]] = {}
    for built in objects:
        if built.category is not ItemCategory.SPEC or {*built.history.names} <= {built.name}:
            continue
        exposure = exposure_of(
            built.value, WorkloadKey(built.namespace, built.kind, built.name), NO_INJECTION
        )
        for kind, name in (found for found in exposure.generated if found[0] == SERVICE_ROUTE):
            ending = name[len(built.name) :]
            names = [former.replace(".", "-") + ending for former in built.history.names]
            service = replace(built, kind=kind, name=name, history=replace(built.history, names=names))
            for known in {*names, name}:
                by_name.setdefault((built.namespace, kind, known), []).append(service)
    return by_name


def _find_mentions(objects: Sequence[_BuiltObject]) -> Iterator[tuple[str, str]]:
    for built in objects:
        if built.category is ItemCategory.OTHER:
            scope = "" if built.kind.endswith(_KINDS_ACROSS_NAMESPACES) else built.namespace
            yield from ((scope or ANY_NAMESPACE, name) for name in find_mentioned_names(built.value))


def _find_loose_references(objects: Sequence[_BuiltObject]) -> Iterator[tuple[str, str]]:
    by_name: dict[str, list[_BuiltObject]] = {}
    for built in objects:
        for name in {*built.history.names, built.name}:
            by_name.setdefault(name, []).append(built)
    for built in objects:
        names = {reference.name for reference in _FIND_REFERENCES[built.category](built.value)}
        if built.category is ItemCategory.OTHER:
            names |= find_mentioned_names(built.value)
        for name in names:
            targets = by_name.get(name, ())
            close_kinds = {
                target.kind for target in targets if target.history.affixes == built.history.affixes
            }
            for target in targets:
                if target.kind not in close_kinds:
                    yield from ((target.kind, known) for known in (*target.history.names, target.name))
        for subject in map(mapping, sequence(built.value.get("subjects"))):
            name, namespace = text(subject.get("name")), text(subject.get("namespace"))
            if namespace and all(target.namespace != namespace for target in by_name.get(name, ())):
                yield "ServiceAccount", name


def _resolve(name: str, referrer: _BuiltObject, candidates: Sequence[_BuiltObject]) -> str | None:
    """Return the built name of the object that `name` means; None if there is none or it is ambiguous.

    If several objects once had the name, it means the one that passed through the same overlays as the
    referrer, as in kustomize. Among those, it means the one that was written with this name.
    """

    def rank(candidate: _BuiltObject) -> tuple[int, int, bool]:
        ours, theirs = referrer.history, candidate.history
        pairs = ((ours.prefixes, theirs.prefixes), (ours.suffixes, theirs.suffixes))
        shared = sum(_count_shared_tail(*pair) for pair in pairs)
        unshared = len(theirs.prefixes) + len(theirs.suffixes) - shared
        return shared, -unshared, [*theirs.names, candidate.name][0] == name

    best = max(map(rank, candidates), default=None)
    names = {candidate.name for candidate in candidates if rank(candidate) == best}
    return names.pop() if len(names) == 1 else None


def _count_shared_tail(left: Sequence[str], right: Sequence[str]) -> int:
    pairs = zip(reversed(left), reversed(right), strict=False)
    return len(list(takewhile(lambda pair: pair[0] == pair[1], pairs)))


def _renames_of(built: _BuiltObject) -> Iterator[Rename]:
    """Yield the object's renames, also under the kind that it produces, as a SealedSecret does."""
    is_produced_under_its_name = produced_object(built.value)[1] == built.name
    for kind in {built.kind, produced_kind(built.kind) if is_produced_under_its_name else built.kind}:
        for former in set(built.history.names) - {built.name}:
            yield Rename(built.namespace, kind, former, built.name)
