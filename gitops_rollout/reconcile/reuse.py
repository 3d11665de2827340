"""Decide whether a workload must be planned, or whether an earlier decision about it still holds.

`status`, `plan`, and a changed RolloutPolicy or freeze plan all workloads. A rollout is planned in every pass
while its pods start, and while its next gate needs a drain or a probe. A waiting rollout that renames its
object is planned again when a Service or a Deployment changes in its namespace.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime

from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.listing import read_output
from gitops_rollout.reconcile.decisions import CarriedOver, PassDecisions, list_policy_warnings
from gitops_rollout.reconcile.pass_cache import PassCache
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.snapshot import RemoteRefs, Snapshot
from gitops_rollout.reconcile.waiting_pass import remember_pass, repeat_pass
from gitops_rollout.reconcile.waiting_rollouts import WaitingRollout, WaitingRollouts


@dataclass(frozen=True, slots=True)
class AtRest:
    """The decision that a workload has nothing to do. It is left out of the report."""

    fingerprint: str


@dataclass
class DecisionReuse:
    """Finds the reusable decisions of one pass, in all of its attempts. The fields are the reconciler's."""

    pipeline: Pipeline
    cache: PassCache
    commanded: Collection[WorkloadKey]
    urgent_report: Report | None
    shown: Collection[WorkloadKey] | None
    last_snapshot: Snapshot | None = None
    """The inputs of the last attempt that got as far as its push."""
    _last_decisions: PassDecisions = field(default_factory=PassDecisions)

    def is_idle(self, refs: RemoteRefs, now: datetime) -> bool:
        """Return whether the refs alone show that every decision of the last pass still holds."""
        return self._is_routine and self.cache.can_skip_pass(refs.fingerprint, now)

    def find_pass(self, refs: RemoteRefs, waiting: WaitingRollouts) -> Report | None:
        """Return the report of the last pass, if all workloads still rest or wait as they did then."""
        heads = (self.cache.source_commit, self.cache.output_commit)
        if not self._is_routine or heads != (refs.source_commit, refs.output_head):
            return None
        report = repeat_pass(waiting, refs)
        return report and replace(report, skippable_workloads=self.cache.load_workload_fingerprints())

    def record_pass(self, snapshot: Snapshot, waiting: WaitingRollouts, report: Report) -> None:
        if self._is_routine and not snapshot.force_push_warnings:
            remember_pass(waiting, snapshot, report)

    @property
    def _is_routine(self) -> bool:
        return not self.commanded and self.urgent_report is None

    def find(
        self, snapshot: Snapshot, waiting: WaitingRollouts
    ) -> Mapping[WorkloadKey, AtRest | WaitingRollout]:
        """Return each workload's reusable decision. A workload without one must be planned.

        All are looked up together, so that they share their requests to the cluster.
        """
        at_rest = self._find_at_rest(snapshot)
        # A newer decision replaces an older one.
        return {
            **at_rest,
            **waiting.find(snapshot, (key for key in snapshot.workload_kinds if key not in at_rest)),
            **self._find_urgent(snapshot),
            **self._take_unpushed(snapshot),
        }

    def record_attempt(self, snapshot: Snapshot, decisions: PassDecisions) -> None:
        """Keep an attempt's decisions, in case its push loses a race."""
        self.last_snapshot = snapshot
        self._last_decisions = decisions

    def _find_at_rest(self, snapshot: Snapshot) -> dict[WorkloadKey, AtRest]:
        """Return the workloads that had nothing to do in the last pass, and whose inputs are unchanged."""
        fingerprints = self.cache.load_workload_fingerprints()
        at_rest = {}
        for key in snapshot.workload_kinds:
            fingerprint = fingerprints.get(str(key))
            if (
                fingerprint is not None
                and fingerprint == snapshot.fingerprint_of(key)
                and key not in self.commanded
                and not self._is_needed_for_display(snapshot, key)
                and _is_untouched(snapshot, key)
            ):
                at_rest[key] = AtRest(fingerprint)
        return at_rest

    def _is_needed_for_display(self, snapshot: Snapshot, key: WorkloadKey) -> bool:
        if self.shown is None:
            return False
        # An unknown name is answered with the similar ones.
        if key in self.shown or any(shown not in snapshot.workload_kinds for shown in self.shown):
            return True
        return not self.shown and bool(snapshot.gates_of(key))

    def _find_urgent(self, snapshot: Snapshot) -> dict[WorkloadKey, WaitingRollout]:
        """Return the reports of the urgent pass for the workloads that nobody has changed since."""
        if self.urgent_report is None:
            return {}
        output = snapshot.output
        then = read_output(output.repository, self.urgent_report.output_commit, output.root)
        return {
            report.key: WaitingRollout(
                report, tuple(list_policy_warnings(snapshot, report.key, report.notes)), ()
            )
            for report in self.urgent_report.workloads
            if then.tree(report.key) == output.tree(report.key)
        }

    def _take_unpushed(self, snapshot: Snapshot) -> dict[WorkloadKey, CarriedOver]:
        """Return the changes of the attempt that lost its race, where their inputs in Git are the same.

        Planning all of them again would take so long that the next step of an abort wins the race again.
        """
        before = self.last_snapshot
        self.last_snapshot = None  # frees its memory
        if before is None or before.source is not snapshot.source or snapshot.force_push_warnings:
            return {}
        kept = {}
        for change in self._last_decisions.list_changes():
            key = change.report.key
            state = change.report.state
            may_need_slot = self.pipeline.max_concurrent is not None and state is not None and state.offered
            if may_need_slot or key not in snapshot.workload_kinds:
                continue
            # An edit that was reverted leaves the fingerprint as it was.
            was_edited = _is_untouched(before, key) and not _is_untouched(snapshot, key)
            if not was_edited and snapshot.fingerprint_of(key) == before.fingerprint_of(key):
                kept[key] = change
        return kept


def _is_untouched(snapshot: Snapshot, key: WorkloadKey) -> bool:
    return snapshot.own_commits.is_untouched(snapshot.output.path(key.namespace, key.name))
