"""The history index gives Git's own answers, and spares Git the old commits."""

import random
import sqlite3
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import pytest

from gitops_rollout.infra.git import first_parent, history_index
from gitops_rollout.infra.git.process import GitCommand
from gitops_rollout.service.pipeline.borrowed_cache import borrow_cache
from tests import gitrepo
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow

MAIN = "refs/heads/main"
FILES = (
    "out/a/state",
    "out/a/b/state",
    "out/a/b",
    "out/ab/state",
    "out/é *\n/state",
    "f" * 40,
    "outer/state",
)
PATHS = ("", "out", "out/a", "out/é *\n", "out/never", "outer", *FILES[:3])


@pytest.fixture(autouse=True)
def small_sizes(monkeypatch):
    sizes = {"_MAX_UNINDEXED": 4, "_MIN_UNINDEXED": 1, "_COMMITS_AT_ONCE": 5, "_RECORDS_AT_ONCE": 7}
    for name, size in sizes.items():
        monkeypatch.setattr(history_index, name, size)


def grow(bare, rng, count):
    for _ in range(count):
        files = {path: rng.choice(["1", "2", None]) for path in rng.sample(FILES, rng.randrange(4))}
        if gitrepo.head(bare) and rng.random() < 0.3:
            gitrepo.point(bare, "gate", gitrepo.head(bare))
            gitrepo.commit_files(bare, "gate", files)
            gitrepo.merge(bare, "main", "gate")
        else:
            gitrepo.commit_files(bare, "main", files)


def assert_answers_like_git(repository, bare, back=0):
    def run(*arguments):
        return gitrepo.git(bare, *arguments).encode()

    repository.fetch(repository.refs(MAIN))
    head = gitrepo.git(bare, "rev-parse", f"main~{back}")
    for path in PATHS:
        changed = first_parent.commits_changing(run, head, path, 99)
        for limit in (2, 99):
            assert repository.changed_on_first_parent(head, path, limit) == changed[:limit]
        deleted = first_parent.deleted_files(run, head, path, "state")
        assert repository.removed_on_first_parent(head, path, "state") == deleted


@pytest.mark.parametrize("root", ["", "out"])
def test_answers_are_the_same_as_a_branch_grows_and_is_rewritten(local, bare, tmp_path, root):
    rng = random.Random(root)
    local.index_history(MAIN, root)
    for count, back in ((15, 0), (2, 0), (10, 1), (3, 5)):
        grow(bare, rng, count)
        assert_answers_like_git(local, bare, back)
    # The indexed commits become the second parent of a merge.
    gitrepo.point(bare, "old", gitrepo.head(bare))
    gitrepo.point(bare, "main", "main~9")
    gitrepo.merge(bare, "main", "old")
    assert_answers_like_git(local, bare)
    assert (tmp_path / "clone.history").exists()


@pytest.mark.parametrize(
    "damage",
    [
        "DELETE FROM kept WHERE key LIKE '%out/a%' OR key LIKE 'deleted%'",
        "UPDATE kept SET value = substr(value, 21) WHERE key LIKE 'changed%'",
        "DELETE FROM kept WHERE key NOT LIKE 'tip%'",
        "ALTER TABLE kept DROP COLUMN value",
    ],
)
def test_a_damaged_index_changes_no_answer(local, bare, tmp_path, damage):
    rng = random.Random(0)
    local.index_history(MAIN, "out")
    grow(bare, rng, 20)
    local.fetch(local.refs(MAIN))
    with closing(sqlite3.connect(tmp_path / "clone.history")) as database, database:
        assert database.execute(damage).rowcount
    assert_answers_like_git(local, bare)
    grow(bare, rng, 6)
    assert_answers_like_git(local, bare)


def test_an_interrupted_update_changes_no_answer(local, bare):
    rng = random.Random(0)
    local.index_history(MAIN, "out")
    grow(bare, rng, 6)
    local.fetch(local.refs(MAIN))
    grow(bare, rng, 12)
    stop = history_index.stop_process

    def fail(process):
        stop(process)
        raise OSError

    with patch.object(history_index, "stop_process", fail):
        assert_answers_like_git(local, bare)
    grow(bare, rng, 1)
    assert_answers_like_git(local, bare)


def test_a_pass_does_not_search_the_old_commits_of_the_output(tmp_path):
    world = World(tmp_path)
    world.commit({"specs/chat.yaml": serving()})
    world.settle()
    grow(world.output, random.Random(0), 10)
    world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:9"), "specs/new.yaml": serving("new")})
    with patch.object(GitCommand, "start", autospec=True, side_effect=GitCommand.start) as start:
        world.poll()
    searches = [call.args for call in start.call_args_list if ")rollouts" in call.args[-1]]
    assert world.gates()
    assert {search[1] for search in searches} == {"log", "rev-list"}
    assert all("--no-walk=unsorted" in search for search in searches)


@pytest.mark.parametrize("is_being_written", [False, True])
def test_an_abort_beside_a_pass_borrows_the_index(tmp_path, is_being_written):
    world = World(tmp_path)
    world.commit({"specs/chat.yaml": serving()})
    world.settle()
    grow(world.output, random.Random(0), 10)
    world.settle()
    (index,) = world.cache.rglob("*.history")
    with closing(sqlite3.connect(index)) as original:
        if is_being_written:
            original.execute("BEGIN EXCLUSIVE")
        with borrow_cache(world.settings, world.pipeline) as borrowed:
            copies = []
            for file in Path(borrowed.cache).rglob(index.name):
                with closing(sqlite3.connect(file)) as copy:
                    copies.append(list(copy.iterdump()))
        assert copies == ([] if is_being_written else [list(original.iterdump())])


def test_small_packs_are_joined_without_rewriting_a_large_one(local, bare, tmp_path, monkeypatch):
    monkeypatch.setattr("gitops_rollout.infra.git.clone._MANY_PACKS", 3)
    gitrepo.commit_files(bare, "main", {str(n): random.Random(n).randbytes(999) for n in range(99)})
    local.fetch(local.refs(MAIN))
    (large,) = tmp_path.glob("clone/objects/pack/*.pack")
    for number in range(3):
        head = gitrepo.commit_files(bare, "main", {"new": str(number)})
        local.fetch({MAIN: head})
    assert large.exists()
    assert len(list(large.parent.glob("*.pack"))) == 2
    assert local.read(head, "new") == b"2"
