"""The `adopt` command: compare the output with the objects that already run in the cluster.

It is meant for onboarding. It previews the next pass, dry-runs the resulting output against the cluster, and
prints one row per workload, so a team can see that nothing would restart before it lets the service apply
anything. With `--take` it also takes ownership of identical objects that another tool applied.
"""

from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from typing import Annotated

import typer
from rich.markup import escape

from gitops_rollout.api.controllers import LATEST_KTHENA
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.options import FormatOption, OutputFormat
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.tables import show_rows
from gitops_rollout.cli.selection import SelectedPipeline, with_pipeline
from gitops_rollout.cluster.apply.adoption import (
    Adopter,
    Adoption,
    AdoptionEffect,
    plan_adoption,
    workload_folder,
)
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.errors import Refused
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.output.listing import read_output
from gitops_rollout.pipeline.connections import resolve_repository_url
from gitops_rollout.pipeline.runner import PipelineRunner, open_pipeline
from gitops_rollout.report.json_output import problems_json
from gitops_rollout.report.pass_report import WorkloadReport
from gitops_rollout.report.printed_commands import complete_text
from gitops_rollout.rollout.strategies.traits import strategy_traits
from gitops_rollout.source.lint.steps import why_one_step
from gitops_rollout.source.restriction import restriction_of

_COLUMNS = ("WORKLOAD", "CLUSTER", "REVISION", "STRATEGY", "CONTROLLER", "REPLICAS BY")


@with_pipeline
def adopt(
    where: SelectedPipeline,
    take: Annotated[
        bool, typer.Option("--take", help="Take ownership of identical objects that another tool applied")
    ] = False,
    form: FormatOption = OutputFormat.TEXT,
    former_owner: Annotated[
        str,
        typer.Option(
            "--from", metavar="ID", help="With --take: also take over objects that this other pipeline owns"
        ),
    ] = "",
) -> None:
    """Show what applying the output branch would change in the running workloads.

    Run it before you hand existing workloads over to gitops-rollout. Without --take, it is a server-side dry
    run that changes nothing. The pipeline's settings must name a cluster.

    Examples:
      gitops-rollout adopt
      gitops-rollout adopt --take

    Exit codes: 0 no running object would change, 1 error, 2 bad settings, 3 something would change.
    """
    if former_owner and not take:
        raise typer.BadParameter("it needs --take", param_hint="--from")
    with (
        open_pipeline(where.settings, where.pipeline) as runner,
        console.spinner("Comparing with the cluster"),
    ):
        report = runner.preview(datetime.now(UTC))
        if take and report.commits:
            raise Refused(
                f"some changes are not published yet; first run: gitops-rollout once{where.cli_options}"
            )
        output = read_output(runner.output, report.output_commit, runner.pipeline.output.root)
        adopter = _build_adopter(runner.pipeline, former_owner)
        with closing(runner.connect_applier()) as cluster:
            by_folder = plan_adoption(output, cluster, take=take, adopter=adopter)
        rows = [
            _table_row(workload, by_folder.get(workload_folder(workload.key)), runner)
            for workload in report.workloads
        ]
    problems = tuple(
        replace(problem, message=complete_text(problem.message, where.cli_options))
        for adoption in by_folder.values()
        for problem in adoption.problems
    )
    would_change = any(
        adoption.effect in (AdoptionEffect.CHANGES, AdoptionEffect.REFUSED) for adoption in by_folder.values()
    )
    if form is OutputFormat.JSON:
        errors, warnings = problems_json(problems), problems_json(report.warnings)
        console.show_json({"workloads": [dict(row) for row in rows], "errors": errors, "warnings": warnings})
    else:
        show_rows([_for_terminal(row) for row in rows], _COLUMNS)
        console.show_problems((*report.problems, *problems), report.warnings, fold=True)
        console.out.print(
            _NO_CHANGES_MESSAGE
            if not would_change
            else "Some objects would change or were refused; see above."
        )
    raise typer.Exit(ExitCode.REFUSED if would_change or report.refused else ExitCode.FINE)


_NO_CHANGES_MESSAGE = "No running object would change, and nothing would be removed."


_TERMINAL_WORDS = {
    AdoptionEffect.NEW.value: "would be created",
    "beside each other": "Parallel",
    "in place, by steps": "in place, in steps",
    "what the graph says": "inferred",
}
"""Clearer words for the table. Scripts may match the values of the JSON output, so those do not change."""


def _for_terminal(row: dict[str, str]) -> dict[str, str]:
    return {
        column: _TERMINAL_WORDS.get(value, value).replace("as a whole: ", "all at once: ", 1)
        for column, value in row.items()
    }


def _build_adopter(pipeline: Pipeline, former_owner: str) -> Adopter:
    output = replace(pipeline.output, url=resolve_repository_url(pipeline.output.url))
    return Adopter(output, restriction_of(pipeline), former_owner)


def _table_row(report: WorkloadReport, adoption: Adoption | None, runner: PipelineRunner) -> dict[str, str]:
    return {
        "WORKLOAD": workload_ref(report.key),
        "CLUSTER": adoption.effect.value if adoption is not None else "not published",
        "REVISION": report.state.stable if report.state is not None else "",
        "STRATEGY": escape(_describe_strategy(report, runner)),
        "CONTROLLER": _describe_controller(report, runner.pipeline),
        "REPLICAS BY": escape(sanitize_cluster_text(", ".join(adoption.replica_managers)))
        if adoption is not None
        else "",
    }


def _describe_strategy(report: WorkloadReport, runner: PipelineRunner) -> str:
    """Describe how the workload moves to a new revision, with the reason if it cannot move in steps."""
    kind, state = runner.kinds.get(report.key.kind), report.state
    if kind is None or state is None:
        return ""
    kind = kind.under(state.strategy)
    if strategy_traits(kind).object_per_revision:  # each revision is an object of its own
        return "beside each other"
    one_step_reason = why_one_step(kind, state.accepted.controls)
    return f"as a whole: {one_step_reason}" if one_step_reason else "in place, by steps"


def _describe_controller(report: WorkloadReport, pipeline: Pipeline) -> str:
    """Return the controller version that planning uses, marked as assumed if the settings name none."""
    if report.key.kind != "ModelServing":
        return str(pipeline.dynamo or "what the graph says")
    return str(pipeline.kthena) if pipeline.kthena is not None else f"{LATEST_KTHENA} (assumed)"
