"""Post each rollout's progress and result, as the last stage of a sync.

The text follows from the output branch's history, and a hidden marker identifies its line in our comment. So
after a crash or a lost cache the same line is found again. The cache saves the requests, and remembers a gate
that has dropped out of the forge's list of recent pull requests.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from hashlib import sha256
from itertools import islice, pairwise
from typing import Literal, NamedTuple

from gitops_rollout.api.errors import BadSettings, ForgeRefused
from gitops_rollout.api.pull_request import PullRequest, PullRequestState
from gitops_rollout.forge.cache import WatchedRollout
from gitops_rollout.forge.isolation import FailureIsolation
from gitops_rollout.forge.pull_requests.snapshot import GateSnapshot
from gitops_rollout.forge.results import wording
from gitops_rollout.forge.results.source_commit import ResultSource
from gitops_rollout.infra.ports import Forge, Repository
from gitops_rollout.output.attempts import AttemptRecord, follow_attempt
from gitops_rollout.output.gates.text.changed_settings import describe_changed_setting
from gitops_rollout.output.gates.text.message_layout import command_target, in_pipeline
from gitops_rollout.output.gates.text.rollback_notice import quote
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.phases.observation.start_errors import list_blocked_pods
from gitops_rollout.planner.state.facts import ObservedPod
from gitops_rollout.planner.state.gate import ATTACH, DELETE, DETACH, REPLICAS, TAKE_OVER, UNPROTECTED
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.origin import as_requested
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.room_wait import RoomWait
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.describe import describe_revision

_MAX_AGE = timedelta(days=1)
"""An older result is not posted, so an upgrade or a lost cache does not revive old pull requests."""
_MAX_UPDATES = 20
"""The rollouts that one sync reports on. The others follow, so that the next pass is not kept waiting."""
_NO_ROLLOUT = (DELETE, DETACH, REPLICAS, TAKE_OVER, UNPROTECTED)


@dataclass(frozen=True, slots=True)
class _Update:
    rollout: WatchedRollout
    """The cache entry to store once its `text` is posted."""
    source_head: str = ""
    """Set if the source pull request gets the text too."""
    alert: Literal["failed", "held", "blocked"] | None = None
    """Set if the text must notify the pull request's subscribers."""


@dataclass(frozen=True, slots=True)
class ResultComments:
    """Keeps the result comments of one pipeline up to date."""

    forge: Forge
    output: Repository
    root: str
    kinds: Mapping[str, Kind]
    pipeline: str
    source: ResultSource | None

    def publish(
        self, snapshot: GateSnapshot, report: Report, failures: FailureIsolation, now: datetime
    ) -> None:
        watched = failures.cache.rollouts
        _watch_gates(watched, snapshot)
        by_gate: dict[int, list[_Update]] = {}
        for update in islice(self._find_updates(snapshot, report, failures, now), _MAX_UPDATES):
            by_gate.setdefault(update.rollout.number, []).append(update)
        recent = {request.number: request for request in snapshot.recent_requests}
        for number, updates in by_gate.items():
            with failures.cosmetic(_write_name(number)):
                request = recent.get(number) or self.forge.find(updates[0].rollout.branch)
                _write_lines(self.forge, request, {self._line_name(each.rollout): each for each in updates})
                self._write_to_source(updates, f" [Last gate]({request.url})" if request else "")
                watched.update({update.rollout.name: update.rollout for update in updates})

    def _find_updates(
        self, snapshot: GateSnapshot, report: Report, failures: FailureIsolation, now: datetime
    ) -> Iterator[_Update]:
        """Yield the lines that have changed. This reads only Git, and only the folders that have changed."""
        watched, reports = failures.cache.rollouts, {workload.key: workload for workload in report.workloads}
        ranked = sorted(watched.values(), key=_rank)
        last_gates = {(rollout.key, rollout.attempt): rollout.number for rollout in ranked}
        for rollout in ranked:
            key, kind = rollout.key, self.kinds.get(rollout.key.kind)
            if rollout.is_final or kind is None or failures.is_paused(_write_name(rollout.number)):
                continue
            location = WorkloadLocation(self.output, self.root, key, kind)
            obstacle = wording.describe_obstacle(reports[key]) if key in reports else rollout.obstacle
            trouble = _find_trouble(reports.get(key), now)
            if trouble.room is not None:
                obstacle = wording.identify_wait(trouble.room)
            if trouble.blocked_pod is not None and trouble.blocked_pod.start_error is not None:
                obstacle = wording.identify_start_error(trouble.blocked_pod.start_error)
            tree = str(self.output.tree(snapshot.head or "", location.folder))
            if (last := last_gates[key, rollout.attempt]) != rollout.number:
                update = _refer_to(rollout, f"{snapshot.number_sign}{last}")
            elif (tree, obstacle) != (rollout.tree, rollout.obstacle):
                lineage = Lineage(location, snapshot.head)
                attempts = follow_attempt(lineage, rollout.attempt)
                update = _describe(
                    replace(rollout, tree=tree, obstacle=obstacle),
                    lineage,
                    attempts,
                    trouble,
                    now,
                )
                for earlier, later in pairwise(attempts):
                    if earlier.is_postponed and (number := last_gates.get((key, later.last.attempt))):
                        update = _refer_to(rollout, f"{snapshot.number_sign}{number}")
            else:
                continue
            if update.rollout.text == rollout.text:
                watched[rollout.name] = update.rollout
            else:
                yield update

    def _write_to_source(self, updates: Sequence[_Update], link: str) -> None:
        if self.source is None:
            return
        by_commit: dict[str, dict[str, _Update]] = {}
        for update in updates:
            rollout = update.rollout
            with suppress(BadSettings):  # the source's paths did not exist at an earlier commit
                if commit := self.source.find_cause(rollout.key, update.source_head):
                    by_commit.setdefault(commit, {})[self._line_name(rollout)] = update
        try:
            for commit, lines in by_commit.items():
                forge = self.source.connect()
                _write_lines(forge, forge.merged_request(commit), lines, link)
        except ForgeRefused:
            if self.source.expects_comments:
                raise

    def _line_name(self, rollout: WatchedRollout) -> str:
        key = rollout.key
        name = f"{self.pipeline} {key.namespace}/{key.kind}/{key.name} {rollout.attempt}"
        return sha256(name.encode()).hexdigest()[:16]


def _watch_gates(watched: dict[str, WatchedRollout], snapshot: GateSnapshot) -> None:
    """Watch the rollouts of merged and closed gates, and forget those that are over and no longer listed."""
    listed = set[str]()
    for request, gate in snapshot.gate_pull_requests():
        if request.state is PullRequestState.OPEN or gate.step in _NO_ROLLOUT:
            continue
        is_merged = request.state is PullRequestState.MERGED
        for key, attempt in gate.workload_attempts:
            rollout = WatchedRollout(
                key, attempt, request.number, request.branch, is_merged, gate.pipeline, gate.step == ATTACH
            )
            listed.add(rollout.name)
            if rollout.name not in watched or watched[rollout.name].is_merged != is_merged:
                watched[rollout.name] = rollout
    for name in watched.keys() - listed:
        if watched[name].is_final:
            del watched[name]


def _rank(rollout: WatchedRollout) -> tuple[bool, int]:
    """The highest gate of an attempt gets its result. Only the first `attach` can have started it."""
    return rollout.is_merged, -rollout.number if rollout.attaches else rollout.number


def _refer_to(rollout: WatchedRollout, link: str) -> _Update:
    text = rollout.text and f"The rollout of {rollout.key.namespace}/{rollout.key.name} continued in {link}."
    return _Update(replace(rollout, text=text, is_final=True))


class _Trouble(NamedTuple):
    room: RoomWait | None = None
    has_failed_check: bool = False
    blocked_pod: ObservedPod | None = None


def _find_trouble(report: WorkloadReport | None, now: datetime) -> _Trouble:
    if report is None:
        return _Trouble()
    blocked = list_blocked_pods(report.state, report.seen, now) if report.state is not None else []
    return _Trouble(
        wording.find_lasting_wait(report, now), bool(report.failed_checks), next(iter(blocked), None)
    )


def _describe(
    rollout: WatchedRollout,
    lineage: Lineage,
    attempts: Sequence[AttemptRecord],
    trouble: _Trouble,
    now: datetime,
) -> _Update:
    """Return the rollout with the text that it should have now. With nothing to report, the text stays."""
    # Such as a gate that follows an abort, or one that only attaches a route.
    if not attempts or (rollout.attaches and not attempts[0].last.accepted.is_derived("route")):
        return _Update(replace(rollout, is_final=True))
    attempt = attempts[-1]
    key, state, after = rollout.key, attempt.last, attempt.after
    has_started = attempt.revision in (state.candidate, after and after.candidate, after and after.stable)
    has_started |= state.postponed is not None
    if not has_started or (after is not None and now - parse_timestamp(after.since.changed) > _MAX_AGE):
        return _Update(replace(rollout, is_final=after is not None))
    revision = lineage.revision(attempt.revision)
    version = quote(describe_revision(as_requested(state, revision)) if revision else attempt.revision)
    stable = lineage.revision(state.stable)
    if revision and stable and (setting := describe_changed_setting(revision.text, stable.text)):
        version += f" with {quote(setting)}"
    subject = f"{version} of {in_pipeline(f'{key.namespace}/{key.name}', rollout.pipeline)}"
    room, _, blocked_pod = trouble
    if after is not None and after.postponed is not None and after.is_unjudged:
        return _Update(replace(rollout, text=wording.describe_unjudged(after.postponed.message, subject)))
    if attempt.is_postponed or (room is not None and after is None and blocked_pod is None):
        return _Update(replace(rollout, text=wording.describe_wait(room, subject) if room else rollout.text))
    if after is not None:
        text = wording.describe_result(attempt, after, subject, command_target(key, rollout.pipeline))
        if room is not None and attempt.is_rolling_back:
            text += f" However, {wording.describe_shortage(room)}"
        # No source commit causes the rollout of a `rollback` command.
        source_head = attempts[0].first.accepted.commit if state.held is None else ""
        has_failed = attempt.rejection is not None and attempt.rejection.why == "failed"
        ended = replace(rollout, text=text, is_final=not attempt.is_rolling_back)
        return _Update(ended, source_head, "failed" if has_failed else None)
    return _describe_running(rollout, lineage.location.kind.under(state.strategy), state, subject, trouble)


def _describe_running(
    rollout: WatchedRollout, kind: Kind, state: State, subject: str, trouble: _Trouble
) -> _Update:
    _, has_failed_check, blocked_pod = trouble
    if blocked_pod is not None:
        text = wording.describe_start_error(blocked_pod, subject)
        return _Update(replace(rollout, text=text), alert="blocked")
    if rollout.text or has_failed_check or wording.needs_no_more_gates(kind, state):
        text = wording.describe_progress(kind, state, subject, rollout.obstacle)
        return _Update(replace(rollout, text=text), alert="held" if has_failed_check else None)
    return _Update(rollout)


def _write_lines(
    forge: Forge, request: PullRequest | None, updates: Mapping[str, _Update], link: str = ""
) -> None:
    if request is None or request.locked:
        return
    ours = [
        comment for comment in forge.comments(request) if comment.ours and wording.is_result(comment.body)
    ]
    lines = {name: update.rollout.text + link for name, update in updates.items()}
    alerts = {name: update.alert for name, update in updates.items() if update.alert}
    bodies = wording.place_lines([comment.body for comment in ours], lines, alerts)
    # New comments go first. After a crash, a failure that is already posted then causes only edits.
    for body in bodies[len(ours) :]:
        forge.comment(request, body, None)
    for existing, body in zip(ours, bodies, strict=False):
        if existing.body != body:
            forge.comment(request, body, existing)


def _write_name(number: int) -> str:
    return f"the result comment for pull request {number}"
