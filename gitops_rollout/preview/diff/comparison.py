"""Compare two locations as a whole: the result of the `diff` command, in any output format."""

import copy
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.problems import Problem
from gitops_rollout.preview.diff.changed_builds import read_changed
from gitops_rollout.preview.diff.hand_over import warn_of_ignored_edits
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.preview.diff.objects import Action, ObjectChange, compare_objects, note_versioned
from gitops_rollout.preview.diff.read_side import SideReader
from gitops_rollout.preview.diff.unread import differs, is_unread
from gitops_rollout.preview.diff.without_policy.pod_sets import Downtime, is_stopped
from gitops_rollout.preview.diff.workloads import (
    Side,
    WorkloadComparison,
    compare_workloads,
    new_policy_problems,
    source_warnings,
)
from gitops_rollout.source.kustomize.dropped import find_dropped
from gitops_rollout.source.parsed_source import Source


@dataclass(frozen=True, slots=True)
class Comparison:
    """Everything that differs between two versions of the source."""

    before: Source
    after: Source
    workloads: Sequence[WorkloadComparison]
    objects: Sequence[ObjectChange]
    errors: tuple[Problem, ...]
    warnings: Sequence[Problem]
    """The warnings that belong to no workload."""
    not_compared: Sequence[Problem]
    """The files and folders that changed but were not read, each with the reason."""
    unchanged_builds: int
    """The number of overlays and releases that were left out because their inputs are the same."""
    unrelated: int = 0
    """The number of changed objects and files that were left out because they concern no model server."""

    @property
    def disruptive_objects(self) -> list[ObjectChange]:
        return [
            change
            for change in self.objects
            if self.after.publishes_passthrough or change.site
            if change.action is Action.REMOVED or change.may_restart
        ]

    @property
    def may_disrupt(self) -> bool:
        """Return whether something restarts, stops or is removed, or whether that is unknown."""
        return any(
            workload.impact.restarts or workload.is_cut_off or workload.downtime is Downtime.STOPPED
            for workload in self.workloads
        ) or bool(self.disruptive_objects or self.not_compared)

    @property
    def has_nothing_to_report(self) -> bool:
        has_findings = self.objects or self.errors or self.warnings or self.not_compared
        return not has_findings and all(workload.has_nothing_to_report for workload in self.workloads)


def join_pipelines(results: Mapping[str, Comparison]) -> Comparison:
    """Join the comparisons of several pipelines, by name. The sources are those of the first."""
    first, *others = results.values()
    if not others:
        return first
    workloads: list[WorkloadComparison] = []
    objects: list[ObjectChange] = []
    for name, result in results.items():
        workloads += [each if each.site else replace(each, pipeline=name) for each in result.workloads]
        objects += result.objects
    every = results.values()
    # Each pipeline finds the same servers without a policy, and several may have the same object.
    return replace(
        first,
        workloads=_drop_repeats(workloads),
        objects=_drop_repeats(objects),
        errors=tuple(dict.fromkeys(problem for result in every for problem in result.errors)),
        warnings=[*dict.fromkeys(problem for result in every for problem in result.warnings)],
        not_compared=[*dict.fromkeys(problem for result in every for problem in result.not_compared)],
        unchanged_builds=sum(result.unchanged_builds for result in every),
    )


def _drop_repeats[Change: (WorkloadComparison, ObjectChange)](changes: Sequence[Change]) -> list[Change]:
    """Keep the first of equal changes. They are not hashable, so only those with one key are compared."""
    seen: dict[object, list[Change]] = {}
    kept = []
    for change in changes:
        same_key = seen.setdefault(change.key, [])
        if change not in same_key:
            same_key.append(change)
            kept.append(change)
    return kept


def compare_locations(reader: SideReader, old: Location, new: Location, *, build_all: bool) -> Comparison:
    """Read and compare two locations. With `build_all`, unchanged overlays and releases are built, too."""
    old_reader, new_reader = reader.source_reader(old), reader.source_reader(new)
    old_layout, layout = old_reader.read_layout(old.commit), new_reader.read_layout(new.commit)
    dropped = find_dropped(old_layout, layout, former_path=lambda path: old.resolve(new.relative(path)))
    new = replace(new, dropped=dropped)
    sides = (old, old_reader), (new, replace(new_reader, dropped=dropped))
    before, after, skipped = read_changed(reader, sides, build_all=build_all)
    workloads = [_note_stop(workload, after) for workload in compare_workloads(before, after)]
    objects = note_versioned(compare_objects(before.source, after.source), workloads)
    codes = {warning.code for side in (before, after) for warning in side.source.warnings}
    # Plain Secrets were skipped, but the real pipeline may publish them: read both sides again with them.
    lists_secrets = not reader.has_settings and "SECRET_NOT_PUBLISHED" in codes
    if lists_secrets:
        with_secrets = replace(reader, pipeline=copy.replace(reader.pipeline, secrets=True))
        sources = (with_secrets.read(location, skipped).source for location in (old, new))
        encrypted = {change.key for change in objects}
        for change in compare_objects(*sources):
            if (change.key.group, change.key.kind) == ("", "Secret") and change.key not in encrypted:
                objects.append(replace(change, note="published only with secrets: true"))
    if not after.source.publishes_passthrough:
        ignored = compare_objects(before.source, replace(after.source, publishes_passthrough=True))
        objects = [replace(change, note="not published: others: Ignore") for change in ignored]
    # Changes that are refused although both specs are valid.
    rejected = (rejection for workload in workloads for rejection in workload.impact.rejections)
    # Removing a document is a way to fix its refusal, so it must not fail the comparison.
    old_problems = (problem for problem in before.problems if problem.code != "NOT_ALLOWED")
    errors = dict.fromkeys((*old_problems, *after.problems, *new_policy_problems(before, after), *rejected))
    not_compared = tuple(_find_changed_unread(before, after, old, new))
    unread = after.with_prefix(filter(is_unread, after.source.warnings))
    warnings = [
        warning
        for warning in dict.fromkeys(
            (*unread, *source_warnings(before, after, lambda file: differs(file, new, old)))
        )
        if warning not in not_compared and not (lists_secrets and warning.code == "SECRET_NOT_PUBLISHED")
    ]
    warnings += after.with_prefix(warn_of_ignored_edits(old, new, before.source, after.source))
    return Comparison(
        before.source, after.source, workloads, objects, tuple(errors), warnings, not_compared, len(skipped)
    )


def _note_stop(workload: WorkloadComparison, after: Side) -> WorkloadComparison:
    if workload.impact.verdict is not Verdict.SCALE_ONLY or not workload.old or not workload.new:
        return workload
    kind = after.kinds[workload.key.kind]
    stops = is_stopped(kind.footprint(workload.old, Verdict.NEW), kind.footprint(workload.new, Verdict.NEW))
    return replace(workload, downtime=Downtime.STOPPED) if stops else workload


def _find_changed_unread(before: Side, after: Side, old: Location, new: Location) -> Iterator[Problem]:
    """Yield a warning for each unread file or folder that differs; once if it is unread on both sides."""
    reported = set()
    for side, location, other in ((after, new, old), (before, old, new)):
        for warning in filter(is_unread, side.source.warnings):
            place = location.relative(warning.file)
            if place not in reported and differs(warning.file, location, other):
                reported.add(place)
                yield from side.with_prefix([warning])
