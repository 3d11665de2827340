"""The two sides of `diff` without arguments: HEAD, and the files that `git add --all` would commit."""

import os
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.infra.git.local_trees import DiskTree, ask_checkout, find_checkout
from gitops_rollout.infra.git.user_checkout import list_ignored
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.preview.diff.read_side import SideReader


def find_working_tree() -> Path:
    """Return the relative path to the root of the current checkout. Raises BadSettings outside one."""
    root = find_checkout(Path.cwd())
    if root is None:
        raise BadSettings(
            "this is not a Git repository, so there is no HEAD to compare with. "
            "Name both sides: gitops-rollout diff old.yaml new.yaml"
        )
    return Path(os.path.relpath(root))


def open_uncommitted(stack: ExitStack, reader: SideReader, root: Path, folder: str) -> list[Location]:
    """Open HEAD and the working tree. Before the specs' first commit, the old side is empty."""
    tree = DiskTree(root.resolve(), hidden=list_ignored(root))
    new = replace(reader.open(stack, str(root), folder), tree=tree)
    if commit := ask_checkout(root, "rev-parse", "--verify", "--quiet", "HEAD"):
        old = replace(reader.open(stack, commit, folder), prefix="HEAD:")
        paths = new.paths if folder else (*new.paths, *reader.pipeline_of(old).source.paths)
        if any(old.tree.folder(commit, path) for path in paths):
            return [old, new]
    return [reader.open(stack, os.devnull), new]
