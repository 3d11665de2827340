"""Read a workload's published state from the output branch, recovering from manual changes.

Normally the state is the rollout file at the head of the branch. But users can edit or delete that file,
restore an older folder, or force-push the branch. Every commit that the service makes for a workload
increments a sequence number in the rollout file, and a checksum (the seal) covers the state. So this module
can walk the folder's first-parent history and continue from the valid version with the highest number.

Argo CD or Flux may have applied any version committed in between. Those versions are therefore passed to the
planner too, and their sequence numbers are never used again.

Terms:
- A "version" is the workload's folder at one commit. Lists of versions are newest first. A "revision" is a
  recorded spec, stored in the folder as a ControllerRevision.
- A gate is a branch whose merge approves a rollout step. The merge writes `approved` into the rollout file
  and leaves `state` unchanged.
- `state.seq` is the sequence number. `fence.seq` equals it in the service's own commit, and is one higher
  after a merged gate. A version `is_unedited` if it is exactly as the service wrote it.
- The "own" commit or file is the service's last one, and `later` are the versions on top of it.
- Objects carry the sequence number of their last change in an annotation. A "stale" file must get a new
  number even if its content stays the same.

Results are first built with an empty `History()`. `_with_history` then fills in the revisions.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import chain, takewhile

from gitops_rollout.api.config_maps import ConfigMapVersion
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.single_document import load_single, load_single_or_none
from gitops_rollout.api.problems import Problem
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.render.object_files import is_numbered
from gitops_rollout.output.render.workload import copy_path
from gitops_rollout.output.unrecorded_coordination import add_coordination
from gitops_rollout.output.workload_folder import MAX_FOLDER_VERSIONS, FolderAtCommit, WorkloadLocation
from gitops_rollout.planner.state import rollout_file
from gitops_rollout.planner.state.gate import UNPROTECTED
from gitops_rollout.planner.state.inputs import FolderContents, PublishedState
from gitops_rollout.planner.state.model import RolloutFile
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import FindCopy, Revision, read_controller_revision, read_copy


@dataclass(frozen=True, slots=True)
class Unpublished:
    """The workload has no rollout file: it is new, or its deletion has completed."""

    last_seq: int = 0
    """The last sequence number of a deleted workload with this name. Numbering continues from there."""
    occupied_paths: tuple[str, ...] = ()
    """Users' files that occupy the paths of generated files."""


def read_published_state(
    location: WorkloadLocation, commit: str | None, removed_by: str | None, own_commits: OwnCommits
) -> PublishedState | Unpublished | Problem:
    """Read one workload's published state at `commit`, the head of the output branch.

    If the workload's whole folder is missing, `removed_by` is the newest first-parent commit that deleted its
    rollout file. A Problem means that no version of the rollout file can be trusted, or that a newer release
    of this program wrote it.
    """
    if commit is None:
        return Unpublished()
    version = location.version(commit)
    if version.file is not None:
        # The normal case: the rollout file is usable.
        return _with_history(location, commit, _read_since_own_commit(location, commit, version, own_commits))
    if version.has_newer_format:
        path = f"{location.folder}/{rollout_file.NAME}"
        return Problem(file=path, code="NEWER_FORMAT", message=version.unusable_reason)
    # The rollout file exists but is damaged.
    if rollout_file.NAME in version.files:
        return _restore_from_history(location, commit, version.unusable_reason)
    # The rollout file is missing. If other files remain, the caller has not looked up who deleted it.
    if removed_by is None and version.files:
        path = f"{location.folder}/{rollout_file.NAME}"
        removed_by = next(iter(location.repository.changed_on_first_parent(commit, path, 1)), None)
    if removed_by is not None:
        return _read_after_removal(location, commit, removed_by)
    # There never was a rollout file, so any file at a generated path belongs to a user.
    return Unpublished(
        occupied_paths=tuple(sorted(path for path in version.files if _is_generated_path(location, path)))
    )


def _read_before_rewind(location: WorkloadLocation, old_head: str) -> PublishedState | None:
    """Read the state at `old_head`, the head before a rewind; None without a usable rollout file."""
    version = location.version(old_head)
    if version.file is None:
        return None
    seq_and_reason = (rollout_file.highest_seq(version.files), "the output branch was rewound")
    return _resume_from(location, version, [], seq_and_reason)


def recover_after_rewind(
    location: WorkloadLocation, published: PublishedState | Unpublished, old_head: str, new_head: str | None
) -> PublishedState | Unpublished:
    """Return the newer of the states before and after the branch was rewound from `old_head` to `new_head`.

    A force push does not undo what the cluster has already applied: sequence numbers must not be reused, and
    pods may already run the candidate. The branch's current contents are included in the result, because the
    force push may have been meant as a manual rollback.

    Example: the service committed number 7, and a user force-pushed the branch back to number 5. The result
    is the state of 7, with the folder of 5 as the newest version that may have been applied.
    """
    current_seq = published.file.fence.seq if isinstance(published, PublishedState) else published.last_seq
    before = _read_before_rewind(location, old_head)
    if before is None or before.file.state.seq <= current_seq:
        return published
    # The branch or the rollout file is gone. An empty `FolderContents` stands for the head.
    if new_head is None or isinstance(published, Unpublished):
        return replace(before, versions=(FolderContents(), *before.versions))
    # The versions on the rewound branch predate the restored state, so their partitions must not count.
    older = (replace(contents, newer_than_state=False) for contents in published.versions)
    possibly_applied = (
        location.applied_contents(location.version(new_head), before.last_written, later=False),
        *before.versions,
        *older,
    )
    return replace(before, versions=possibly_applied, was_reset=True)


def _read_since_own_commit(
    location: WorkloadLocation, commit: str, version: FolderAtCommit, own_commits: OwnCommits
) -> PublishedState:
    """Find the version that the service last committed, and the versions that others committed since.

    Example: the service committed number 7, and a reviewer then merged a gate. Both versions have `state.seq`
    7: the older one is the service's, and the merge is returned as possibly applied.
    """
    file = version.file
    # The caller has checked that the rollout file is usable.
    assert file is not None  # noqa: S101
    # The common case needs no history: no candidate is published, and nobody else has touched the folder.
    if version.is_unedited and file.state.candidate is None and own_commits.is_untouched(location.folder):
        return PublishedState(file, file, History())
    # `versions` is newest first. Merged gates and edits keep the state's sequence number, so the oldest
    # version with the current number should be the service's commit, and those before it in the list are by
    # others.
    versions = list(takewhile(lambda other: _is_not_older(other, file.state.seq), location.versions(commit)))
    if not versions or not (versions[-1].is_unedited and own_commits.is_own_commit(versions[-1].commit)):
        # The oldest version with this number is not the service's own commit. So this rollout file was
        # committed on top of others that may be newer: search the whole history.
        versions = list(location.versions(commit)) or [version]
    if (newest := _highest_seq(versions)) > file.state.seq:
        return _resume_from_newest(location, versions, newest)
    own_index = _oldest_index(versions, file.state.seq)
    own_file, later = versions[own_index].file or file, versions[:own_index]
    # A gate that was merged and then reverted has used up a number. `later[0]` is the head, whose number is
    # in `file` already.
    highest_seq = max((rollout_file.highest_seq(other.files) for other in later[1:]), default=0)
    # If the service's own commit was lost, the oldest version with its number is a user's merge, too.
    by_others = later if versions[own_index].is_unedited else versions[: own_index + 1]
    possibly_applied = tuple(
        location.applied_contents(other, own_file, later=index < own_index)
        for index, other in enumerate(by_others)
    )
    return PublishedState(
        file,
        own_file,
        History(),
        possibly_applied,
        highest_seq=highest_seq,
        stale_files=_reverted_files(file, own_file, later),
    )


def _reverted_files(file: RolloutFile, own_file: RolloutFile, later: list[FolderAtCommit]) -> frozenset[str]:
    """Return the object files that were changed and then restored since the service's last commit.

    The intermediate version may have been applied, so finding the file's sequence number on the live object
    no longer proves that the cluster has this content. These files need a new number.
    """
    same = {path: raw for path, raw in file.files.items() if own_file.files.get(path) == raw}
    return _differing_files(same, later)


def _differing_files(files: Mapping[str, bytes], versions: list[FolderAtCommit]) -> frozenset[str]:
    """Return the files with a sequence annotation that differ in any of `versions`."""
    numbered = {path: raw for path, raw in files.items() if is_numbered(raw)}
    return frozenset(
        path for path, raw in numbered.items() if any(version.files.get(path) != raw for version in versions)
    )


def _oldest_index(versions: list[FolderAtCommit], seq: int) -> int:
    """Return the index of the oldest version numbered `seq`, normally the service's own commit."""
    return max(
        i for i, version in enumerate(versions) if version.file is not None and version.file.state.seq == seq
    )


def _highest_seq(versions: list[FolderAtCommit]) -> int:
    return max((version.file.state.seq for version in versions if version.file is not None), default=0)


def _resume_from_newest(
    location: WorkloadLocation, versions: list[FolderAtCommit], newest_seq: int
) -> PublishedState:
    """Continue from the service's newest commit after an older rollout file was committed on top of it.

    The older file has a valid seal, but its state and its approval are out of date.

    Example: at number 7, a user checks out the folder of number 5 and commits it.
    """
    own_index = _oldest_index(versions, newest_seq)
    later = versions[:own_index]
    highest_seq = max(rollout_file.highest_seq(version.files) for version in later)
    return _resume_from(
        location, versions[own_index], later, (highest_seq, "an older record replaced its record")
    )


def _is_not_older(version: FolderAtCommit, seq: int) -> bool:
    return version.file is None or version.file.state.seq >= seq


def _restore_from_history(location: WorkloadLocation, commit: str, why: str) -> PublishedState | Problem:
    """Continue from the newest trustworthy version, because the rollout file at `commit` is unusable.

    The sequence numbers of the skipped versions are never used again. `why` describes the damage.
    """
    versions = list(location.versions(commit))
    newest = _highest_seq(versions)
    # Choose by sequence number, not by position: the last readable version may be an older rollout file that
    # was committed on top of a newer one.
    trusted_index = next(
        (i for i, version in enumerate(versions) if version.file and version.file.state.seq == newest), None
    )
    if trusted_index is not None:
        highest_seq = max(
            rollout_file.highest_seq(version.files) for version in versions[: trusted_index + 1]
        )
        return _resume_from(location, versions[trusted_index], versions[:trusted_index], (highest_seq, why))
    return Problem(
        file=f"{location.folder}/{rollout_file.NAME}",
        code="RECORD_TAMPERED",
        message=(
            f"{why}, and none of its last {MAX_FOLDER_VERSIONS} versions can be used; restore the file by "
            "hand"
        ),
    )


def _read_after_removal(
    location: WorkloadLocation, commit: str, removed_by: str
) -> PublishedState | Unpublished | Problem:
    """Handle a deleted rollout file: accept an approved deletion, but undo a manual one."""
    parents = location.repository.info(removed_by).parents
    version = location.version(parents[0]) if parents else None
    if version is None or version.file is None:
        return _restore_from_history(location, commit, "its rollout file was removed")
    last_seq = rollout_file.highest_seq(version.files)
    if _is_deletion_approved(version.file):
        return Unpublished(last_seq=last_seq)
    return _restore_from_history(location, commit, "its folder was removed by hand")


def _is_deletion_approved(file: RolloutFile) -> bool:
    """Return whether both stages of a deletion were approved, so the service removed the folder.

    The first stage removes the prune protection, and the second the folder.
    """
    state, approved = file.state, file.approved
    # `withdraw` tracks a deletion. Its stage is "unprotected" between the two gates, and "remove" after both.
    if state.withdraw is not None and state.withdraw.stage in ("remove", "release"):
        return True
    awaits_second_gate = state.withdraw is not None and state.withdraw.stage == UNPROTECTED
    # A merged gate leaves the state unchanged, and advances only the number in the `fence` field.
    merged = approved is not None and approved.step == UNPROTECTED and file.fence.seq == state.seq + 1
    return awaits_second_gate and merged


def _resume_from(
    location: WorkloadLocation,
    version: FolderAtCommit,
    later: list[FolderAtCommit],
    seq_and_reason: tuple[int, str],
) -> PublishedState:
    """Build the published state from an earlier `version`; `later` are the versions on top of it.

    `seq_and_reason` is the highest sequence number used so far, and the reason for going back.
    """
    file = version.file
    # The callers have checked that the rollout file is usable.
    assert file is not None  # noqa: S101
    seq, why = seq_and_reason
    file = replace(file, state=replace(file.state, seq=max(seq, file.state.seq)))
    reason = f"{why}; the rollout continues from the record of {version.commit[:10]}"
    # Without later versions the whole folder may have been missing, and a sync may have pruned any of its
    # objects. All files then need a new sequence number.
    stale = _differing_files(file.files, later) if later else frozenset(file.files)
    possibly_applied = tuple(
        location.applied_contents(other, file, later=other is not version) for other in (*later, version)
    )
    published = PublishedState(
        file,
        file,
        History(),
        possibly_applied,
        reason,
        # The head is an intact earlier commit of the service, rather than an old gate that was forced in.
        was_reset=bool(later) and later[0].is_unedited,
        stale_files=stale,
    )
    return _with_history(location, version.commit, published)


def catch_up_with_cluster(published: PublishedState, live_seq: int) -> PublishedState:
    """Advance the sequence number to `live_seq`, the highest in the cluster, if the branch is behind it.

    This happens when the branch has lost its newest commits. Changes would otherwise be numbered lower than
    the live objects, and be treated as outdated.
    """
    if live_seq <= max(
        rollout_file.highest_seq(published.file.files), published.file.state.seq, published.highest_seq
    ):
        return published
    file = replace(published.file, state=replace(published.file.state, seq=live_seq))
    reason = (
        f"the cluster holds change {live_seq}, which the branch has lost; "
        "the rollout continues from the branch"
    )
    return replace(
        published,
        file=file,
        recovery_reason=reason,
        stale_files=frozenset(published.file.files),
        has_lost_commits=True,
    )


def _with_history(location: WorkloadLocation, commit: str, published: PublishedState) -> PublishedState:
    """Add the recorded revisions to the state.

    A revision file or a ConfigMap's copy that no longer matches its digest is read from an earlier commit
    instead. If no intact version exists, the revision is listed as damaged.
    """
    find_copy = cache(partial(_find_intact_copy, location, commit, published.file.files))
    revisions: list[Revision] = []
    damage: dict[str, Problem] = {}
    for path in _revision_paths(published.file):
        revision = _parse_revision(location, published.file.files.get(path), find_copy)
        if isinstance(revision, Problem):
            revision = _find_intact_revision(location, commit, path, find_copy) or revision.within(
                f"{location.folder}/{path}", 0
            )
        if isinstance(revision, Problem):
            damage[path.rpartition("/")[2].removesuffix(".yaml")] = revision
        else:
            revisions.append(revision)
    revisions = add_coordination(location.kind, published.last_written, revisions)
    history = History(tuple(sorted(revisions, key=lambda recorded: recorded.number)), tuple(damage))
    return replace(published, history=history, damage=tuple(damage.values()))


def _find_intact_revision(
    location: WorkloadLocation, commit: str, path: str, find_copy: FindCopy
) -> Revision | None:
    """Return the newest intact version of a revision file in the branch's history, if there is one."""
    for raw in _file_versions(location, commit, path):
        revision = _parse_revision(location, raw, find_copy)
        if isinstance(revision, Revision):
            return revision
    return None


def _find_intact_copy(
    location: WorkloadLocation, commit: str, files: Mapping[str, bytes], name: str
) -> ConfigMapVersion | None:
    """Read the copy of a ConfigMap from `files`, or else from the branch's history."""
    path = copy_path(name)
    for raw in chain([files.get(path)], _file_versions(location, commit, path)):
        version = read_copy(location.key, load_single_or_none(raw or b""))
        if version is not None and version.copy_name == name:
            return version
    return None


def _file_versions(location: WorkloadLocation, commit: str, path: str) -> Iterator[bytes | None]:
    """Yield the versions of one of the workload's files, newest first."""
    full_path = f"{location.folder}/{path}"
    for older in location.repository.changed_on_first_parent(commit, full_path, MAX_FOLDER_VERSIONS):
        yield location.repository.read(older, full_path)


def _parse_revision(location: WorkloadLocation, raw: bytes | None, find_copy: FindCopy) -> Revision | Problem:
    try:
        value = load_single(raw or b"")
    except Unreadable as error:
        return error.problem
    if value is None:
        return Problem(code="HISTORY_UNKNOWN", message="this revision is missing")
    return read_controller_revision(location.key, value, find_copy)


def _revision_paths(file: RolloutFile) -> list[str]:
    names = (name.partition("/") for name in file.state.inventory)
    return [f"capacity/revisions/{name}.yaml" for kind, _, name in names if kind == "ControllerRevision"]


def _is_generated_path(location: WorkloadLocation, path: str) -> bool:
    generated = {rollout_file.NAME, "capacity/kustomization.yaml", f"capacity/{location.kind.filename}"}
    return path in generated or path.startswith(f"capacity/revisions/{location.key.name}-r")
