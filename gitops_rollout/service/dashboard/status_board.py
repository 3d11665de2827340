"""The in-memory status of all workloads, as the latest passes reported it.

The dashboard, the readiness probe and the notifications read the board and not Git. A pass updates only the
rows of the workloads that it examined, so the cost follows the number of changes. Every change raises a
version number, which lets open pages know when to refresh.
"""

from collections import deque
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from threading import Lock

from gitops_rollout.api.failures import Component, Failure, with_start_times
from gitops_rollout.api.pipeline_graph import After
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.failures import failures_of
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.printed_commands import complete_commands
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.service.dashboard.notices import Notice, PipelineNotices
from gitops_rollout.service.dashboard.packed_report import PackedReport
from gitops_rollout.service.dashboard.rows import PASS_DUE, Row, build_row, with_failures

_MAX_CHANGES = 1_000
"""The number of recent changes kept for clients that reconnect to the event stream."""

ObservedRows = Mapping[str, Row]
"""By `Row.place`, the rows that replace the board's because they also have the workload's pods."""


@dataclass(slots=True)
class StatusBoard:
    """One `Row` per workload, and the current failures. Pass threads write it while requests read it."""

    rows: dict[str, Row] = field(default_factory=dict)
    """By `Row.place`."""
    heads: dict[str, str] = field(default_factory=dict)
    """Pipeline → the last seen commit of its output branch."""
    pass_errors: dict[str, str] = field(default_factory=dict)
    """Pipeline → the error that ended its last pass."""
    version: int = 0
    """Incremented with every change."""
    changes: deque[tuple[int, str]] = field(default_factory=lambda: deque(maxlen=_MAX_CHANGES))
    """The latest versions, each with the `Row.place` that changed; empty if it concerns a whole pipeline."""
    _lock: Lock = field(default_factory=Lock)
    failures: dict[str, tuple[Failure, ...]] = field(default_factory=dict)
    """Pipeline, or `notify NAME` for a receiver → its failures, including the one in `pass_errors`."""
    cli_options: dict[str, str] = field(default_factory=dict)
    """Pipeline → the command-line options appended to the suggested commands in its rows."""
    unobserved: dict[str, dict[str, tuple[Row, PackedReport]]] = field(default_factory=dict)
    """Pipeline with a cluster → `Row.place` → the row and report of a workload whose pods no pass reads."""
    outage_rows: dict[str, ObservedRows] = field(default_factory=dict)
    """Pipeline → the rows of `unobserved` workloads whose outage has begun or ended since their last pass."""
    after: After = field(default_factory=dict)
    """Pipeline → its setting `after`."""
    notices: dict[str, PipelineNotices] = field(default_factory=dict)
    """By pipeline."""
    passed_at: dict[str, datetime] = field(default_factory=dict)
    """Pipeline → the end of its last successful pass."""
    _changed_in: dict[str, int] = field(default_factory=dict)
    """The version of each row's last change, by `Row.place`. The empty key stands for all rows."""

    def record_pass(
        self, report: Report, options: str = "", *, has_cluster: bool = False, tense: Tense = Tense.DID
    ) -> None:
        """Record the report of a pass, or with `Tense.IS` of a dry run. Skipped workloads keep their rows."""
        report = complete_commands(report, options)
        updates = [
            _prepare(build_row(report.pipeline, workload, options, tense=tense), workload, has_cluster)
            for workload in report.workloads
            if not workload.removed or tense is Tense.IS
        ]
        self.set_failures(report.pipeline, failures_of(report))
        with self._lock:
            self.pass_errors.pop(report.pipeline, None)
            if report.watched_commit_at is None:
                self.passed_at[report.pipeline] = datetime.now(UTC)
            before = self.notices.get(report.pipeline, PipelineNotices())
            after = self.notices[report.pipeline] = before.after(report)
            if after.shown != before.shown:
                self._record_change("")
            if report.idle:
                return
            if report.output_commit:
                self.heads[report.pipeline], self.cli_options[report.pipeline] = report.output_commit, options
            unobserved = self.unobserved.pop(report.pipeline, {})
            if has_cluster:
                self.unobserved[report.pipeline] = unobserved
            for place in self._vanished(report, {row.place for row, _ in updates}):
                del self.rows[place]
                unobserved.pop(place, None)
                self._record_change(place)
            for row, packed in updates:
                place = row.place
                if self.rows.get(place) != row:
                    self.rows[place] = row
                    self._record_change(place)
                unobserved.pop(place, None)
                if packed is not None:
                    unobserved[place] = self.rows[place], packed

    def _vanished(self, report: Report, updated: Collection[str]) -> list[str]:
        """Return the places of the workloads that a pass has neither reported nor skipped.

        No report announces the end of a refused spec, or a deletion that another process has carried out.
        """
        return [
            place
            for place, row in self.rows.items()
            if row.pipeline == report.pipeline
            and place not in updated
            and str(row.key) not in report.skippable_workloads
        ]

    def record_error(self, pipeline: str, problem: Problem) -> None:
        """Record the error that ended a pass.

        Failures of other components are kept, because the pass did not get to check them again.
        """
        self.pass_errors[pipeline] = str(problem)
        earlier = (
            failure for failure in self.failures.get(pipeline, ()) if failure.component is not Component.PASS
        )
        self.set_failures(pipeline, (Failure(Component.PASS, problem), *earlier))

    def set_failures(self, name: str, failures: Iterable[Failure]) -> None:
        """Replace the failures of a pipeline or of a receiver."""
        with self._lock:
            before = self.failures.pop(name, ())
            if after := with_start_times(failures, before, format_timestamp(datetime.now(UTC))):
                self.failures[name] = after
            if after != before:
                self._record_change("")

    def set_outage_rows(self, pipeline: str, rows: Iterable[Row]) -> None:
        after = {row.place: row for row in rows}
        with self._lock:
            before = self.outage_rows.get(pipeline, {})
            self.outage_rows[pipeline] = after
            for place in before.keys() | after.keys():
                if before.get(place) != after.get(place):
                    self._record_change(place)

    def current_failures(self) -> dict[str, tuple[Failure, ...]]:
        """Return a copy of `failures`, sorted by name."""
        with self._lock:
            return dict(sorted(self.failures.items()))

    def current_notices(self) -> dict[str, tuple[Notice, ...]]:
        """Return the notices by pipeline, sorted by name."""
        with self._lock:
            return {name: self.notices[name].shown for name in sorted(self.notices)}

    def version_of(self, place: str) -> int:
        """Return a number that changes with a row or with any pipeline; without a place, with anything."""
        if place not in self.rows:
            return self.version
        return max(self._changed_in.get(place, 0), self._changed_in.get("", 0))

    def failure_summaries(self, *, detailed: bool = True) -> dict[str, str]:
        """Return one line per failing pipeline or receiver: the messages, or only the codes."""
        summaries = {}
        for name, failures in self.current_failures().items():
            causes = (failure.problem if detailed else failure.problem.code for failure in failures)
            summaries[name] = first_few(list(dict.fromkeys(causes)))
        return summaries

    def forget(self, pipeline: str) -> None:
        """Remove the rows and failures of a pipeline."""
        with self._lock:
            for path in [path for path, row in self.rows.items() if row.pipeline == pipeline]:
                del self.rows[path]
                self._changed_in.pop(path, None)
            self.heads.pop(pipeline, None)
            self.pass_errors.pop(pipeline, None)
            self.failures.pop(pipeline, None)
            self.cli_options.pop(pipeline, None)
            self.unobserved.pop(pipeline, None)
            self.outage_rows.pop(pipeline, None)
            self.notices.pop(pipeline, None)
            self.passed_at.pop(pipeline, None)
            self._record_change("")

    def _record_change(self, path: str) -> None:
        self.version += 1
        self.changes.append((self.version, path))
        self._changed_in[path] = self.version
        if path and path not in self.rows:
            del self._changed_in[path]

    def unobserved_workloads(self, pipeline: str) -> list[tuple[Row, PackedReport]]:
        """Return a copy of a pipeline's entries in `unobserved`."""
        with self._lock:
            return [*self.unobserved.get(pipeline, {}).values()]

    def sorted_rows(self, observed: ObservedRows | None = None) -> tuple[Row, ...]:
        """Return all rows, blocked ones first, then by urgency and waiting time."""
        with self._lock:
            rows = [*self.rows.values()]
        return tuple(sorted(self._completed(rows, observed or {}), key=lambda row: row.sort_key))

    def row(self, path: str, observed: ObservedRows | None = None) -> Row | None:
        """Return one row with its workload's failures added, or None if there is none."""
        row = self.rows.get(path)
        return None if row is None else next(self._completed([row], observed or {}))

    def _completed(self, rows: Iterable[Row], observed: ObservedRows) -> Iterator[Row]:
        """Add the failures to each row, or to its counterpart in `observed`."""
        failures: dict[tuple[str, ...], list[Failure]] = {}
        for pipeline, listed in self.current_failures().items():
            for failure in listed:
                scope = (failure.namespace, failure.workload) if failure.workload else ()
                failures.setdefault((pipeline, *scope), []).append(failure)
        for row in rows:
            current = observed.get(row.place) or self.outage_rows.get(row.pipeline, {}).get(row.place, row)
            own = failures.get((row.pipeline, row.namespace, row.name), [])
            affecting = [*own, *failures.get((row.pipeline,), [])]
            yield with_failures(current, affecting) if affecting else current


def _prepare(row: Row, report: WorkloadReport, has_cluster: bool) -> tuple[Row, PackedReport | None]:
    """Pair a row with its report, if the dashboard has to read the workload's pods by itself."""
    is_watched = report.depends_on_cluster and row.pods is not None
    is_published = report.state is not None and row.state != PASS_DUE
    return row, PackedReport.of(report) if has_cluster and is_published and not is_watched else None
