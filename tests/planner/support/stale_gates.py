"""Collect the stale gates of a rollout, and merge them with real Git."""

import subprocess
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from tests import gitrepo
from tests.reconcile.support.world import World

MERGE_METHODS: dict[str, tuple[tuple[str, ...], ...]] = {
    "merge": (("merge", "--no-ff", "-m", "late"),),
    "squash": (("merge", "--squash"), ("commit", "-m", "late")),
    "cherry-pick": (("cherry-pick",),),
    "rebase": (("rebase", "--onto", "HEAD"),),
    "forced": (("merge", "--no-ff", "-m", "late", "-X", "theirs"),),
    "forced pick": (("cherry-pick", "-X", "theirs"),),
}


class Clone:
    """A user's clone of the output repository."""

    def __init__(self, world: World, folder: Path) -> None:
        self.folder = world.checkout(folder)
        for name, value in (("user.name", "Ada"), ("user.email", "ada@example.test")):
            self.git("config", name, value)

    def git(self, *words: str) -> bool:
        done = subprocess.run(["git", "-C", str(self.folder), *words], capture_output=True, check=False)
        return done.returncode == 0

    def head(self) -> str:
        return gitrepo.git(self.folder, "rev-parse", "HEAD")

    def take(self, way: str, gate: str, onto: str) -> str | None:
        """Merge a gate onto `onto` and return the commit, or None on a conflict or an empty result."""
        if not self.git("rev-list", "--no-walk", onto, gate):
            self.git("fetch", "-q", "origin", "+refs/*:refs/far/*")
        self.git("checkout", "-q", "-f", "--detach", onto)
        done = self._rebased(gate) if way == "rebase" else self._run(MERGE_METHODS[way], gate)
        if not done:
            self.git(*(("rebase", "--abort") if way == "rebase" else ("reset", "-q", "--hard", onto)))
            return None
        head = self.head()
        return None if self.git("diff", "--quiet", head, onto) else head

    def _run(self, commands: tuple[tuple[str, ...], ...], gate: str) -> bool:
        first, *rest = commands
        return self.git(*first, gate) and all(self.git(*words) for words in rest)

    def _rebased(self, gate: str) -> bool:
        onto = self.head()
        return self.git("checkout", "-q", "--detach", gate) and self.git(
            "rebase", "-q", "--onto", onto, f"{gate}~1"
        )


def stale_gates_over_time(
    world: World, moves: Sequence[Callable[[], object]]
) -> Iterator[tuple[str, list[str]]]:
    """Make each move, and yield the head commit and the commits of all gates that are stale by then."""
    asked: list[str] = []
    for move in moves:
        world.settle()
        open_now = [gitrepo.git(world.output, "rev-parse", gate) for gate in world.gates()]
        yield world.head(), [gate for gate in asked if gate not in open_now]
        asked += [gate for gate in open_now if gate not in asked]
        move()
    world.settle()
    yield world.head(), asked
