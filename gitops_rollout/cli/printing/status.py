"""Print the output of `status`: the overview of all pipelines, or one workload in detail."""

from collections.abc import Sequence
from dataclasses import dataclass

from gitops_rollout.cli.printing.details import Details
from gitops_rollout.cli.printing.layout import cut, show_line, width
from gitops_rollout.cli.printing.overview import Line, describe_briefly, show_lines, show_totals, sort_lines
from gitops_rollout.cli.printing.rollouts import show_all_problems
from gitops_rollout.report.pass_report import Report
from gitops_rollout.report.reasons import Health
from gitops_rollout.report.status_formatter import StatusFormatter


@dataclass(frozen=True, slots=True)
class PipelineStatus:
    """The state of one pipeline, with the formatter for its workloads."""

    report: Report
    formatter: StatusFormatter

    @property
    def lines(self) -> list[Line]:
        lines = []
        for workload in self.report.workloads:
            view = self.formatter.view(workload)
            cause = view.cause_at(self.formatter.now)
            is_observed = workload.seen.observed_pods is not None
            lines.append(
                Line(self.report.pipeline, view, cause, describe_briefly(view), is_observed=is_observed)
            )
        return lines


def show_overview(
    pipelines: Sequence[PipelineStatus], unread: Sequence[str] = (), namespace: str | None = None
) -> None:
    """Print the totals, one line per workload, and the next action for the most urgent one.

    `unread` names the pipelines that could not be read.
    """
    lines = sort_lines([line for pipeline in pipelines for line in pipeline.lines])
    for name in unread:
        show_line(cut(f"✖ Pipeline {name} cannot be read; its workloads are missing here.", width()), "red")
    if lines:
        show_totals(lines)
        show_line("")
        show_lines(lines, as_table=True)
        show_line("")
        _show_next_action(pipelines, lines[0])
    elif pipelines:
        show_line(f"There are no workloads{f' in namespace {namespace}' if namespace else ''}.")
    unobserved = [
        pipeline.report.pipeline
        for pipeline in pipelines
        if pipeline.report.workloads and not pipeline.formatter.has_cluster
    ]
    if unobserved:
        where = f" for {', '.join(unobserved)}" if len(unobserved) < len(pipelines) else ""
        show_line(cut(f"Pod health is unknown: no cluster is configured{where}.", width()), "dim")
    if lines and lines[0].view.health is not Health.HEALTHY:
        show_line(cut("For details and commands, add a workload's name to this command.", width()), "dim")
    for pipeline in pipelines:
        show_all_problems(pipeline.report, pipeline=pipeline.report.pipeline * (len(pipelines) > 1))


def _show_next_action(pipelines: Sequence[PipelineStatus], urgent: Line) -> None:
    if urgent.view.health not in (Health.FAILED, Health.WARNING, Health.NEEDS_APPROVAL):
        return
    pipeline = next(pipeline for pipeline in pipelines if pipeline.report.pipeline == urgent.pipeline)
    workload = next(workload for workload in pipeline.report.workloads if workload.key == urgent.view.key)
    where = f" in pipeline {urgent.pipeline}" if len(pipelines) > 1 else ""
    show_line(cut(f"Start with {urgent.name}{where}.", width()), "bold")
    Details(workload, urgent.view, pipeline.formatter).show_next()
    show_line("")


def show_details(pipelines: Sequence[PipelineStatus], *, verbose: bool) -> None:
    is_first = True
    for pipeline in pipelines:
        report, formatter = pipeline.report, pipeline.formatter
        workloads = [Details(workload, formatter.view(workload), formatter) for workload in report.workloads]
        for details in sorted(workloads, key=lambda details: details.view.health.rank):
            if not is_first:
                show_line("")
            is_first = False
            details.show_all(report.pipeline, long=verbose)
        # This includes the pipeline's own problems: a file that cannot be parsed may contain the workload.
        label = report.pipeline * (len(pipelines) > 1)
        show_all_problems(report, impacts=() if verbose else report.workloads, pipeline=label)
