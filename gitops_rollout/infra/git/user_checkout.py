"""Run git in the user's own checkout, with the user's identity, hooks, signing and ignore rules."""

import hashlib
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.infra.git.push_errors import server_messages


def commit_new_files(root: Path, files: Sequence[str], message: str) -> None:
    """Commit exactly these files. Other changes stay as they are, staged or not. Raises Refused."""
    try:
        _git(root, "add", "--", *files)
        _git(root, "commit", "--quiet", "--only", "--message", message, "--", *files)
    except Refused:
        with suppress(Refused):
            _git(root, "reset", "--quiet", "--", *files)
        raise


def push_head(root: Path, branch: str) -> str:
    """Push HEAD to a branch of the origin. Return Git's reason for a refusal; empty on success."""
    try:
        _git(root, "push", "--quiet", "origin", f"HEAD:refs/heads/{branch}")
    except Refused as error:
        return " ".join(mask_text(server_messages(str(error).partition(": ")[2]) or str(error)).split())
    return ""


def save_config(root: Path, name: str, value: str) -> None:
    """Set a variable for this checkout only. Raises Refused."""
    _git(root, "config", "--local", "--", name, value)


def drop_last_commit(root: Path) -> None:
    """Uncommitted changes stay. Raises Refused."""
    _git(root, "reset", "--quiet", "--keep", "HEAD~1")


def fast_forward(root: Path, branch: str) -> None:
    """Bring the checkout up to a branch of the origin, if that loses nothing."""
    with suppress(Refused):
        _git(root, "fetch", "--quiet", "origin", branch)
        _git(root, "merge", "--quiet", "--ff-only", "FETCH_HEAD")


def digest_last_commit(root: Path) -> str:
    """Return a short digest of the files that HEAD changes, before and after. Raises Refused."""
    return hashlib.sha256(_git(root, "diff-tree", "-r", "--no-commit-id", "HEAD").encode()).hexdigest()[:10]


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
