"""Find and carry over replica counts that `kubectl scale` or an autoscaler changed in the cluster."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, sequence, text, with_at
from gitops_rollout.cluster.observe.fields.managers import Path

_COUNT = "replicas"


@dataclass(frozen=True, slots=True)
class ChangedCount:
    """One replica count in two versions of an object."""

    published: int
    other: int


def changed_counts(published: Object, other: Object) -> dict[Path, ChangedCount]:
    """Find the published replica counts that differ in another version of the object, by field path."""
    return dict(_find_changed(published.get("spec"), other.get("spec"), ("spec",)))


def with_counts(published: Object, counts: Mapping[Path, int]) -> Object:
    """Return a copy with these counts in place of the published ones."""
    for path, count in counts.items():
        published = with_at(published, path, count)
    return published


def with_live_counts(published: Object, live: Object) -> Object:
    """Return a copy that asks for the counts of the live object."""
    return with_counts(
        published, {path: count.other for path, count in changed_counts(published, live).items()}
    )


def _find_changed(published: Json, other: Json, path: Path) -> Iterator[tuple[Path, ChangedCount]]:
    if isinstance(published, dict):
        for name, value in published.items():
            yield from _find_changed(value, at(other, name), (*path, name))
    elif isinstance(published, list):
        named = {text(at(item, "name")): item for item in sequence(other)}
        for index, value in enumerate(published):
            if name := text(at(value, "name")):
                yield from _find_changed(value, named.get(name), (*path, index))
    elif path[-1] == _COUNT and isinstance(published, int) and isinstance(other, int) and published != other:
        yield path, ChangedCount(published, other)
