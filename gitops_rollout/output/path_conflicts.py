"""Detect users' files and folders that block the path of a generated file.

Git would silently replace a file with a folder of the same name, or the reverse. Users' content must never be
overwritten, so a pass checks for such conflicts before it writes.
"""

from gitops_rollout.infra.ports import Trees


def find_path_conflict(trees: Trees, commit: str, path: str) -> str | None:
    """Return the path that prevents writing a file at `path`, or None.

    That is either a file in place of one of its parent folders, or a folder at `path` itself.
    """
    parent, _, name = path.rpartition("/")
    parts = parent.split("/") if parent else []
    for depth in range(1, len(parts) + 1):
        folder = "/".join(parts[:depth])
        if trees.tree(commit, folder) is None:
            return None
        if trees.read(commit, folder) is not None:
            return folder
    return path if name and trees.folder(commit, path) else None
