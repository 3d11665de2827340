"""The `doctor check` and `doctor upgrade` commands. The checks are in `setup.doctor`."""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial

import typer
from rich.markup import escape

from gitops_rollout.api.controllers import LATEST_KTHENA
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.tables import show_rows
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.selection import parse_kthena_option
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.setup.doctor.pipeline_checks import run_doctor_checks
from gitops_rollout.setup.doctor.upgrade_impact import UpgradePredictor, predict_upgrade_impact
from gitops_rollout.workloads.changes.controller_upgrade import UpgradeImpact
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.dynamograph.revision.controller_upgrade import predict_dynamo_upgrade
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING, ModelServingKind
from gitops_rollout.workloads.modelserving.revision.controller_upgrade import (
    list_upgrade_notes,
    predict_kthena_upgrade,
)
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref

_CHECK_COLUMNS = ("CHECK", "RESULT", "DETAILS")
_UPGRADE_COLUMNS = ("WORKLOAD", "RESTARTS", "PODS", "GPUS", "WHAT TO DO")
_RESULTS = {Answer.YES: "[green]ok[/]", Answer.NO: "[red]failed[/]", Answer.UNKNOWN: "[yellow]warning[/]"}


def check(where: SelectedPipeline, form: OutputFormat) -> None:
    if where.uses_user_token:
        raise BadSettings("doctor tests the service's credentials: run it without a token of your own")
    with open_for_reading(where, takes_long=True) as runner, console.spinner("Checking the pipeline"):
        findings = run_doctor_checks(runner)
    if form is OutputFormat.JSON:
        rows: list[Json] = [
            {"check": name, "fine": finding.answer.value, "what": finding.description}
            for name, finding in findings.items()
        ]
        console.show_json({"pipeline": where.pipeline.name, "checks": rows})
    else:
        if len(where.settings.pipelines) > 1:
            console.out.print(f"Pipeline {where.pipeline.name}", style="bold", markup=False)
        _show_findings(findings)
    failed = any(finding.answer is Answer.NO for finding in findings.values())
    raise typer.Exit(ExitCode.REFUSED if failed else ExitCode.FINE)


def _show_findings(findings: Mapping[str, Finding]) -> None:
    rows = (
        (escape(_display_name(name)), _RESULTS[finding.answer], escape(finding.description))
        for name, finding in findings.items()
    )
    show_rows([dict(zip(_CHECK_COLUMNS, row, strict=True)) for row in rows], _CHECK_COLUMNS)
    counts = Counter(finding.answer for finding in findings.values())
    console.out.print(
        f"{counts[Answer.YES]} ok, {plural(counts[Answer.UNKNOWN], 'warning')}, {counts[Answer.NO]} failed."
    )


def _display_name(check: str) -> str:
    """Return a check's name for the table. Scripts select checks in the JSON output by the original name."""
    return re.sub(r"^rights\b", "permissions", re.sub(r"^effect (?=\d)", "no effect ", check))


def upgrade(
    where: SelectedPipeline, *, kthena: str | None, dynamo: str | None, runs: str | None, form: OutputFormat
) -> None:
    if kthena is None and dynamo is None:
        raise BadSettings("name the target version: --kthena VERSION or --dynamo VERSION")
    with open_for_reading(where) as runner, console.spinner("Checking every workload"):
        old_kthena = parse_kthena_option(runs) or runner.pipeline.kthena or LATEST_KTHENA
        predictors: dict[str, UpgradePredictor] = {}
        upgraded: dict[str, Kind] = {}
        if (new_kthena := parse_kthena_option(kthena)) is not None:
            predictors[MODEL_SERVING.kind] = partial(predict_kthena_upgrade, old_kthena, new_kthena)
            upgraded[MODEL_SERVING.kind] = ModelServingKind(CONTROLLERS[new_kthena], version_assumed=False)
        if dynamo is not None:
            predictors[DYNAMO_GRAPH.kind] = partial(predict_dynamo_upgrade, where.pipeline.dynamo, dynamo)
        impacts = list(predict_upgrade_impact(runner, predictors, upgraded))
    heading = f"From Kthena {old_kthena} to {new_kthena}. " if new_kthena else ""
    _show_upgrade(impacts, form, heading, list_upgrade_notes(old_kthena, new_kthena) if new_kthena else ())
    raise typer.Exit(ExitCode.FINE if all(impact.is_safe for _, impact in impacts) else ExitCode.RESTARTS)


def _show_upgrade(
    impacts: Sequence[tuple[WorkloadKey, UpgradeImpact]],
    output_format: OutputFormat,
    heading: str,
    notes: Sequence[str],
) -> None:
    rows: list[tuple[Json, ...]] = [
        (workload_ref(key), impact.restarts, impact.footprint.pods, impact.footprint.gpus, impact.advice)
        for key, impact in impacts
    ]
    if output_format is OutputFormat.JSON:
        names = ("workload", "restarts", "pods", "gpus", "advice")
        workloads: list[Json] = [
            {**dict(zip(names, row, strict=True)), "breakage": [*impact.breakage], "notes": [*impact.notes]}
            for row, (_, impact) in zip(rows, impacts, strict=True)
        ]
        console.show_json({"workloads": workloads, "notes": [*notes]})
        return
    show_rows(
        [dict(zip(_UPGRADE_COLUMNS, (escape(str(cell)) for cell in row), strict=True)) for row in rows],
        _UPGRADE_COLUMNS,
    )
    if all(impact.restarts == "no" for _, impact in impacts):
        console.out.print(f"{heading}Nothing restarts.")
    else:
        pods = sum(impact.footprint.pods for _, impact in impacts)
        gpus = sum(impact.footprint.gpus for _, impact in impacts)
        console.out.print(f"{heading}Up to {pods} pods with {gpus} GPUs restart, without a gate.")
    lines = [
        *(f"BREAKS {workload_ref(key)}: {line}" for key, impact in impacts for line in impact.breakage),
        *(f"NOTE {workload_ref(key)}: {line}" for key, impact in impacts for line in impact.notes),
        *(f"NOTE {line}" for line in notes),
    ]
    for line in dict.fromkeys(lines):  # Parallel objects of one workload repeat each other.
        console.out.print(escape(line))
