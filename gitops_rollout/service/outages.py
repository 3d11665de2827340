"""Find the outages of workloads whose pods no pass reads, such as those at rest.

A workload that had all its replicas is observed again only when its object, pods or Services have changed.
Finding that out takes a few lists of metadata, however many workloads there are.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.cluster.observe.read_log import ReadLog
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.reconcile.cluster_status.live_status import LiveStatus
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.service.dashboard.packed_report import PackedReport
from gitops_rollout.service.dashboard.rows import Row, build_row

CHECK_INTERVAL = timedelta(minutes=1)


@dataclass(frozen=True, slots=True)
class _Reading:
    """The last observation of one workload."""

    base: Row
    """Its row on the board at that time."""
    reads: ReadLog = field(default_factory=list)
    """The reads that show whether it still holds. Empty if time alone can outdate it."""
    row: Row | None = None
    """The row with its pods, if they or `base` show an outage."""
    is_scaled_to_zero: bool = False
    scaled_up_at: str = ""
    """When it was first seen to have left zero replicas, until they are all ready."""


@dataclass(slots=True)
class OutageMonitor:
    """Watches the workloads of one pipeline."""

    _readings: dict[str, _Reading] = field(default_factory=dict)
    """By `Row.place`."""
    _checked_at: datetime | None = None

    def check(
        self, live: LiveStatus, workloads: Sequence[tuple[Row, PackedReport]], options: str, now: datetime
    ) -> list[Row]:
        """Return the rows that replace the board's, because an outage has begun or ended."""
        is_due = self._checked_at is None or abs(now - self._checked_at) >= CHECK_INTERVAL
        if not is_due and all(reading.row is None for reading in self._readings.values()):
            return []
        known = self._readings
        unchanged = set()
        if is_due:
            self._checked_at = now
            logs = {reading.base.key: reading.reads for reading in known.values() if reading.reads}
            unchanged = live.observer.find_unchanged(logs)
        readings = {}
        for base, packed in workloads:
            reading = known.get(base.place) or _Reading(base)
            has_moved = reading.base != base
            if is_due:
                is_outdated = has_moved or base.key not in unchanged
            else:
                is_outdated = has_moved and reading.row is not None
            if is_outdated and not live.observer.is_unreachable:
                reading = _observe(live, packed.unpack(), replace(reading, base=base), options, now)
            readings[base.place] = reading
        self._readings = readings
        return [reading.row for reading in readings.values() if reading.row is not None]


def _observe(
    live: LiveStatus, report: WorkloadReport, last: _Reading, options: str, now: datetime
) -> _Reading:
    base = last.base
    log: ReadLog = []
    uncounted = replace(report, seen=replace(report.seen, desired_replicas={}))
    with live.observer.recording(log):
        (report,) = live.with_replica_counts(
            Report(base.pipeline, "", live.head, (uncounted,)), now
        ).workloads
    kinds = ["Pod", report.key.kind]
    if report.state is not None and route_of(report.state).selects_pods:
        kinds.append("Service")
    reads = [(read, version) for read, version in log if read.verb != "probe" and read.kind in kinds]
    if report.state is None or not report.seen.serving_replicas:
        return replace(last, reads=reads)  # unknown pods neither begin nor end an outage

    # An autoscaler leaves zero without a commit, so the deadline of that load runs from here.
    scaled_up_at = format_timestamp(now) if last.is_scaled_to_zero else last.scaled_up_at
    if scaled_up_at:
        since = replace(report.state.since, progress=scaled_up_at)
        report = replace(report, state=replace(report.state, since=since))
    row = build_row(base.pipeline, report, options, now)
    if row.outage:
        row = replace(row, since=last.row.since if last.row and last.row.outage else format_timestamp(now))
    is_short = any(revision.is_short for revision in row.published)
    return _Reading(
        base,
        reads=[] if is_short else reads,
        row=row if row.outage or base.outage else None,
        is_scaled_to_zero=all(revision.pods == 0 for revision in row.published),
        scaled_up_at=scaled_up_at if is_short else "",
    )
