"""Find the source commit that last changed one aspect of a workload.

Commits are compared by the parsed workload, not by file. So an edit of a kustomize base or of Helm values
counts, and a comment, a rename or another workload in the same file does not. Each commit is read once for
all workloads. A search that fails or reaches its limits names nobody, and the pass goes on.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cache, cached_property
from typing import assert_never

from gitops_rollout.api.errors import BadSettings, RolloutError
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Repository
from gitops_rollout.source.config_maps import bind_spec_pair, config_map_key
from gitops_rollout.source.confined_process import OutOfTime, limit_total_time
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.own_counts import list_counts

_MAX_COMMITS = 500
_MAX_DOCUMENTS = 200_000
"""The documents of all commits that one search keeps in memory."""
_MAX_SECONDS = 30
"""The time for all reads of one search, which may run kustomize or helm."""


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
    _tried: set[str] = field(default_factory=set, init=False)
    _seconds: float = field(default=0.0, init=False)
    _found: dict[tuple[WorkloadKey, Aspect], tuple[str, str]] = field(default_factory=dict, init=False)

    def find(self, key: WorkloadKey, aspect: Aspect = Aspect.REVISION) -> str:
        """Return the commit of the change; empty if it is out of reach."""
        return self._search(key, aspect)[0]

    def find_landing(self, key: WorkloadKey) -> str:
        """Return the commit that brought a workload's revision to the branch: the change, or its merge."""
        commit, merge = self._search(key, Aspect.REVISION)
        return merge or commit

    def is_later(self, commit: str, head: str) -> bool:
        """Return whether a known commit is missing from the history of `head`, an earlier head."""
        has = self.repository.has
        return has(commit) and not (has(head) and self._is_ancestor(commit, head))

    def find_unscaled_controls(self, key: WorkloadKey, since: str) -> Object | None:
        """Return the controls of the last commit that changed both pods and counts, or else those of `since`.

        A merge counts as one commit. Return None if that commit is out of reach.
        """
        kind = self.head.kinds[key.kind]
        new = self.head
        try:
            while not self._is_ancestor(new.commit, since):
                parents = self.repository.info(new.commit).parents
                old = self._source_at(parents[0]) if parents else None
                if old is None or key not in old.specs:
                    break
                before, after = (list_counts(kind, source.specs[key].controls) for source in (old, new))
                if before != after and not self._has_same_revision(old, new, key):
                    break
                new = old
        except _OutOfReach, OutOfTime, RolloutError, OSError:
            return None
        return new.specs[key].controls

    def author_of(self, commit: str) -> str:
        """Return the author of a commit that `find` returned; on a hydrated branch, of its dry commit."""
        source = self._source_at(commit)
        if source is not None and source.dry_commit is not None:
            return source.dry_commit.author
        return self.repository.info(commit).author

    def _search(self, key: WorkloadKey, aspect: Aspect) -> tuple[str, str]:
        if (key, aspect) not in self._found:
            try:
                self._found[key, aspect] = self._walk(self.head, key, aspect)
            except _OutOfReach, OutOfTime, RolloutError, OSError:
                self._found[key, aspect] = "", ""
        return self._found[key, aspect]

    def _walk(self, start: Source, key: WorkloadKey, aspect: Aspect, merge: str = "") -> tuple[str, str]:
        """Follow the parents that equal `start`, as `git log -- PATH` does. Return the change and merge."""
        commit = start.commit
        oldest_equal = commit
        while parents := self.repository.info(commit).parents:
            equal = next((parent for parent in parents if self._equals(parent, start, key, aspect)), None)
            if equal is not None:
                if equal != parents[0] and not merge:
                    merge = commit
                commit = oldest_equal = equal
            elif _is_broken(self._source_at(parents[0]), start, key):
                commit = parents[0]  # the repair may only have restored an earlier change
            else:
                break
        if len(parents) == 2 and commit == oldest_equal:
            # The merge combines two changes. Name that of the pull request, which is the first parent if
            # the merge only brought its branch up to date.
            ours, theirs = parents if merge else reversed(parents)
            if (branch := self._source_at(ours)) is not None:
                change, landing = self._walk(branch, key, aspect, merge or commit)
                if not self._is_ancestor(change, theirs):
                    return change, landing
        return oldest_equal, merge

    @cached_property
    def _is_ancestor(self) -> Callable[[str, str], bool]:
        return cache(self.repository.is_ancestor)

    def _equals(self, commit: str, new: Source, key: WorkloadKey, aspect: Aspect) -> bool:
        old = self._source_at(commit)
        if old is None or key not in old.specs:
            return key not in new.specs and not _is_broken(old, new, key)
        if key not in new.specs:
            return False
        match aspect:
            case Aspect.PRESENCE:
                return True
            case Aspect.REVISION:
                return self._has_same_revision(old, new, key)
            case Aspect.CONTROLS:
                return old.specs[key].controls == new.specs[key].controls
            case Aspect.POLICY:
                return _stored_policy(old, key) == _stored_policy(new, key)
            case _:
                assert_never(aspect)

    def _has_same_revision(self, old: Source, new: Source, key: WorkloadKey) -> bool:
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
            if commit in self._tried or self._is_exhausted() or not self.repository.has(commit):
                raise _OutOfReach
            self._tried.add(commit)
            started = time.monotonic()
            try:
                with limit_total_time(_MAX_SECONDS * self.effort - self._seconds):
                    self._sources[commit] = self.read(commit)
            except BadSettings:
                self._sources[commit] = None
            finally:
                self._seconds += time.monotonic() - started
        return self._sources[commit]

    def _is_exhausted(self) -> bool:
        commits = len(self._sources)
        documents = commits * (len(self.head.specs) + len(self.head.passthrough))
        used = max(commits / _MAX_COMMITS, documents / _MAX_DOCUMENTS, self._seconds / _MAX_SECONDS)
        return used >= self.effort


def _is_broken(old: Source | None, new: Source, key: WorkloadKey) -> bool:
    """Return whether `old` may hide a spec. A file that `new` cannot read either is another workload's."""
    if old is None or key in old.specs:
        return False
    return key in old.refused or not set(old.unreadable_files) <= set(new.unreadable_files)


def _stored_policy(source: Source, key: WorkloadKey) -> object:
    return source.policy(key, source.default_policy).policy.to_json()
