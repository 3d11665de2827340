"""The `probe` command: test a running server by its URL, and print the verdict with the answers."""

import os
from pathlib import Path

import typer
from rich.table import Table
from rich.text import Text

from gitops_rollout.api.duration import parse_duration
from gitops_rollout.api.errors import BadSettings, CredentialsRefused
from gitops_rollout.api.text.controls import printable_json, single_line
from gitops_rollout.checks.probe.standalone.result import ProbeResult, ProbeVerdict
from gitops_rollout.checks.probe.standalone.run import Interrupted, Plan, is_url, probe_servers
from gitops_rollout.checks.probe.standalone.servers import Server
from gitops_rollout.checks.probe.standalone.settings import parse_setting_lines, read_settings
from gitops_rollout.cli.commands.probe import (
    ProbeFormat,
    ProbeOptions,
)
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.help_page import fill
from gitops_rollout.cli.options import expand_home, parsing_option
from gitops_rollout.cli.printing import console
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.infra.net.secrets import SecretReader, UnusableSecret

_ENDINGS = {
    ProbeVerdict.PASSED: (ExitCode.FINE, "green"),
    ProbeVerdict.UNREACHABLE: (ExitCode.FAILED, "red"),
    ProbeVerdict.FAILED: (ExitCode.PROBE_FAILED, "red"),
    ProbeVerdict.CHANGED: (ExitCode.ANSWERS_CHANGED, "yellow"),
    ProbeVerdict.UNKNOWN: (ExitCode.UNDECIDED, "yellow"),
}
_PIPE_WIDTH = 120


def probe(args: ProbeOptions) -> None:
    plan = _build_plan(args)
    code = None
    try:
        with console.spinner("Probing"):
            result = probe_servers(plan)
    except Interrupted as interrupted:
        result = interrupted.result
        code = ExitCode.INTERRUPTED
    as_json = printable_json(result.to_json(), indent=2) + "\n"
    # Neither a closed pipe nor a full disk may cost the other outputs.
    try:
        _write(args.json_file, as_json)
        _write(args.markdown_file, result.to_markdown())
    finally:
        if args.form is ProbeFormat.TEXT:
            _print_result(result)
        else:
            typer.echo(as_json if args.form is ProbeFormat.JSON else result.to_markdown(), nl=False)
    if args.record is not None and not result.recording:
        console.show_warning(f"{args.record} was not written, because the server did not pass")
    raise typer.Exit(code or _ENDINGS[result.verdict][0])


def _build_plan(args: ProbeOptions) -> Plan:
    def build_server(url: str, option: str, file: Path | None, variable: str | None) -> Server:
        key = _read_key(option, file, variable)
        return Server(url, key=key, ca_file=args.ca_file, server_name=args.server_name)

    stable: Server | Path | None = None
    if args.against is not None and is_url(args.against):
        stable = build_server(args.against, "--against-key", args.against_key_file, args.against_key_env)
    elif args.against is not None:
        stable = expand_home(args.against) or Path()
    _check_use(args, stable)
    lines = [*(args.settings or ()), *["loadTest: true"] * args.load_test]
    lines += [f"timeout: {printable_json(args.timeout)}"] if args.timeout else []
    with parsing_option("--wait"):
        wait = parse_duration(args.wait) if args.wait else 0
    return Plan(
        candidate=build_server(args.url, "--key", args.key_file, args.key_env),
        stable=stable,
        probe=read_settings(parse_setting_lines(lines), args.requests),
        record=args.record,
        models=args.models or (),
        loads_models=args.load_models,
        takes_risks=args.risky_requests,
        wait=wait,
        on_progress=_show_progress,
    )


def _check_use(args: ProbeOptions, stable: Server | Path | None) -> None:
    """Refuse options that would have no effect, or that would lose a file."""
    if (args.against_key_file or args.against_key_env) and not isinstance(stable, Server):
        raise BadSettings("the key of --against is only for a URL; remove it")
    urls = (args.url, stable.url if isinstance(stable, Server) else "")
    if (args.ca_file or args.server_name) and not any(url.lower().startswith("https://") for url in urls):
        raise BadSettings("--ca-file and --server-name are for HTTPS; begin the URL with https://")
    others = [args.record, args.requests, args.key_file, args.against_key_file, args.ca_file, stable]
    for file in filter(None, (args.json_file, args.markdown_file)):
        if file.resolve() in [other.resolve() for other in others if isinstance(other, Path)]:
            raise BadSettings(f"{file} is also named by another option; name another file for the result")
        if file.is_dir() or not os.access(file if file.exists() else file.resolve().parent, os.W_OK):
            raise BadSettings(f"{file} cannot be written; check its folder")
        others.append(file)


def _read_key(option: str, file: Path | None, variable: str | None) -> str:
    """The error never quotes the option's value, which may be the key itself by mistake."""
    if file is None and variable is None:
        return ""
    if file is not None and variable is not None:
        raise BadSettings(f"name either {option}-file or {option}-env")
    try:
        return SecretReader(file, variable).read()
    except CredentialsRefused as error:
        source = "-file must name a readable file" if file else "-env must name a variable"
        cause = f", but it {error.cause}" if isinstance(error, UnusableSecret) else ""
        raise BadSettings(f"{option}{source} that holds the key on one line{cause}") from None


def _show_progress(stage: str) -> None:
    if console.err.is_terminal and not console.err.is_dumb_terminal:
        report_progress(stage)
    else:
        typer.echo(f"probing: {single_line(stage)}", err=True)


def _print_result(result: ProbeResult) -> None:
    out = console.out
    width = out.width if out.is_terminal else _PIPE_WIDTH
    line = single_line(f"{result.verdict}: {result.summary}")
    heading = Text(fill(line, width, following="  ") if out.is_terminal else line)
    heading.stylize(f"bold {_ENDINGS[result.verdict][1]}", 0, len(result.verdict))
    out.print(heading)
    if rows := result.answer_rows():
        table = Table(box=None, pad_edge=False, padding=(0, 2))
        for name in rows[0]:
            table.add_column(name.upper(), overflow="fold")
        for row in rows[1:]:
            table.add_row(*(Text(single_line(cell)) for cell in row))
        out.print()
        for segments in out.render_lines(table, out.options.update(width=width), pad=False):
            cells = Text.assemble(*((segment.text, segment.style or "") for segment in segments))
            cells.rstrip()
            out.print(cells)
    if result.recording:
        out.print(f"\nRecorded in {single_line(result.recording)}.", markup=False)
    if result.left_out:
        out.print("\nLeft out:")
    for each in result.left_out:
        out.print(fill(single_line(str(each)), width, "- ", "  "), markup=False)
    if result.verdict is not ProbeVerdict.UNREACHABLE:  # its one sentence has the remedy
        out.print()
        out.print(fill(single_line(f"Next: {result.next_step}"), width, following="  "), markup=False)


def _write(file: Path | None, content: str) -> None:
    if file is None:
        return
    try:
        file.write_text(content, encoding="utf-8")
    except OSError as error:
        raise BadSettings(f"{file}: {error.strerror}") from None
