"""The `simulate` command: run a whole rollout in memory and print its timeline.

It needs no cluster, Git repository or network. This module reads the manifests and formats the result; the
simulation is in `preview.simulate`.
"""

import os
import re
from collections.abc import Mapping, Sequence
from datetime import timedelta
from pathlib import Path

import typer
from rich.markup import escape
from rich.table import Table

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.duration import parse_duration_value
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.text.controls import single_line
from gitops_rollout.api.text.wording import plural
from gitops_rollout.cli.commands.simulate import SimulateOptions
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.input_files import read_within_limit
from gitops_rollout.cli.options import (
    OutputFormat,
    parsing_option,
)
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.schema_options import lint_relax_option, parse_relax_option, read_crd_option
from gitops_rollout.cli.selection import (
    parse_dynamo_option,
    parse_dynamo_version_option,
    parse_known_fields,
    parse_kthena_option,
)
from gitops_rollout.planner.timeline.rows import (
    ReplicaCount,
    TimelineRow,
    format_percent,
    format_replicas,
    format_traffic,
)
from gitops_rollout.planner.timeline.svg import render_timeline_svg
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.run import Outcome, SimulationResult, run_simulation
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, NotPlayable, SimulatedSource
from gitops_rollout.reconcile.report.summaries import plain_summary
from gitops_rollout.service.pipeline.settings_file import load_limits
from gitops_rollout.workloads.registry import UpstreamSettings

_MIN_TABLE_WIDTH = 80
_ACTOR_COLOURS = {
    "people": "yellow",
    "source": "cyan",
    "command": "magenta",
    "clock": "red",
    "pods": "red",
    "service": "green",
}


def simulate(args: SimulateOptions) -> None:
    with parsing_option("--faults"):
        faults = Faults.parse(args.faults)
    with parsing_option("--load-time"):
        load_time = timedelta(seconds=parse_duration_value(args.load_time))
        if load_time > timedelta(days=1):
            raise ValueError("at most 24h can be simulated")
    try:
        with console.spinner("Simulating"):
            source = _read_input(args)
            run = run_simulation(source, faults, args.seed, spare_gpus=args.spare_gpus, load_time=load_time)
    except NotPlayable as error:
        console.show_problems(error.problems, ())
        raise typer.Exit(ExitCode.REFUSED) from None
    console.show_problems((), (*source.warnings, *lint_relax_option(args.relax_rule)))
    if args.svg is not None:
        title = f"{args.before.name} → {args.after.name}"
        try:
            args.svg.write_text(render_timeline_svg(title, run.timeline, run.revisions), encoding="utf-8")
        except OSError as error:
            raise BadSettings(f"--svg {args.svg}: {error.strerror}") from None
    if args.form is OutputFormat.JSON:
        console.show_json(_run_json(run, faults, args.seed))
    else:
        _print_text(run, faults, args.seed)
    raise typer.Exit(ExitCode.FAILED if run.outcome is Outcome.UNFINISHED else ExitCode.FINE)


def _read_input(args: SimulateOptions) -> SimulatedSource:
    """Read the manifests and policies, and combine them with the options into the simulation's input."""
    paths = (args.before, args.after, *(args.policy or ()))
    short_names = dict(zip(paths, _relative_names(paths), strict=True))
    names = {BEFORE: short_names[args.before], AFTER: short_names[args.after]}
    limits = Limits.configured(load_limits())
    manifests = {BEFORE: _read_file(args.before, limits), AFTER: _read_file(args.after, limits)}
    attachments = {short_names[path]: _read_file(path, limits) for path in args.policy or ()}
    kthena, dynamo = parse_kthena_option(args.kthena), parse_dynamo_option(args.dynamo)
    fields = parse_known_fields(args.known_field)
    return SimulatedSource(
        manifests,
        names,
        attachments,
        kthena,
        args.controller,
        dynamo=dynamo,
        extra_crd_fields=fields,
        limits=limits,
        versions_config_maps=args.config_maps is not ConfigMapMode.UNVERSIONED,
        upstream=UpstreamSettings(
            parse_relax_option(args.relax_rule),
            read_crd_option(args.crd),
            parse_dynamo_version_option(args.dynamo_version),
        ),
    )


def _relative_names(paths: Sequence[Path]) -> list[str]:
    """Return a name for each file that is valid in a source repository.

    The names are relative, and none of their parts starts with a dot, which also rules out `..`.
    """
    if not any(part.startswith(".") for path in paths for part in path.parts):
        return [str(path).lstrip("/") for path in paths]
    full = [os.path.abspath(path) for path in paths]
    parent = os.path.commonpath([os.path.dirname(path) for path in full])
    relative = (f"/{os.path.relpath(path, parent)}" for path in full)
    return [path.replace("/.", "/dot.")[1:] for path in relative]


def _read_file(path: Path, limits: Limits) -> bytes:
    try:
        return read_within_limit(path, limits)
    except OSError as error:
        raise BadSettings(f"{path}: {error.strerror}") from None


def _print_text(run: SimulationResult, faults: Faults, seed: int) -> None:
    for revision, file in run.revisions.items():
        console.out.print(f"{revision}  {escape(file)}")
    if faults:
        console.out.print(f"faults: {', '.join(faults.names)}; seed {seed}", style="dim")
    rows = run.timeline.rows
    if console.out.is_terminal and console.out.width >= _MIN_TABLE_WIDTH:
        console.out.print(_timeline_table(rows))
    else:
        for row in rows:
            typer.echo(single_line("  ".join(part for part in _cells(row) if part)))
    _print_verdict(run)


def _timeline_table(rows: tuple[TimelineRow, ...]) -> Table:
    table = Table(box=None, pad_edge=False)
    for name in ("TICK", "TIME", "ACTOR", "EVENT", "REPLICAS", "TRAFFIC"):
        table.add_column(name, no_wrap=name in ("TICK", "TIME", "ACTOR"), overflow="fold")
    for row in rows:
        colour = _ACTOR_COLOURS.get(row.actor, "default")
        step, time, actor, *texts = _cells(row)
        table.add_row(step, time, f"[{colour}]{actor}[/]", *map(escape, texts))
    return table


def _cells(row: TimelineRow) -> tuple[str, ...]:
    """Return the TICK, TIME, ACTOR, EVENT, REPLICAS and TRAFFIC cells of a timeline row."""
    # The simulator's own words stay in the JSON output, where scripts may match them.
    actor = "user" if row.actor == "people" else row.actor
    action = re.sub(r"^asks ", "opens gate ", row.action).replace("takes over the route", "applies the route")
    # The event of a commit is its subject, "WORKLOAD: SUMMARY".
    workload, separator, summary = action.partition(": ")
    action = workload + separator + plain_summary(summary)
    traffic = f"traffic {shares}" if (shares := format_traffic(row)) else ""
    return f"{row.tick:>4}", f"{row.now:%d %b %H:%M:%S}", actor, action, format_replicas(row), traffic


def _print_verdict(run: SimulationResult) -> None:
    typer.echo(
        f"Outage: {_minutes(run.outage):g} min. Reduced capacity: {_minutes(run.reduced_capacity):g} min. "
        f"Model loads: {run.model_loads}. Lowest capacity: {_lowest_percent(run)}%."
    )
    ticks = plural(run.steps, "tick")
    match run.outcome:
        case Outcome.FINISHED:
            console.out.print(f"[green]Passed[/]: the rollout finishes in {ticks}.")
        case Outcome.HELD:
            console.out.print(f"The rollout is held at {escape(run.reason)}.")
            console.out.print(f"[green]Passed[/]: the rollout reaches its hold in {ticks}.")
        case Outcome.UNFINISHED:
            console.out.print(f"[red]Failed[/]: the rollout does not finish: {escape(run.reason)}")


def _lowest_percent(run: SimulationResult) -> int:
    return round(100 * run.lowest_capacity)


def _minutes(duration: timedelta) -> float:
    return round(duration / timedelta(minutes=1), 1)


def _run_json(run: SimulationResult, faults: Faults, seed: int) -> Object:
    return {
        "fine": run.outcome is not Outcome.UNFINISHED,
        "holds": run.reason if run.outcome is Outcome.HELD else None,
        "unfinished": run.reason if run.outcome is Outcome.UNFINISHED else None,
        "steps": run.steps,
        "seed": seed,
        "faults": [*faults.names],
        "revisions": dict(run.revisions),
        "timeline": [_row_json(row) for row in run.timeline.rows],
        "outageMinutes": _minutes(run.outage),
        "reducedCapacityMinutes": _minutes(run.reduced_capacity),
        "lowestCapacityPercent": _lowest_percent(run),
        "modelLoads": run.model_loads,
    }


def _row_json(row: TimelineRow) -> Json:
    return {
        "step": row.tick,
        "time": row.now.strftime("%Y-%m-%dT%H:%M:%SZ"),
        "who": row.actor,
        "does": row.action,
        "replicas": _counts_json(row.replicas),
        "components": {name: _counts_json(parts) for name, parts in row.component_replicas.items()},
        "requests": {name: format_percent(share) for name, share in row.plain_traffic.items()},
        "marked": {name: format_percent(share) for name, share in row.canary_traffic.items()},
    }


def _counts_json(counts: Mapping[str, ReplicaCount]) -> Json:
    return {name: {"existing": count.existing, "ready": count.ready} for name, count in counts.items()}
