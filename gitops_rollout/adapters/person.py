"""Who gives an order, as git knows this person; for the record alone, nothing is decided from it."""

import getpass
import socket
from contextlib import suppress

from git.cmd import Git
from git.exc import GitCommandError, GitCommandNotFound


def person() -> str:
    """Give `Name <mail>` as this person's git writes it; where it knows nobody, the user of this machine."""
    with suppress(GitCommandError, GitCommandNotFound, OSError):
        ident = str(Git().execute(["git", "var", "GIT_AUTHOR_IDENT"]))
        name, _, _ = ident.rpartition(">")
        if name:
            return _one_line(f"{name}>")
    try:
        user = getpass.getuser()
    except (KeyError, OSError):
        user = "unknown"
    return _one_line(f"{user} <{user}@{socket.gethostname()}>")


def _one_line(text: str) -> str:
    return " ".join(text.split())[:200]
