"""Build the audit log of a workload or a whole pipeline from the commits of the output branch.

An event is a decision with its author: a command, a merged gate, a change in the source, a manual edit, or a
step or rollback that the service took by itself. The service's commit that carries out a merge or answers an
edit is part of that event. Its remaining commits are routine.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from enum import StrEnum

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import CommitInfo
from gitops_rollout.output.change_summary import Wording
from gitops_rollout.output.commit_message import CHANGED_BY, SOURCE_TRAILER, read_trailers
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.attribution import changed_aspect
from gitops_rollout.reconcile.report.summaries import plain_summary
from gitops_rollout.service.history.folder_changes import FolderChange, FolderChanges
from gitops_rollout.service.history.output_history import OutputHistory
from gitops_rollout.service.history.stops import Stop, find_stop
from gitops_rollout.source.change_search import Aspect
from gitops_rollout.workloads.revisions.describe import describe_revision

_SERVICE = "gitops-rollout"
_FAST_FORWARD = "unknown (fast-forward)"
_LAST_DATE = datetime(9999, 1, 1, tzinfo=UTC).timestamp()
_SOURCE_CHANGES = {
    Aspect.PRESENCE: "add or remove its spec",
    Aspect.REVISION: "change its spec",
    Aspect.CONTROLS: Wording.CONTROLS.format().stored,
    Aspect.POLICY: Wording.POLICY.format().stored,
}


class EventType(StrEnum):
    """The origin of an event."""

    COMMAND = "command"
    APPROVAL = "approval"
    SOURCE = "source"
    EDIT = "edit"
    AUTOMATIC = "automatic"
    ROUTINE = "routine"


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
    """One decision about a workload, or one routine commit."""

    at: str
    """The commit time, in RFC 3339."""
    commit: str
    kind: str
    namespace: str
    name: str
    type: EventType
    who: str
    what: str
    why: str = ""
    effect: str = ""
    """The service's commit in answer to a merge or an edit."""
    revision: str = ""
    """The revision that was proposed, approved or stopped."""
    description: str = ""
    """That revision with its images and its commit."""
    source: str = ""
    """The commit that made a change in the source, if that is known."""
    link: str = ""
    """The URL of an external check's report."""
    merge: GateMerge | None = None
    stop: Stop | None = None

    @property
    def headline(self) -> str:
        """Return `what` in the manual's words."""
        if self.stop is not None and self.stop.cause == "failure":
            return f"roll back {self.revision} automatically"
        return plain_summary(self.what)

    def attributed_to(self, merge: GateMerge) -> Event:
        """Return a copy that is attributed to the users who merged and approved a gate."""
        return replace(self, who=merge.attribution, merge=merge)

    def to_json(self) -> Object:
        """Serialize the event. `link`, `merge` and `stop` are left out when empty."""
        result: Object = {**asdict(self), "type": self.type.value}
        if self.merge is not None:
            result["merge"] = {**asdict(self.merge), "approvers": [*self.merge.approvers]}
        return {key: value for key, value in result.items() if value or key not in ("link", "merge", "stop")}


@dataclass(frozen=True, slots=True)
class EventList:
    """The newest events, and what was left out."""

    events: tuple[Event, ...] = ()
    has_older: bool = False
    hidden: int = 0
    """The number of routine commits between them."""


def select_events(
    events: Iterable[Event], limit: int | None, *, with_routine: bool = False, max_hidden: int | None = None
) -> EventList:
    """Take up to `limit` events. `max_hidden` bounds the routine commits that are read in search of them."""
    selected: list[Event] = []
    hidden = 0
    for event in events:
        is_hidden = event.type is EventType.ROUTINE and not with_routine
        if (hidden == max_hidden) if is_hidden else (len(selected) == limit):
            return EventList(tuple(selected), has_older=True, hidden=hidden)
        if is_hidden:
            hidden += 1
        else:
            selected.append(event)
    return EventList(tuple(selected), hidden=hidden)


def read_events(
    history: OutputHistory, namespace: str = "", name: str = "", since: datetime | None = None
) -> Iterator[Event]:
    """Yield the events of one workload, one namespace or all, newest first. Deleted workloads count too."""
    changes, start = FolderChanges(history), int(since.timestamp()) if since else 0
    # By workload, the service's commit whose cause is the next older change.
    answers: dict[tuple[str, str], Event] = {}
    for change in changes.walk(namespace, name, start):
        place = change.key.namespace, change.key.name
        if change.is_by_service:
            event, answer = _explain_own_commit(change)
            if answer is not None:
                answers[place] = answer
        else:
            event = _explain_persons_commit(change, history.committer, answers.pop(place, None))
        if event is not None and datetime.fromisoformat(event.at).timestamp() >= start:
            yield _with_revision(event, change, changes)


def _explain_persons_commit(change: FolderChange, committer: str, answer: Event | None) -> Event:
    event = _read_event(change, EventType.EDIT, change.commit.author)
    if answer is not None:
        stopped = answer.stop.revision if answer.stop else event.revision
        event = replace(event, effect=answer.what, stop=answer.stop, revision=stopped)
    if not change.is_merge or change.after is None:
        return event
    merge = GateMerge(event.commit, _merger(change.commit, change.key, committer))
    if answer is not None and merge.merger == _FAST_FORWARD:  # the commit has the date on which it opened
        event = replace(event, at=answer.at)
    if approval := change.after.approved:
        event = replace(event, what=f"approve gate {approval.step}", revision=approval.revision)
    return replace(event, type=EventType.APPROVAL).attributed_to(merge)


def _explain_own_commit(change: FolderChange) -> tuple[Event | None, Event | None]:
    """Return the commit as an event of its own, and as the answer to a person's commit. It can be both."""
    event = _read_event(change, EventType.ROUTINE, _SERVICE)
    before, after = (file.state if file else None for file in (change.before, change.after))
    if event.type is EventType.COMMAND:
        return event, None
    if event.stop is not None and event.stop.cause == "failure":
        return replace(event, type=EventType.AUTOMATIC, why=event.stop.reason), None
    answer = event if change.follows_person else None
    trailers = read_trailers(change.commit.message, change.key)
    is_repair = before is None and change.follows_person
    if "Source-Author" in trailers and not is_repair and (aspect := changed_aspect(before, after)):
        # A commit has one summary, which may be about a merge or a step that came with the change.
        if before and after and after.offered not in (None, before.offered):
            event = replace(event, what=Wording.OFFER.format(revision=after.offered).stored)
        elif answer is not None:
            event = replace(event, what=_SOURCE_CHANGES[aspect])
        return _as_source_change(event, trailers), answer
    if answer is not None:
        return None, answer
    takes_gate = (
        change.before and change.after and change.after.approved not in (None, change.before.approved)
    )
    is_decision = takes_gate or _list_outcomes(before) != _list_outcomes(after)
    return replace(event, type=EventType.AUTOMATIC) if is_decision else event, None


def _as_source_change(event: Event, trailers: Mapping[str, str]) -> Event:
    # Without that trailer, the source's head has made the change.
    source = "" if CHANGED_BY in trailers else trailers[SOURCE_TRAILER.removesuffix(":")]
    who = f"{trailers.get(CHANGED_BY, trailers['Source-Author'])} (source)"
    return replace(event, type=EventType.SOURCE, who=who, source=source)


def _list_outcomes(state: State | None) -> tuple[object, ...]:
    """Return the parts of a state that only a decision changes."""
    if state is None:
        return ()
    revisions = state.stable, state.offered, state.rejected, state.held
    return *revisions, state.is_postponed, state.published.diverted, state.verdicts


def _read_event(change: FolderChange, default_type: EventType, default_author: str) -> Event:
    info, key = change.commit, change.key
    trailers = read_trailers(info.message, key)
    before, after = (file.state if file else None for file in (change.before, change.after))
    stop = find_stop(before, after) if before and after else None
    return Event(
        at=format_timestamp(datetime.fromtimestamp(min(info.committed, _LAST_DATE), UTC)),
        commit=info.commit,
        kind=key.kind,
        namespace=key.namespace,
        name=key.name,
        type=EventType.COMMAND if "Order" in trailers else default_type,
        who=trailers.get("Ordered-By") or default_author,
        what=trailers.get("Order") or _workload_summary(info.message, key),
        why=trailers.get("Order-Reason", ""),
        revision=stop.revision if stop else _find_subject(after or before),
        link=trailers.get("Order-Link", ""),
        stop=stop,
    )


def _find_subject(state: State | None) -> str:
    if state is None:
        return ""
    return state.offered or (state.rejected.revision if state.rejected else state.candidate) or state.stable


def _with_revision(event: Event, change: FolderChange, changes: FolderChanges) -> Event:
    record = changes.read_revision(change, event.revision)
    if record is None:
        return replace(event, description=event.revision)
    before, after = (file.state if file else None for file in (change.before, change.after))
    is_proposal = event.type is EventType.SOURCE and changed_aspect(before, after) is Aspect.REVISION
    # The record of a revision that has run before names the commit of that time.
    if is_proposal and after and (before is None or event.revision not in (after.stable, *after.stables)):
        event = replace(event, source=event.source or record.commit)
    return replace(event, description=describe_revision(record))


def _merger(info: CommitInfo, key: WorkloadKey, committer: str) -> str:
    """Return who merged a gate according to Git.

    The service is skipped, since a rebase keeps it as the author.
    """
    names = (read_trailers(info.message, key).get("Approved-By"), info.author, info.committer)
    return next((name for name in names if name and name != committer), _FAST_FORWARD)


def _workload_summary(message: str, key: WorkloadKey) -> str:
    """Return this workload's line of a pass's commit message, or else the subject."""
    prefix = f"{key.namespace}/{key.name}: "
    lines = message.splitlines()
    return next(
        (line.removeprefix(prefix) for line in lines if line.startswith(prefix)), lines[0] if lines else ""
    )
