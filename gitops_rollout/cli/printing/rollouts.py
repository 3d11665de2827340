"""Print the result of a pass, and its warnings, refusals and failures.

Results go to standard output and are brief. Every warning and refusal goes to standard error in full. This
module is separate from the basic console functions because `diff` and `validate` must start without importing
the report types.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from rich.markup import escape

from gitops_rollout.api.policy.merge import FieldOrigin
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.printing.console import out, show_message, show_problems
from gitops_rollout.cli.printing.details import Details, describe_cost
from gitops_rollout.cli.printing.layout import show_command, show_field, show_line
from gitops_rollout.cli.printing.overview import Line, show_lines, sort_lines
from gitops_rollout.reconcile.report.failures import failures_of, warnings_of
from gitops_rollout.reconcile.report.pass_report import ROUTINE_NOTES, Report, WorkloadReport, shared_notes
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.workloads.registry import workload_ref

_MAX_WORKLOADS = 30
"""The maximum number of workloads that a pass lists on a terminal. Piped output lists all."""
_MAX_NAMED_OBJECTS = 5
"""The maximum number of applied or removed objects that are listed by name."""


def show_pass(report: Report, formatter: StatusFormatter, *, verbose: bool = False) -> None:
    """Print a pass: its commit, then one line for each workload that changed or needs attention."""
    formatter = formatter.for_report(report)
    show_line(f"{report.pipeline}: {_describe_result(report, formatter)}", "bold")
    notable = [
        workload
        for workload in report.workloads
        if workload.change_summary or formatter.view(workload).health is not Health.HEALTHY
    ]
    if verbose:
        for workload in notable:
            show_line("")
            show_workload(workload, formatter)
    else:
        show_changes(notable, formatter)
    total = len({*report.skippable_workloads, *(str(workload.key) for workload in report.workloads)})
    if total > len(notable):
        show_line(f"  {total - len(notable)} unchanged", "dim")
    show_applied(report, verbose=verbose)
    if formatter.is_pass_due(report):
        show_command("To run this pass", f"gitops-rollout once{formatter.pipeline_options}")
    elif not verbose and len(gated := _needing_approval(notable, formatter)) == 1:
        waiting = formatter(gated[0]).waiting
        if waiting is not None and waiting.command:
            show_command("To approve", waiting.command)
    if report.still_refused:
        plan_command = f"gitops-rollout plan{formatter.pipeline_options}"
        show_message("refused", f"some input is still refused; to see it: {plan_command}")
    changing = [workload for workload in notable if workload.change_summary or formatter.tense is Tense.WOULD]
    show_all_problems(report, impacts=() if verbose else changing)


def _needing_approval(
    workloads: Sequence[WorkloadReport], formatter: StatusFormatter
) -> list[WorkloadReport]:
    """Return the workloads with an open gate, except those that nobody should approve unseen."""
    gated = (workload for workload in workloads if workload.gate_branch)
    return [workload for workload in gated if formatter.view(workload).health is Health.NEEDS_APPROVAL]


def _describe_result(report: Report, formatter: StatusFormatter) -> str:
    if report.idle:
        return "nothing new since the last pass"
    source = f"source {report.source_commit[:7] or 'unreadable'}"
    if formatter.tense is Tense.DID and report.commits:
        return f"{source} → output {report.commits[-1][:7]}"
    totals = [(len(report.commits), "commit"), (report.gate_branch_updates, "gate")]
    written = " and ".join(plural(count, word) for count, word in totals if count)
    if formatter.tense is Tense.DID:
        return f"{source}, {f'updated {written}' if written else 'nothing to write'}"
    return f"{source}, the next pass writes {written or 'nothing'}"


def show_changes(workloads: Sequence[WorkloadReport], formatter: StatusFormatter) -> None:
    """Print one line for each of these workloads of a pass."""
    lines = sort_lines([_pass_line(workload, formatter) for workload in workloads])
    limit = _MAX_WORKLOADS if out.is_terminal else len(lines)
    show_lines(lines[:limit])
    if lines[limit:]:
        show_line(f"  … and {len(lines) - limit} more; `status` lists all workloads")


def _pass_line(report: WorkloadReport, formatter: StatusFormatter) -> Line:
    view, before, after = formatter.view(report), report.previous_state, report.state
    if report.change_summary and view.health is Health.HEALTHY:
        return Line("", view, report.shown_change)
    if (
        view.change is not None
        and after
        and after.offered
        and (not before or before.offered != after.offered)
    ):
        change = "; ".join(filter(None, (view.change.summary, describe_cost(report))))
        return Line("", view, view.cause_at(formatter.now), below=change)
    return Line("", view, view.cause_at(formatter.now), (report.shown_change,))


def show_applied(report: Report, *, verbose: bool = False) -> None:
    """Print how many objects were applied to the cluster, and name those that were removed from it."""
    result = report.apply_result
    if result is not None and result.written:
        names = first_few(result.written, len(result.written))
        show_line(f"Applied {names if verbose else plural(len(result.written), 'object')}.")
    if result is not None and result.removed:
        show_line(
            f"Removed {first_few(result.removed, len(result.removed) if verbose else _MAX_NAMED_OBJECTS)}."
        )


def show_workload(report: WorkloadReport, formatter: StatusFormatter) -> None:
    """Print one workload in detail, with its full message and every changed field."""
    Details(report, formatter.view(report), formatter).show_all("", long=True)


def show_all_problems(
    report: Report, *, impacts: Collection[WorkloadReport] = (), pipeline: str = ""
) -> None:
    """Print all warnings, refusals and failures of a report to standard error, each once.

    `impacts` are the workloads whose new revision's own warnings are printed too. `pipeline` is named in
    front of workloads and failures.
    """
    prefix = f"{pipeline}: " if pipeline else ""
    warned = (
        replace(workload, notes=workload.impact.warnings)
        for workload in impacts
        if workload.impact is not None
    )
    show_notes([*report.workloads, *warned], prefix)
    for workload in report.workloads:
        for problem in workload.blocked:
            show_message("blocked", f"{prefix}{workload_ref(workload.key)}: {problem}")
    refusals = (
        *report.problems,
        *(problem for workload in report.workloads for problem in workload.problems),
    )
    show_problems(refusals, warnings_of(report), fold=True)
    failures = failures_of(report)
    for failure in failures:
        show_message("error", f"{prefix}{failure}")
    if summaries := dict.fromkeys(f"{failure.component} ({failure.problem.code})" for failure in failures):
        show_field("Failing", f"{prefix}{', '.join(summaries)}.", "red")


def show_notes(reports: Iterable[WorkloadReport], prefix: str = "") -> None:
    """Print the workloads' notes to standard error. A note that several share is printed once."""
    for note, keys in shared_notes(reports).items():
        names = first_few([workload_ref(key) for key in dict.fromkeys(keys)])
        if note.code != "PROVEN":  # the workload's line already shows the step that was taken
            show_message("note" if note.code in ROUTINE_NOTES else "warning", f"{prefix}{names}: {note}")


def show_policies(origins: Mapping[WorkloadKey, Iterable[FieldOrigin]]) -> None:
    """Print each value of the policies, and where it comes from."""
    for key, fields in origins.items():
        out.print(f"\n[bold]{workload_ref(key)}[/] policy")
        if not fields:
            out.print("  unknown until its errors are corrected")
        for field in fields:
            out.print(f"  {escape(field.label)}: {escape(field.value)}  [dim]({escape(field.origin)})[/]")
