"""Print the output of `status`: the overview of all pipelines, or one workload in detail."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.pipeline_graph import list_earlier
from gitops_rollout.cli.printing.details import Details
from gitops_rollout.cli.printing.layout import show_line, show_wrapped
from gitops_rollout.cli.printing.overview import (
    Line,
    describe_briefly,
    describe_revisions,
    show_lines,
    show_totals,
    sort_lines,
)
from gitops_rollout.cli.printing.rollouts import show_all_problems
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.pipeline_groups import group_places
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter


@dataclass(frozen=True, slots=True)
class PipelineStatus:
    """The state of one pipeline, with the formatter for its workloads."""

    report: Report
    formatter: StatusFormatter
    after: tuple[str, ...] = ()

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


def _list_lines(pipelines: Sequence[PipelineStatus]) -> list[Line]:
    """Return the sorted lines. Those of a workload with several pipelines also name their revisions."""
    lines = {(line.pipeline, line.view.key): line for pipeline in pipelines for line in pipeline.lines}
    groups = group_places(
        {pipeline.report.pipeline: pipeline.after for pipeline in pipelines},
        {
            (pipeline.report.pipeline, workload.key): workload.counterparts
            for pipeline in pipelines
            for workload in pipeline.report.workloads
        },
    )
    listed = []
    for place, line in lines.items():
        group = tuple(lines[member] for member in groups[place])
        revisions = describe_revisions(line.view)
        if len(group) == 1:
            listed.append(line)
        elif line.view.change is not None or line.view.queued:
            listed.append(replace(line, group=group, extras=(), below=revisions))
        else:
            listed.append(replace(line, group=group, extras=(revisions, *line.extras)))
    return sort_lines(listed)


def show_overview(
    pipelines: Sequence[PipelineStatus], unread: Sequence[str] = (), namespace: str | None = None
) -> None:
    """Print the totals, one line per workload, and the next action for the most urgent one.

    `unread` names the pipelines that could not be read.
    """
    lines = _list_lines(pipelines)
    urgent = min(lines, key=lambda line: line.view.health.rank, default=None)
    for name in unread:
        show_wrapped(f"✖ Pipeline {name} cannot be read; its workloads are missing here.", "red")
    if urgent is not None:
        show_totals(lines)
        show_line("")
        show_lines(lines, as_table=True)
        show_line("")
        _show_next_action(pipelines, urgent)
    elif pipelines:
        show_line(f"There are no workloads{f' in namespace {namespace}' if namespace else ''}.")
    unobserved = [
        pipeline.report.pipeline
        for pipeline in pipelines
        if pipeline.report.workloads and not pipeline.formatter.has_cluster
    ]
    if unobserved:
        where = f" for {', '.join(unobserved)}" if len(unobserved) < len(pipelines) else ""
        show_wrapped(f"Pod health is unknown: no cluster is configured{where}.", "dim")
    if urgent is not None and urgent.view.health is not Health.HEALTHY:
        show_wrapped("For details and commands, add a workload's name to this command.", "dim")
    for pipeline in pipelines:
        show_all_problems(pipeline.report, pipeline=pipeline.report.pipeline * (len(pipelines) > 1))


def _show_next_action(pipelines: Sequence[PipelineStatus], urgent: Line) -> None:
    if urgent.view.health not in (Health.FAILED, Health.WARNING, Health.NEEDS_APPROVAL):
        return
    pipeline = next(pipeline for pipeline in pipelines if pipeline.report.pipeline == urgent.pipeline)
    workload = next(workload for workload in pipeline.report.workloads if workload.key == urgent.view.key)
    where = f" in pipeline {urgent.pipeline}" if len(pipelines) > 1 else ""
    show_wrapped(f"Start with {urgent.name}{where}.", "bold")
    Details(workload, urgent.view, pipeline.formatter).show_next()
    show_line("")


def show_details(pipelines: Sequence[PipelineStatus], *, verbose: bool) -> None:
    together = [line for line in _list_lines(pipelines) if line.group]
    show_lines(together, as_table=True)
    is_first = not together
    after = {pipeline.report.pipeline: pipeline.after for pipeline in pipelines}
    for pipeline in sorted(pipelines, key=lambda each: len(list_earlier(after, each.report.pipeline))):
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
