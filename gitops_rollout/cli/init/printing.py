"""Print the summary, the warnings and the next steps of `init`."""

import shlex
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import typer

from gitops_rollout.api.json_values import at, sequence, text
from gitops_rollout.cli.printing import console
from gitops_rollout.errors import CredentialsRefused
from gitops_rollout.onboarding.proposal.result import Proposal
from gitops_rollout.onboarding.repository import Checkout, OpenedSource
from gitops_rollout.pipeline.settings_file import DEFAULT_SETTINGS_FILE

PROPOSAL_FOLDER = "gitops-rollout-proposal"
"""The folder for new files of the source, beside the settings, if there is no checkout to put them in."""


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
            typer.echo(_fill(entry, "  "))


def _fill(sentences: str, indent: str) -> str:
    return textwrap.fill(
        sentences,
        min(console.out.width, 100),
        initial_indent=indent,
        subsequent_indent=f"{indent}  ",
        break_long_words=False,
        break_on_hyphens=False,
    )


def show_next_steps(
    proposal: Proposal,
    opened: OpenedSource,
    checkout: Checkout | None,
    config: Path,
    new_files: Sequence[Path],
) -> None:
    show_sections([("Next", [*proposal.to_do])])
    for command in _next_commands(proposal, opened, checkout, config, new_files):
        typer.echo(f"  {command}")


def _next_commands(
    proposal: Proposal,
    opened: OpenedSource,
    checkout: Checkout | None,
    config: Path,
    new_files: Sequence[Path],
) -> Iterator[str]:
    if new_files and checkout is None:
        yield f"# Review the files in {config.parent / PROPOSAL_FOLDER}, and commit them to the source."
    elif new_files and checkout is not None:
        is_inside = Path.cwd().resolve().is_relative_to(checkout.root.resolve())
        git = "git" if is_inside else f"git -C {shlex.quote(str(checkout.root))}"
        names = [str(file) for file in new_files] if is_inside else [*proposal.files]
        push = "" if checkout.is_source else f" && {git} push"
        yield f"{git} add {shlex.join(names)}"
        yield f'{git} commit -m "Add rollout policies"{push}'
        if checkout.branch != opened.branch:
            yield f"# Merge that commit into {opened.branch}."
    option = "" if config == DEFAULT_SETTINGS_FILE else f" --config {shlex.quote(str(config))}"
    pipelines = [text(at(pipeline, "name")) for pipeline in sequence(proposal.settings["pipelines"])]
    for command in ("plan", "once", "doctor"):
        for name in pipelines:
            yield f"gitops-rollout {command}{option}" + (f" -p {name}" if len(pipelines) > 1 else "")
    yield "# Then change a spec and commit it: the next `once` opens its gate."
