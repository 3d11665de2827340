"""Find the two conditions that need a person at once: nothing serves, or a rollback is stuck. No I/O."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import Enum, StrEnum, auto

from gitops_rollout.planner.phases.observation.health import SCHEDULING_DELAY, SYNC_DELAY
from gitops_rollout.planner.state.clocks import last_progress
from gitops_rollout.planner.state.facts import PodState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.traffic.rounds import has_given_up_capacity
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.revision_rows import RevisionRow
from gitops_rollout.workloads.registry import kind_named


class Downtime(Enum):
    """Why nothing serves."""

    STARTING = auto()
    """The workload is new or was scaled up from zero, and its pods load."""
    ACCEPTED = auto()
    """The pods load in a downtime that the policy accepts."""
    OUTAGE = auto()


class ReturnCause(StrEnum):
    """Why a workload returns to stable. The values are those of a metric's label."""

    ABORT = "abort"
    REPLACEMENT = "replacement"
    POSTPONEMENT = "postponement"


def find_return_cause(state: State | None) -> ReturnCause | None:
    if state is None or state.phase is not RolloutPhase.ROLLING_BACK:
        return None
    if state.rejected is None and state.is_postponed:
        return ReturnCause.POSTPONEMENT
    return ReturnCause.REPLACEMENT if state.abort.is_routine else ReturnCause.ABORT


@dataclass(frozen=True, slots=True)
class IncidentFinder:
    """Judges one workload. `state` is the one in effect, and `revisions` are its rows."""

    report: WorkloadReport
    state: State
    revisions: Sequence[RevisionRow]
    now: datetime

    def find_downtime(self) -> Downtime | None:
        """Return why nothing serves; None if something does, nothing should, or it is unknown."""
        state = self.state
        if state.is_waking and state.candidate is None:  # only an approval is missing for the scale-up
            is_overdue = self.now - parse_timestamp(state.since.changed) > state.limits.progress
            return Downtime.OUTAGE if is_overdue else Downtime.STARTING
        if not self._serves_nothing():
            return Downtime.OUTAGE if self.report.seen.route_fault else None
        return self._classify_downtime()

    def _classify_downtime(self) -> Downtime:
        state = self.state
        accepts = state.accepted.parsed_policy.capacity.accepts_downtime
        if state.runs_candidate:
            is_loading = self._is_first_load_of_round() and self._is_on_its_way(self.revisions[-1])
            if is_loading and state.is_waking:
                return Downtime.STARTING
            return Downtime.ACCEPTED if is_loading and accepts else Downtime.OUTAGE
        if not self._is_on_its_way(self.revisions[0]):
            return Downtime.OUTAGE
        if state.candidate is None and state.rejected is None and state.postponed is None:
            return Downtime.STARTING
        return Downtime.ACCEPTED if accepts else Downtime.OUTAGE

    def is_return_stuck(self) -> bool:
        """Return whether a return to stable has stopped moving. While stable loads in time, it has not."""
        report, stable = self.report, self.revisions[0]
        if self.state.phase is not RolloutPhase.ROLLING_BACK:
            return False
        if not report.stuck and all(note.code != "ROLLBACK_STUCK" for note in report.notes):
            return False
        pods = report.seen.observed_pods
        is_loading = stable.is_short
        if pods is not None:
            is_loading = any(pod.state is PodState.STARTING and stable.id in pod.revisions for pod in pods)
        return bool(self.state.abort.unsynced_at) or not (is_loading and self._may_still_load(stable))

    def _serves_nothing(self) -> bool:
        rows = self.revisions
        if all(row.pods == 0 for row in rows):
            return False  # scaled to zero
        if not self.state.graphs and rows[0].traffic is None:
            return _lacks_component(rows)  # the pods of one object answer together, whatever their revision
        is_live = any(row.live_traffic for row in rows)
        receivers = [row for row in rows if (row.live_traffic if is_live else row.traffic) != 0]
        return all(_lacks_component([row]) for row in receivers)

    def _is_first_load_of_round(self) -> bool:
        state, candidate = self.state, self.revisions[-1]
        if state.health is not None and state.health.readyPods and _lacks_component([candidate]):
            return False  # it has served, and lost its pods
        kind = kind_named(self.report.key.kind)
        is_mid_round = kind is not None and has_given_up_capacity(kind.under(state.strategy), state)
        return is_mid_round or candidate.is_traffic_unsynced

    def _is_on_its_way(self, row: RevisionRow) -> bool:
        """Return whether a revision loads in time, or has just become ready and is about to get traffic."""
        if row.ready_pods is None or _lacks_component([row]):
            return self._may_still_load(row)
        report, health = self.report, self.state.health
        if report.closed or report.gate_branch or (report.gate is None and not row.is_traffic_unsynced):
            return False
        ready_at = max(last_progress(self.state), health.readyAt if health is not None else "")
        return self.now - parse_timestamp(ready_at) < SYNC_DELAY

    def _may_still_load(self, row: RevisionRow) -> bool:
        """Return whether a revision's pods have room, do not crash, and have not missed their deadline."""
        state, seen = self.state, self.report.seen
        began = (state.health and state.health.notServingSince) or last_progress(state)
        wait = seen.capacity_waits.get(row.id)
        if wait is not None and not wait.is_room_coming and not wait.starting_pods:
            waited = self.now - parse_timestamp(wait.since or began)
            if state.waiting_since is not None or waited >= SCHEDULING_DELAY:
                return False
        is_failing = any(
            pod.state is PodState.FAILING and pod.reason != "Unschedulable" and row.id in pod.revisions
            for pod in seen.observed_pods or ()
        )
        return not is_failing and self.now - parse_timestamp(began) < state.limits.load


def _lacks_component(rows: Sequence[RevisionRow]) -> bool:
    """Return whether these revisions together are known to have no ready replica of a needed component."""
    if any(row.ready_pods is None and row.pods != 0 for row in rows):
        return False
    parts = [part for row in rows for part in row.components if part.name not in row.planners]
    ready: Counter[str] = Counter()
    for part in parts:
        ready[part.name] += part.routable or 0
    # A revision that is being stopped serves for as long as all of its components do.
    needed = [part for part in parts if part.desired] or parts
    return any(not ready[part.name] for part in needed)
