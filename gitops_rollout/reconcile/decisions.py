"""Collect the decisions of a pass without keeping their rendered files in memory.

Ten thousand rendered plans with their files and spec texts take half a gigabyte. So each plan is written to
the local Git object store as soon as it is made, and only a summary is kept until the push.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field, replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.objects.packed_needs import PackedNeeds
from gitops_rollout.reconcile.objects.renames import warn_of_renames
from gitops_rollout.reconcile.objects.still_needed import needs_of
from gitops_rollout.reconcile.publisher import Publisher, StagedWorkload
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.reconcile.waiting_rollouts import WaitingRollout
from gitops_rollout.workloads.revisions.config_maps import plain_names_in


@dataclass(frozen=True, slots=True, kw_only=True)
class CarriedOver(WaitingRollout):
    """A change that an earlier attempt of this pass has staged, and that waits for its push."""

    staged: StagedWorkload
    attempt: PassDecisions


@dataclass
class PassDecisions:
    """The decisions of one pass, reduced to the data that publishing and reporting need."""

    unplanned_reports: list[WorkloadReport] = field(default_factory=list)
    """Reports of the workloads that could not be planned."""
    staged: list[StagedWorkload] = field(default_factory=list)
    """The staged changes of the workloads that were planned."""
    needs: PackedNeeds = field(default_factory=PackedNeeds)
    """The objects that each changed workload references; None if it is removed."""
    warnings: list[Problem] = field(default_factory=list)
    _reported: set[Problem] = field(default_factory=set)
    """Warnings already collected. Workloads that share a policy would otherwise repeat its warnings."""
    reused_reports: list[WorkloadReport] = field(default_factory=list)
    """Reports of the rollouts that wait as they did in the last pass."""
    _unchanged: dict[WorkloadKey, WaitingRollout] = field(default_factory=dict)
    """Each workload that has a gate, and whose folder stays as it is."""
    _warnings_of: dict[WorkloadKey, tuple[Problem, ...]] = field(default_factory=dict)
    shown: Collection[WorkloadKey] | None = None
    """If a command names workloads, only their warnings are collected."""
    awaits_sync: bool = False
    """Whether a pass-through object waits for the cluster, so that the next pass must not be skipped."""

    @property
    def states(self) -> dict[WorkloadKey, State | None]:
        """Return the state after this pass of each workload with a plan; None if it is removed."""
        reports = (*(staged.report for staged in self.staged), *self.reused_reports)
        return {report.key: report.state for report in reports}

    def add(
        self,
        snapshot: Snapshot,
        publisher: Publisher,
        location: WorkloadLocation,
        decision: WorkloadReport | RenderedPlan | WaitingRollout,
    ) -> None:
        """Add one workload's decision: stage its files, and collect its warnings and references."""
        if isinstance(decision, WorkloadReport):
            self.unplanned_reports.append(decision)
            return
        if isinstance(decision, CarriedOver):
            self.carry_over(decision.staged, decision.attempt)
            return
        if isinstance(decision, WaitingRollout):
            self.reused_reports.append(decision.report)
            self._warn_for(decision.report.key, decision.warnings)
            return
        staged = publisher.stage(location, decision, snapshot.gate_refs)
        self.staged.append(staged)
        warnings = tuple(_plan_warnings(snapshot, location, decision))
        self._warn_for(decision.key, warnings)
        if not staged.has_changes and decision.plan.gate is not None:
            config_maps, valid_until = _config_map_names(decision), decision.plan.valid_until
            self._unchanged[decision.key] = WaitingRollout(staged.report, warnings, config_maps, valid_until)
        if decision.plan.deletes_folder:
            self.needs[decision.key] = None
        elif staged.has_changes:
            self.needs[decision.key] = needs_of(decision.state, decision.plan.pruned_history, decision.key)

    def carry_over(self, staged: StagedWorkload, earlier: PassDecisions) -> None:
        """Add a change that an earlier attempt of this pass has staged."""
        self.staged.append(staged)
        key = staged.report.key
        self._warn_for(key, earlier._warnings_of.get(key, ()))
        if key in earlier.needs:
            self.needs[key] = earlier.needs[key]

    def list_changes(self) -> Iterator[CarriedOver]:
        """Yield the staged changes, as decisions for a later attempt."""
        for staged in self.staged:
            if staged.has_changes:
                yield CarriedOver(staged.report, (), (), staged=staged, attempt=self)

    def unchanged_rollouts(self, gate_reports: Iterable[WorkloadReport]) -> Iterator[WaitingRollout]:
        """Yield the planned workloads whose folder stays as it is, and whose gate branches gave no trouble.

        `gate_reports` are the final reports of the staged workloads, in the same order.
        """
        for staged, report in zip(self.staged, gate_reports, strict=True):
            if report.key in self._unchanged and report.notes == staged.report.notes:
                yield replace(self._unchanged[report.key], report=report)

    def _warn_for(self, key: WorkloadKey, warnings: tuple[Problem, ...]) -> None:
        if not warnings or (self.shown and key not in self.shown):
            return
        self._warnings_of[key] = warnings
        for warning in warnings:
            if warning not in self._reported:
                self._reported.add(warning)
                self.warnings.append(warning)


def _config_map_names(rendered: RenderedPlan) -> tuple[str, ...]:
    """Return the names of the ConfigMaps that any recorded revision uses, as the source has them."""
    history = rendered.plan.history
    versioned = {version.name for revision in history for version in revision.config_maps}
    return tuple(sorted(versioned.union(plain_names_in(rendered.key, history))))


def _plan_warnings(
    snapshot: Snapshot, location: WorkloadLocation, rendered: RenderedPlan
) -> Iterator[Problem]:
    yield from warn_of_renames(snapshot.source, [(location.kind, rendered)])
    yield from list_policy_warnings(snapshot, rendered.key, rendered.plan.notes)


def list_policy_warnings(snapshot: Snapshot, key: WorkloadKey, notes: Iterable[Problem]) -> Iterator[Problem]:
    """Skip a warning that the plan already reports as a note. The warning may add a prefix to it."""
    note_messages = tuple(note.message for note in notes)
    for warning in snapshot.desired_state.policy_warnings(key):
        if not warning.message.endswith(note_messages):
            yield warning
