"""Save a test's source and output repositories as two Git bundles, and restore them."""

from pathlib import Path

from tests import gitrepo
from tests.reconcile.support.world import World

FOLDER = Path(__file__).parent
SIDES = ("source", "output")


def pack(world: World, folder: Path) -> None:
    """Write each repository, with all its branches, as a bundle in `folder`."""
    folder.mkdir(parents=True, exist_ok=True)
    for side in SIDES:
        bare = world.folder / f"{side}.git"
        gitrepo.git(bare, "bundle", "create", "--quiet", str(folder / f"{side}.bundle"), "--branches")


def unpack(folder: Path, into: Path) -> World:
    """Restore both repositories from their bundles, with an empty cache."""
    for side in SIDES:
        bare = gitrepo.make_bare(into / f"{side}.git")
        gitrepo.git(bare, "fetch", "--quiet", str(folder / f"{side}.bundle"), "refs/heads/*:refs/heads/*")
    return World(into)


def corpus(version: str) -> list[Path]:
    """Return the folders of all scenarios saved for a format version."""
    return sorted(entry for entry in (FOLDER / version).iterdir() if entry.is_dir())
