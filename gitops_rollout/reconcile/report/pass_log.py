"""Write the service's log: one line for each change, and one when a problem begins or ends.

A pass runs every few seconds or minutes and reports the same open gates and problems each time. `PassLogger`
remembers what it has logged, so that only changes appear. The module also has the text and JSON log
formatters.
"""

import logging
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime

from gitops_rollout.api.errors import RolloutError, Terminal
from gitops_rollout.api.failures import Component
from gitops_rollout.api.text.controls import printable_json, single_line
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.reconcile.report.failures import FAILURE_WARNINGS, failures_of
from gitops_rollout.reconcile.report.pass_report import ROUTINE_NOTES, Report, shared_notes

log = logging.getLogger("gitops_rollout")
_MAX_LISTED = 5
"""The maximum number of applied objects that one log line names."""


@dataclass(slots=True)
class PassLogger:
    """Logs the passes of one pipeline without repeating itself."""

    pipeline: str
    logged_problems: frozenset[tuple[int, str, str]] = frozenset()
    """The ongoing problems and warnings that were already logged, as (level, message, workload)."""
    gate_branches: dict[str, str] = field(default_factory=dict)
    """Each workload's open gate branch. Unchanged workloads are missing from reports, so entries persist."""
    logged_failures: frozenset[str] = frozenset()
    """The failures of the last pass, as they were logged."""
    error_reason: str = ""
    """The reason code of the error that keeps passes from finishing; empty if there is none."""
    failed_components: frozenset[Component] = frozenset()
    """The components that failed in the last pass."""

    def log_pass(self, report: Report) -> None:
        """Log the result of a finished pass. An idle pass only logs news about the forge or the cluster."""
        self.log_recovery("passes succeed again")
        self._log_applied(report)
        self._log_failures(report)
        if report.idle:
            self.logged_problems |= self._log_new_problems(report)
            return
        commit = report.commits[0] if report.commits else ""
        for entry in report.workloads:
            name, branch = str(entry.key), entry.gate_branch
            if entry.change_summary:
                self._log(logging.INFO, entry.shown_change, name, commit)
            if entry.gate is not None and branch not in ("", self.gate_branches.get(name)):
                self._log(logging.INFO, f"gate {entry.gate.step} is open: {branch}", name)
            self.gate_branches[name] = branch
        if commit and not any(workload_report.change_summary for workload_report in report.workloads):
            self._log(logging.INFO, "updated pass-through objects from the source", commit=commit)
        lines = self._log_new_problems(report)
        for level, message, workload in sorted(self.logged_problems.difference(lines)):
            # Only errors are logged as ended. An error appears in every report until it is fixed, whereas a
            # warning may be missing just because its workload was skipped as unchanged.
            if level == logging.ERROR:
                self._log(logging.INFO, f"resolved: {message}", workload)
        self.logged_problems = lines

    def log_stop(self, summary: str, workload: str, commit: str) -> None:
        self._log(logging.WARNING, summary, workload, commit)

    def log_due_rollbacks(self, report: Report) -> None:
        """Log the result of a watch, which stands in for a pass that failed."""
        self.logged_problems |= self._log_new_problems(report)

    def _log_new_problems(self, report: Report) -> frozenset[tuple[int, str, str]]:
        """Log the ongoing problems that were not logged yet, and return all ongoing ones."""
        lines = dict.fromkeys(_problem_lines(report))
        for line in lines:
            if line not in self.logged_problems:
                self._log(*line)
        return frozenset(lines)

    def _log_applied(self, report: Report) -> None:
        """Log the objects that were applied to or removed from the cluster."""
        apply_result = report.apply_result
        if apply_result is None:
            return
        for verb, names in (("applied", apply_result.written), ("removed", apply_result.removed)):
            if names:
                self._log(
                    logging.INFO, f"{verb} {first_few(names, _MAX_LISTED)}", commit=report.output_commit or ""
                )

    def _log_failures(self, report: Report) -> None:
        """Log each failure when it begins, and each component when it works again."""
        failures = failures_of(report)
        for failure in failures:
            if str(failure.problem) not in self.logged_failures:
                refused = report.apply_result is not None and failure.problem in report.apply_result.problems
                self._log(logging.ERROR if refused else logging.WARNING, str(failure.problem))
        components = frozenset(failure.component for failure in failures)
        for component in sorted(self.failed_components - components):
            self._log(logging.INFO, f"{component} has recovered")
        self.logged_failures = frozenset(str(failure.problem) for failure in failures)
        self.failed_components = components

    def log_error(self, error: RolloutError) -> None:
        """Log an error that ended a pass, unless the previous pass failed for the same reason."""
        if error.reason != self.error_reason:
            level = logging.ERROR if isinstance(error, Terminal) else logging.WARNING
            self._log(level, f"{error.reason}: {error}")
        self.error_reason = error.reason

    def log_recovery(self, description: str) -> None:
        """Log that the ongoing error, if there is one, has ended. `description` says how it ended."""
        if self.error_reason:
            self._log(logging.INFO, f"{self.error_reason} is resolved: {description}")
            self.error_reason = ""

    def _log(self, level: int, message: str, workload: str = "", commit: str = "") -> None:
        """Log one line, with the pipeline, workload and commit as structured fields."""
        fields = {"pipeline": self.pipeline, "workload": workload, "commit": commit}
        log.log(level, "%s", message, extra={"fields": fields})


def _problem_lines(report: Report) -> Iterator[tuple[int, str, str]]:
    """Yield (level, message, workload) for each problem, note and warning in a report."""
    reported = {problem for workload in report.workloads for problem in workload.problems}
    for workload in report.workloads:
        for problem in (*workload.blocked, *workload.problems):
            yield logging.ERROR, str(problem), str(workload.key)
    for note, keys in shared_notes(report.workloads).items():
        more = f" (and {len(keys) - 1} more)" if len(keys) > 1 else ""
        yield logging.INFO if note.code in ROUTINE_NOTES else logging.WARNING, f"{note}{more}", str(keys[0])
    for warning in report.warnings:
        if warning.code not in FAILURE_WARNINGS:
            yield logging.WARNING, str(warning), ""
    for problem in (pass_problem for pass_problem in report.problems if pass_problem not in reported):
        yield logging.ERROR, str(problem), ""


@dataclass(slots=True)
class PassLoggers:
    by_pipeline: dict[str, PassLogger] = field(default_factory=dict)

    def for_pipeline(self, pipeline: str) -> PassLogger:
        """Return a pipeline's logger, creating it on first use."""
        return self.by_pipeline.setdefault(pipeline, PassLogger(pipeline))


class TextLogFormatter(logging.Formatter):
    """Formats a log record as a line of text, with the time in UTC.

    Example: `2026-05-01T12:00:00Z INFO default ModelServing/chat: publish r1…`
    """

    def format(self, record: logging.LogRecord) -> str:
        """Return the log line, followed by the indented traceback if there is one."""
        fields = log_fields(record)
        where = " ".join(part for part in (fields["pipeline"], fields["workload"]) if part)
        commit = f" [{fields['commit'][:10]}]" if fields["commit"] else ""
        message = f"{where}: {record.getMessage()}" if where else record.getMessage()
        line = f"{fields['time']} {fields['level']} {message}{commit}"
        traceback = self.formatException(record.exc_info).split("\n") if record.exc_info else []
        return "\n  ".join(map(single_line, [line, *traceback]))


class JsonLogFormatter(logging.Formatter):
    """Formats a log record as one JSON object with the keys of `log_fields`."""

    def format(self, record: logging.LogRecord) -> str:
        """Return the JSON object on a single line."""
        return printable_json(log_fields(record))


def start_logging(*, as_json: bool) -> None:
    handler = logging.StreamHandler()
    handler.setFormatter(JsonLogFormatter() if as_json else TextLogFormatter())
    logging.basicConfig(handlers=[handler], level=logging.INFO)


def log_fields(record: logging.LogRecord) -> dict[str, str]:
    """Return the time, level, pipeline, workload, commit and message of a log record."""
    fields: dict[str, str] = getattr(record, "fields", {})
    failure = f"\n{logging.Formatter().formatException(record.exc_info)}" if record.exc_info else ""
    return {
        "time": f"{datetime.fromtimestamp(record.created, UTC):%Y-%m-%dT%H:%M:%SZ}",
        "level": record.levelname,
        "pipeline": fields.get("pipeline", ""),
        "workload": fields.get("workload", ""),
        "commit": fields.get("commit", ""),
        "message": record.getMessage() + failure,
    }
