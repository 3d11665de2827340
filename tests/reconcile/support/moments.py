"""Inject a crash or a concurrent write between the Git operations of a pass.

A "moment" is the point before a fetch, or before or after a commit or a push.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.infra.git.dry_run import DryRunRepository
from gitops_rollout.infra.ports import NewCommit, RefUpdate, Repository


class Crash(BaseException):
    """Simulates the death of the process. A BaseException, so that the product does not catch it."""


@dataclass
class Moments:
    """Wraps a repository, counts the moments of a pass, and calls `happens` at moment number `at`."""

    happens: Callable[[], object]
    at: int = -1
    passed: int = 0

    def __call__(self, repository: Repository) -> Repository:
        return _InterruptibleRepository(repository, self)

    def pass_by(self) -> None:
        number, self.passed = self.passed, self.passed + 1
        if number == self.at:
            self.happens()

    def before_push(self) -> None:
        """Do nothing; subclasses override this to act before every push."""


class _InterruptibleRepository(DryRunRepository):
    """A real repository that reports each moment to a Moments."""

    def __init__(self, repository: Repository, moments: Moments) -> None:
        super().__init__(repository)
        self._moments = moments

    def fetch(self, refs: Mapping[str, str]) -> None:
        self._moments.pass_by()
        self.behind.fetch(refs)

    def write(self, commit: NewCommit) -> str:
        (written,) = self.write_each([commit])
        return written

    def write_each(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        self._moments.pass_by()
        written = self.behind.write_each(commits)
        self._moments.pass_by()
        return written

    def push(self, updates: Sequence[RefUpdate]) -> None:
        self._moments.pass_by()
        self._moments.before_push()
        self.behind.push(updates)
        self._moments.pass_by()


def crash() -> None:
    raise Crash
