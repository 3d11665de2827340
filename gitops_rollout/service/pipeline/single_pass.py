"""Run the pass of a process that ends afterwards, such as `once`, including the probes that it starts."""

from collections.abc import Callable

from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.checks.probe.prober import Prober
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.reconcile.report.combined import combine_reports
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline


def run_single_pass(
    settings: Settings, pipeline: Pipeline, run: Callable[[PipelineRunner], Report]
) -> Report:
    """Run a pass. If it starts probes, wait for them, and commit their results in a second pass.

    The pipeline is closed during the wait, so that an abort from the same machine does not wait for its lock.
    """
    prober = Prober()

    def run_with_prober() -> Report:
        with open_pipeline(settings, pipeline) as runner:
            runner.prober = prober
            return run(runner)

    try:
        first = run_with_prober()
        report_progress("waiting for probes")
        return combine_reports(first, run_with_prober()) if prober.finish() else first
    finally:
        prober.cancel()
