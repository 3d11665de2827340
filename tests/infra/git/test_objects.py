"""Parsing and reading Git objects, including malformed ones that current tools would not write."""

import os
import signal
from contextlib import closing
from pathlib import Path

from gitops_rollout.infra.git.local_trees import CommitTree
from gitops_rollout.infra.git.objects import parse_commit, parse_tree
from gitops_rollout.infra.git.repository import GitRepository
from gitops_rollout.infra.ports import CommitInfo, Entry, RefUpdate
from tests import gitrepo

OID = "0" * 40
MAIN = "refs/heads/main"


def test_commit_is_parsed_with_parents_author_and_time() -> None:
    text = (
        b"tree t\nparent p\nparent q\nauthor A B <a@b> 12 +0200\ncommitter C <> 34 -0100\n\nSubject\n\nBody\n"
    )
    assert parse_commit(OID, text) == CommitInfo(
        OID, ("p", "q"), "t", "A B <a@b>", "C <>", 34, "Subject\n\nBody\n"
    )


def test_signature_header_is_not_parsed_as_message_or_parent() -> None:
    who = b"tree t\nauthor A <a> 1 +0000\ncommitter A <a> 1 +0000\n"
    info = parse_commit(OID, who + b"gpgsig -----BEGIN\n \n parent x\n -----END\n\nHello")
    assert (info.parents, info.message) == ((), "Hello")


def test_malformed_commit_is_parsed_leniently() -> None:
    info = parse_commit(OID, b"tree t\nauthor \xe4 <a> soon\ncommitter nobody\n\n\xff")
    assert (info.committed, info.message) == (0, "\ufffd")


def test_a_tree_keeps_names_that_are_not_utf_8() -> None:
    assert parse_tree(b"40000 d\0" + b"\1" * 20 + b"120000 \xff\0" + b"\2" * 20) == {
        "d": ("040000", "01" * 20),
        "\udcff": ("120000", "02" * 20),
    }


def test_symlinks_and_submodules_are_listed_with_their_modes(local: GitRepository, bare: Path) -> None:
    blob = gitrepo.git(bare, "hash-object", "-w", "--stdin", stdin=b"target")
    module = "1" * 40
    listing = f"120000 blob {blob}\tlink\n160000 commit {module}\tmodule\n100755 blob {blob}\trun\n"
    tree = gitrepo.git(bare, "mktree", "--missing", stdin=listing.encode())
    head = gitrepo.git(bare, "commit-tree", tree, "-m", "odd")
    gitrepo.point(bare, "main", head)
    local.fetch({MAIN: head})
    assert [(e.path, e.mode, e.size) for e in local.walk(head)] == [
        ("link", "120000", 6), ("module", "160000", None), ("run", "100755", 6),
    ]  # fmt: skip
    assert local.folder(head)[1] == Entry("module", "160000", module)
    assert local.read(head, "module") is None
    with closing(CommitTree(bare, head)) as tree_at_hand:
        assert tree_at_hand.read(head, "module") is None


def test_a_reading_process_that_was_killed_is_started_again(local: GitRepository, bare: Path) -> None:
    head = gitrepo.commit_files(bare, "main", {"a": "1\n"})
    local.fetch({MAIN: head})
    bare.rename(bare.with_name("gone.git"))  # rules out a new fetch, so the read must use the clone
    for child in children_running("cat-file"):
        os.kill(child, signal.SIGKILL)
    assert local.read(head, "a") == b"1\n"


def children_running(command: str) -> list[int]:
    """Return the IDs of this thread's children that run `command`. Other threads may end at any time."""
    children = [int(child) for child in Path("/proc/thread-self/children").read_text().split()]
    matching = [child for child in children if command in Path(f"/proc/{child}/cmdline").read_text()]
    assert matching
    return matching


def test_missing_paths_read_as_none_or_empty(local: GitRepository, bare: Path) -> None:
    head = gitrepo.commit_files(bare, "main", {"a/b": "1\n"})
    local.fetch({MAIN: head})
    assert local.tree(head, "x") is None
    assert local.tree(head, "a/b/c") is None
    assert local.tree(head, "../a") is None
    assert local.read(head, "a") is None
    assert local.folder(head, "a/b") == ()
    assert list(local.walk(head, "a/b")) == []
    assert local.tree(head) == local.info(head).tree


def test_reading_ahead_does_not_mix_up_objects(local, bare):
    files = {f"{number:03}": f"{number}\n" * 1000 for number in range(100)}
    head = gitrepo.commit_files(bare, "main", files)
    local.fetch({"refs/heads/main": head})
    entries = local.folder(head)
    for reads in (entries, entries[3:9:2], entries[::-1]):
        for is_interrupted in (False, True):
            local.read_ahead(["1" * 40, *(entry.oid for entry in entries)])
            if is_interrupted:
                local.push([RefUpdate("refs/heads/copy", None, head)])  # ends the reading process
            assert all(local.blob(entry.oid).decode() == files[entry.path] for entry in reads)
