"""The interface through which tests use any forge: one repository, the service's account, and user
actions.
"""

import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.infra.ports import Forge

OUTPUT = "main"
MEL, STRANGER = os.environ.get("GITOPS_ROLLOUT_FORGE_PERSON", "mel"), "stranger"
"""Mel may write to the repository; the stranger may read it."""

_TIMEOUT_SECONDS = 60


def eventually(holds: Callable[[], bool]) -> None:
    """Poll until a condition holds. Forges process pushes asynchronously."""
    end = time.monotonic() + _TIMEOUT_SECONDS
    while not holds():
        assert time.monotonic() < end, "the forge did not come to it"
        time.sleep(0.05)


class ForgeTestbed(Protocol):
    """A repository created for one test, with one commit on `main`. `who` is the login of the acting user."""

    @property
    def forge(self) -> Forge:
        """The client under test, authenticated as the service."""
        ...

    @property
    def terms(self) -> ForgeSettings:
        """The forge settings for this repository."""
        ...

    @property
    def url(self) -> str:
        """The Git URL of the repository."""
        ...

    @property
    def bare(self) -> Path:
        """The path of the bare repository on the server's side."""
        ...

    def push(self, branch: str, text: str = "a line\n", *, on: str = OUTPUT, who: str = "") -> str:
        """Point `branch` to a new commit on top of `on`, authored by `who` if given, and return the
        commit.
        """
        ...

    def remove(self, branch: str, who: str = "") -> None:
        """Delete a branch as `who`, or else as the service."""
        ...

    def head(self, branch: str = OUTPUT) -> str:
        """Return the head commit of a branch."""
        ...

    def require(self, status: str) -> None:
        """Require this commit status for merges into `main`."""
        ...

    def comment(self, who: str, number: int, words: str) -> None:
        """Comment on a pull request as a person."""
        ...

    def edit_comment(self, who: str, number: int, words: str) -> None:
        """Replace the text of a person's last comment."""
        ...

    def require_approvals(self, count: int) -> None:
        """Require `count` approvals for a merge. A push that changes the diff dismisses them."""
        ...

    def require_up_to_date(self) -> None:
        """Block merges of branches that are behind `main`."""
        ...

    def allow_only(self, how: str) -> None:
        """Allow one merge style: squash or rebase."""
        ...

    def approve(self, who: str, number: int) -> None:
        """Approve a pull request as a person."""
        ...

    def request_changes(self, who: str, number: int, words: str = "No.", inline: str = "") -> None:
        """Request changes as a person, perhaps with a comment on the diff."""
        ...

    def update(self, who: str, number: int, how: str) -> None:
        """Press "Update branch" as a person: merge or rebase."""
        ...

    def shut(self, who: str, number: int) -> None:
        """Close a pull request as a person."""
        ...

    def merge(self, who: str, number: int, how: str = "merge") -> None:
        """Merge a pull request as a person: merge, squash or rebase."""
        ...

    def edit(self, who: str, number: int, title: str, body: str) -> None:
        """Replace a pull request's title and body as a person."""
        ...

    def label(self, who: str, number: int, name: str) -> None:
        """Add a label as a person."""
        ...

    def propose(self, who: str, branch: str, into: str = OUTPUT, *, fork: bool = False) -> int:
        """Open a pull request as a person, optionally from their fork, and return its number."""
        ...
