"""The replica counts of each revision, while some of them do not have the source's.

Like observed counts, they are stored in the accepted controls, so that a change of them is handled like any
scaling. They are never rendered. `planner.phases.source_spec.resizing` computes them.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.workloads.autoscalers.counts import with_own_observed_counts
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, Kind
from gitops_rollout.workloads.values import without

_KEY = "ownCounts"


@dataclass(frozen=True, slots=True)
class OwnCounts:
    """One revision's counts. `kept` is set if they do not simply follow the source's."""

    replicas: Thresholds
    size: str = ""
    """A digest of the size in the source, if this revision's replicas have another."""
    kept: Thresholds = field(default_factory=dict)
    """This revision's counts when the source got that size, or other pods with a lower count."""
    written: Thresholds = field(default_factory=dict)
    """The source's counts at that time. Later ones scale `kept` in proportion."""
    full: Thresholds = field(default_factory=dict)
    """If stable has lowered `replicas` to make room for a candidate, the counts that it gets back."""

    def is_redundant(self, counts: Thresholds) -> bool:
        """Return whether the revision has the source's `counts`, and had them when its pods changed."""
        current = {name: counts.get(name, DEFAULT_REPLICAS) for name in self.replicas}
        return self.kept == self.written == self.replicas == current


def read_own_counts(controls: Object) -> dict[str, OwnCounts]:
    """Return the counts by revision; empty if all revisions have those of the controls."""
    return {
        revision: OwnCounts(
            _read_numbers(at(entry, "replicas")),
            text(at(entry, "size")),
            _read_numbers(at(entry, "kept")),
            _read_numbers(at(entry, "written")),
            _read_numbers(at(entry, "full")),
        )
        for revision, entry in mapping(controls.get(_KEY)).items()
    }


def _read_numbers(value: Json) -> Thresholds:
    return {name: count for name, count in mapping(value).items() if isinstance(count, int)}


def with_own_counts(controls: Object, by_revision: Mapping[str, OwnCounts]) -> Object:
    stored: Object = {}
    for revision, own in by_revision.items():
        entry: Object = {"replicas": {**own.replicas}}
        if own.size or own.kept:
            entry |= {"size": own.size, "kept": {**own.kept}, "written": {**own.written}}
        if own.full:
            entry["full"] = {**own.full}
        stored[revision] = entry
    return {**controls, _KEY: stored} if stored else without(controls, (_KEY,))


def with_full_counts(controls: Object) -> Object:
    """Restore the replica counts that were lowered to make room for a candidate."""
    by_revision = read_own_counts(controls)
    restored = {
        revision: replace(own, replicas=own.full, full={})
        for revision, own in by_revision.items()
        if own.full
    }
    return with_own_counts(controls, by_revision | restored) if restored else controls


def list_counts(kind: Kind, controls: Object) -> dict[str, int]:
    """Return the written counts of the workload or its components, and those of the roles in a group."""
    return {**kind.written_counts(controls), **kind.git_owned_counts(controls)}


def separate_scaling(kind: Kind, old: Spec, new: Spec, impact: Impact) -> Impact:
    """Count only the pods that get a successor as restarted, if one update changes pods and counts."""
    if list_counts(kind, old.controls) == list_counts(kind, new.controls):
        return impact
    before, after = ({part.name: part for part in kind.footprint(spec, Verdict.NEW)} for spec in (old, new))
    restarted = {part.name for part in impact.components if part.verdict is Verdict.RESTART and part.pods}
    components = []
    for part in impact.components:
        was, now = before.get(part.name), after.get(part.name)
        if part.name not in restarted or was is None or now is None or was.pods == now.pods:
            components.append(part)
        elif part.verdict is Verdict.RESTART:
            added = now.pods - was.pods
            larger = now if added > 0 else was
            kept = max(0, part.pods - max(0, added))
            components += [replace(part, pods=kept, gpus=part.gpus * kept // part.pods)] if kept else []
            gpus = larger.gpus * added // larger.pods
            components.append(ComponentImpact(part.name, Verdict.SCALE_ONLY, added, gpus))
    return replace(impact, components=tuple(components))


def with_listed_counts(kind: Kind, controls: Object, counts: Thresholds) -> Object:
    """Set counts that have the keys of `list_counts`. An omitted default stays omitted."""
    before = list_counts(kind, controls)
    changed = {name: count for name, count in counts.items() if count != before.get(name, DEFAULT_REPLICAS)}
    return kind.with_git_owned_counts(kind.with_counts(controls, changed), changed) if changed else controls


def revision_controls(kind: Kind, controls: Object, revision: str | None) -> Object:
    """Return the controls with a revision's own counts."""
    if _KEY in controls:
        own = _read_numbers(at(controls, _KEY, revision or "", "replicas"))
        controls = with_listed_counts(kind, controls, own)
    return with_own_observed_counts(controls, revision or "")
