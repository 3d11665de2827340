"""Group the documents of a source by identity, and refuse duplicates.

Every copy of a duplicate is refused, so the result does not depend on the order in which files are read.

Problem codes:

- DUPLICATE: one object is defined in two places.
- NAME_SHARED: two workloads of different kinds have the same name and namespace.
- POLICY_INVALID: two policies apply to one folder.
- POLICY_UNUSED (warning): a RevisionRollout's workload is not in the source.
"""

import copy
import json
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from itertools import permutations

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.freezes import read_freeze
from gitops_rollout.api.policy.gateway import SERVICE_ROUTE
from gitops_rollout.api.policy.parsing import (
    FOLDER_ANNOTATION,
    RevisionRollout,
    RolloutPolicy,
    is_folder_policy,
    read_policy,
    read_rollout,
)
from gitops_rollout.api.policy.probe_requests import RequestSet, read_probe_requests, with_requests
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.source.broken.suspects import assume_freeze
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.parsed_source import LoadContent, ObjectKey, Policies

_NAME_SHARED = "NAME_SHARED"


@dataclass(frozen=True, slots=True)
class GroupedDocuments:
    """A source's documents, by category and identity. Documents that share an identity are all refused."""

    workloads: Mapping[WorkloadKey, Sequence[SourceItem]]
    passthrough: Mapping[ObjectKey, Sequence[SourceItem]]
    """Pass-through objects."""
    rollout_policies: Mapping[str, Sequence[SourceItem]]
    """RolloutPolicies, by name."""
    revision_rollouts: Mapping[WorkloadKey, Sequence[SourceItem]]
    """RevisionRollouts, by the workload that they configure."""
    freezes: Mapping[str, Sequence[SourceItem]]
    rest: Sequence[SourceItem]
    """Documents that are skipped or could not be identified."""
    probe_requests: Mapping[str, Sequence[SourceItem]] = field(default_factory=dict)

    @property
    def items(self) -> list[SourceItem]:
        groups = (
            self.workloads,
            self.passthrough,
            self.rollout_policies,
            self.revision_rollouts,
            self.freezes,
            self.probe_requests,
        )
        return [item for group in groups for copies in group.values() for item in copies] + [*self.rest]

    @property
    def specs(self) -> Mapping[WorkloadKey, SourceItem]:
        """The accepted workload specs."""
        return {
            key: copies[0]
            for key, copies in self.workloads.items()
            if copies[0].category is ItemCategory.SPEC
        }

    @property
    def refused_workloads(self) -> Mapping[WorkloadKey, tuple[Problem, ...]]:
        return {
            key: tuple(sorted({problem for item in copies for problem in item.problems}))
            for key, copies in self.workloads.items()
            if copies[0].category is ItemCategory.REFUSED
        }

    @property
    def accepted_objects(self) -> Mapping[ObjectKey, SourceItem]:
        """The accepted pass-through objects."""
        return {key: copies[0] for key, copies in self.passthrough.items() if not copies[0].problems}

    @property
    def refused_objects(self) -> frozenset[ObjectKey]:
        """The refused pass-through objects. Their published versions stay as they are."""
        return frozenset(key for key, copies in self.passthrough.items() if copies[0].problems)

    def warn_of_unused_rollouts(self) -> Iterator[Problem]:
        """Warn about each RevisionRollout whose workload is not among these documents."""
        for key in self.revision_rollouts.keys() - self.workloads.keys():
            message = (
                f"there is no {key.kind} {key.name} in namespace {key.namespace}, so none of its fields "
                "applies; correct spec.workload or metadata.namespace, or remove it"
            )
            for item in self.revision_rollouts[key]:
                yield Problem(item.file, item.document, "spec.workload", "POLICY_UNUSED", message)

    def accept_excused(self, options: ParseOptions, load_content: LoadContent) -> GroupedDocuments:
        """Accept the refused specs whose only problems are covered by their RevisionRollout's `contracts`.

        Contracts are the user's declaration that routers and workers are compatible across revisions.
        """
        excused = dict(self.workloads)
        for key in self.revision_rollouts.keys() & self.workloads.keys():
            item, *duplicates = self.workloads[key]
            if item.category is ItemCategory.REFUSED and item.content_digest and not duplicates:
                rollout = _parse_rollout(self.revision_rollouts[key][0], options)
                excused[key] = [_accept_if_excused(item, rollout, load_content, options)]
        return replace(self, workloads=excused)

    def policies(self, options: ParseOptions) -> Policies:
        """Parse the policies and freezes. A refused policy is included, without its fields."""
        sets = {name: _parse_requests(copies[0]) for name, copies in self.probe_requests.items()}
        rollout_policies = {
            name: _with_requests(_parse_policy(copies[0]), sets)
            for name, copies in self.rollout_policies.items()
        }
        revision_rollouts = {
            key: _parse_rollout(copies[0], options) for key, copies in self.revision_rollouts.items()
        }
        freezes = tuple(_parse_freeze(item) for copies in self.freezes.values() for item in copies)
        rollouts = {
            key: _with_requests(rollout, sets) for key, rollout in revision_rollouts.items() if rollout
        }
        return Policies(rollout_policies, rollouts, freezes, _find_shared_routes(rollouts), sets)


def group_documents(items: Iterable[SourceItem], options: ParseOptions) -> GroupedDocuments:
    """Group the documents of a source, and refuse the duplicates."""
    by_category: dict[ItemCategory, list[SourceItem]] = {category: [] for category in ItemCategory}
    for item in items:
        by_category[item.category].append(item)
    workloads = _refuse_shared_names(
        _group_and_refuse_duplicates(
            [*by_category[ItemCategory.SPEC], *by_category[ItemCategory.REFUSED]], workload_key
        )
    )
    rollout_policies = _refuse_competing_folder_policies(
        _group_and_refuse_duplicates(by_category[ItemCategory.POLICY], lambda item: item.name)
    )
    revision_rollouts = _group_and_refuse_duplicates(
        by_category[ItemCategory.ROLLOUT], lambda item: find_target(item, options)
    )
    return GroupedDocuments(
        workloads,
        _group_and_refuse_duplicates(by_category[ItemCategory.OTHER], _object_key),
        rollout_policies,
        revision_rollouts,
        _group_and_refuse_duplicates(by_category[ItemCategory.FREEZE], lambda item: item.name),
        [
            *by_category[ItemCategory.KEPT],
            *by_category[ItemCategory.UNKNOWN],
            *by_category[ItemCategory.NOTHING],
        ],
        _group_and_refuse_duplicates(by_category[ItemCategory.REQUESTS], lambda item: item.name),
    )


def _object_key(item: SourceItem) -> ObjectKey:
    return ObjectKey(item.namespace, item.group, item.kind, item.name)


def workload_key(item: SourceItem) -> WorkloadKey:
    return WorkloadKey(item.namespace, item.kind, item.name)


def find_target(item: SourceItem, options: ParseOptions) -> WorkloadKey:
    """Return the workload that a RevisionRollout configures."""
    rollout = _parse_rollout(item, options)
    return rollout.workload if rollout is not None else workload_key(item)


def _group_and_refuse_duplicates[Key: Hashable](
    items: Iterable[SourceItem], key: Callable[[SourceItem], Key]
) -> dict[Key, list[SourceItem]]:
    """Group items by key, and refuse every group with more than one."""
    groups: dict[Key, list[SourceItem]] = {}
    for item in items:
        groups.setdefault(key(item), []).append(item)
    for name, copies in groups.items():
        if len(copies) > 1:
            places = ", ".join(sorted(item.location for item in copies))
            message = f"{copies[0].kind} {copies[0].name} appears in {len(copies)} places: {places}; keep one"
            groups[name] = _refuse(copies, Problem(path="metadata.name", code="DUPLICATE", message=message))
    return groups


def _refuse_shared_names(
    workloads: dict[WorkloadKey, list[SourceItem]],
) -> dict[WorkloadKey, list[SourceItem]]:
    """Refuse workloads of different kinds that share a name: their output would share a folder."""
    sharing: dict[tuple[str, str], list[WorkloadKey]] = {}
    for key in workloads:
        sharing.setdefault((key.namespace, key.name), []).append(key)
    for keys in sharing.values():
        if len(keys) > 1:
            sharers = [item for key in keys for item in workloads[key]]
            names = ", ".join(sorted(f"{item.kind} in {item.location}" for item in sharers))
            message = f"the name is shared by {names}; give each a name of its own"
            problem = Problem(path="metadata.name", code=_NAME_SHARED, message=message)
            workloads |= {key: _refuse(workloads[key], problem) for key in keys}
    return workloads


def _refuse_competing_folder_policies(
    rollout_policies: dict[str, list[SourceItem]],
) -> dict[str, list[SourceItem]]:
    """Refuse RolloutPolicies that are marked as the default for the same folder."""
    by_folder: dict[str, list[str]] = {}
    for name, copies in rollout_policies.items():
        for folder in {_folder(item) for item in copies if is_folder_policy(item.value)}:
            by_folder.setdefault(folder, []).append(name)
    for folder, names in by_folder.items():
        if len(names) > 1:
            message = f"{', '.join(sorted(names))} all apply to the folder {folder or '.'}; keep one"
            path = f"metadata.annotations[{FOLDER_ANNOTATION}]"
            problem = Problem(path=path, code="POLICY_INVALID", message=message)
            rollout_policies |= {name: _refuse(rollout_policies[name], problem) for name in names}
    return rollout_policies


def _accept_if_excused(
    item: SourceItem, rollout: RevisionRollout | None, load_content: LoadContent, options: ParseOptions
) -> SourceItem:
    kind = options.kinds.get((item.group, item.kind))
    contracts = rollout.fields.contracts if rollout and rollout.fields else None
    shared = any(problem.code == _NAME_SHARED for problem in item.problems)
    if kind is None or not contracts or shared:
        return item
    text, controls = json.loads(load_content(item))
    if not kind.waives_errors(Spec(workload_key(item), text, controls), contracts):
        return item
    return replace(item, category=ItemCategory.SPEC, problems=())


def _refuse(items: Iterable[SourceItem], problem: Problem) -> list[SourceItem]:
    return [item.with_problem(problem) for item in items]


def _folder(item: SourceItem) -> str:
    return item.file.rpartition("/")[0]


def _parse_policy(item: SourceItem) -> RolloutPolicy:
    policy, _ = read_policy(item.value or {})
    fields = None if item.problems else policy.fields
    return replace(policy, fields=fields, file=item.file, document=item.document)


def _parse_requests(item: SourceItem) -> RequestSet:
    requests, _ = read_probe_requests(item.value or {})
    return RequestSet(() if item.problems else requests, item.file, item.document)


def _with_requests[Document: (RolloutPolicy, RevisionRollout)](
    document: Document, sets: Mapping[str, RequestSet]
) -> Document:
    return replace(document, fields=with_requests(document.fields, sets)) if sets else document


def _find_shared_routes(
    revision_rollouts: Mapping[WorkloadKey, RevisionRollout],
) -> dict[WorkloadKey, tuple[RevisionRollout, ...]]:
    """Map each RevisionRollout's workload to the others that name the same route or identical
    gateway terms.
    """
    by_requests: dict[tuple[str, str], list[RevisionRollout]] = {}
    for key, rollout in revision_rollouts.items():
        if rollout.routing is not None:
            options = rollout.routing.gateway
            inline = repr((options.parent_refs, options.hostnames, options.matches))
            for requests in rollout.routing.routes or rollout.routing.services or (inline,):
                by_requests.setdefault((key.namespace, requests), []).append(rollout)
    sharing: dict[WorkloadKey, tuple[RevisionRollout, ...]] = {}
    for group in by_requests.values():
        for rollout, other in permutations(group, 2):
            if not _name_different_kinds(rollout, other):
                sharing[rollout.workload] = (*sharing.get(rollout.workload, ()), other)
    return sharing


def _name_different_kinds(*rollouts: RevisionRollout) -> bool:
    kinds = {rollout.routing.route_kind for rollout in rollouts if rollout.routing}
    # A name without a kind is never a Service.
    return len(kinds if SERVICE_ROUTE in kinds else kinds - {""}) > 1


def _parse_freeze(item: SourceItem) -> Freeze:
    """Parse a freeze. A refused one has no end, and freezes everything unless its `namespaces` are valid."""
    freeze, _ = read_freeze(item.value or {})
    if item.problems:
        scope, _ = read_freeze({"spec": {"namespaces": at(item.value, "spec", "namespaces")}})
        freeze = assume_freeze(freeze.name, scope.namespaces)
    return copy.replace(freeze, file=item.file, document=item.document)


def _parse_rollout(item: SourceItem, options: ParseOptions) -> RevisionRollout | None:
    aliases = tuple(options.kind_aliases.items())
    rollout = _read_rollout(
        json.dumps(item.value or {}), options.default_namespace, aliases, item.file, item.document
    )
    return replace(rollout, fields=None) if rollout is not None and item.problems else rollout


@lru_cache(2_000)
def _read_rollout(
    raw: str, namespace: str, aliases: tuple[tuple[str, str], ...], file: str, document: int
) -> RevisionRollout | None:
    """Validate a RevisionRollout that every pass meets again. Each Deployment has its own."""
    rollout, _ = read_rollout(json.loads(raw), namespace, dict(aliases))
    return rollout and replace(rollout, file=file, document=document)
