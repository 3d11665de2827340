"""The `status` command, and the polling loop of `wait`.

The status comes from previewing a pass, so it needs no running service and publishes nothing. While polling,
the preview is repeated only if a ref has moved, a timer is due, or an external check waits for the cluster.
"""

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import NoReturn

import typer

from gitops_rollout.api.errors import RolloutError, Transient
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.pipeline_graph import list_earlier
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.pipeline_search import find_in_each
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.each_pipeline import show_pipeline_error
from gitops_rollout.cli.printing.layout import show_line
from gitops_rollout.cli.printing.status import PipelineStatus, show_details, show_overview
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.cli.workload_lookup import find_workload
from gitops_rollout.planner.state.external_checks import CheckState
from gitops_rollout.reconcile.report import json_output
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.printed_commands import complete_commands, complete_text
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.service.pipeline.outage_log import OUTPUT_ERRORS, has_outage
from gitops_rollout.service.pipeline.runner import PipelineRunner

_POLL_SECONDS = 2.0
"""Seconds between two polls. While nothing changes, a poll costs one request to each repository."""
_RECHECK_SECONDS = 10.0
"""Pods and failures change without a commit, so `status --watch` reads everything at this interval."""


@dataclass(frozen=True, slots=True)
class _Request:
    """The workloads that `status` shows, and how."""

    targets: Sequence[tuple[SelectedPipeline, WorkloadKey | None]]
    """Each pipeline, with its one workload or None for all."""
    unread: Mapping[str, RolloutError]
    """The pipelines in which the named workload could not be looked up."""
    namespace: str | None
    form: OutputFormat
    verbose: bool


def status(
    where: Sequence[SelectedPipeline],
    *,
    workload: str | None,
    namespace: str | None,
    watch: bool,
    form: OutputFormat,
    verbose: bool,
) -> None:
    if workload is None:
        request = _Request([(selected, None) for selected in where], {}, namespace, form, verbose)
    else:
        found = find_in_each(where, workload, namespace)
        targets = [(match.selected_pipeline, match.key) for match in found.matches]
        unread = {selected.pipeline.name: error for selected, error in found.unread}
        request = _Request(targets, unread, None, form, verbose)
    if watch:
        _watch(request)
    statuses, errors = _read_all(request)
    if errors and len(request.targets) + len(request.unread) == 1:
        raise next(iter(errors.values()))
    _print_status(request, statuses, errors)
    is_outdated = any(pipeline.report.watched_commit_at for pipeline in statuses)
    raise typer.Exit(ExitCode.FAILED if errors or is_outdated else ExitCode.FINE)


def _read_all(request: _Request) -> tuple[list[PipelineStatus], dict[str, RolloutError]]:
    """Read each pipeline. One that fails does not hide the others."""
    statuses, errors = [], dict(request.unread)
    for selected, key in request.targets:
        try:
            with console.spinner(f"Reading pipeline {selected.pipeline.name}"):
                report = _read_report(selected, key, request.namespace)
        except RolloutError as error:
            error.args = (complete_text(str(error), selected.cli_options),)
            errors[selected.pipeline.name] = error
        else:
            formatter = selected.formatter(Tense.IS).for_report(report)
            # All earlier ones, so that a pipeline which lacks the workload does not separate the others.
            earlier = sorted(list_earlier(selected.settings.after, report.pipeline))
            statuses.append(PipelineStatus(report, formatter, tuple(earlier)))
    return statuses, errors


def _read_report(selected: SelectedPipeline, key: WorkloadKey | None, namespace: str | None) -> Report:
    now = datetime.now(UTC)
    with open_for_reading(selected) as runner:
        report = _read_pass(runner, key, now)
        if key is not None:
            workloads: tuple[WorkloadReport, ...] = (find_workload(report, SelectedWorkload(selected, key)),)
        else:
            workloads = tuple(
                workload for workload in report.workloads if namespace in (None, workload.key.namespace)
            )
        report = runner.with_sync_status(replace(report, workloads=workloads), now)
        report = report if report.watched_commit_at else runner.diagnose(report, now)
    return complete_commands(report, selected.cli_options)


def _read_pass(runner: PipelineRunner, key: WorkloadKey | None, now: datetime) -> Report:
    """Preview a pass. If no pass can use the output branch, report from its last known commit."""
    is_failing = has_outage(runner.settings, runner.pipeline)
    try:
        if is_failing:
            runner.check_output()
        report = runner.status(now) if key is None else runner.workload_status(now, key)
    except OUTPUT_ERRORS as error:
        if (watched := runner.watched_status(error, now)) is None:
            raise
        return watched
    refusal = runner.find_push_error(now) if is_failing and report.commits else None
    return (refusal and runner.watched_status(refusal, now)) or report


def _watch(request: _Request) -> NoReturn:
    """Print the status, and again whenever it changes, until the user interrupts."""
    shown: object = None
    while True:
        statuses, errors = _read_all(request)
        lasting = [error for error in errors.values() if not isinstance(error, Transient)]
        if lasting and not statuses:
            raise lasting[0]
        # A terminal is always redrawn, to keep its times current. A pipe gets only changes.
        if (current := (_watched_parts(statuses), [*errors])) != shown or console.out.is_terminal:
            console.out.clear()
            if shown is not None and request.form is OutputFormat.TEXT and not console.out.is_terminal:
                show_line("")
            _print_status(request, statuses, errors)
            shown = current
        _await_change(request, statuses)


def _watched_parts(statuses: Sequence[PipelineStatus]) -> object:
    """Return the parts of the status whose change makes `status --watch` print again."""
    return [
        (
            pipeline.report.refs_fingerprint,
            [failure.identity for failure in pipeline.report.failures],
            [(line.view.health, line.view.cause, line.view.revisions) for line in pipeline.lines],
        )
        for pipeline in statuses
    ]


def _await_change(request: _Request, statuses: Sequence[PipelineStatus]) -> None:
    """Return when a ref has moved, or when it is time to read the cluster again."""
    end = time.monotonic() + _RECHECK_SECONDS
    known = {pipeline.report.pipeline: pipeline.report.refs_fingerprint for pipeline in statuses}
    while time.monotonic() < end:
        time.sleep(_POLL_SECONDS)
        for selected in (selected for selected, _ in request.targets if selected.pipeline.name in known):
            with suppress(Transient), open_for_reading(selected) as runner:
                if runner.refs_fingerprint() != known[selected.pipeline.name]:
                    return


def _print_status(
    request: _Request, statuses: Sequence[PipelineStatus], errors: Mapping[str, RolloutError]
) -> None:
    if request.form is OutputFormat.JSON:
        documents: list[Json] = [
            json_output.report_json(pipeline.report, pipeline.formatter) for pipeline in statuses
        ]
        if len(request.targets) + len(request.unread) > 1:
            console.show_json(documents)
        elif documents:
            console.show_json(documents[0])
    elif any(pipeline.report.workloads for pipeline in statuses) and (
        request.verbose or request.targets[0][1]
    ):
        show_details(statuses, verbose=request.verbose)
    else:
        show_overview(statuses, [*errors], request.namespace)
    for name, error in errors.items():
        show_pipeline_error(name, error)


def poll_reports(aim: SelectedWorkload, end: float) -> Iterator[Report]:
    """Yield a workload's current status, and again whenever a repository changes or something becomes due.

    Polling stops at `end`, a `time.monotonic` value.
    """
    previous: Report | None = None
    while True:
        with console.spinner("Waiting"):
            while (report := _poll_once(aim, previous)) is None and _sleep_before(end):
                pass
        if report is None:
            return
        previous = report
        yield report
        if not _sleep_before(end):
            return


def _sleep_before(end: float) -> bool:
    """Sleep until the next poll. Return False instead if that would be after `end`."""
    if time.monotonic() + _POLL_SECONDS > end:
        return False
    time.sleep(_POLL_SECONDS)
    return True


def _poll_once(aim: SelectedWorkload, previous: Report | None) -> Report | None:
    """Return a new report, or None if nothing has changed since `previous` or a transient error occurred."""
    now = datetime.now(UTC)
    known = None if previous is None or _is_due(previous, now) else previous.refs_fingerprint
    try:
        with open_for_reading(aim.selected_pipeline) as runner:
            if known is not None and runner.refs_fingerprint() == known:
                return None
            return runner.with_sync_status(runner.workload_status(now, aim.key))
    except Transient as error:
        console.show_warning(f"{error}; trying again")
        return None


def _is_due(report: Report, now: datetime) -> bool:
    """Return whether a timer has expired, or a rollout may change while this pipeline gets no commit."""
    if any(workload.polls_pipelines for workload in report.workloads):
        return True
    states = (check.state for workload in report.workloads for check in workload.external_checks)
    return (report.wake_at is not None and report.wake_at <= now) or CheckState.STARTING in states
