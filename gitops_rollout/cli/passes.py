"""Commands that do a pass, or say what the next one does: once, plan."""

from dataclasses import replace
from datetime import UTC, datetime
from typing import Annotated

import typer

from gitops_rollout.adapters.person import person
from gitops_rollout.cli import rollouts, screen
from gitops_rollout.cli.exits import Exit
from gitops_rollout.cli.options import Form, Output
from gitops_rollout.cli.settings import Aim, Where, somewhere
from gitops_rollout.errors import Refused, UnknownWorkload
from gitops_rollout.kinds.registry import typed
from gitops_rollout.reconcile import as_json
from gitops_rollout.reconcile.report import Report, WorkloadReport
from gitops_rollout.reconcile.status import Tense
from gitops_rollout.reconcile.voice import Voice
from gitops_rollout.rollout.state.draft import Order
from gitops_rollout.wiring import opened


@somewhere
def once(where: Where, form: Output = Form.TEXT) -> None:
    """Run one pass: read both repositories, commit the changes, open the gates that are due.

    Exit codes: 0 fine, 1 an error, 2 bad settings, 3 some input was refused and the rest went on.
    """
    with opened(where.settings, where.pipeline) as pipeline, screen.working("Doing a pass"):
        report = pipeline.once(datetime.now(UTC))
    show_done(report, where, form, blind=Exit.FAILED)


@somewhere
def plan(
    where: Where,
    form: Output = Form.TEXT,
    explain_policy: Annotated[
        bool, typer.Option("--explain-policy", help="Print every value of each policy and where it came from")
    ] = False,
) -> None:
    """Show the commits and gates of the next pass, without writing anything.

    Exit codes: 0 fine, 1 an error, 2 bad settings, 3 some input is refused.
    """
    with opened(where.settings, where.pipeline) as pipeline, screen.working("Planning the next pass"):
        report = pipeline.preview(datetime.now(UTC))
        origins = pipeline.explained() if explain_policy else {}
    speak = Voice(Tense.WOULD, where.options)
    if form is Form.JSON:
        document = as_json.report_json(report, speak)
        screen.show_json(
            {**document, "policies": as_json.policies_json(origins)} if explain_policy else document
        )
    else:
        rollouts.show_pass(report, speak)
        rollouts.show_policies(origins)
    if report.unseen:
        raise typer.Exit(Exit.FAILED)
    raise typer.Exit(Exit.REFUSED if report.refused else Exit.FINE)


def show_done(report: Report, where: Where, form: Form, *, blind: Exit = Exit.FINE) -> None:
    """Show a pass that was done, and exit as it ended; `blind`: how, where the source could not be read."""
    speak = Voice(Tense.DID, where.options)
    if form is Form.JSON:
        screen.show_json(as_json.report_json(report, speak))
    else:
        rollouts.show_pass(report, speak)
    if report.blind:
        raise typer.Exit(blind)
    raise typer.Exit(Exit.REFUSED if report.refused else Exit.FINE)


def ordered(aim: Aim, order: Order, form: Form, *, together: bool = False) -> None:
    """Do a pass that follows the order of a person about one workload, and show it; `together`: about all
    that are asked with it.
    """
    with opened(aim.where.settings, aim.where.pipeline) as pipeline, screen.working("Doing a pass"):
        keys = pipeline.grouping.of(aim.key).keys if together else [aim.key]
        try:
            report = pipeline.once(datetime.now(UTC), dict.fromkeys(keys, replace(order, by=person())))
        except UnknownWorkload as error:
            raise _missing(aim, error.alike) from None
    show_done(report, aim.where, form)


def find(report: Report, aim: Aim) -> WorkloadReport:
    """Find a workload of a report; Refused when the pipeline has none of this name."""
    key = aim.key
    found = next((one for one in report.workloads if one.key == key), None)
    if found is None:
        raise _missing(aim, [typed(one.key) for one in report.workloads if one.key.name == key.name])
    return found


def _missing(aim: Aim, alike: list[str]) -> Refused:
    hint = f"is it {' or '.join(alike)}?" if alike else f"see gitops-rollout status{aim.where.options}"
    return Refused(f"there is no {typed(aim.key)} in this pipeline; {hint}")
