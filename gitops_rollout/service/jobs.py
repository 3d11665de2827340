"""The jobs that the scheduler runs: a pass of one pipeline, and a round of notifications to one receiver.

The result of a pass is stored on the status board, which feeds the dashboard and the notifications, and in
the Prometheus metrics. A replica that does not own a pipeline only previews its pass, so that every replica
can serve the whole dashboard.

This is the only place that catches unexpected exceptions of a pass. They are logged with their traceback, and
the next tick tries again.
"""

import logging
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from threading import Lock
from typing import TYPE_CHECKING

from gitops_rollout.api.errors import CloneDamaged, PushRejected, RolloutError
from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.integrations import NotifySettings
from gitops_rollout.api.settings.locations import repository_id
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.deleted_pods import DeletedPods
from gitops_rollout.checks.probe.prober import Prober
from gitops_rollout.infra.cache.private_folder import private_folder
from gitops_rollout.infra.git.transport import limit_timeouts
from gitops_rollout.infra.net.tracing import span
from gitops_rollout.reconcile.cluster_status.live_status import LiveStatus
from gitops_rollout.reconcile.report.pass_log import PassLoggers
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.reconcile.urgent import withdraws_candidate
from gitops_rollout.service.cluster_watches import ClusterWatches
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.liveness import Liveness
from gitops_rollout.service.metrics.parking import ParkingMonitor
from gitops_rollout.service.metrics.store import MetricsStore
from gitops_rollout.service.notifications.messages import StopNotification
from gitops_rollout.service.notifications.stop_outbox import LOG, StopOutbox, receiver_reader
from gitops_rollout.service.outages import OutageMonitor
from gitops_rollout.service.pipeline.borrowed_cache import borrow_cache
from gitops_rollout.service.pipeline.connections import cache_folder, pipeline_cache_folder
from gitops_rollout.service.pipeline.outage_log import FILE_NAME, OUTPUT_ERRORS, OutageLog
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline
from gitops_rollout.service.settings_reload import ActiveSettings
from gitops_rollout.service.sharding import RENEW_SECONDS, ReplicaMembership
from gitops_rollout.service.urgent_passes import StopSource

if TYPE_CHECKING:
    from gitops_rollout.service.notifications.notifier import DeliveryRecord

log = logging.getLogger("gitops_rollout")
_OUTBOX_SECONDS = 10
"""The timeout of each request for a pipeline's stops. The next pass waits for them."""


def shard_key(pipeline: Pipeline) -> str:
    """Return the key by which pipelines are assigned to replicas: the output repository and branch."""
    return f"{repository_id(pipeline.output.url)} {pipeline.output.branch}"


def _has_reached_all(runner: PipelineRunner, report: Report) -> bool:
    """Return whether a pass that has ended without an error could reach the source and the cluster."""
    observer = runner.cluster_observer
    return not (report.source_or_cluster_unreachable or (observer is not None and observer.is_unreachable))


def _covers_all_workloads(report: Report) -> bool:
    reported = {str(workload.key) for workload in report.workloads}
    return not report.idle and reported.issuperset(report.skippable_workloads)


@dataclass(frozen=True, slots=True)
class ServiceJobs:
    """Runs the scheduled jobs and holds their results. Its methods are called from many threads."""

    active_settings: ActiveSettings
    replicas: ReplicaMembership = field(default_factory=ReplicaMembership)
    loggers: PassLoggers = field(default_factory=PassLoggers)
    """The logs of the pipelines and receivers, which suppress repeated messages."""
    board: StatusBoard = field(default_factory=StatusBoard)
    metrics: MetricsStore = field(default_factory=MetricsStore)
    liveness: Liveness = field(default_factory=Liveness)
    watches: ClusterWatches = field(default_factory=ClusterWatches)
    parking_monitors: dict[str, ParkingMonitor] = field(default_factory=dict)
    """By pipeline name."""
    woken: set[str] = field(default_factory=set)
    """Pipelines woken by a webhook. This replica runs their next pass even if it does not own them."""

    consecutive_failures: Counter[str] = field(default_factory=Counter)
    """The number of consecutive failed passes by pipeline. A running pass counts until it succeeds."""

    commands_locks: defaultdict[str, Lock] = field(default_factory=lambda: defaultdict(Lock))
    """By pipeline name: held while comment commands are read and answered."""
    probers: dict[str, Prober] = field(default_factory=dict)
    """By pipeline name."""
    outage_monitors: dict[str, OutageMonitor] = field(default_factory=dict)
    """By pipeline name."""
    outage_logs: dict[str, OutageLog] = field(default_factory=dict)
    deleted_pods: dict[str, DeletedPods] = field(default_factory=dict, kw_only=True)
    """By pipeline name."""
    outboxes: dict[str, StopOutbox] = field(default_factory=dict, kw_only=True)
    """By pipeline name."""
    overdue_heads: dict[str, str] = field(default_factory=dict)
    """Pipeline of another replica → the output commit on which the last preview found a rollback due."""

    def owned_pipelines(self) -> frozenset[str]:
        """Return the names of the pipelines that this replica owns."""
        pipelines = tuple(self.active_settings.pipelines.values())
        return frozenset(pipeline.name for pipeline in pipelines if self.replicas.owns(shard_key(pipeline)))

    def poll_pipeline(self, name: str) -> None:
        """Run one pass, or preview it if another replica owns the pipeline.

        Errors are recorded, not raised.
        """
        pipeline = self.active_settings.pipelines.get(name)
        if pipeline is None:
            return
        logger, started_at = self.loggers.for_pipeline(name), time.monotonic()
        owned = self._take_wake_up(name) or self.replicas.owns(shard_key(pipeline))
        self.liveness.record_start(name, started_at)
        self.consecutive_failures[name] += 1
        can_work = False
        runner = None
        try:
            with (
                span("pass" if owned else "look", pipeline=name),
                open_pipeline(self.active_settings.settings, pipeline) as runner,
                self._reporting_stops(runner),
            ):
                runner.outage_log = self._outage_log(pipeline)
                if owned:
                    report = self._run_pass(runner, started_at)
                else:
                    report = self._preview_or_watch(runner)
                    logger.log_recovery("the pipeline is reachable again")
                can_work = _has_reached_all(runner, report)
                self._check_for_outages(runner)
            del self.consecutive_failures[name]
        except RolloutError as error:
            logger.log_error(error)
            watched = runner.watch_report if runner is not None else None
            problem = (
                watched.failures[0].problem if watched else Problem(code=error.reason, message=str(error))
            )
            self.board.record_error(name, problem)
            self._count_failure(owned, name, error.reason, time.monotonic() - started_at)
        except Exception:  # a bug must be logged, but must not stop the service
            log.exception("%s: unexpected error; please report it", name)
            self.board.record_error(name, Problem(code="Unexpected", message="unexpected error; see the log"))
            self._count_failure(owned, name, "Unexpected", time.monotonic() - started_at)
        finally:
            self.replicas.record_pass(shard_key(pipeline), time.monotonic(), failed=not can_work)
            if owned:
                self.metrics.set_failures(name, self.board.failures.get(name, ()))
            self.liveness.record_end(name, time.monotonic())
            if name not in self.active_settings.pipelines:
                self.forget(name)

    @contextmanager
    def _reporting_stops(self, runner: PipelineRunner) -> Iterator[None]:
        """Collect the stops after a pass, however it ends."""
        try:
            yield
        finally:
            self._collect_stops(runner)

    def _collect_stops(self, runner: PipelineRunner) -> None:
        """Log the new stops on the output branch, and queue them for this replica's receivers."""
        pipeline, receivers = runner.pipeline, self.active_settings.settings.notify
        outbox = self.outboxes.get(pipeline.name)
        if outbox is None or outbox.settings != pipeline.output:
            outbox = self.outboxes[pipeline.name] = StopOutbox(pipeline.output)
        readers = [
            receiver_reader(each.name) for each in receivers if self.replicas.owns(f"notify {each.name}")
        ]
        readers += [LOG] if self.replicas.owns(shard_key(pipeline)) else []
        # A pass and an urgent one may end together, and the next one catches up.
        if not outbox.lock.acquire(blocking=False):
            return
        try:
            with limit_timeouts(_OUTBOX_SECONDS):
                outbox.update(runner.output, runner.known_head, readers, datetime.now(UTC))
        except RolloutError as error:  # passes report the errors of this repository
            log.debug("%s: its stops cannot be read: %s", pipeline.name, error)
        finally:
            for recorded in outbox.take(LOG):
                logger = self.loggers.for_pipeline(pipeline.name)
                logger.log_stop(recorded.stop.summary, str(recorded.key), recorded.commit.commit)
            outbox.lock.release()

    def _outage_log(self, pipeline: Pipeline) -> OutageLog:
        path = pipeline_cache_folder(self.active_settings.settings, pipeline) / FILE_NAME
        if pipeline.name not in self.outage_logs or self.outage_logs[pipeline.name].path != path:
            self.outage_logs[pipeline.name] = OutageLog(path)
        return self.outage_logs[pipeline.name]

    def may_have_candidate(self, name: str) -> bool:
        """Return whether a failing pipeline has a candidate, or its output has never been seen."""
        outage = self.outage_logs[name].read() if name in self.outage_logs else None
        if outage is not None and (outage.watched or not outage.knows_output):
            return True
        return any(row.pipeline == name and row.replicas is not None for row in self.board.sorted_rows())

    def _run_pass(self, runner: PipelineRunner, started_at: float) -> Report:
        pipeline = runner.pipeline
        self._equip(runner, pipeline.name)
        try:
            report = runner.run_pass(datetime.now(UTC))
        except OUTPUT_ERRORS as error:
            self._record_watch(runner, runner.watch_report, error, is_owner=True)
            raise
        self.loggers.for_pipeline(pipeline.name).log_pass(report)
        self.watches.update_after_pass(self.active_settings.settings, pipeline, report)
        self._record_pass(runner, report, time.monotonic() - started_at)
        return report

    def _preview_or_watch(self, runner: PipelineRunner) -> Report:
        """Any replica may send the notifications, so a standby watches too. It changes nothing."""
        name = runner.pipeline.name
        try:
            report = self._preview_pass(runner)
        except OUTPUT_ERRORS as error:
            self._watch_as_standby(runner, error)
            raise
        due = (each for each in report.workloads if each.state and each.change_summary)
        overdue_head = self.overdue_heads.pop(name, None)
        if any(each.state and withdraws_candidate(each.previous_state, each.state) for each in due):
            self.overdue_heads[name] = runner.known_head
        if overdue_head is not None and overdue_head == self.overdue_heads.get(name):
            self._watch_as_standby(
                runner, PushRejected("the replica in charge has not pushed a due rollback")
            )
        elif runner.outages.read() is not None:
            runner.outages.clear()
        return report

    def _watch_as_standby(self, runner: PipelineRunner, error: RolloutError) -> None:
        runner.watch_report = runner.keep_watching(error, datetime.now(UTC), may_apply=False)
        self._record_watch(runner, runner.watch_report, error, is_owner=False)

    def _record_watch(
        self, runner: PipelineRunner, report: Report | None, error: RolloutError, *, is_owner: bool
    ) -> None:
        """Show the workloads of a pipeline whose output is unavailable."""
        if report is None:
            return
        name = report.pipeline
        everything = None if self._is_on_board(name) else runner.watched_status(error, datetime.now(UTC))
        for each in filter(None, (everything, report)):
            self._update_board(runner, each)
            if is_owner:
                self.metrics.record_watch(each)
        self.board.record_error(name, report.failures[0].problem)
        self.loggers.for_pipeline(name).log_due_rollbacks(report)
        self._check_for_outages(runner)

    def _take_wake_up(self, name: str) -> bool:
        # A predecessor could not continue from this release's commit.
        is_woken = name in self.woken and not self.replicas.live_predecessors
        self.woken.discard(name)
        return is_woken

    def _equip(self, runner: PipelineRunner, name: str) -> None:
        """Give a pass the clock, and the objects that outlive it."""
        runner.commands_lock, runner.clock = self.commands_locks[name], partial(datetime.now, UTC)
        runner.prober = self.probers.setdefault(name, Prober(lambda: self.watches.request_pass(name)))
        runner.deleted_pods = self.deleted_pods.setdefault(name, DeletedPods())
        if runner.cluster_observer is not None:
            runner.cluster_observer.watched_versions = self.watches.find_versions(runner.pipeline)

    def run_urgent_pass(self, name: str, turn: int, source: StopSource) -> None:
        """Carry out the aborts and rollbacks of a pipeline that is in a long pass.

        The next pass updates the board and the metrics, and meets and reports any lasting error.
        """
        settings, pipeline = self.active_settings.settings, self.active_settings.pipelines.get(name)
        if pipeline is None or not self.replicas.owns(shard_key(pipeline)):
            return
        if {StopSource.METRICS: pipeline.metrics, StopSource.COMMENTS: pipeline.forge}.get(
            source, True
        ) is None:
            return
        try:
            with (
                span("urgent pass", pipeline=name),
                borrow_cache(settings, pipeline) as borrowed,
                open_pipeline(borrowed, pipeline) as runner,
            ):
                runner.clock, runner.outage_log = partial(datetime.now, UTC), self._outage_log(pipeline)
                runner.prober = self.probers.get(name)
                if source is StopSource.CLUSTER:
                    self._stop_or_watch(runner, turn)
                    self._collect_stops(runner)
                elif source is StopSource.METRICS:
                    self._record_urgent_pass(pipeline, runner.run_urgent_pass(datetime.now(UTC), {}, turn))
                else:
                    self._answer_comments(runner)
        except RolloutError as error:
            log.debug("%s: an urgent pass failed: %s", name, error)
        except Exception:  # a bug must be logged, but must not end the urgent passes
            log.exception("%s: unexpected error; please report it", name)

    def _stop_or_watch(self, runner: PipelineRunner, turn: int) -> None:
        self.watches.start_early(self.active_settings.settings, runner.pipeline, runner.knows_of_rollout)
        try:
            runner.check_output()
            report = runner.run_urgent_pass(datetime.now(UTC), {}, turn, measures=False)
        except OUTPUT_ERRORS as error:
            # The long pass may be waiting for the same server.
            self._record_watch(runner, runner.keep_watching(error, datetime.now(UTC)), error, is_owner=True)
            raise
        self._record_urgent_pass(runner.pipeline, report)

    def _answer_comments(self, runner: PipelineRunner) -> None:
        runner.prober = None  # it belongs to the long pass
        # If the lock is taken, the long pass is answering comments itself.
        if (lock := self.commands_locks[runner.pipeline.name]).acquire(blocking=False):
            try:
                self._record_urgent_pass(runner.pipeline, runner.answer_abort_comments(datetime.now(UTC)))
            finally:
                lock.release()

    def _record_urgent_pass(self, pipeline: Pipeline, report: Report | None) -> None:
        if report is None:
            return
        if any(workload.depends_on_cluster for workload in report.workloads):
            self.watches.update_after_pass(self.active_settings.settings, pipeline, report)
        if report.commits:
            # The pipeline's own logger would take the other workloads' problems for solved.
            PassLoggers().for_pipeline(pipeline.name).log_pass(report)
            self.watches.request_pass(pipeline.name)

    def forget(self, name: str) -> None:
        """Drop all state of a pipeline that was removed from the settings."""
        self.watches.forget(name)
        self.probers.pop(name, Prober()).cancel()
        self.parking_monitors.pop(name, None)
        self.outage_monitors.pop(name, None)
        self.outage_logs.pop(name, None)
        self.deleted_pods.pop(name, None)
        self.overdue_heads.pop(name, None)
        self.outboxes.pop(name, None)
        self.board.forget(name)
        self.metrics.forget(name)
        self.liveness.forget(name)
        self.loggers.by_pipeline.pop(name, None)

    def _count_failure(self, owned: bool, name: str, reason: str, seconds: float) -> None:
        if owned:
            self.metrics.record_error(name, reason, seconds)

    def _record_pass(self, runner: PipelineRunner, report: Report, seconds: float) -> None:
        """Record a pass on the status board and in the metrics, unless nothing is configured to read them.

        A pass reports only the workloads that changed, so the first call also loads the status of all of
        them, unless the pass has skipped none.
        """
        settings, now = self.active_settings.settings, datetime.now(UTC)
        if settings.listen is None and settings.metrics_listen is None and not settings.notify:
            return
        # The baseline is the state of all workloads, against which the metrics count later changes. It is
        # missing after a start or a takeover; the board is also rebuilt if its command options changed.
        if not (self._is_on_board(report.pipeline) and self.metrics.has_baseline(report.pipeline)):
            status = report
            if not _covers_all_workloads(report):
                status = runner.status(now)
                self._show_dry_run(runner, replace(status, failures=report.failures))
            self.metrics.record_baseline(status)
            self.parking_monitors[report.pipeline] = ParkingMonitor()
            self.parking_monitors[report.pipeline].update_after_pass(status)
        self._update_board(runner, report)
        # Count the needless restarts that were avoided, and estimate the GPU time that this saved. They have
        # two sources: equivalent rewrites of a spec, which `record_pass` counts, and controller upgrades that
        # parking (a partition kept at 100% between rollouts) made harmless.
        spared_gpus = Counter(self.metrics.record_pass(report, now, seconds))
        parking_monitor = self.parking_monitors[report.pipeline]
        parking_monitor.update_after_pass(report)
        if (observer := runner.cluster_observer) is None:
            return
        for key, size in parking_monitor.avoided_restarts(observer, runner.kinds, now):
            labels: tuple[str, ...] = (report.pipeline, key.namespace, key.kind, key.name)
            self.metrics.count_avoided_restarts(labels, size.pods, size.gpus)
            spared_gpus[labels] += size.gpus
        for labels, gpus in spared_gpus.items():
            _, namespace, kind, name = labels
            startup_seconds = observer.startup_seconds(runner.kinds[kind], WorkloadKey(namespace, kind, name))
            if startup_seconds is not None:
                self.metrics.count_saved_gpu_minutes(labels, gpus * startup_seconds / 60)

    def _check_for_outages(self, runner: PipelineRunner) -> None:
        """Check the workloads that no pass observes. Every replica does, because any of them may notify."""
        name, observer = runner.pipeline.name, runner.cluster_observer
        rows = []
        if observer is not None and (workloads := self.board.unobserved_workloads(name)):
            root, head = runner.pipeline.output.root, self.board.heads.get(name, "")
            live = LiveStatus(runner.output, root, head, runner.kinds, observer, runner.committer)
            monitor = self.outage_monitors.setdefault(name, OutageMonitor())
            rows = monitor.check(live, workloads, self.board.cli_options.get(name, ""), datetime.now(UTC))
        self.board.set_outage_rows(name, rows)
        self.metrics.set_outages(name, [row.key for row in rows if row.outage])

    def _preview_pass(self, runner: PipelineRunner) -> Report:
        """Update the status board for a pipeline that another replica owns, and keep its cache warm.

        Its metrics are dropped here, because only the owner exports them.
        """
        now, name = datetime.now(UTC), runner.pipeline.name
        report = runner.standby_status(now) if self._is_on_board(name) else runner.status(now)
        # Probe without workloads, which skips the gates: the owner may be opening their pull requests right
        # now.
        failures = runner.probe(replace(report, workloads=())).failures
        self._show_dry_run(runner, replace(report, failures=failures))
        self.metrics.forget(name)
        return report

    def _show_dry_run(self, runner: PipelineRunner, report: Report) -> None:
        """Update the board from a dry run, whose commits exist only in the runner's clone."""
        if report.commits:
            pushed_head = next(iter(runner.output.info(report.commits[0]).parents), None)
            report = replace(report, output_commit=pushed_head)
        self._update_board(runner, report, Tense.IS)

    def _update_board(self, runner: PipelineRunner, report: Report, tense: Tense = Tense.DID) -> None:
        options = self.active_settings.settings.pipeline_option(report.pipeline)
        self.board.after = runner.settings.after
        self.board.record_pass(report, options, has_cluster=runner.cluster_observer is not None, tense=tense)

    def _is_on_board(self, name: str) -> bool:
        """Return whether the board has all workloads of a pipeline, with up-to-date suggested commands."""
        return self.board.cli_options.get(name) == self.active_settings.settings.pipeline_option(name)

    def notify(self, name: str) -> None:
        """Send a receiver its pending notifications.

        A failed delivery is recorded like a pipeline's failure.
        """
        job_name, failures = f"notify {name}", []
        receiver_settings = next(
            (receiver for receiver in self.active_settings.settings.notify if receiver.name == name), None
        )
        if receiver_settings is not None and self.replicas.owns(job_name):
            try:
                self._deliver(receiver_settings)
                self.loggers.for_pipeline(job_name).log_recovery("notifications are delivered again")
            except RolloutError as error:
                self.loggers.for_pipeline(job_name).log_error(error)
                failures.append(Failure.from_error(error, Component.NOTIFICATION))
        self.board.set_failures(job_name, failures)
        self.metrics.set_failures(job_name, failures)

    def _deliver(self, receiver_settings: NotifySettings) -> None:
        # Imported lazily: the HTTP client is slow to load.
        from gitops_rollout.service.notifications.http_receiver import HttpReceiver  # noqa: PLC0415
        from gitops_rollout.service.notifications.notifier import Notifier, send_stops  # noqa: PLC0415

        settings, pipelines = self.active_settings.settings, tuple(self.active_settings.pipelines)
        # Read before the board, so that the board is complete for every pipeline that is not pending.
        pending = self.liveness.awaiting_first_pass(pipelines)
        rows, current = self.board.sorted_rows(), self.board.current_failures()
        failures = {name: current.get(name, ()) for name in pipelines if name not in pending}
        stops = (
            StopNotification(pipeline, recorded)
            for pipeline, outbox in tuple(self.outboxes.items())
            for recorded in outbox.take(receiver_reader(receiver_settings.name))
        )
        try:
            with closing(HttpReceiver(receiver_settings, settings.timeout)) as receiver:
                send_stops(receiver, receiver_settings.form, stops, datetime.now(UTC))
                with _open_delivery_record(settings, receiver_settings.name) as delivery_record:
                    Notifier(receiver, receiver_settings.form, delivery_record).notify(
                        rows, datetime.now(UTC), failures, pending
                    )
        except OSError as error:
            raise CloneDamaged(f"cannot record the sent notifications: {error.strerror}") from None


@contextmanager
def _open_delivery_record(settings: Settings, name: str) -> Iterator["DeliveryRecord"]:
    """Open the record of the notifications sent to a receiver.

    A single replica keeps it in its cache folder. Several replicas keep it in the cluster, so that any of
    them can take over.
    """
    from gitops_rollout.service.notifications.notifier import FileDeliveryRecord  # noqa: PLC0415

    if settings.replicas is None:
        with private_folder(cache_folder(settings) / "told"):
            yield FileDeliveryRecord(cache_folder(settings) / "told" / f"{name}.json")
        return
    from gitops_rollout.cluster.client.shared_state import ConfigMapStore  # noqa: PLC0415

    folder = cache_folder(settings) / "replicas"
    with closing(
        ConfigMapStore(settings.replicas, f"gitops-rollout-told-{name}", folder, int(RENEW_SECONDS))
    ) as delivery_record:
        yield delivery_record
