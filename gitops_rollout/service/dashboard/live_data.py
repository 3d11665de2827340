"""Read the data that only viewers need: the pods that no pass observes, check series, and gates' approvers.

They are read in the background and cached, on connections of their own. So any number of viewers causes one
query at a time, and none of it can delay or influence a pass. Nothing is stored.
"""

import copy
import logging
import time
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from threading import Condition, Thread

from gitops_rollout.api.errors import NoAnswer, RolloutError
from gitops_rollout.api.metrics.scoping import MatchLabels, scope_query
from gitops_rollout.api.policy.checks import build_check_query
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.checks.metrics.check_series import CheckRun, Plot, measure_check
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.infra.net.retry_after import Pauses
from gitops_rollout.infra.ports import Forge
from gitops_rollout.planner.state.metric_window import query_window_seconds
from gitops_rollout.reconcile.cluster_status.live_status import LiveStatus
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.service.dashboard.packed_report import PackedReport
from gitops_rollout.service.dashboard.rows import Row, build_row
from gitops_rollout.service.dashboard.status_board import ObservedRows, StatusBoard
from gitops_rollout.service.history.events import Event, GateMerge
from gitops_rollout.service.history.latest_attempt import Attempt
from gitops_rollout.service.history.output_history import open_output_history, with_detected_version
from gitops_rollout.service.history.reviews import with_reviews
from gitops_rollout.service.pipeline.connections import (
    connect_forge,
    open_cluster,
    open_failed_pods,
    open_sync_cluster,
    pipeline_cache_folder,
)

log = logging.getLogger("gitops_rollout")

_REST_FACTOR = 10
"""A value lives at least this many times as long as its load took."""
_MAX_STALE_SECONDS = 300
"""A value that expired longer ago is dropped: after a night without viewers it would pass for current."""


# A cache whose values are loaded by one background thread, so that viewers cannot overload a backend. However
# many viewers there are, one load runs at a time, and a value is reloaded only when it has expired. A value
# that was slow to load lives longer. Nothing is loaded while nobody looks.


@dataclass(slots=True)
class BackgroundCache[Value]:
    """Thread-safe. A value expires after `lifetime` seconds, and is still returned while it is reloaded."""

    lifetime: float
    capacity: int = 128
    """The most values that are kept, and the most loads that may be pending."""
    clock: Callable[[], float] = time.monotonic
    _entries: OrderedDict[Hashable, tuple[Value | None, float]] = field(default_factory=OrderedDict)
    """Each value with the time at which it expires; the least recently loaded comes first."""
    _queue: dict[Hashable, Callable[[], Value]] = field(default_factory=dict)
    """The pending loads. The first is running."""
    _changed: Condition = field(default_factory=Condition)

    def get(self, key: Hashable, load: Callable[[], Value], wait: float = 0) -> Value | None:
        """Return the cached value, after waiting up to `wait` seconds for a due load; None without one."""
        with self._changed:
            if key in self._entries and self._entries[key][1] + _MAX_STALE_SECONDS < self.clock():
                del self._entries[key]
            is_due = key not in self._entries or self._entries[key][1] <= self.clock()
            if is_due and key not in self._queue and len(self._queue) < self.capacity:
                if not self._queue:
                    Thread(target=self._load_queued, name="dashboard-cache", daemon=True).start()
                self._queue[key] = load
                # Only this caller waits, so a backend that hangs cannot tie up the web server's threads.
                self._changed.wait_for(lambda: key not in self._queue, wait)
            return self._entries[key][0] if key in self._entries else None

    def _load_queued(self) -> None:
        more = True
        while more:
            with self._changed:
                key, load = next(iter(self._queue.items()))
            started, value = self.clock(), None
            try:
                value = load()
            except Exception:  # a bug must be logged, but must not stop the other loads
                log.exception("dashboard: unexpected error; please report it")
            now = self.clock()
            with self._changed:
                self._entries.pop(key, None)
                self._entries[key] = value, now + max(self.lifetime, _REST_FACTOR * (now - started))
                if len(self._entries) > self.capacity:
                    self._entries.popitem(last=False)
                del self._queue[key]
                more = bool(self._queue)
                self._changed.notify_all()


LOADING = "the series is still loading"
_NO_PROMETHEUS = "the settings name no Prometheus under `metrics`"
_MAX_QUERY_SECONDS = 10
_MAX_HEALTHY_AGE = timedelta(minutes=5)
"""The age up to which a reading shows that a workload is healthy. None is taken while no page is open."""
_MAX_MERGES = 5_000
_BATCH_SIZE = 500
"""The number of reports that are unpacked at a time."""


@dataclass(frozen=True, slots=True)
class CheckSeries:
    """A metric check of the latest attempt over time. `error` says why there are no `plots`."""

    name: str
    revision: str
    query: str
    """The PromQL for the candidate's value."""
    plots: tuple[Plot, ...] = ()
    error: str = ""


@dataclass(frozen=True, slots=True)
class _Reading:
    """The observation of one workload, and the row that it makes of the board's row `base`."""

    base: Row
    observation: PackedReport
    row: Row
    at: datetime

    def has_expired(self, now: datetime) -> bool:
        return self.row.health is Health.HEALTHY and now - self.at > _MAX_HEALTHY_AGE


@dataclass(frozen=True, slots=True)
class LiveData:
    """The dashboard's own reads of the cluster and of Prometheus."""

    board: StatusBoard
    settings: Callable[[], Settings]
    now: Callable[[], datetime] = lambda: datetime.now(UTC)
    wait: float = 2
    """The seconds for which a request waits for fresh data, before it uses the cached data."""
    _pods: BackgroundCache[Mapping[str, _Reading]] = field(
        default_factory=lambda: BackgroundCache(15, capacity=10_000)
    )
    _series: BackgroundCache[tuple[CheckSeries, ...]] = field(default_factory=lambda: BackgroundCache(30))
    _pauses: Pauses = field(default_factory=Pauses)
    _review_lookups: BackgroundCache[None] = field(default_factory=lambda: BackgroundCache(60))
    _merges: OrderedDict[str, GateMerge] = field(default_factory=OrderedDict)
    """The merges that the forge has confirmed, by commit. They never change."""

    def observed_rows(self, pipelines: Iterable[str]) -> ObservedRows:
        """Return the rows of these pipelines that no pass observes, completed with their pods."""
        rows, deadline = {}, time.monotonic() + self.wait
        for name in pipelines:
            if not self.board.unobserved.get(name):
                continue
            wait = max(0, deadline - time.monotonic())
            readings = self._pods.get(name, partial(self._read_pods, name), wait) or {}
            for row, report in self.board.unobserved_workloads(name):
                if (reading := readings.get(row.place)) is not None and not reading.has_expired(self.now()):
                    is_current = reading.base is row or reading.base == row
                    rows[row.place] = (
                        reading.row
                        if is_current
                        else self._row(name, report.unpack(), reading.observation.unpack())
                    )
                elif row.shown_health == Health.HEALTHY:  # its pods are those that its last pass saw
                    rows[row.place] = replace(row, pods=None)
        return rows

    def check_series(self, row: Row, attempt: Attempt) -> tuple[CheckSeries, ...]:
        """Return the series of every metric check that an attempt reached."""
        pipeline = self._pipeline(row.pipeline)
        if pipeline is None or pipeline.metrics is None or not attempt.checks:
            return tuple(_without_plots(run, _NO_PROMETHEUS) for run in attempt.checks)
        load = partial(self._read_series, pipeline.metrics, attempt.checks)
        loaded = self._series.get((row.place, attempt.checks), load, self.wait)
        return loaded or tuple(
            _without_plots(run, LOADING, pipeline.metrics.match_labels) for run in attempt.checks
        )

    def with_reviews(self, pipeline_name: str, events: Sequence[Event]) -> tuple[Event, ...]:
        """Name the mergers and approvers. In Git, a squash has the service's account as its author."""
        pipeline = self._pipeline(pipeline_name)
        if pipeline is None or pipeline.forge is None:
            return tuple(events)
        if unknown := [event for event in events if event.merge and event.commit not in self._merges]:
            connect = partial(connect_forge, pipeline.forge, pipeline.output.branch, self.settings().timeout)
            commits = tuple(event.commit for event in unknown)
            self._review_lookups.get(commits, partial(self._look_up_merges, unknown, connect), self.wait)
        return tuple(
            event.attributed_to(self._merges.get(event.commit) or replace(event.merge, unverified=True))
            if event.merge
            else event
            for event in events
        )

    def _look_up_merges(self, events: Sequence[Event], connect: Callable[[], Forge]) -> None:
        with suppress(RolloutError):  # the passes report a forge that cannot be read
            for event in with_reviews(events, connect)[0]:
                if event.merge is not None and not event.merge.unverified:
                    self._merges[event.commit] = event.merge
        while len(self._merges) > _MAX_MERGES:
            self._merges.popitem(last=False)

    def _pipeline(self, name: str) -> Pipeline | None:
        return next((pipeline for pipeline in self.settings().pipelines if pipeline.name == name), None)

    def _row(self, pipeline: str, report: WorkloadReport, observed: WorkloadReport) -> Row:
        """Build a row from a pass's report and an observation, which may be of an earlier state."""
        seen = replace(observed.seen, answers=report.seen.answers, findings=report.seen.findings)
        sync_status = observed.sync_status if observed.state == report.state else None
        merged = replace(report, seen=seen, sync_status=sync_status, previous_state=observed.state)
        return build_row(pipeline, merged, self.board.cli_options.get(pipeline, ""), self.now())

    def _read_pods(self, name: str) -> Mapping[str, _Reading]:
        pipeline, workloads = self._pipeline(name), self.board.unobserved_workloads(name)
        head = self.board.heads.get(name)
        if pipeline is None or head is None:
            return {}
        readings = {}
        try:
            with _open_live_status(self.settings(), pipeline, head) as live:
                for start in range(0, len(workloads), _BATCH_SIZE):
                    readings.update(self._read_batch(name, live, workloads[start : start + _BATCH_SIZE]))
        except RolloutError:
            return {}  # the passes report an unreadable output branch; the pods stay unknown
        return readings

    def _read_batch(
        self, pipeline: str, live: LiveStatus, workloads: Sequence[tuple[Row, PackedReport]]
    ) -> dict[str, _Reading]:
        """Read the sync status and the pods of some workloads, as the `status` command does."""
        reports = [packed.unpack() for _, packed in workloads]
        blank = Report(
            pipeline, "", live.head, tuple(WorkloadReport(report.key, report.state) for report in reports)
        )
        result = live.with_replica_counts(live.with_sync_status(blank), self.now())
        return {
            row.place: _Reading(
                row, PackedReport.of(observed), self._row(pipeline, report, observed), self.now()
            )
            for (row, _), report, observed in zip(workloads, reports, result.workloads, strict=True)
        }

    def _read_series(self, settings: MetricsSettings, runs: Iterable[CheckRun]) -> tuple[CheckSeries, ...]:
        # Imported lazily: the HTTP client takes several megabytes.
        from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient  # noqa: PLC0415

        timeout, now = min(_MAX_QUERY_SECONDS, self.settings().timeout), int(self.now().timestamp())
        series, outage = [], ""
        for run in runs:
            plots, error = tuple[Plot, ...](), outage
            try:
                if not outage:
                    with closing(PrometheusClient(settings, timeout, self._pauses)) as client:
                        plots = measure_check(run, now, client.at)
            except NoAnswer as refusal:  # it concerns only this query
                error = f"Prometheus: {refusal}"
            except RolloutError as failure:
                error = outage = f"Prometheus: {failure}"
            series.append(replace(_without_plots(run, error, settings.match_labels), plots=plots))
        return tuple(series)


@contextmanager
def _open_live_status(settings: Settings, pipeline: Pipeline, head: str) -> Iterator[LiveStatus]:
    failed_pods = open_failed_pods(settings, pipeline)
    # A clone is locked while it is read. With a cache of its own, a large fleet does not delay other pages.
    folder = pipeline_cache_folder(settings, pipeline) / "pods"
    own_settings, pipeline = (
        copy.replace(settings, cache=str(folder)),
        with_detected_version(settings, pipeline),
    )
    connect = partial(open_cluster, pipeline.cluster, folder / "cluster", settings.timeout)
    observer = ClusterObserver(
        connect,
        failed_pods=failed_pods,
        sync_cluster=open_sync_cluster(pipeline, folder),
        kthena=pipeline.kthena,
    )
    with (
        closing(observer),
        open_output_history(own_settings, pipeline, head) as history,
    ):
        yield LiveStatus(history.output, history.root, head, history.kinds, observer, history.committer)


def _without_plots(run: CheckRun, error: str, labels: MatchLabels = ()) -> CheckSeries:
    query = scope_query(build_check_query(run.check, run.subject, query_window_seconds(run.soak)), labels)
    return CheckSeries(run.check.name, run.subject.revision, mask_text(query), error=error)
