"""Find the source commit that last changed one aspect of a workload.

Commits are compared by the parsed workload, not by file. So an edit of a kustomize base or of Helm values
counts, and a comment, a rename or another workload in the same file does not. Each commit is read once for
all workloads. The result names people and groups gates; it never permits a step.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import assert_never

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import BadSettings
from gitops_rollout.ports import Repository
from gitops_rollout.semantics.canonical import forms_equal
from gitops_rollout.source.config_maps import bind_spec_pair, config_map_key
from gitops_rollout.source.parsed_source import Source

_MAX_COMMITS = 500
_MAX_DOCUMENTS = 200_000
"""The documents of all commits that one search keeps in memory."""
_MAX_SECONDS = 30
"""Reading an old commit may run kustomize or helm. No read starts after this much time was spent on them."""


class Aspect(Enum):
    PRESENCE = auto()
    REVISION = auto()
    CONTROLS = auto()
    POLICY = auto()


class _OutOfReach(Exception):
    """A commit is missing from the clone, or the search has reached its limits."""


@dataclass
class ChangeSearch:
    """Searches the history of `head`."""

    repository: Repository
    read: Callable[[str], Source]
    head: Source
    versions_config_maps: bool
    effort: float = 1.0
    """The share of the limits that this search may use."""
    _sources: dict[str, Source | None] = field(default_factory=dict, init=False)
    _seconds: float = field(default=0.0, init=False)
    _found: dict[tuple[WorkloadKey, Aspect], tuple[str, str]] = field(default_factory=dict, init=False)

    def find(self, key: WorkloadKey, aspect: Aspect = Aspect.REVISION) -> tuple[str, str]:
        """Return the commit of the change, and the one that brought it to the branch: itself, or a merge.

        Both are empty if the change is out of reach, so that nobody else is named for it.
        """
        if (key, aspect) not in self._found:
            try:
                self._found[key, aspect] = self._walk(key, aspect)
            except _OutOfReach:
                self._found[key, aspect] = "", ""
        return self._found[key, aspect]

    def author_of(self, commit: str) -> str:
        """Return the author of a commit that `find` returned; on a hydrated branch, of its dry commit."""
        source = self._source_at(commit)
        if source is not None and source.dry_commit is not None:
            return source.dry_commit.author
        return self.repository.info(commit).author

    def _walk(self, key: WorkloadKey, aspect: Aspect) -> tuple[str, str]:
        """Follow the parents that equal the head, as `git log -- PATH` does."""
        commit = self.head.commit
        oldest_equal = commit
        merge = ""
        while parents := self.repository.info(commit).parents:
            equal = next((parent for parent in parents if self._equals_head(parent, key, aspect)), None)
            if equal is not None:
                if equal != parents[0] and not merge:
                    merge = commit
                commit = oldest_equal = equal
            elif _is_broken(self._source_at(parents[0]), key):
                commit = parents[0]  # the repair may only have restored an earlier change
            else:
                break
        return oldest_equal, merge or oldest_equal

    def _equals_head(self, commit: str, key: WorkloadKey, aspect: Aspect) -> bool:
        old = self._source_at(commit)
        new = self.head
        if old is None or key not in old.specs:
            return key not in new.specs and not _is_broken(old, key)
        if key not in new.specs:
            return False
        match aspect:
            case Aspect.PRESENCE:
                return True
            case Aspect.REVISION:
                return self._has_same_revision(old, key)
            case Aspect.CONTROLS:
                return old.specs[key].controls == new.specs[key].controls
            case Aspect.POLICY:
                return _stored_policy(old, key) == _stored_policy(new, key)
            case _:
                assert_never(aspect)

    def _has_same_revision(self, old: Source, key: WorkloadKey) -> bool:
        new = self.head
        if self._digests(old, key) == self._digests(new, key):
            return True
        specs = (
            bind_spec_pair(old, new, key) if self.versions_config_maps else (old.specs[key], new.specs[key])
        )
        return forms_equal(*(new.kinds[key.kind].canonical(spec.text) for spec in specs))

    def _digests(self, source: Source, key: WorkloadKey) -> list[str]:
        """Return the digests of a revision's documents, without loading them."""
        digests = [source.specs.digest(key)]
        for name in source.specs.config_maps(key) if self.versions_config_maps else ():
            if (config_map := config_map_key(key.namespace, name)) in source.passthrough:
                digests.append(source.passthrough.digest(config_map))
        return digests

    def _source_at(self, commit: str) -> Source | None:
        """Read a commit; None if the source's paths did not exist yet."""
        if commit == self.head.commit:
            return self.head
        if commit not in self._sources:
            if self._is_exhausted() or not self.repository.has(commit):
                raise _OutOfReach
            started = time.monotonic()
            try:
                self._sources[commit] = self.read(commit)
            except BadSettings:
                self._sources[commit] = None
            self._seconds += time.monotonic() - started
        return self._sources[commit]

    def _is_exhausted(self) -> bool:
        commits = len(self._sources)
        documents = commits * (len(self.head.specs) + len(self.head.passthrough))
        used = max(commits / _MAX_COMMITS, documents / _MAX_DOCUMENTS, self._seconds / _MAX_SECONDS)
        return used >= self.effort


def _is_broken(source: Source | None, key: WorkloadKey) -> bool:
    if source is None or key in source.specs:
        return False
    return key in source.refused or source.partly_unreadable


def _stored_policy(source: Source, key: WorkloadKey) -> object:
    return source.policy(key, source.default_policy).policy.to_json()
