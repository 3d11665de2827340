"""The `install` command: check and show the steps of an installation, ask once, and run them."""

import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from textwrap import indent

import typer

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import BadSettings, Refused, RolloutError
from gitops_rollout.api.json_values import at, sequence
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.handlers.adopt import run_adoption
from gitops_rollout.cli.install.hand_over import PlannedHandOver, refuse
from gitops_rollout.cli.install.logins import mark_logins_checked, save_logins, warn_of_unused_variables
from gitops_rollout.cli.install.steps import CheckFailed, Installer, Step
from gitops_rollout.cli.options import PipelineOptions
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.selection import select_pipelines, timeout_seconds
from gitops_rollout.infra.git.checkout import locate_checkout
from gitops_rollout.service.pipeline.connections import resolve_repository_url
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.service.pipeline.settings_file import default_settings_file
from gitops_rollout.setup.deploy import shipped
from gitops_rollout.setup.deploy.installation import SECRETS_SCRIPT
from gitops_rollout.setup.deploy.plan import PLAN_FILE
from gitops_rollout.setup.deploy.secrets_script import CHECK_ONLY
from gitops_rollout.setup.deploy.service import PLACEHOLDER_IMAGE
from gitops_rollout.setup.install.folder import InstallFolder, open_folder, run_kubectl
from gitops_rollout.setup.install.service_config import build_service_config


def install(
    folder: Path,
    *,
    config: Path | None,
    yes: bool,
    protect: bool,
    accept: str,
    former_owner: str,
    timeout: str,
    print_config: bool,
    logins: bool,
) -> None:
    seconds = timeout_seconds(timeout)
    pipelines = select_pipelines(PipelineOptions(config=config))
    opened = open_folder(folder, config or default_settings_file())
    if logins:  # for create-secrets.sh
        if lines := save_logins(opened, pipelines[0].settings):
            console.show_warning(lines)
        mark_logins_checked(opened)
        return
    service_config = build_service_config(opened)
    if print_config:  # for create-secrets.sh
        if sys.stdout.isatty():
            raise BadSettings("--print-config prints credentials, so it needs a pipe")
        typer.echo(shipped.emit_all(service_config))
        return
    with console.spinner("Checking the installation"):
        _check_image(opened)
        _check_pushed(opened, pipelines[0])
        opened.run_script(SECRETS_SCRIPT, {CHECK_ONLY: "1"})
        for site in (opened.plan.home, *opened.plan.remotes):
            run_kubectl(site, "get", "--raw=/version")
    hand_overs = [
        PlannedHandOver(
            run_adoption(where, take=False, former_owner=former_owner, accept=accept),
            former_owner,
            accept,
            seconds,
        )
        for where in pipelines
        if where.pipeline.cluster
    ]
    installer = Installer(opened, pipelines, hand_overs, seconds, protect)
    _check_hand_overs(installer)
    warn_of_unused_variables(opened, pipelines[0].settings)
    steps = list(installer.list_steps())
    _confirm(steps, yes=yes)
    for number, step in enumerate(steps, 1):
        _run_step(step, f"[{number}/{len(steps)}]")
    _conclude(list(installer.list_unfinished()))


def _conclude(unfinished: Sequence[str]) -> None:
    if not unfinished:
        console.out.print("Installed. `gitops-rollout status` shows the workloads.")
        return
    console.out.print("The service runs, but this is left to do:", style="bold")
    for task in unfinished:
        console.out.print(f"  - {task}", markup=False, soft_wrap=True)
    console.out.print("Then run `gitops-rollout install` again. `gitops-rollout status` shows the workloads.")


def _check_image(folder: InstallFolder) -> None:
    file = folder.path / "service" / shipped.KUSTOMIZATION
    images = at(load_single_or_none(file.read_bytes()), "images") if file.is_file() else None
    if any(at(image, "newName") == PLACEHOLDER_IMAGE for image in sequence(images)):
        raise BadSettings(f"{file} names no image of yours. Run `gitops-rollout init --image IMAGE --commit`")


def _check_pushed(folder: InstallFolder, where: SelectedPipeline) -> None:
    """Without the commit of `init`, the workloads would be handed over without their policies.

    A sync tool that applies the installation would undo any other difference from the source.
    """
    source = where.pipeline.source
    if (checkout := locate_checkout(resolve_repository_url(source.url), Path.cwd())) is None:
        return
    files = [folder.path / PLAN_FILE]
    if folder.self_sync:
        files += [folder.config, *sorted(folder.path.rglob("*.yaml"))]
    ref = f"refs/heads/{source.branch}"
    with open_pipeline(where.settings, where.pipeline) as runner:
        refs = runner.source.refs(ref)
        runner.source.fetch(refs)
        for path in checkout.paths_of(files):
            pushed = runner.source.read(refs[ref], path) if refs else None
            if pushed is None or pushed.split() != (checkout.root / path).read_bytes().split():
                raise Refused(
                    f"the branch {source.branch} lacks your changes to {path}. Commit and push them first, "
                    "through a pull request if it is protected. If the branch is newer, pull it"
                )


def _check_hand_overs(installer: Installer) -> None:
    """Show the holds of all pipelines, before any of them is changed."""
    unused = [set(hand_over.preview.unused_options) for hand_over in installer.hand_overs]
    for option in sorted(set.intersection(*unused)) if unused else ():
        console.show_warning(option)
    refused = [hand_over for hand_over in installer.due_hand_overs if hand_over.is_refused]
    for hand_over in refused:
        console.out.print(f"Pipeline {hand_over.where.pipeline.name}", style="bold", markup=False)
        hand_over.preview.show()
    if refused:
        refuse("nothing was changed; see above")


def _confirm(steps: Sequence[Step], *, yes: bool) -> None:
    console.out.print("These steps restart no model:", style="bold")
    for number, step in enumerate(steps, 1):
        console.out.print(f"  {number}. {step.title}", markup=False)
    is_interactive = sys.stdin.isatty()
    with suppress(typer.Abort):  # the end of the input declines too
        if yes or (is_interactive and typer.confirm("Go ahead?")):
            return
    hint = "" if is_interactive else ". Without a terminal, agree with --yes"
    console.show_message("refused", f"nothing was changed{hint}")
    raise typer.Exit(ExitCode.REFUSED)


def _run_step(step: Step, position: str) -> None:
    console.out.print(f"{position} {step.title}", markup=False)
    again = "correct that, and run `gitops-rollout install` again. It continues from here"
    try:
        output = step.run()
    except CheckFailed as failure:
        console.out.print(indent(str(failure), "  "), markup=False)
        console.show_message("to do:", again)
        raise typer.Exit(ExitCode.REFUSED) from None
    except RolloutError as error:
        error.add_note(again)
        raise
    if output:
        console.out.print(indent(output, "  "), markup=False)
