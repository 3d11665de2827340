"""Resolve symbolic links within a Git commit.

Links are followed in the commit's tree and never on disk, so a link cannot expose a file outside the
repository.
"""

from collections.abc import Sequence

from gitops_rollout.infra.ports import Entry, Trees

SYMLINK = "120000"
REGULAR = ("100644", "100755")
"""The Git file modes of regular files."""
MAX_LINK_DEPTH = 8
_MAX_TARGET_BYTES = 4096


class OutOfBounds(Exception):
    """A link does not lead to a readable file of the repository. The message says why."""


def resolve_symlink(repository: Trees, commit: str, link: Entry) -> Entry:
    """Return the regular file that `link` points to, or raise OutOfBounds.

    Links to folders are not followed, not even in the middle of a path.
    """
    entry = link
    for _ in range(MAX_LINK_DEPTH):
        path = _target_path(repository, entry)
        target = _find_entry(repository, commit, path)
        if target is None:
            raise OutOfBounds("the link's target is not in the repository")
        if target.mode in REGULAR:
            return target
        if target.mode != SYMLINK:
            raise OutOfBounds("the link does not lead to a file")
        entry = target
    raise OutOfBounds(f"more than {MAX_LINK_DEPTH} links in a row, or a cycle")


def _target_path(repository: Trees, link: Entry) -> str:
    raw = repository.blob(link.oid)
    if len(raw) > _MAX_TARGET_BYTES or raw.startswith(b"/"):
        raise OutOfBounds("the link leads out of the repository")
    parts = link.path.split("/")[:-1]
    for part in raw.decode("utf-8", "replace").split("/"):
        if part == ".." and not parts:
            raise OutOfBounds("the link leads out of the repository")
        if part == "..":
            parts.pop()
        elif part not in ("", "."):
            parts.append(part)
    return "/".join(parts)


def _find_entry(repository: Trees, commit: str, path: str) -> Entry | None:
    folder, _, _ = path.rpartition("/")
    entries: Sequence[Entry] = repository.folder(commit, folder)
    return next((entry for entry in entries if entry.path == path), None)
