"""The clone is disposable: after any damage, it recovers in the next call or the next pass."""

import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from gitops_rollout.api.errors import CloneDamaged
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.git.repository import GitRepository
from gitops_rollout.infra.ports import NewCommit, RefUpdate
from tests import gitrepo
from tests.forge.support.testbed import eventually
from tests.infra.git.conftest import OpenRepository

pytestmark = pytest.mark.slow

MAIN = "refs/heads/main"
FILES: dict[str, str | bytes | None] = {
    f"{folder}/{n}.yaml": f"{folder}{n}\n" * 9 for folder in "ab" for n in range(9)
}


def packs_gone(clone: Path) -> None:
    for path in (clone / "objects" / "pack").iterdir():
        path.unlink()


def packs_truncated(clone: Path) -> None:
    for path in (clone / "objects" / "pack").glob("*.pack"):
        _overwrite(path, path.read_bytes()[: path.stat().st_size // 2])


def packs_of_garbage(clone: Path) -> None:
    for path in (clone / "objects" / "pack").glob("*.pack"):
        _overwrite(path, path.read_bytes()[:12] + b"\xaa" * (path.stat().st_size - 12))


def indexes_of_garbage(clone: Path) -> None:
    for path in (clone / "objects" / "pack").glob("*.idx"):
        _overwrite(path, b"\0" * 64)


def loose_objects_emptied(clone: Path) -> None:
    _unpack(clone)
    for path in (clone / "objects").glob("??/*"):
        _overwrite(path, b"")


def half_the_objects_gone(clone: Path) -> None:
    _unpack(clone)
    for path in sorted((clone / "objects").glob("??/*"))[::2]:
        path.unlink()


def objects_gone(clone: Path) -> None:
    shutil.rmtree(clone / "objects")


def head_gone(clone: Path) -> None:
    (clone / "HEAD").unlink()


def head_of_garbage(clone: Path) -> None:
    (clone / "HEAD").write_bytes(b"\0\xff")


def settings_of_garbage(clone: Path) -> None:
    (clone / "config").write_text("[[[")


def settings_of_somebody_else(clone: Path) -> None:
    (clone / "config").write_text('[core]\n\tbare = true\n[url "/nowhere/"]\n\tinsteadOf = /\n')


def refs_of_garbage(clone: Path) -> None:
    for path in (clone / "refs" / "remote").iterdir():
        path.write_bytes(b"garbage\n")


def packed_refs_of_garbage(clone: Path) -> None:
    (clone / "packed-refs").write_text("garbage\n")


def refs_are_a_file(clone: Path) -> None:
    shutil.rmtree(clone / "refs")
    (clone / "refs").write_text("")


def stale_locks(clone: Path) -> None:
    for path in [*(clone / "refs" / "remote").iterdir(), clone / "packed-refs", clone / "config"]:
        path.with_name(path.name + ".lock").touch()


def borrowed_objects(clone: Path) -> None:
    (clone / "objects" / "info" / "alternates").write_text("/nowhere\n")


def a_file_in_its_place(clone: Path) -> None:
    shutil.rmtree(clone)
    clone.write_text("not a folder")


def gone(clone: Path) -> None:
    shutil.rmtree(clone)


DAMAGE: list[Callable[[Path], None]] = [
    packs_gone, packs_truncated, packs_of_garbage, indexes_of_garbage, loose_objects_emptied,
    half_the_objects_gone, objects_gone, head_gone, head_of_garbage, settings_of_garbage,
    settings_of_somebody_else, refs_of_garbage, packed_refs_of_garbage, refs_are_a_file, stale_locks,
    borrowed_objects, a_file_in_its_place, gone,
]  # fmt: skip
every_damage = pytest.mark.parametrize("damage", DAMAGE, ids=lambda damage: damage.__name__)


def _overwrite(path: Path, content: bytes) -> None:
    path.unlink()  # replace the file, as a crash would: existing memory maps keep the old content
    path.write_bytes(content)


def _unpack(clone: Path) -> None:
    for pack in (clone / "objects" / "pack").glob("*.pack"):
        content = pack.read_bytes()
        for path in pack.parent.glob(pack.stem + ".*"):
            path.unlink()
        subprocess.run(["git", "--git-dir", str(clone), "unpack-objects", "-q"], input=content, check=True)


def imitate_pass(repository: GitRepository, number: int) -> str:
    """Imitate a pass: read every file, commit a new one, and push."""
    refs = repository.refs(MAIN)
    repository.fetch(refs)
    read = {entry.path: repository.blob(entry.oid) for entry in repository.walk(refs[MAIN])}
    assert {path: read[path] for path in FILES} == {path: str(text).encode() for path, text in FILES.items()}
    commit = repository.write(NewCommit((refs[MAIN],), {f"new/{number}": b"x"}, f"{number}", number))
    repository.push([RefUpdate(MAIN, refs[MAIN], commit)])
    return commit


@every_damage
def test_a_clone_that_was_damaged_between_two_runs_heals(
    opened: OpenRepository, bare: Path, tmp_path: Path, damage: Callable[[Path], None]
) -> None:
    gitrepo.commit_files(bare, "main", FILES)
    first = opened(Remote(str(bare)))
    imitate_pass(first, 1)
    first.close()
    damage(tmp_path / "clone")
    assert imitate_pass(opened(Remote(str(bare))), 2) == gitrepo.head(bare)
    assert len(gitrepo.paths(bare)) == len(FILES) + 2


@every_damage
def test_a_clone_that_is_damaged_while_open_heals_within_one_more_pass(
    opened: OpenRepository, bare: Path, tmp_path: Path, damage: Callable[[Path], None]
) -> None:
    gitrepo.commit_files(bare, "main", FILES)
    repository = opened(Remote(str(bare)))
    imitate_pass(repository, 1)
    damage(tmp_path / "clone")
    try:
        last = imitate_pass(repository, 2)
    except CloneDamaged:
        last = imitate_pass(repository, 3)
    assert last == gitrepo.head(bare)
    assert len(gitrepo.paths(bare)) == len(FILES) + 2


@every_damage
def test_fetched_commit_is_still_readable_after_damage(
    opened: OpenRepository, bare: Path, tmp_path: Path, damage: Callable[[Path], None]
) -> None:
    head = gitrepo.commit_files(bare, "main", FILES)
    repository = opened(Remote(str(bare)))
    repository.fetch({MAIN: head})
    damage(tmp_path / "clone")
    assert repository.read(head, "a/3.yaml") == b"a3\n" * 9
    assert len(list(repository.walk(head))) == len(FILES)
    assert repository.changed_on_first_parent(head, "b", 5) == (head,)


def test_pushing_a_lost_commit_raises_clone_damaged(
    opened: OpenRepository, bare: Path, tmp_path: Path
) -> None:
    head = gitrepo.commit_files(bare, "main", FILES)
    repository = opened(Remote(str(bare)))
    repository.fetch({MAIN: head})
    commit = repository.write(NewCommit((head,), {"a/3.yaml": b"new\n"}, "x", 1))
    shutil.rmtree(tmp_path / "clone")
    with pytest.raises(CloneDamaged, match="lost"):
        repository.push([RefUpdate(MAIN, head, commit)])
    assert gitrepo.head(bare) == head


def test_lost_blobs_fail_the_commit_and_can_be_stored_again(
    opened: OpenRepository, bare: Path, tmp_path: Path
) -> None:
    repository = opened(Remote(str(bare)))
    stored = repository.store(b"new\n")
    # Until git has opened its pack file, it would create the folder again and lose nothing.
    eventually(lambda: any((tmp_path / "clone/objects/pack").iterdir()))
    shutil.rmtree(tmp_path / "clone")
    with pytest.raises(CloneDamaged):
        repository.write(NewCommit((), {"a": stored}, "x", 1))
    commit = repository.write(NewCommit((), {"a": repository.store(b"new\n")}, "x", 1))
    assert repository.read(commit, "a") == b"new\n"


def test_uncommitted_blobs_are_removed_when_the_clone_is_reopened(
    opened: OpenRepository, bare: Path, tmp_path: Path
) -> None:
    first = opened(Remote(str(bare)))
    first.store(b"1")
    first.close()
    opened(Remote(str(bare)))
    assert not list((tmp_path / "clone/objects/pack").iterdir())


def test_reading_an_unfetched_commit_raises_clone_damaged(opened: OpenRepository, bare: Path) -> None:
    head = gitrepo.commit_files(bare, "main", FILES)
    with pytest.raises(CloneDamaged):
        opened(Remote(str(bare))).read(head, "a/3.yaml")
