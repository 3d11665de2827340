"""The clone directory: locking, garbage collection, and unusual or unsupported remotes."""

import os
import threading
from dataclasses import replace
from pathlib import Path

import pytest

from gitops_rollout.api.errors import BadSettings, CloneDamaged, RepositoryUnfit, Transient
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.git.repository import GitRepository, open_repository
from gitops_rollout.infra.ports import NewCommit, RefUpdate
from tests import gitrepo
from tests.infra.git.conftest import BOT, OpenRepository

pytestmark = pytest.mark.slow

MAIN = "refs/heads/main"


def test_clone_is_locked_while_it_is_open(opened: OpenRepository, bare: Path) -> None:
    hasty = Remote(str(bare), timeout_seconds=0.2)
    first = opened(hasty)
    with pytest.raises(Transient, match="in use"):
        opened(hasty)
    first.close()
    assert opened(Remote(str(bare))).refs() == {}


def test_open_waits_until_the_clone_is_unlocked(opened: OpenRepository, bare: Path) -> None:
    first = opened(Remote(str(bare)))
    closing = threading.Timer(0.2, first.close)
    closing.start()
    assert opened(replace(Remote(str(bare)), timeout_seconds=20)).refs() == {}
    closing.join()


def test_a_folder_with_other_files_is_not_thrown_away(
    opened: OpenRepository, bare: Path, tmp_path: Path
) -> None:
    (tmp_path / "clone").mkdir()
    (tmp_path / "clone" / "thesis.txt").write_text("years of work")
    with pytest.raises(BadSettings, match="other files"):
        opened(Remote(str(bare)))
    assert (tmp_path / "clone" / "thesis.txt").read_text() == "years of work"


def test_unwritable_folder_raises_clone_damaged(bare: Path) -> None:
    with pytest.raises(CloneDamaged):
        open_repository(Remote(str(bare)), Path("/proc/clone"), BOT)


def test_many_passes_leave_few_packs_and_no_stale_refs(
    opened: OpenRepository, bare: Path, tmp_path: Path
) -> None:
    closed = gitrepo.commit_files(bare, "closed", {"a": "1\n"})
    before = opened(Remote(str(bare)))
    before.fetch({"refs/heads/closed": closed})
    before.close()
    local = opened(Remote(str(bare)))
    head, first = None, None
    for number in range(60):
        changes = {f"file-{number}": b"%d" % number}
        commit = local.write(NewCommit((head,) if head else (), changes, "x", number))
        local.push([RefUpdate(MAIN, head, commit)])
        local.fetch({MAIN: commit})
        head, first = commit, first or commit
    assert len(list((tmp_path / "clone" / "objects" / "pack").glob("*.pack"))) < 20
    assert closed not in gitrepo.git(tmp_path / "clone", "for-each-ref")
    assert head is not None
    assert first is not None
    assert len(list(local.walk(head))) == 60
    assert local.is_ancestor(first, head)


def test_ref_can_be_fetched_below_the_name_of_a_deleted_ref(local: GitRepository, bare: Path) -> None:
    gitrepo.commit_files(bare, "gate", {"a": "1\n"})
    local.fetch(local.refs())
    gitrepo.point(bare, "gate", None)
    below = gitrepo.commit_files(bare, "gate/below", {"a": "2\n"})
    local.fetch(local.refs())
    assert local.read(below, "a") == b"2\n"


def test_annotated_tag_resolves_to_its_commit(local: GitRepository, bare: Path) -> None:
    head = gitrepo.commit_files(bare, "main", {"a": "1\n"})
    gitrepo.git(bare, "tag", "-a", "-m", "release", "v1", head)
    assert local.refs("refs/tags/*") == {"refs/tags/v1": head}
    local.fetch(local.refs("refs/tags/*"))
    assert local.read(head, "a") == b"1\n"


def test_sha256_repository_is_refused(opened: OpenRepository, tmp_path: Path) -> None:
    (tmp_path / "long").mkdir()
    gitrepo.git(tmp_path / "long", "init", "--quiet", "--bare", "--object-format=sha256")
    gitrepo.commit_files(tmp_path / "long", "main", {"a": "1\n"})
    with pytest.raises(BadSettings, match="SHA-256"):
        opened(Remote(str(tmp_path / "long"))).refs()


def test_empty_sha256_repository_is_refused_on_push(opened: OpenRepository, tmp_path: Path) -> None:
    (tmp_path / "long").mkdir()
    gitrepo.git(tmp_path / "long", "init", "--quiet", "--bare", "--object-format=sha256")
    local = opened(Remote(str(tmp_path / "long")))
    with pytest.raises(BadSettings, match="SHA-256"):
        local.push([RefUpdate(MAIN, None, local.write(NewCommit((), {"a": b"1\n"}, "x", 1)))])


def test_shallow_repository_error_suggests_unshallow(
    opened: OpenRepository, bare: Path, tmp_path: Path
) -> None:
    gitrepo.commit_files(bare, "main", {"a": "1\n"})
    gitrepo.commit_files(bare, "main", {"a": "2\n"})
    where = tmp_path / "shallow"
    gitrepo.git(
        tmp_path, "clone", "--quiet", "--bare", "--depth=1", "--branch=main", f"file://{bare}", str(where)
    )
    local = opened(Remote(str(where)))
    with pytest.raises(RepositoryUnfit, match="--unshallow"):
        local.fetch(local.refs())


@pytest.mark.skipif(os.getuid() != 0, reason="only root gives folders away")
def test_repository_owned_by_another_user_error_suggests_chown(opened: OpenRepository, bare: Path) -> None:
    os.chown(bare, 12345, -1)
    with pytest.raises(RepositoryUnfit, match=r"another user owns.*chown"):
        opened(Remote(str(bare))).refs()


def test_a_server_without_atomic_pushes_gets_one_push_per_ref(local: GitRepository, bare: Path) -> None:
    gitrepo.git(bare, "config", "receive.advertiseAtomic", "false")
    commit = local.write(NewCommit((), {"a": b"1\n"}, "x", 1))
    local.push([RefUpdate(MAIN, None, commit), RefUpdate("refs/heads/gate", None, commit)])
    assert gitrepo.branches(bare) == {"main": commit, "gate": commit}
