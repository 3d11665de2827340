"""Run a command for several pipelines in turn and combine the output.

A pipeline that fails is reported on standard error and does not stop the others.
"""

import io
import json
from collections.abc import Callable, Mapping
from contextlib import nullcontext, redirect_stdout

import typer

from gitops_rollout.api.errors import BadSettings, RolloutError
from gitops_rollout.api.json_values import Json
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.printing import console

_WORST_FIRST = (ExitCode.FAILED, ExitCode.USAGE, ExitCode.REFUSED, ExitCode.FINE)


def run_for_each_pipeline(runs: Mapping[str, Callable[[], None]], *, as_json: bool) -> None:
    """Print the pipelines' outputs in order, or as one JSON list, and exit with the worst code."""
    documents: list[Json] = []
    codes: list[ExitCode] = []
    for name, run in runs.items():
        if codes and not as_json:
            console.out.print()
        printed = io.StringIO()
        with redirect_stdout(printed) if as_json else nullcontext():
            codes.append(_exit_code_of(name, run))
        document = json.loads(printed.getvalue() or "[]")
        documents += document if isinstance(document, list) else [document]
    if as_json:
        console.show_json(documents)
    elif failed := [name for name, code in zip(runs, codes, strict=True) if code in _WORST_FIRST[:2]]:
        # Otherwise the last lines would be those of a pipeline that succeeded.
        console.show_message("error:", f"the command failed for {', '.join(failed)}")
    raise typer.Exit(min(codes, key=_WORST_FIRST.index))


def _exit_code_of(name: str, run: Callable[[], None]) -> ExitCode:
    try:
        run()
    except typer.Exit as end:
        return ExitCode(end.exit_code)
    except RolloutError as error:
        show_pipeline_error(name, error)
        return ExitCode.USAGE if isinstance(error, BadSettings) else ExitCode.FAILED
    return ExitCode.FINE


def show_pipeline_error(name: str, error: RolloutError) -> None:
    """Print the error of one of several pipelines, with its remedies."""
    console.show_message("error:", f"pipeline {name}: {error} [{error.reason}]")
    for remedy in getattr(error, "__notes__", ()):
        console.show_message("to do:", remedy)
