"""Run git in the user's own checkout, with the user's identity, hooks, signing and ignore rules."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from gitops_rollout.api.errors import Refused


def commit_new_files(root: Path, files: Sequence[str], message: str) -> None:
    """Commit exactly these files. Other changes stay as they are, staged or not. Raises Refused."""
    try:
        _git(root, "add", "--", *files)
        _git(root, "commit", "--quiet", "--only", "--message", message, "--", *files)
    except Refused:
        with suppress(Refused):
            _git(root, "reset", "--quiet", "--", *files)
        raise


def push_head(root: Path) -> bool:
    """Return whether the push succeeded. Git's error is dropped, because it may quote a URL's password."""
    with suppress(Refused):
        _git(root, "push", "--quiet", "origin", "HEAD")
        return True
    return False


def list_uncommitted(root: Path, folders: Sequence[str]) -> list[str]:
    """Return the new, changed and deleted files below these folders; none if git cannot tell."""
    with suppress(Refused):
        listing = _git(root, "status", "--porcelain", "-z", "--no-renames", "-uall", "--", *folders)
        return [row[len("XY ") :] for row in listing.split("\0") if row]
    return []


def list_ignored(root: Path) -> frozenset[str]:
    """Return the untracked files and folders that Git ignores; none if git cannot tell."""
    with suppress(Refused):
        listing = _git(root, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
        return frozenset(path.removesuffix("/") for path in listing.split("\0") if path)
    return frozenset()


def _git(root: Path, command: str, *arguments: str) -> str:
    try:
        # Imported lazily: GitPython is slow to load, and looks for git when it is imported.
        from git.cmd import Git  # noqa: PLC0415
    except ImportError:
        raise Refused("git is not on the PATH") from None
    status, output, errors = Git(root).execute(
        ["git", "--literal-pathspecs", "--no-optional-locks", command, *arguments],
        with_extended_output=True,
        with_exceptions=False,
        as_process=False,
        stdout_as_string=True,
    )
    if status:
        raise Refused(f"git {command} failed: {errors or output}")
    return output
