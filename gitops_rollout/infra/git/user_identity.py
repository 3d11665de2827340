"""Identify the user who runs a CLI command. The identity is only recorded, never used for authorization."""

import getpass
import socket
from contextlib import suppress

from git.cmd import Git
from git.exc import GitCommandError, GitCommandNotFound


def current_user_identity() -> str:
    """Return `Name <mail>` from the user's Git configuration, or else from the login and host name."""
    with suppress(GitCommandError, GitCommandNotFound, OSError):
        ident = str(Git().execute(["git", "var", "GIT_AUTHOR_IDENT"]))
        name, _, _ = ident.rpartition(">")
        if name:
            return _one_line(f"{name}>")
    try:
        user = getpass.getuser()
    except KeyError, OSError:
        user = "unknown"
    return _one_line(f"{user} <{user}@{socket.gethostname()}>")


def _one_line(text: str) -> str:
    return " ".join(text.split())[:200]
