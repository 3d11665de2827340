"""Build a workload's audit log from the commits of the output branch.

Each commit that changed the workload's folder is one event. Commit trailers provide the command, the user and
the reason. A commit by the service that directly follows a merged gate is attributed to the user who merged
it, and one that takes in a change of the source to that change's author. All others are the service's own.
"""

from collections.abc import Iterator
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import CommitInfo
from gitops_rollout.output.commit_message import CHANGED_BY, read_trailers
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state import rollout_file
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.model import RolloutFile, State
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.attribution import changed_aspect
from gitops_rollout.service.history.output_history import OutputHistory

_SERVICE = "gitops-rollout"


@dataclass(frozen=True, slots=True)
class GateMerge:
    """The merge of a gate, and the users who merged and approved it."""

    commit: str
    merger: str
    approvers: tuple[str, ...] = ()
    """The approving reviewers of its pull request."""
    url: str = ""
    """The pull request's URL; empty if there was none, or the forge was not queried."""
    unverified: bool = False
    """Whether querying the forge failed, so that `merger` is only the name in the commit."""

    @property
    def attribution(self) -> str:
        """Return the merger and the approvers as one phrase."""
        if self.unverified:
            return f"{self.merger} according to git, approvers unknown"
        return f"{self.merger}, approved by {', '.join(self.approvers)}" if self.approvers else self.merger


@dataclass(frozen=True, slots=True)
class Event:
    """One commit on the first-parent line that changed a workload's folder."""

    at: str
    """The commit time, in RFC 3339."""
    commit: str
    who: str
    what: str
    why: str = ""
    link: str = ""
    """The URL of an external check's report."""
    merge: GateMerge | None = None
    """The merge that this commit is, or that it puts into effect."""

    def attributed_to(self, merge: GateMerge) -> Event:
        """Return a copy that is attributed to the users who merged and approved a gate."""
        return replace(self, who=merge.attribution, merge=merge)

    def to_json(self) -> Object:
        """Serialize the event. `merge` and `link` are left out when empty."""
        result: Object = {
            "at": self.at,
            "commit": self.commit,
            "who": self.who,
            "what": self.what,
            "why": self.why,
        }
        if self.merge is not None:
            result["merge"] = {**asdict(self.merge), "approvers": [*self.merge.approvers]}
        return {**result, "link": self.link} if self.link else result


def read_events(history: OutputHistory, key: WorkloadKey, limit: int) -> Iterator[Event]:
    """Yield at most `limit` events, the newest first."""
    folder = "/".join(part for part in (history.root, key.namespace, key.name) if part)
    infos = [
        history.output.info(commit)
        for commit in history.output.changed_on_first_parent(history.head, folder, limit + 2)
    ]
    location = history.location_of(key)
    files = [_read_rollout_file(location, info.commit) if location else None for info in infos]
    merges = [*_merges(history, key, infos, files), None]
    states = [*(file.state if file else None for file in files), None]
    # Two extra commits are read: the oldest event needs the merge before it, and that merge its predecessor.
    for index, info in enumerate(infos[:limit]):
        before, after = states[index + 1], states[index]
        trailers = read_trailers(info.message, key)
        by_service = info.author == history.committer
        who = trailers.get("Ordered-By") or trailers.get("Approved-By") or ("" if by_service else info.author)
        date = format_timestamp(datetime.fromtimestamp(info.committed, UTC))
        what = trailers.get("Order") or _workload_summary(info.message, key)
        why, link = trailers.get("Order-Reason", ""), trailers.get("Order-Link", "")
        merge = merges[index]
        if not who and not _records_failure(before, after):
            # A commit of the service that names no user carries out the gate that was merged just before it.
            merge = merge or merges[index + 1]
            follows_edit = index + 1 < len(infos) and infos[index + 1].author != history.committer
            is_repair = before is None and follows_edit
            if "Source-Author" in trailers and not is_repair and changed_aspect(before, after):
                who = f"{trailers.get(CHANGED_BY, trailers['Source-Author'])} (source)"
        event = Event(date, info.commit, who or _SERVICE, what, why, link)
        yield event.attributed_to(merge) if merge else event


def _records_failure(before: State | None, after: State | None) -> bool:
    """Return whether a commit is an automatic abort."""
    if before is None or after is None or after.rejected is None:
        return False
    return after.rejected.why == "failed" and after.rejected != before.rejected


def _merges(
    history: OutputHistory, key: WorkloadKey, infos: list[CommitInfo], files: list[RolloutFile | None]
) -> list[GateMerge | None]:
    """Return a `GateMerge` for each commit that merged a gate, and None for the others.

    Only a gate sets the sequence number in the rollout file's `fence` field ahead of the one in its state.
    That identifies a merge even after a squash or a rebase.
    """
    fences = [str(file.fence) if file and file.fence.seq > file.state.seq else "" for file in files]
    # `infos` is newest first, so `before` is the previous commit's fence. Only the commit that introduces a
    # gate's fence is the merge.
    return [
        GateMerge(info.commit, _merger(info, key, history.committer)) if fence and fence != before else None
        for info, fence, before in zip(infos, fences, [*fences[1:], ""], strict=True)
    ]


def _read_rollout_file(location: WorkloadLocation, commit: str) -> RolloutFile | None:
    """Return the rollout file at a commit; None if it is missing or damaged."""
    raw = location.repository.read(commit, f"{location.folder}/{rollout_file.NAME}")
    try:
        return rollout_file.parse_rollout_file(location.key, {rollout_file.NAME: raw or b""})
    except BadRolloutFile:
        return None


def _merger(info: CommitInfo, key: WorkloadKey, committer: str) -> str:
    """Return who merged a gate according to Git.

    The service is skipped, since a rebase keeps it as the author.
    """
    names = (read_trailers(info.message, key).get("Approved-By"), info.author, info.committer)
    return next((name for name in names if name and name != committer), "unknown (fast-forward)")


def _workload_summary(message: str, key: WorkloadKey) -> str:
    """Return this workload's line of a pass's commit message, or else the subject."""
    prefix = f"{key.namespace}/{key.name}: "
    lines = message.splitlines()
    return next(
        (line.removeprefix(prefix) for line in lines if line.startswith(prefix)), lines[0] if lines else ""
    )
