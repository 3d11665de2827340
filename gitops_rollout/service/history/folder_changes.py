"""List the changes to workloads' folders on the output branch, newest first.

Only the commits that a reader consumes are read, so the cost follows the period and not the branch's age.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import CommitInfo
from gitops_rollout.output.commit_message import SOURCE_TRAILER
from gitops_rollout.output.listing import Output, read_workload_kind
from gitops_rollout.output.render.workload import copy_path
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.model import RolloutFile
from gitops_rollout.planner.state.rollout_file import NAME, parse_rollout_file
from gitops_rollout.service.history.output_history import OutputHistory
from gitops_rollout.workloads.revisions.record import Revision, read_controller_revision, read_copy

_ALL_COMMITS = 2**31 - 1


@dataclass(frozen=True, slots=True)
class FolderChange:
    """One commit's change to one workload. A file is None if it is missing or damaged."""

    commit: CommitInfo
    key: WorkloadKey
    before: RolloutFile | None
    after: RolloutFile | None
    is_by_service: bool
    follows_person: bool
    """Whether it is the service's first commit after a person has merged a gate or edited the folder."""

    @property
    def is_merge(self) -> bool:
        """Return whether it merges a gate, even by a squash or a rebase."""
        if self.after is None or not _has_merged_gate(self.after):
            return False
        return self.before is None or self.before.fence != self.after.fence


def _has_merged_gate(file: RolloutFile | None) -> bool:
    """Only a gate sets the sequence number in the field `fence` ahead of the state's."""
    return file is not None and file.fence.seq > file.state.seq


class FolderChanges:
    """Reads the first-parent history. It parses each version of a rollout file once."""

    def __init__(self, history: OutputHistory) -> None:
        self._history, self._output = history, history.output
        self._latest: dict[tuple[str, str], tuple[str, RolloutFile]] = {}
        """By namespace and name, the blob that was read last. The next older change has it as `after`."""
        self._revisions: dict[str, Revision | None] = {}
        self._list_folders = lru_cache(8)(self._read_folders)

    def walk(self, namespace: str = "", name: str = "", since: float = 0) -> Iterator[FolderChange]:
        """Yield the changes of one workload, one namespace or all, back to the Unix time `since`."""
        path = self._path(namespace, name)
        for commit in self._output.changed_on_first_parent(self._history.head, path, _ALL_COMMITS):
            info = self._output.info(commit)
            # The service dates no commit before its parent. A person's commit can have any date.
            if info.committed < since and self._is_by_service(info):
                return
            for place in [(namespace, name)] if name else self._list_changed(info, namespace):
                if change := self._read_change(info, *place):
                    yield change

    def read_revision(self, change: FolderChange, revision: str) -> Revision | None:
        """Return the record of a revision as it was at a change, even if it has been pruned since."""
        key = change.key
        path = self._path(key.namespace, key.name, "capacity/revisions", f"{key.name}-{revision}.yaml")
        for commit in (change.commit.commit, *change.commit.parents[:1]):
            if blob := self._output.tree(commit, path):
                if blob not in self._revisions:
                    self._revisions[blob] = self._parse_revision(key, commit, path)
                return self._revisions[blob]
        return None

    def _parse_revision(self, key: WorkloadKey, commit: str, path: str) -> Revision | None:
        folder = self._path(key.namespace, key.name)
        revision = read_controller_revision(
            key,
            load_single_or_none(self._output.read(commit, path) or b""),
            lambda name: read_copy(
                key, load_single_or_none(self._output.read(commit, f"{folder}/{copy_path(name)}") or b"")
            ),
        )
        return revision if isinstance(revision, Revision) else None

    def _list_changed(self, info: CommitInfo, only_namespace: str) -> Iterator[tuple[str, str]]:
        for namespace in [only_namespace] if only_namespace else self._compare(info, self._path()):
            yield from ((namespace, name) for name in self._compare(info, self._path(namespace)))

    def _compare(self, info: CommitInfo, path: str) -> list[str]:
        """Return the names of the subfolders that a commit changes."""
        after = self._list_folders(info.commit, path)
        before = self._list_folders(info.parents[0], path) if info.parents else {}
        return sorted({name for name, _ in after.items() ^ before.items()})

    def _read_folders(self, commit: str, path: str) -> Mapping[str, str]:
        named = ((entry.path.rpartition("/")[2], entry) for entry in self._output.folder(commit, path))
        return {name: entry.oid for name, entry in named if entry.is_folder and not name.startswith("_")}

    def _read_change(self, info: CommitInfo, namespace: str, name: str) -> FolderChange | None:
        """Return None for a folder without a rollout file, which is no workload."""
        commits = (info.commit, *info.parents[:1])
        if not any(self._output.tree(commit, self._path(namespace, name, NAME)) for commit in commits):
            return None
        after = self._read_file(info.commit, namespace, name)
        before = self._read_file(info.parents[0], namespace, name) if info.parents else None
        known = after or before
        key = known.key if known else WorkloadKey(namespace, "", name)
        is_by_service = self._is_by_service(info)
        follows_person = is_by_service and (
            _has_merged_gate(before) or self._was_edited_before(info, self._path(namespace, name))
        )
        return FolderChange(info, key, before, after, is_by_service, follows_person)

    def _read_file(self, commit: str, namespace: str, name: str) -> RolloutFile | None:
        path = self._path(namespace, name, NAME)
        blob = self._output.tree(commit, path)
        if blob is None:
            return None
        latest_blob, latest = self._latest.get((namespace, name), ("", None))
        if blob == latest_blob:
            return latest
        files = {NAME: self._output.read(commit, path) or b""}
        # Reading the kind parses the file a second time, and a name rarely passes to another kind.
        file = _parse(latest.key, files) if latest else None
        if file is None:
            kind = read_workload_kind(Output(self._output, commit, self._history.root), namespace, name)
            file = _parse(WorkloadKey(namespace, kind or "", name), files)
        if file is not None:
            self._latest[namespace, name] = blob, file
        return file

    def _was_edited_before(self, info: CommitInfo, folder: str) -> bool:
        """Return whether a folder has changed between the service's previous commit and this one."""
        if not info.parents:
            return False
        previous = self._output.info(info.parents[0])
        while previous.parents and not self._is_by_service(previous):
            previous = self._output.info(previous.parents[0])
        return self._output.tree(previous.commit, folder) != self._output.tree(info.parents[0], folder)

    def _is_by_service(self, info: CommitInfo) -> bool:
        return info.author == self._history.committer and f"\n{SOURCE_TRAILER}" in info.message

    def _path(self, *parts: str) -> str:
        return "/".join(filter(None, (self._history.root, *parts)))


def _parse(key: WorkloadKey, files: Mapping[str, bytes]) -> RolloutFile | None:
    try:
        return parse_rollout_file(key, files)
    except BadRolloutFile:
        return None
