"""Building blocks for listing the changed values between two specs.

Each kind's diff uses these for values that have no schema, such as controls (replicas, partition and the
like) and unknown fields. A `FieldChange` carries a slash-separated path for display.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.impact import ComponentImpact, FieldChange, Verdict
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.semantics.paths import join_change_path
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS


@dataclass(frozen=True, slots=True)
class SpecChanges:
    """The changed values of one update, grouped by their effect."""

    revision: tuple[FieldChange, ...]
    """Changes that create a new revision."""
    inactive: tuple[FieldChange, ...]
    """Changes that reach no pod, such as an unused worker template or a field the operator ignores."""
    controls: tuple[FieldChange, ...]
    """Changes that create no revision, such as replicas or the partition."""

    def all(self) -> tuple[FieldChange, ...]:
        return (*self.revision, *self.inactive, *self.controls)


def diff_leaves(old: Json, new: Json, path: str) -> list[FieldChange]:
    """Compare two JSON values down to their leaves. A list is compared as a single leaf."""
    if forms_equal(old, new):
        return []
    changes: list[FieldChange] = []
    if isinstance(old, dict) and isinstance(new, dict):
        for key in merged_keys(old, new):
            changes += diff_leaves(old.get(key), new.get(key), join_change_path(path, key))
    # Mappings that differ only in a null versus an absent entry have no changed leaf; report them whole.
    return changes or [FieldChange(path, old, new)]


def flatten(path: str, value: Json) -> Iterator[tuple[str, Json]]:
    """Yield the path and value of every leaf. An empty mapping at the top level yields nothing."""
    if isinstance(value, dict) and value:
        for key, part in value.items():
            yield from flatten(join_change_path(path, key), part)
    elif value != {} or "/" in path:  # A nested `{}`, such as `template/gangPolicy`, is a value.
        yield path, value


def merged_keys(old: Mapping[str, object], new: Mapping[str, object]) -> list[str]:
    """Return the keys of `old`, then the keys that only `new` has, each in their original order."""
    return [*old, *(key for key in new if key not in old)]


def changed_keys(old: Mapping[str, Json], new: Mapping[str, Json]) -> frozenset[str]:
    """Return the keys whose canonical forms differ. An absent key counts as null."""
    return frozenset(key for key in old.keys() | new.keys() if not forms_equal(old.get(key), new.get(key)))


def with_untouched(touched: Sequence[ComponentImpact], names: Iterable[str]) -> tuple[ComponentImpact, ...]:
    """Append a NO_CHANGE entry for each of the named components that neither scales nor restarts."""
    untouched = set(names) - {component.name for component in touched}
    return (*touched, *(ComponentImpact(name, Verdict.NO_CHANGE) for name in sorted(untouched)))


def diff_by_path(old: Mapping[str, Json], new: Mapping[str, Json]) -> Iterator[FieldChange]:
    """Yield the changes between two mappings from path to value, sorted by path."""
    for path in sorted(changed_keys(old, new)):
        yield fill_default_replicas(FieldChange(path, old.get(path), new.get(path)))


def fill_default_replicas(change: FieldChange) -> FieldChange:
    """If `replicas` is set on only one side of a change, show the default on the other side."""
    if change.path.rpartition("/")[2] != "replicas" or (change.old is not None and change.new is not None):
        return change
    if change.new is None:
        return replace(change, new=DEFAULT_REPLICAS, note="the default")
    return replace(change, old=DEFAULT_REPLICAS, note=f"{DEFAULT_REPLICAS} was the default")
