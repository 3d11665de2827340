"""Run the pass of a process that ends afterwards, such as `once`, including the probes that it starts."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from threading import Event, Lock

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.checks.probe.prober import Prober
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.reconcile.report.combined import combine_reports, note_earlier_changes
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.urgent import LONG_PASS_SECONDS
from gitops_rollout.service.pipeline.borrowed_cache import borrow_cache
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline


def run_single_pass(
    settings: Settings,
    pipeline: Pipeline,
    run: Callable[[PipelineRunner], Report],
    *,
    answers_comments: bool = True,
) -> Report:
    """Run a pass. If it starts probes, wait for them, and commit their results in a second pass.

    The pipeline is closed during the wait, so that an abort from the same machine does not wait for its lock.
    """
    prober = Prober()

    def run_with_prober() -> Report:
        with open_pipeline(settings, pipeline) as runner:
            runner.prober = prober
            return _run_beside_comments(runner, run) if answers_comments and pipeline.forge else run(runner)

    try:
        first = run_with_prober()
        report_progress("waiting for probes")
        return combine_reports(first, run_with_prober()) if prober.finish() else first
    finally:
        prober.cancel()


def _run_beside_comments(runner: PipelineRunner, run: Callable[[PipelineRunner], Report]) -> Report:
    """Run a pass. If it takes long, carry out the comments with an abort or a rollback meanwhile."""
    ended = Event()
    runner.commands_lock = lock = Lock()

    def answer() -> Report | None:
        # If the lock is taken, the pass is answering comments itself. It also reports any lasting error.
        if not ended.wait(LONG_PASS_SECONDS) and not lock.locked():
            with (
                lock,
                suppress(RolloutError),
                borrow_cache(runner.settings, runner.pipeline) as borrowed,
                open_pipeline(borrowed, runner.pipeline) as beside,
            ):
                beside.clock = runner.clock
                return beside.answer_abort_comments(datetime.now(UTC))
        return None

    with ThreadPoolExecutor(1) as pool:
        answered = pool.submit(answer)
        try:
            try:
                report = run(runner)
            finally:
                ended.set()
        except RolloutError as error:
            note_earlier_changes(error, filter(None, [answered.result()]))
            raise
    stops = answered.result()
    return combine_reports(stops, report) if stops and stops.commits else report
