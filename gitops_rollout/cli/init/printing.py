"""Print the summary, the warnings and the next steps of `init`."""

from collections.abc import Iterable, Mapping
from pathlib import Path

import typer

from gitops_rollout.api.errors import CredentialsRefused
from gitops_rollout.api.text.controls import single_line
from gitops_rollout.cli.help_page import fill
from gitops_rollout.cli.printing import console
from gitops_rollout.setup.init.next_steps import NextSteps
from gitops_rollout.setup.proposal.result import Proposal
from gitops_rollout.setup.repository import OpenedSource


def warn_of_source(opened: OpenedSource) -> None:
    if isinstance(opened.error, CredentialsRefused):
        console.show_warning(
            f"{opened.error}. Your Git configuration is not used: add `credentials` to the settings"
        )
    elif opened.error is not None:
        console.show_warning(str(opened.error))
    if opened.tree is None:
        console.show_warning(f"no specs were read from branch {opened.branch}, so no policy is proposed")


def show_sections(sections: Iterable[tuple[str, list[str]]]) -> None:
    for heading, entries in sections:
        console.out.print(heading, style="bold", markup=False, emoji=False)
        for entry in entries:
            typer.echo(fill(single_line(entry), min(console.out.width, 100), "  ", "    "))


def show_vendoring(proposal: Proposal) -> None:
    """Print the commands that fetch remote charts. They are not wrapped, so that they can be pasted."""
    if commands := dict.fromkeys(command for server in proposal.left_out for command in server.commands):
        show_sections([("To take the remote charts, run this with your other options", [])])
        for command in commands:
            typer.echo(f"  {command}")


def show_files(files: Mapping[Path, str] | Mapping[str, str]) -> None:
    for file, content in files.items():
        typer.echo(f"\n--- # {file}\n{content}", nl=False)
    typer.echo()


def show_next_steps(proposal: Proposal, steps: NextSteps) -> None:
    show_sections([("Next", [*proposal.to_do])])
    for line in steps.lines():
        typer.echo(f"  {single_line(line)}")
