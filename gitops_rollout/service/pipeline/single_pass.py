"""Run the pass of a process that ends afterwards, such as `once`, including the probes that it starts."""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.checks.probe.prober import Prober
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.runner import PipelineRunner, add_earlier_writes, open_pipeline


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
        return _combine(first, run_with_prober()) if prober.finish() else first
    finally:
        prober.cancel()


def _combine(first: Report, second: Report) -> Report:
    """Report the state after both passes, and the latest change of each workload."""
    workloads = {workload.key: workload for workload in (*first.workloads, *second.workloads)}
    for earlier in first.workloads:
        if earlier.change_summary and not workloads[earlier.key].change_summary:
            workloads[earlier.key] = replace(
                workloads[earlier.key],
                change_summary=earlier.change_summary,
                change_wording=earlier.change_wording,
                previous_state=earlier.previous_state,
            )
    in_order = tuple(workloads[key] for key in sorted(workloads))
    return add_earlier_writes(first, replace(second, workloads=in_order))
