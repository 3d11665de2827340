"""Translate a change into the values that a workload of another pipeline must run to have tried it.

Revision ids differ between clusters, so changes are related by the values of their fields alone. The first
rule that applies to a changed field decides:

1. The other workload has the same value in the same commit, or has tried it at another time: that value.
2. It is an image, and the other workload has run the one that it replaces: that image.
3. One commit changed the field in both, as a new tag does for images from different registries: the other's.
4. It is an image, and the two have shared an earlier one: that image.
5. The commit edited only files that both pipelines read. The other one overrides or lacks the field.

Any other field is changed for this cluster alone.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.output.attempts import AttemptRecord
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.pipeline_record import WorkloadRecord
from gitops_rollout.workloads.revisions.changed_fields import Field, FieldValues, align_names, compare_fields
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.revisions.spellings import Value

EARLIER_ATTEMPTS = 30
"""How many of the other workload's attempts before our commit are searched for a value."""
_MAX_COMMITS = 50


@dataclass(frozen=True)
class Change:
    """The step from stable to a newer revision, in the pipeline that waits."""

    workload: WorkloadRecord
    state: State
    history: History
    revision: Revision
    commits: tuple[str, ...]
    """Source commits that ask for the revision, oldest first."""
    is_newest: bool
    """Whether the source still asks for it."""

    @property
    def stable(self) -> Revision:
        return self.history[self.state.stable]

    @property
    def is_first(self) -> bool:
        """Return whether the revision is a first publication, in which every value is new."""
        return self.revision.id == self.state.stable

    @cached_property
    def values(self) -> FieldValues:
        return self.workload.read_values(self.revision)

    @cached_property
    def stable_values(self) -> FieldValues:
        return {} if self.is_first else self.workload.read_values(self.stable)

    @cached_property
    def fields(self) -> frozenset[Field]:
        return compare_fields(self.stable_values, self.values)

    @cached_property
    def later_fields(self) -> frozenset[Field]:
        """The fields that the source has changed again since."""
        newest = None if self.is_newest else self.workload.values_at(self.workload.pipeline.head)
        return compare_fields(self.values, newest) if newest is not None else frozenset()


@dataclass
class Translation:
    joint: dict[Field, Value] = field(default_factory=dict)
    """The values that one commit asks of the other workload, so that one revision must have them all."""
    separate: dict[Field, Value] = field(default_factory=dict)
    """The values that it gets in commits of its own. Any of its revisions may have one."""
    overridden: set[Field] = field(default_factory=set)

    @property
    def values(self) -> dict[Field, Value]:
        return self.joint | self.separate


@dataclass
class SharedValues:
    """A change, and another workload's specs and revisions under our names for components and containers."""

    change: Change
    other: WorkloadRecord
    _values: dict[str, FieldValues | None] = field(default_factory=dict, init=False)

    def read_revision(self, name: str) -> FieldValues | None:
        if name not in self._values:
            revision = self.other.revision(name)
            values = self.other.read_values(revision) if revision is not None else None
            self._values[name] = values and align_names(values, self.change.values)
        return self._values[name]

    def read_commit(self, commit: str) -> FieldValues | None:
        if commit not in self._values:
            values = self.other.values_at(commit)
            self._values[commit] = values and align_names(values, self.change.values)
        return self._values[commit]

    @cached_property
    def asked(self) -> FieldValues | None:
        """The other workload's spec in our commit; None if that is unreadable."""
        return next(filter(None, map(self.read_commit, self.change.commits)), None)

    @cached_property
    def newest(self) -> FieldValues | None:
        return self.read_commit(self.other.pipeline.head)

    @cached_property
    def past_attempts(self) -> list[AttemptRecord]:
        return list(self.other.attempts_since(self.change.commits[0], EARLIER_ATTEMPTS))

    @cached_property
    def translation(self) -> Translation:
        change = self.change
        ours = change.values
        if self.asked is None:  # in doubt, the whole change is meant for it too
            return Translation({own: ours.get(own) for own in change.fields})
        result = Translation()
        unexplained = set()
        for own in change.fields:
            if self.asked.get(own) == ours.get(own):
                result.joint[own] = ours.get(own)
            elif self._has_had(own, ours) or (own.is_image and self._replaces_shared_image(own)):
                result.separate[own] = ours.get(own)
            elif not change.is_first:
                unexplained.add(own)
        for own, parent, commit in self._find_edits(unexplained):
            self._translate_edit(result, own, parent, commit)
        # A commit that takes a fix back changes a field in which the revision equals stable.
        if result.joint:
            for own in self._list_last_edit() - change.fields:
                if self.asked.get(own) == ours.get(own):
                    result.joint[own] = ours.get(own)
        return result

    def _translate_edit(self, result: Translation, own: Field, parent: str, commit: str) -> None:
        change = self.change
        old = self.read_commit(parent) if parent else None
        new = self.read_commit(commit) if parent else None
        if old is not None and new is not None and old.get(own) != new.get(own):
            is_still_asked = (self.asked or {}).get(own) == new.get(own)
            (result.joint if is_still_asked else result.separate)[own] = new.get(own)
        elif own.is_image and any(
            self._has_had(own, change.workload.read_values(revision)) for revision in change.history
        ):
            result.separate[own] = change.values.get(own)
        elif parent and self._edits_only_shared_files(parent, commit):
            result.overridden.add(own)

    def _replaces_shared_image(self, own: Field) -> bool:
        """Return whether the other workload has had our former image.

        A first publication has no stable, so it compares the specs of the commits that the other pipeline has
        followed. In older ones, this workload may have been running already.
        """
        if not self.change.is_first or self.other.state is None:
            return self._has_had(own, self.change.stable_values)
        workload = self.change.workload
        oldest = self.past_attempts[-1].first if self.past_attempts else self.other.state
        since = self.other.find_commit_before(oldest.attempt) or oldest.accepted.commit
        commit = workload.pipeline.head
        for _ in range(_MAX_COMMITS):
            is_followed = bool(commit) and workload.pipeline.is_ancestor(since, commit)
            ours = workload.values_at(commit) if is_followed else None
            if ours is None:
                break
            if own in ours and (self.read_commit(commit) or {}).get(own) == ours[own]:
                return True
            commit = self._find_parent(commit)
        return False

    def _has_had(self, own: Field, values: FieldValues) -> bool:
        """Return whether the other workload has this value in its source, or has given pods to it."""
        if own.is_image and own not in values:
            return False
        return any(found is not None and found.get(own) == values.get(own) for found in self._list_had())

    def _list_had(self) -> Iterator[FieldValues | None]:
        yield self.newest
        if self.other.state is not None:
            yield self.read_revision(self.other.state.stable)
        for attempt in self.past_attempts:
            yield self.read_revision(attempt.first.stable)
            if attempt.last.candidate == attempt.revision or attempt.rejection is not None:
                yield self.read_revision(attempt.revision)

    def _list_last_edit(self) -> frozenset[Field]:
        """Return the fields that the revision's commit has changed, or for a new workload all fields."""
        if self.change.is_first and self.other.state is not None:
            return frozenset(self.read_revision(self.other.state.stable) or ())
        workload = self.change.workload
        parent = self._find_parent(self.change.commits[0])
        before = workload.values_at(parent) if parent else None
        return compare_fields(before, self.change.values) if before is not None else frozenset()

    def _find_edits(self, fields: set[Field]) -> Iterator[tuple[Field, str, str]]:
        """Yield each field with the parent and the commit that last changed it; empty if unknown."""
        workload = self.change.workload
        commit = self.change.commits[:2][-1]
        unknown = set(fields)
        for _ in range(_MAX_COMMITS):
            is_new = bool(unknown) and not workload.pipeline.is_ancestor(commit, self.change.stable.commit)
            parent = self._find_parent(commit) if is_new else ""
            old, new = map(workload.values_at, (parent, commit)) if parent else (None, None)
            if old is None or new is None:
                break
            for own in unknown & compare_fields(old, new):
                unknown.remove(own)
                yield own, parent, commit
            commit = parent
        for own in unknown:
            yield own, "", ""

    def _find_parent(self, commit: str) -> str:
        pipeline = self.change.workload.pipeline
        parents = pipeline.repository.info(commit).parents if pipeline.contains(commit) else ()
        return parents[0] if parents else ""

    def _edits_only_shared_files(self, parent: str, commit: str) -> bool:
        own = self.change.workload.pipeline
        other = self.other.pipeline
        if not other.contains(commit):
            return False
        own_files = own.list_inputs(commit) - other.list_inputs(commit)
        return all(
            own.repository.tree(commit, path) == own.repository.tree(parent, path) for path in own_files
        )
