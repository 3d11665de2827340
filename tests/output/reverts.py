"""Restore older versions of a workload's folder with Git, as a user might."""

from tests import gitrepo
from tests.reconcile.support.world import World

FOLDER = "rollouts/serving/chat"


def folder_at(world: World, commit: str) -> dict[str, str | bytes | None]:
    """Return the file changes that restore the workload's folder as of `commit`."""
    gitrepo.point(world.output, "then", commit)
    now = [path for path in world.tree() if path.startswith(f"{FOLDER}/")]
    then = [path for path in world.tree("then") if path.startswith(f"{FOLDER}/")]
    return {**dict.fromkeys(now), **{path: world.read(path, "then") for path in then}}


def restore_older_folders(world: World, *older: int) -> None:
    """Commit older versions of the workload's folder in turn; each number counts commits back."""
    line = gitrepo.git(world.output, "rev-list", "--first-parent", "main").split()
    for back in older:
        world.edit(folder_at(world, line[back]))
