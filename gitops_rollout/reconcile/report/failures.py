"""Collect the failures of a pass, and store them in the cache for `status` and for the next pass.

A failure is a fault in something that the service depends on, such as the source, the forge or the cluster.
The stored record is only informational: no decision reads it, and losing it only loses the times at which the
failures began.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.failures import Component, Failure, with_start_times
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.output.manifests import WORKLOAD_SUBFOLDERS
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.reconcile.report.pass_report import Report

OLD_OWNER_RETURNED = "OLD_OWNER_RETURNED"
FAILURE_WARNINGS: Mapping[str, Component] = {
    "SOURCE_UNREACHABLE": Component.SOURCE,
    "FORGE_UNAVAILABLE": Component.FORGE,
    "FORGE_REFUSED": Component.FORGE,
    "PULL_REQUEST_MISSING": Component.FORGE,
    "STATUS_NOT_SHOWN": Component.CLUSTER,
    OLD_OWNER_RETURNED: Component.HAND_OVER,
}
"""The warning codes that count as failures, with the component that each one is attributed to."""

_RECORD_GRACE_PERIOD = timedelta(minutes=15)
"""A record older than the interval plus this time is ignored: passes have stopped using this cache."""


def failures_of(report: Report) -> tuple[Failure, ...]:
    """Return every failure in a report once, including those reported as warnings or apply results."""
    warned = (
        Failure(FAILURE_WARNINGS[warning.code], warning)
        for warning in report.warnings
        if warning.code in FAILURE_WARNINGS
    )
    # Keep any start time that the report already has. The empty `now` leaves the others unknown, so that
    # `FailureRecord.record_pass` can fill them in from the previous record or with the time of the pass.
    derived = with_start_times(
        {*warned, *_apply_failures(report.apply_result or ApplyResult())}, report.failures, ""
    )
    identities = {failure.identity for failure in derived}
    return tuple(
        sorted([*derived, *(failure for failure in report.failures if failure.identity not in identities)])
    )


def warnings_of(report: Report) -> tuple[Problem, ...]:
    """Return the pipeline's own warnings, without those that `failures_of` lists."""
    return tuple(warning for warning in report.warnings if warning.code not in FAILURE_WARNINGS)


def _apply_failures(apply_result: ApplyResult) -> Iterator[Failure]:
    if apply_result.unreachable_error:
        message = f"not applied: {apply_result.unreachable_error}: the next pass tries again"
        yield Failure(Component.APPLY, Problem(code="CLUSTER_UNAVAILABLE", message=message))
    for problem in apply_result.problems:
        # A workload's file is at .../NAMESPACE/NAME/capacity/FILE, or likewise in traffic/.
        folders = problem.file.split("/")[-4:-1]
        namespace, name = folders[:2] if len(folders) == 3 and folders[2] in WORKLOAD_SUBFOLDERS else ["", ""]
        yield Failure(Component.APPLY, problem, namespace, name)


@dataclass(frozen=True, slots=True)
class FailureRecord:
    """The failures of the last pass that ran on this cache; `interval` is the seconds between passes."""

    path: Path
    interval: int

    def read(self, now: datetime) -> tuple[Failure, ...]:
        """Return the recorded failures; none if the record is missing, damaged or too old."""
        record = CacheFile(self.path, dict[str, Any]).load() or {}
        with suppress(ValueError, KeyError, TypeError):
            if (
                abs(now - parse_timestamp(record["time"]))
                <= timedelta(seconds=self.interval) + _RECORD_GRACE_PERIOD
            ):
                return tuple(map(_from_json, record["failures"]))
        return ()

    def record_pass(self, report: Report, now: datetime) -> Report:
        """Record the failures of a finished pass, and return its report with all of them listed."""
        failures = with_start_times(failures_of(report), self.read(now), format_timestamp(now))
        self._write(failures, now)
        return replace(report, failures=failures)

    def record_error(self, error: RolloutError, now: datetime) -> None:
        """Record the error that ended a pass. Other failures stay, because the pass did not check them."""
        earlier = self.read(now)
        others = [failure for failure in earlier if failure.component is not Component.PASS]
        self._write(
            with_start_times([Failure.from_error(error), *others], earlier, format_timestamp(now)), now
        )

    def _write(self, failures: Sequence[Failure], now: datetime) -> None:
        record = {"time": format_timestamp(now), "failures": [failure.to_json() for failure in failures]}
        CacheFile(self.path, dict[str, Any]).save(record if failures else None)


def _from_json(stored: Mapping[str, object]) -> Failure:
    file, path, code, message = (str(stored[key]) for key in ("file", "path", "code", "message"))
    namespace, workload, since = (str(stored[key]) for key in ("namespace", "workload", "since"))
    problem = Problem(file, path=path, code=code, message=message)
    return Failure(Component(str(stored["component"])), problem, namespace, workload, since)
