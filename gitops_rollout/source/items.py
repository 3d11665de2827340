"""Classified source documents, and their encoding in the cache.

A `SourceItem` holds a document's category, identity and problems, but only a digest of its content. A large
source can thus be checked for duplicates without loading every spec.
"""

import json
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import DeviceClaims
from gitops_rollout.source.broken.outlines import Outline
from gitops_rollout.source.classify.scale_targets import ScaleTarget


class ItemCategory(StrEnum):
    """The category of a source document."""

    SPEC = "spec"
    REFUSED = "refused"
    """A workload whose identity is known and whose spec is refused."""
    OTHER = "other"
    """A pass-through object."""
    KEPT = "kept"
    """An object that is deliberately not published, such as a plain Secret."""
    POLICY = "policy"
    ROLLOUT = "rollout"
    FREEZE = "freeze"
    REQUESTS = "requests"
    """A ProbeRequests document."""
    RELEASE = "release"
    """A ChartRelease. The reader replaces it with the documents that its chart renders."""
    UNKNOWN = "unknown"
    """Unidentifiable. It could be any object, so nothing counts as deleted while it exists."""
    NOTHING = "nothing"
    """Skipped or refused, and known to be neither a workload nor a pass-through object."""


@dataclass(frozen=True, slots=True)
class SourceItem:
    """One classified document of the source."""

    category: ItemCategory
    document: int
    """Its index within the file."""
    group: str = ""
    kind: str = ""
    namespace: str = ""
    """Empty for a cluster-scoped object."""
    name: str = ""
    file: str = ""
    content_digest: str = ""
    """The digest of its content, under which the cache stores that content."""
    annotations: Mapping[str, str] = field(default_factory=dict)
    """Its `gitops-rollout.io/` annotations."""
    problems: tuple[Problem, ...] = ()
    warnings: tuple[Problem, ...] = ()
    value: Object | None = None
    """The document itself, for policies, releases and the objects that `workload_selectors` checks."""
    built_by: str = ""
    """The folder whose kustomization built the document. It then counts as document 0 of `file`."""
    scale_targets: tuple[ScaleTarget, ...] = ()
    """The workloads that it scales, if it is an autoscaler."""
    config_maps: tuple[str, ...] = ()
    """For a spec: the names of the ConfigMaps that its pods use."""
    claims: DeviceClaims | None = None
    """For a spec: the claims of its namespace. They come from other documents, and so are not cached."""
    outlines: tuple[Outline, ...] = ()
    """For a refused document without a full identity: the objects that it may be meant as."""

    @property
    def location(self) -> str:
        """The document's location, for messages."""
        return (
            f"{self.file} (built by {self.built_by})"
            if self.built_by
            else f"{self.file} (document {self.document})"
        )

    def with_problem(self, problem: Problem) -> SourceItem:
        """Return a copy with one more problem. A spec becomes REFUSED."""
        category = (
            ItemCategory.REFUSED
            if self.category in (ItemCategory.SPEC, ItemCategory.REFUSED)
            else self.category
        )
        return replace(
            self, category=category, problems=(*self.problems, problem.within(self.file, self.document))
        )

    def with_warnings(self, warnings: Iterable[Problem]) -> SourceItem:
        """Return a copy with more warnings, located in this document."""
        located = [warning.within(self.file, self.document) for warning in warnings]
        return replace(self, warnings=(*self.warnings, *located)) if located else self


@dataclass(frozen=True, slots=True)
class ParsedFile:
    """The documents of one file or one kustomize build. `problem` is set if it could not be read at all."""

    items: tuple[SourceItem, ...] = ()
    problem: Problem | None = None


def encode_parsed_files(parsed_files: Sequence[ParsedFile], files: Sequence[str]) -> bytes:
    """Serialize results for the cache. The names in `files` are omitted, so an entry survives a rename."""
    rows = [
        [
            _encode_problem(parsed_file.problem, file) if parsed_file.problem else None,
            [_encode_item(item, file) for item in parsed_file.items],
        ]
        for parsed_file, file in zip(parsed_files, files, strict=True)
    ]
    return json.dumps(rows, ensure_ascii=False, separators=(",", ":")).encode()


def decode_parsed_files(raw: bytes, files: Sequence[str]) -> list[ParsedFile]:
    """Parse the output of `encode_parsed_files`. `files` holds the current file names."""
    return [
        ParsedFile(
            tuple([_decode_item(row, file) for row in rows]),
            _decode_problem(problem, file) if problem else None,
        )
        for (problem, rows), file in zip(json.loads(raw.decode()), files, strict=True)
    ]


def _encode_item(item: SourceItem, file: str) -> list[Json]:
    """Serialize an item as a list. The optional fields are appended only if any is set, which is rare."""
    flat: list[Json] = [item.category.value, item.document, item.group, item.kind, item.namespace, item.name]
    flat += ["" if item.file == file else item.file, item.content_digest]
    optional = (
        item.built_by,
        item.annotations,
        item.problems,
        item.warnings,
        item.scale_targets,
        item.config_maps,
    )
    if not any(optional) and item.value is None:
        return flat
    problems: list[Json] = [_encode_problem(problem, file) for problem in item.problems]
    warnings: list[Json] = [_encode_problem(warning, file) for warning in item.warnings]
    targets: list[Json] = [[*target] for target in item.scale_targets]
    flat += [dict(item.annotations), problems, warnings, item.value, item.built_by]
    return [*flat, targets, [*item.config_maps], json.loads(json.dumps(item.outlines))]


def _decode_item(row: Sequence[Any], file: str) -> SourceItem:
    category, document, group, kind, namespace, name, other_file, content_digest, *rest = row
    group, kind, namespace = sys.intern(group), sys.intern(kind), sys.intern(namespace)
    item = SourceItem(
        _CATEGORIES[category], document, group, kind, namespace, name, other_file or file, content_digest
    )
    if not rest:
        return item
    annotations, problems, warnings, value, built_by, targets, config_maps, outlines = rest
    return replace(
        item,
        annotations=annotations,
        problems=tuple(_decode_problem(problem, file) for problem in problems),
        warnings=tuple(_decode_problem(warning, file) for warning in warnings),
        value=value,
        built_by=built_by,
        scale_targets=tuple(ScaleTarget(*target) for target in targets),
        config_maps=tuple(config_maps),
        outlines=tuple(Outline(*outline) for outline in outlines),
    )


def _encode_problem(problem: Problem, file: str) -> list[Json]:
    other_file = "" if problem.file == file else problem.file
    return [other_file, problem.document, problem.path, problem.code, problem.message]


def _decode_problem(row: Sequence[Any], file: str) -> Problem:
    other_file, *rest = row
    return Problem(other_file or file, *rest)


_CATEGORIES = {category.value: category for category in ItemCategory}
