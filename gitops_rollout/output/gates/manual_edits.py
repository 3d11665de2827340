"""Detect manual edits of gates, on their branches and in their merges.

A gate branch starts as one commit by the service. More commits appear when a user edits it, but also when a
forge's "Update branch" merges the output branch into it or rebases it. After an update the pull request shows
the same diff as before, so the service may still merge, rebuild or delete the branch. After an edit it must
leave the branch alone.

Where the original commit is not available for comparison, the files are checked against the digest that the
rollout file stores in its `fence` field.
"""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.infra.ports import CommitInfo, Entry, Repository
from gitops_rollout.output.gates.metadata import GateBranch, parse_gate_metadata
from gitops_rollout.output.gates.text.message_layout import base_of
from gitops_rollout.output.workload_folder import FolderAtCommit, WorkloadLocation
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.rollout_file import folder_digest
from gitops_rollout.workloads.registry import kind_named


def merged_with_edit(location: WorkloadLocation, head: str, approval: Approval) -> bool:
    """Check whether `head` holds the merge of this approval, with files that do not match the
    gate's digest.
    """
    version = location.version(head)
    file = version.file
    # `seq` numbers a workload's commits. A gate advances it in the fence but not in the state, so equal
    # numbers mean that the last writer was the service, not a merged gate.
    if file is None or file.approved != approval or file.fence.seq == file.state.seq:
        return False
    return file.fence.digest != folder_digest(fenced_files(version))


def fenced_files(folder: FolderAtCommit) -> dict[str, bytes]:
    """Return the files that the digest in a gate's rollout file covers.

    They include the candidate's object in a Parallel rollout, which the gate adds before the state lists it.
    """
    listed = folder.listed_paths
    return {**folder.files, **{path: raw for path, raw in folder.all_files.items() if path in listed}}


_MAX_EDITS = 50
_MAX_UPDATES = 2000
"""High, because a gate that waits for days may be updated after every commit to the output branch."""

_FileChange = tuple[str, Entry | None, Entry | None]
"""A path, with its old and new tree entries."""


@dataclass(frozen=True, slots=True)
class GateHead:
    """The commits of a gate branch."""

    gate_commit: CommitInfo
    """The service's gate commit, which may have been rebased."""
    history: tuple[CommitInfo, ...]
    """The first-parent history from the branch's head down to and including `gate_commit`."""

    @property
    def base(self) -> str:
        """Return the parent of the gate commit, which is a commit of the output branch."""
        return self.gate_commit.parents[0]

    def is_unedited(self, repository: Repository, identity: str, output_head: str | None) -> bool:
        """Check that the branch's diff is exactly the one that the service wrote.

        `identity` is the service's Git identity. Without `output_head`, updates cannot be verified and count
        as edits.
        """
        rebased = not _is_original(self.gate_commit, identity)
        if len(self.history) == 1 and not rebased:
            return True
        # An update is a merge, so any other commit on top of the gate commit is an edit.
        if output_head is None or any(len(update.parents) != 2 for update in self.history[:-1]):
            return False
        tip = self.history[0]
        if not repository.is_ancestor(tip.parents[-1], output_head):
            return False  # it would merge commits of another branch
        # The branch must change the output commit that it last took in exactly as the gate changed its base.
        gate_changes = set(_changes(repository, self.base, self.gate_commit.commit))
        if gate_changes != set(_changes(repository, tip.parents[-1], tip.commit)):
            return False
        return not rebased or self._matches_fences(repository, [path for path, _, _ in gate_changes])

    def _matches_fences(self, repository: Repository, paths: list[str]) -> bool:
        """Verify a rebased gate commit, whose original is gone, against the digests in its rollout files.

        Every changed path must be covered by a digest that matches.
        """
        gate = parse_gate_metadata(self.gate_commit.message)
        if gate is None:
            return False
        # A draft changes no paths and has nothing to verify.
        for key, _ in gate.workload_attempts if paths else ():
            kind = kind_named(key.kind)
            if kind is None:
                return False
            location = WorkloadLocation(repository, gate.output.partition(":")[2], key, kind)
            version = location.version(self.gate_commit.commit)
            files = fenced_files(version)
            if version.file is None or version.file.fence.digest != folder_digest(files):
                return False
            covered = {f"{location.folder}/{path}" for path in files}
            paths = [path for path in paths if path not in covered]
        return not paths


def read_gate_head(repository: Repository, commit: str, identity: str) -> GateHead | None:
    """Find the service's gate commit below any updates and manual commits; None if there is none.

    `identity` is the service's Git identity.
    """
    history: list[CommitInfo] = []
    edits = 0
    while edits < _MAX_EDITS and len(history) < _MAX_UPDATES:
        info = repository.info(commit)
        history.append(info)
        if _is_original(info, identity) or _is_rebased(info, identity):
            return GateHead(info, tuple(history))
        if not info.parents:
            break
        # A merge may be an update, so it does not count towards the limit on edits.
        edits += len(info.parents) == 1
        commit = info.parents[0]
    return None


def gate_identity(gate: GateBranch) -> str:
    """Return an ID for the change that a gate approves.

    It survives "Update branch", but no rebuild or edit.
    """
    return gate.commit if gate.edited else hashlib.sha256(gate.message.strip().encode()).hexdigest()[:16]


def _is_original(info: CommitInfo, identity: str) -> bool:
    """Check that the service committed this, on the parent that the `Gate-Base` trailer names."""
    return info.committer == identity and info.parents == (base_of(info.message),)


def _is_rebased(info: CommitInfo, identity: str) -> bool:
    """Check that the service authored this, but its parent differs from the `Gate-Base` trailer."""
    return (
        info.author == identity
        and len(info.parents) == 1
        and base_of(info.message) not in ("", *info.parents)
    )


def _changes(repository: Repository, old: str, new: str, folder: str = "") -> Iterator[_FileChange]:
    """Yield each file that differs between two commits, descending only into folders that differ."""
    before, after = (
        {entry.path: entry for entry in repository.folder(commit, folder)} for commit in (old, new)
    )
    for path in before.keys() | after.keys():
        entries = before.get(path), after.get(path)
        if entries[0] == entries[1]:
            continue
        if any(entry is not None and entry.is_folder for entry in entries):
            yield from _changes(repository, old, new, path)
        old_file, new_file = (None if entry is None or entry.is_folder else entry for entry in entries)
        if old_file != new_file:
            yield path, old_file, new_file
