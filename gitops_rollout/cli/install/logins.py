"""Check and save the read-only logins of an installation's sync tools."""

import os
import sys
from collections.abc import Iterator
from contextlib import suppress

import typer

from gitops_rollout.api.settings.installed import LOGINS_CHECKED, NAMESPACE
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.cli.printing import console
from gitops_rollout.setup.install.folder import FIELD_MANAGER, InstallFolder, read_objects, run_kubectl
from gitops_rollout.setup.install.sync_login import LoginInstaller
from gitops_rollout.setup.sync_secrets import Access


def list_logins(folder: InstallFolder, settings: Settings) -> list[LoginInstaller]:
    sites = (folder.plan.home, *folder.plan.remotes)
    return [LoginInstaller(site, login, settings, _ask) for site in sites for login in site.logins]


def warn_of_unused_variables(folder: InstallFolder, settings: Settings) -> None:
    for name in filter(os.environ.get, ("READ_TOKEN_FILE", "READ_KEY_FILE")):
        if not any(login.variable == name and login.is_due for login in list_logins(folder, settings)):
            console.show_warning(f"{name} has no effect: no sync object of {folder.path} needs such a login")


def save_logins(folder: InstallFolder, settings: Settings) -> str:
    """Return the lines to show. Each login is judged after the one before, which may serve it too."""
    return "\n".join(
        filter(None, (login.install() for login in list_logins(folder, settings) if login.is_due))
    )


def list_other_logins(folder: InstallFolder, settings: Settings, access: Access) -> Iterator[str]:
    """Yield a sentence for each of the user's own Secrets that has this access."""
    found = {
        name: login.tool
        for login in list_logins(folder, settings)
        for name, own in login.list_other_logins()
        if own is access
    }
    for name, tool in found.items():
        yield f"{tool.display_name}'s login in {name} {access.value}. Replace it with a read-only one."


def mark_logins_checked(folder: InstallFolder) -> None:
    """Record the check on the ConfigMap, because `doctor` in the pod cannot read the Secrets."""
    config_map = (f"--namespace={NAMESPACE}", f"configmap/{NAMESPACE}")
    if read_objects(folder.plan.home, *config_map):
        options = ("--overwrite", f"--field-manager={FIELD_MANAGER}")
        run_kubectl(folder.plan.home, "annotate", *config_map, *options, f"{LOGINS_CHECKED}=checked")


def _ask(question: str) -> str:
    with suppress(typer.Abort):
        if sys.stdin.isatty():
            return str(typer.prompt(question, hide_input=True, default="", show_default=False))
    return ""
