"""The options and the help of `install`."""

from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled
from gitops_rollout.cli.options import Config, expand_home

DEFAULT_FOLDER = Path("install")


@handled
def install(
    folder: Annotated[
        Path, typer.Argument(metavar="[FOLDER]", help="The folder of init --deploy", callback=expand_home)
    ] = DEFAULT_FOLDER,
    config: Config = None,
    *,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do not ask before the first change")] = False,
    protect: Annotated[bool, typer.Option(help="Protect the output branch, with ADMIN_TOKEN")] = True,
    accept: Annotated[
        str, typer.Option("--accept", metavar="ID", help="Go on despite these holds (KIND/NAME:FIELD,...)")
    ] = "",
    former_owner: Annotated[
        str, typer.Option("--from", metavar="ID", help="Also take from these refused owners (KIND/NAME,...)")
    ] = "",
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="The limit for each wait")] = "5m",
    print_config: Annotated[bool, typer.Option("--print-config", hidden=True)] = False,
    logins: Annotated[bool, typer.Option("--logins", hidden=True)] = False,
) -> None:
    """Hand over, install the service and check it.

    Run it in a checkout of the source, once the commit of `init --deploy` is merged. It shows its steps and
    asks once. It restarts no model. If the source requires reviews, it opens a pull request and waits for the
    merge. Run it again after a failure, or to send new credentials or settings to the service.

    Examples:
      gitops-rollout install
      gitops-rollout install --yes --timeout 10m

    Exit codes: 0 installed, 1 a step failed, 2 bad settings, 3 refused, declined, not merged yet or a check
    failed.
    """
