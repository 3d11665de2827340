"""The simulator's MemoryRepository answers every query as GitRepository does for the same history."""

from collections.abc import Hashable, Mapping

import pytest
from hypothesis import HealthCheck, given
from hypothesis import strategies as st

from gitops_rollout.infra.git.repository import GitRepository
from gitops_rollout.infra.ports import NewCommit, Repository
from gitops_rollout.preview.simulate.repository import MemoryRepository
from tests.drawn import drawn

pytestmark = pytest.mark.slow

PATHS = ("out/a/rollout.yaml", "out/a/b/one.yaml", "out/c/rollout.yaml", "out/a-b", "rollout.yaml")
FOLDERS = ("", "out", "out/a", "out/a/b", "out/c", "out/a/rollout.yaml", "gone")
FileSet = Mapping[str, bytes]
worlds = st.lists(
    st.dictionaries(st.sampled_from(PATHS), st.sampled_from((b"1\n", b"2\n")), min_size=1),
    min_size=1,
    max_size=6,
)


def write_history(repository: Repository, worlds: list[FileSet]) -> list[str]:
    """Write one commit for each mapping of paths to contents, and return the commit IDs."""
    commits: list[str] = []
    before: FileSet = {}
    for number, world in enumerate(worlds):
        changes = {**dict.fromkeys(before.keys() - world.keys()), **world}
        commits.append(repository.write(NewCommit(tuple(commits[-1:]), changes, f"{number}\n", number)))
        before = world
    return commits


class QueryResults:
    """A repository's query results, with object IDs replaced by order of appearance so that they can be
    compared.
    """

    def __init__(self, repository: Repository, commits: list[str]) -> None:
        self.repository, self.commits = repository, commits
        self.seen: dict[Hashable, int] = {}

    def met(self, oid: str | None) -> int | None:
        return None if oid is None else self.seen.setdefault(oid, len(self.seen))

    def of(self, commit: str) -> list[object]:
        results: list[object] = []
        for path in FOLDERS:
            below = self.repository.folder(commit, path) if path != "out/a/rollout.yaml" else ()
            results.append(sorted((entry.path, entry.mode, self.met(entry.oid)) for entry in below))
            files = self.repository.walk(commit, path)
            results.append([(entry.path, entry.mode, self.met(entry.oid)) for entry in files])
            results.append(self.met(self.repository.tree(commit, path)))
            changed = self.repository.changed_on_first_parent(commit, path, 3)
            results.append([self.commits.index(oid) for oid in changed])
        removed = self.repository.removed_on_first_parent(commit, "out", "rollout.yaml")
        results.append({path: self.commits.index(oid) for path, oid in removed.items()})
        results += [self.repository.read(commit, path) for path in PATHS]
        info = self.repository.info(commit)
        results.append(([self.commits.index(oid) for oid in info.parents], info.message))
        results += [self.repository.is_ancestor(commit, oid) for oid in self.commits]
        return results


@given(worlds=worlds)
@drawn(25, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_memory_repository_matches_git_for_the_same_history(
    local: GitRepository, worlds: list[FileSet]
) -> None:
    branch = MemoryRepository()
    real, simulated = (
        QueryResults(local, write_history(local, worlds)),
        QueryResults(branch, write_history(branch, worlds)),
    )
    for ours, theirs in zip(simulated.commits, real.commits, strict=True):
        assert simulated.of(ours) == real.of(theirs)
