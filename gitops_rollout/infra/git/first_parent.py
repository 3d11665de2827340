"""Query the first-parent history of a branch for the commits that changed or deleted files.

`head` is the commit whose history is searched, or a list of the only commits to visit, newest first.
"""

import re
from collections.abc import Sequence
from typing import Protocol


class RunGit(Protocol):
    """Runs a git command in the clone and returns its standard output."""

    def __call__(self, *arguments: str) -> bytes: ...


def commits_changing(run: RunGit, head: str | Sequence[str], path: str, limit: int) -> tuple[str, ...]:
    """Return up to `limit` commits that change `path` relative to their first parent, newest first."""
    pathspec = f":(top,literal){path}"  # also used for the root, so that empty commits are skipped
    listed = run("rev-list", "--first-parent", f"--max-count={limit:d}", *_revisions(head), "--", pathspec)
    return tuple(listed.decode("ascii").split())


def deleted_files(run: RunGit, head: str | Sequence[str], path: str, name: str) -> dict[str, str]:
    """Map each deleted file called `name` below `path` to the newest commit that deleted it."""
    pattern = "/".join(filter(None, (_escape_glob(path), "**", _escape_glob(name))))
    listed = run(
        *("log", "--first-parent", "--diff-merges=first-parent", "--no-renames", "--diff-filter=D"),
        *("--name-only", "-z", "--format=%x00%H", *_revisions(head), "--", f":(top,glob){pattern}"),
    )
    deleted_by: dict[str, str] = {}
    # Each commit prints an empty field, its ID and its paths; the first path starts with a newline.
    for record in listed.decode("utf-8", "surrogateescape").split("\0\0"):
        commit, *paths = record.strip("\0").split("\0")
        for file in paths:
            deleted_by.setdefault(file.removeprefix("\n"), commit)
    return deleted_by


def _revisions(head: str | Sequence[str]) -> tuple[str, ...]:
    # `--max-count` cancels an earlier `--no-walk`, so these arguments must follow it.
    return (head,) if isinstance(head, str) else ("--no-walk=unsorted", *head)


def _escape_glob(path: str) -> str:
    return re.sub(r"([*?\[\]\\])", r"\\\1", path)
