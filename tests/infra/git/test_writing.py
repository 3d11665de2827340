"""Writing commits: their content, deterministic IDs, path validation and fast-forward checks."""

from pathlib import Path

import pytest
from hypothesis import HealthCheck, given
from hypothesis import strategies as st

from gitops_rollout.api.errors import PushRejected, Refused
from gitops_rollout.infra.git.fast_import import checked_path
from gitops_rollout.infra.git.repository import GitRepository
from gitops_rollout.infra.ports import NewCommit, RefUpdate
from tests import gitrepo
from tests.drawn import drawn

MAIN = "refs/heads/main"
names = st.text("aZ0.-_ \"'ü\\ø漢%*$:~\t", min_size=1, max_size=5)
paths = st.lists(names, min_size=1, max_size=3).map("/".join)
world = drawn(40, suppress_health_check=[HealthCheck.function_scoped_fixture])


def without_invalid_paths[T](files: dict[str, T]) -> dict[str, T]:
    """Drop invalid paths, and paths that lie below another file."""
    good = {path: content for path, content in files.items() if is_valid_path(path)}
    return {path: good[path] for path in good if not any(path.startswith(f"{other}/") for other in good)}


def is_valid_path(path: str) -> bool:
    try:
        return checked_path(path) == path
    except ValueError:
        return False


trees = st.dictionaries(paths, st.binary(max_size=20), max_size=6).map(without_invalid_paths)
contents = st.none() | st.binary(max_size=20)
changes = st.dictionaries(paths, st.tuples(contents, contents), max_size=8).map(without_invalid_paths)


@given(changes=changes)
@world
def test_commit_contains_the_parent_files_with_the_changes_applied(
    local: GitRepository, changes: dict[str, tuple[bytes | None, bytes | None]]
) -> None:
    before = {path: old for path, (old, _) in changes.items() if old is not None}
    after = {path: new for path, (old, new) in changes.items() if old != new}
    first = local.write(NewCommit((), before, "before", 1))
    second = local.write(NewCommit((first,), after, "after", 2))
    expected = {path: content for path, content in (before | after).items() if content is not None}
    assert {entry.path: local.blob(entry.oid) for entry in local.walk(second)} == expected
    assert [entry.path for entry in local.walk(second)] == sorted(expected, key=str.encode)


@given(files=trees, message=st.text("ab\n ü", max_size=9), date=st.integers(0, 2**32))
@world
def test_equal_commits_have_equal_ids_in_any_order(
    local: GitRepository, files: dict[str, bytes], message: str, date: int
) -> None:
    turned = dict(reversed(files.items()))
    commit = local.write(NewCommit((), files, message, date))
    assert commit == local.write(NewCommit((), turned, message, date))
    info = local.info(commit)
    assert (info.message, info.committed, info.author) == (message, date, "rollout bot <bot@example.test>")
    assert info.author == info.committer


def test_the_tree_is_the_one_that_git_itself_would_make(local: GitRepository, bare: Path) -> None:
    files: dict[str, str | bytes | None] = {"a-b": "1", "a/b": "2", "a.b": "3", "ä/ö": "4", 'a b/"c"\'': "5"}
    theirs = gitrepo.commit_files(bare, "main", files)
    ours = local.write(NewCommit((), {path: str(text).encode() for path, text in files.items()}, "x", 1))
    assert local.info(ours).tree == gitrepo.git(bare, "rev-parse", f"{theirs}^{{tree}}")


def test_a_merge_has_two_parents_and_the_tree_of_the_first(local: GitRepository) -> None:
    first = local.write(NewCommit((), {"a": b"1"}, "a", 1))
    other = local.write(NewCommit((), {"b": b"1"}, "b", 1))
    merge = local.write(NewCommit((first, other), {"c": b"1"}, "c", 1))
    assert local.info(merge).parents == (first, other)
    assert [entry.path for entry in local.walk(merge)] == ["a", "c"]


def test_commit_without_changes_is_still_written(local: GitRepository) -> None:
    first = local.write(NewCommit((), {"a": b"1"}, "a", 1))
    second = local.write(NewCommit((first,), {}, "b", 2))
    assert local.tree(second) == local.tree(first)


def test_a_file_that_was_stored_before_makes_the_same_commit(local: GitRepository) -> None:
    at_once = local.write(NewCommit((), {"a": b"1", "b/c": b""}, "x", 1))
    stored = {path: local.store(content) for path, content in {"a": b"1", "b/c": b""}.items()}
    assert local.write(NewCommit((), stored, "x", 1)) == at_once


def test_batched_commits_equal_commits_written_one_by_one(local: GitRepository) -> None:
    base = local.write(NewCommit((), {"a": b"1"}, "base", 1))
    gates = [NewCommit((base,), {"b": str(number).encode()}, f"{number}", 2) for number in range(3)]
    at_once = local.write_each(gates)
    assert at_once == tuple(map(local.write, gates))
    assert [local.read(commit, "b") for commit in at_once] == [b"0", b"1", b"2"]
    assert local.write_each([]) == ()


def test_deleted_file_can_be_replaced_by_a_folder(local: GitRepository) -> None:
    first = local.write(NewCommit((), {"a": b"1"}, "a", 1))
    second = local.write(NewCommit((first,), {"a/b": b"2", "a": None}, "b", 2))
    assert [entry.path for entry in local.walk(second)] == ["a/b"]


@pytest.mark.parametrize("changes", [{"a": b"2"}, {"a": None}, {"f/x": b"2"}, {"f/x/y": b"2"}])
def test_change_that_confuses_a_file_with_a_folder_is_refused(
    local: GitRepository, changes: dict[str, bytes | None]
) -> None:
    first = local.write(NewCommit((), {"a/b": b"1", "f": b"1"}, "a", 1))
    with pytest.raises(Refused):
        local.write(NewCommit((first,), changes, "b", 2))


INVALID_PATHS = [
    "", "/a", "a/", "a//b", ".", "..", "a/../b", "a/./b", "a\\b", "a\nb", "a\0b", "a\x7fb", "\udcff",
    ".git/hooks/x", "a/.GIT/x", ".git ", ".git.", "git~1", ".g\u200bit/x", ".git::$INDEX",
]  # fmt: skip


@pytest.mark.parametrize("path", INVALID_PATHS)
def test_a_path_that_some_git_would_refuse_is_refused(local: GitRepository, path: str) -> None:
    with pytest.raises(ValueError, match="not a path"):
        local.write(NewCommit((), {path: b""}, "x", 1))


def test_non_fast_forward_push_is_rejected_by_default(local: GitRepository, bare: Path) -> None:
    head = gitrepo.commit_files(bare, "main", {"a": "1\n"})
    local.fetch({MAIN: head})
    rewritten = local.write(NewCommit((), {"a": b"2\n"}, "x", 1))
    with pytest.raises(PushRejected, match="lose"):
        local.push([RefUpdate(MAIN, head, rewritten)])
    assert gitrepo.head(bare) == head


def test_gate_is_force_pushed_only_from_the_expected_commit(local: GitRepository, bare: Path) -> None:
    gate = gitrepo.commit_files(bare, "gate", {"a": "1\n"})
    local.fetch({"refs/heads/gate": gate})
    rebuilt = local.write(NewCommit((), {"a": b"2\n"}, "x", 1))
    local.push([RefUpdate("refs/heads/gate", gate, rebuilt, fast_forward=False)])
    assert gitrepo.head(bare, "gate") == rebuilt
    other = local.write(NewCommit((), {"a": b"3\n"}, "x", 1))
    with pytest.raises(PushRejected):
        local.push([RefUpdate("refs/heads/gate", gate, other, fast_forward=False)])
    assert gitrepo.head(bare, "gate") == rebuilt
