"""The `check list`, `check pass` and `check fail` commands.

An external check makes a rollout step wait for an evaluation that the team runs itself, such as a model
quality test. These commands list the checks and record their verdicts.
"""

from datetime import UTC, datetime

from rich.markup import escape

from gitops_rollout.cli.command_runner import deliver_and_exit
from gitops_rollout.cli.commands.check import VerdictOptions
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import OutputFormat, parsing_option
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.cli.workload_lookup import find_workload
from gitops_rollout.output.gates.text.external_checks_section import describe_external_check
from gitops_rollout.planner.state.check_verdict import CheckVerdict, parse_link, single_line
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.json_output import external_check_json
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.workloads.registry import workload_ref


def list_checks(aim: SelectedWorkload, form: OutputFormat) -> None:
    where = aim.selected_pipeline
    with open_for_reading(where) as runner, console.spinner("Reading both repositories"):
        checks = StatusFormatter(Tense.IS).external_checks(
            find_workload(runner.workload_status(datetime.now(UTC), aim.key), aim)
        )
    if form is OutputFormat.JSON:
        console.show_json([external_check_json(external_check) for external_check in checks])
        return
    for external_check in checks:
        console.out.print(escape(f"{external_check.name}: {describe_external_check(external_check)}"))
        for sample in external_check.samples:
            console.out.print(f"  {sample}", markup=False, emoji=False)
    if not checks:
        console.out.print(f"{workload_ref(aim.key)} has no rollout with an external check.")


def report_pass(aim: SelectedWorkload, options: VerdictOptions) -> None:
    _record_verdict(aim, options, passed=True)


def report_failure(aim: SelectedWorkload, options: VerdictOptions) -> None:
    _record_verdict(aim, options, passed=False)


def _record_verdict(target: SelectedWorkload, options: VerdictOptions, *, passed: bool) -> None:
    with parsing_option("--link"):
        link = parse_link(options.link)
    name, revision, reason = map(single_line, (options.name, options.revision, options.reason))
    verdict = CheckVerdict(name, revision, options.attempt, passed, link, reason)
    deliver_and_exit(target, Command(CommandKind.CHECK, verdict=verdict), options.form)
