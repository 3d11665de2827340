"""Read the data that only viewers need: the pods of workloads that no pass observes, and the check series.

Both are read in the background and cached, on connections of their own. So any number of viewers causes one
query at a time, and none of it can delay or influence a pass. Nothing is stored.
"""

import time
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial

from gitops_rollout.analysis.check_series import CheckRun, Plot, measure_check
from gitops_rollout.analysis.prometheus_client import PrometheusClient
from gitops_rollout.api.policy.checks import build_check_query
from gitops_rollout.api.settings.settings import MetricsSettings, Pipeline, Settings
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.status.live_status import LiveStatus
from gitops_rollout.errors import NoAnswer, RolloutError
from gitops_rollout.history.latest_attempt import Attempt
from gitops_rollout.history.output_history import open_output_history
from gitops_rollout.net.retry_after import Pauses
from gitops_rollout.pipeline.connections import open_cluster, pipeline_cache_folder
from gitops_rollout.report.pass_report import Report
from gitops_rollout.rollout.state.metric_window import query_window_seconds
from gitops_rollout.service.dashboard.background_cache import BackgroundCache
from gitops_rollout.service.dashboard.rows import Row, build_row
from gitops_rollout.service.dashboard.status_board import ObservedRows, StatusBoard

LOADING = "the series is still loading"
_NO_PROMETHEUS = "the settings name no Prometheus under `metrics`"
_MAX_QUERY_SECONDS = 10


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
class LiveData:
    """The dashboard's own reads of the cluster and of Prometheus."""

    board: StatusBoard
    settings: Callable[[], Settings]
    now: Callable[[], datetime] = lambda: datetime.now(UTC)
    wait: float = 2
    """The seconds for which a request waits for fresh data, before it uses the cached data."""
    _pods: BackgroundCache[ObservedRows] = field(default_factory=lambda: BackgroundCache(15, capacity=10_000))
    _series: BackgroundCache[tuple[CheckSeries, ...]] = field(default_factory=lambda: BackgroundCache(30))
    _pauses: Pauses = field(default_factory=Pauses)

    def observed_rows(self, pipelines: Iterable[str]) -> ObservedRows:
        """Return the rows of these pipelines that no pass observes, completed with their pods."""
        rows: dict[str, tuple[Row, Row]] = {}
        deadline = time.monotonic() + self.wait
        for name in pipelines:
            if self.board.unobserved.get(name):
                wait = max(0, deadline - time.monotonic())
                rows |= self._pods.get(name, partial(self._read_pods, name), wait) or {}
        return rows

    def check_series(self, row: Row, attempt: Attempt) -> tuple[CheckSeries, ...]:
        """Return the series of every metric check that an attempt reached."""
        pipeline = self._pipeline(row.pipeline)
        if pipeline is None or pipeline.metrics is None or not attempt.checks:
            return tuple(_without_plots(run, _NO_PROMETHEUS) for run in attempt.checks)
        load = partial(self._read_series, pipeline.metrics, attempt.checks)
        loaded = self._series.get((row.place, attempt.checks), load, self.wait)
        return loaded or tuple(_without_plots(run, LOADING) for run in attempt.checks)

    def _pipeline(self, name: str) -> Pipeline | None:
        return next((pipeline for pipeline in self.settings().pipelines if pipeline.name == name), None)

    def _read_pods(self, name: str) -> ObservedRows:
        """Observe a pipeline's workloads as the `status` command does."""
        settings, pipeline, now = self.settings(), self._pipeline(name), self.now()
        workloads, head = self.board.unobserved_workloads(name), self.board.heads.get(name)
        if pipeline is None or pipeline.cluster is None or head is None:
            return {}
        folder = pipeline_cache_folder(settings, pipeline) / "read-cluster"
        report = Report(name, "", head, tuple(workload for _, workload in workloads))
        try:
            with (
                closing(
                    ClusterObserver(partial(open_cluster, pipeline.cluster, folder, settings.timeout))
                ) as observer,
                open_output_history(settings, pipeline, head) as history,
            ):
                live = LiveStatus(
                    history.output, history.root, head, history.kinds, observer, history.committer
                )
                report = live.with_replica_counts(live.with_sync_status(report), now)
        except RolloutError:
            return {}  # the passes report an unreadable output branch; the pods stay unknown
        options = self.board.cli_options.get(name, "")
        return {
            row.place: (row, build_row(name, observed, options, now))
            for (row, _), observed in zip(workloads, report.workloads, strict=True)
        }

    def _read_series(self, settings: MetricsSettings, runs: Iterable[CheckRun]) -> tuple[CheckSeries, ...]:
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
            series.append(replace(_without_plots(run, error), plots=plots))
        return tuple(series)


def _without_plots(run: CheckRun, error: str) -> CheckSeries:
    query = build_check_query(run.check, run.subject, query_window_seconds(run.soak))
    return CheckSeries(run.check.name, run.subject.revision, mask_text(query), error=error)
