"""Synchronize gate pull requests with the gate branches, and act on users' commands.

The sync runs after the pass and reads the branches that the pass pushed. A forge outage therefore delays
nothing, and gates can still be merged with plain Git. Work left undone is picked up by the next sync.

Each round reads a GateSnapshot and then handles, in order: commands and closed pull requests, external check
verdicts, promote commands, pull request updates, and branch updates. A stage that changes something starts a
new round. Anything that can stop a rollout thus takes effect before anything is merged. A forge error
on one pull request holds only that gate's workloads (`isolation`). Most unchanged gates cost no request
(`idle_gates`).

`executor` runs another pass for each command or merge, and keeps the latest `report` or the `failure`. So
`executor.report is not before` means that a pass has run since.
"""

import time
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable, RolloutError
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import PullRequest, PullRequestContent, PullRequestState
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.api.text.markdown import escape_markdown
from gitops_rollout.forge.cache import ForgeCache
from gitops_rollout.forge.commands.executor import PROMOTE, CommandExecutor, CommandOutcome
from gitops_rollout.forge.commands.handler import CommentCommandHandler
from gitops_rollout.forge.commands.scanner import UserAction, scan_user_actions
from gitops_rollout.forge.idle_gates import IdleGates
from gitops_rollout.forge.isolation import FailureIsolation
from gitops_rollout.forge.merge_refusals import MergeAttempts
from gitops_rollout.forge.pull_requests.external_checks import StatusReader
from gitops_rollout.forge.pull_requests.planner import (
    Merge,
    Propose,
    PullRequestAction,
    PullRequestPlanner,
    Reopen,
    Revise,
    Withdraw,
)
from gitops_rollout.forge.pull_requests.reviewer_requests import ReviewerRequests
from gitops_rollout.forge.pull_requests.snapshot import QUEUE_REF_PREFIX, GateSnapshot, find_queue_commits
from gitops_rollout.forge.results.publisher import ResultComments
from gitops_rollout.infra.ports import Forge, Repository
from gitops_rollout.output.gates.branches import (
    GateOwner,
    is_outdated_gate,
    is_unedited_gate,
    read_open_gates,
)
from gitops_rollout.output.gates.groups import without_grouped_gates
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.gates.text.pull_request_body import with_closing_note
from gitops_rollout.planner.state.inputs import CommandKind
from gitops_rollout.reconcile.gate_push import refused_branches
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from gitops_rollout.reconcile.report.pass_report import Report

_REMINDER_MARK = "<!-- reminded -->"
_REMINDER_ADVICE = "Its pods and GPUs stay allocated until you merge it or comment `/rollout abort`."
_REFUSAL_MARK = "<!-- merge refused -->"
_REFUSAL_GRACE_SECONDS = 300
"""A required check may only be running, so a younger refusal gets no comment."""
_MAX_ROUNDS = 6
"""Commands change the gates, and new pull requests must be linked from old ones, so one round is too few."""
_MAX_LOOKUPS = 100
"""The new gates that one round takes up. Looking up all could leave no request for opening any."""


@dataclass
class PullRequestSync:
    """One sync of a pipeline's gate pull requests, after a pass."""

    forge: Forge
    settings: ForgeSettings
    """The pipeline's `forge:` settings."""
    output: Repository
    owner: GateOwner
    executor: CommandExecutor
    cache: ForgeCache
    """Records which pull requests were read, and the replies that are not posted yet."""
    problems: list[Problem] = field(default_factory=list)
    commands_lock: AbstractContextManager[object] = field(default_factory=nullcontext)
    """Held from reading commands until they are answered, so that an urgent pass does not repeat one."""
    results: ResultComments | None = None
    _promotes: list[UserAction] = field(default_factory=list, init=False)
    """The promote commands found by `handle_user_actions`, deferred until check verdicts are recorded."""
    _updated: set[str] = field(default_factory=set, init=False)
    """The head commits whose branch update was requested. GitHub and GitLab update asynchronously."""
    _failed: set[PullRequestAction] = field(default_factory=set, init=False)
    """The actions that failed, which later rounds do not repeat."""
    _began: float = field(default_factory=time.time, init=False)
    """When this sync began. A pull request that was read after that has had new activity."""

    def sync(self, now: datetime) -> Report:
        """Run the sync, and return the latest pass's report with pull request links and forge warnings added.

        If the pass for a command failed, its error is raised after the command has been answered.
        """
        self._handler.now = now
        self._failures.begin(now)
        try:
            for _ in range(_MAX_ROUNDS):
                with self.forge.urgently():
                    snapshot = self.read_snapshot()
                self.cache.urls_by_branch = snapshot.urls_by_branch
                # Someone has pushed or merged since the pass, which has to see that first.
                if self._is_stale(snapshot):
                    break
                with self.commands_lock:
                    changed = self.handle_user_actions(snapshot)
                if not (changed or self._advance(snapshot)):
                    break
            self._publish_statuses(snapshot)
            self._announce_refusals(snapshot, now)
            if self.settings.remind_after and not self._is_stale(snapshot):
                self.remind(snapshot, now - timedelta(seconds=self.settings.remind_after))
            self._publish_results(snapshot, now)
        except (ForgeUnavailable, ForgeRefused, ForgeChanged) as error:
            self._warn(error)
        self.cache.write()
        if self.executor.failure is not None:
            raise self.executor.failure
        report = self.cache.add_links(self.executor.report)
        statuses = self.executor.statuses
        problems = (*self.problems, *(statuses.problems if statuses else ()))
        return replace(report, warnings=(*report.warnings, *dict.fromkeys(problems)))

    def answer_after_failure(self, error: RolloutError | OSError, now: datetime) -> None:
        """Handle commands after a failed pass: each is attempted, or gets a reply on why it has to wait."""
        self._handler.now, self.executor.failure = now, error
        self._failures.begin(now)
        # The caller reports the pass's error, which matters more than a forge error.
        with suppress(ForgeUnavailable, ForgeRefused, ForgeChanged):
            with self.forge.urgently():
                try:
                    snapshot = self.read_snapshot()
                except RolloutError, OSError:
                    # Git may be unreachable. Commands can still be answered from the pull requests alone.
                    snapshot = GateSnapshot(self.owner.output, None, (), {}, self.forge.latest())
            self.executor.report = replace(self.executor.report, output_commit=snapshot.head)
            with self.commands_lock:
                self.handle_user_actions(snapshot)
            self._handle_promotes()
            self._publish_statuses(snapshot)
        self.cache.write()

    def answer_aborts(self, now: datetime) -> None:
        """Carry out and answer only aborts and rollbacks. The next sync does the rest, and reports errors."""
        self._handler.now = now
        self._failures.begin(now)
        with suppress(ForgeUnavailable, ForgeRefused, ForgeChanged), self.forge.urgently():
            snapshot = GateSnapshot(
                self.owner.output, self.executor.report.output_commit, (), {}, self.forge.latest()
            )
            for action in scan_user_actions(self.forge, snapshot, self.cache, self._failures):
                if action.verb in (CommandKind.ABORT, CommandKind.ROLLBACK):
                    self._handler.handle([action])

    def update_gates_of(self, prefixes: tuple[str, ...], now: datetime) -> Report:
        """Open and close the pull requests of the gate refs with these prefixes. Nothing is merged."""
        self._failures.begin(now)
        try:
            with self.forge.urgently():
                snapshot = self.read_snapshot(prefixes)
            for action in list(self._planner(snapshot).plan_actions()):
                branch = action.branch if isinstance(action, Propose) else action.request.branch
                if f"refs/heads/{branch}".startswith(prefixes) and not isinstance(action, Merge):
                    with self._failures.isolate():
                        self._apply(action, snapshot)
            snapshot = self.read_snapshot(prefixes)
            self.cache.urls_by_branch |= snapshot.urls_by_branch
            if self.executor.statuses is not None:
                self.executor.statuses.publish(snapshot.open_gates, snapshot.requests_by_branch, {})
        except (ForgeUnavailable, ForgeRefused, ForgeChanged) as error:
            self._warn(error)
        self.cache.write()
        report = self.cache.add_links(self.executor.report)
        return replace(report, warnings=(*report.warnings, *dict.fromkeys(self.problems)))

    def read_snapshot(self, prefixes: tuple[str, ...] = ()) -> GateSnapshot:
        """Read the pull requests and the gate branches, or only the gate refs with these prefixes.

        Git is read last, so a gate that the forge shows as merged is also merged in Git, and is not proposed
        again.
        """
        latest = self.forge.latest()
        by_branch = {request.branch: request for request in sorted(latest, key=_open_and_newest_last)}
        refs = self._refs(prefixes)
        # `latest` omits pull requests that were closed long ago, so look up the gates that lack one.
        unlisted = [gate for gate in self._read_open_gates(refs) if gate.branch not in by_branch]
        unknown = {gate.branch for gate in unlisted}
        for gate in unlisted[:_MAX_LOOKUPS]:
            with self._failures.isolate(gate.metadata):
                if (older_request := self.forge.find(gate.branch)) is not None:
                    by_branch[gate.branch] = older_request
                unknown.remove(gate.branch)
        # A lookup may have found a merge that happened after `refs` was read, so read Git again.
        if any(request.state is not PullRequestState.OPEN for request in by_branch.values()):
            refs = self._refs(prefixes)
        # Without its lookup, a gate gets no new pull request, because a user may have closed its old one.
        gates = tuple(
            gate
            for gate in self._read_open_gates(refs)
            if gate.branch not in unknown and not gate.metadata.has_unknown_kind
        )
        queued = find_queue_commits(refs, self._output_ref.removeprefix("refs/heads/"))
        return GateSnapshot(
            self.owner.output,
            refs.get(self._output_ref),
            gates,
            by_branch,
            latest,
            queued,
            refused_branches(self.executor.report),
            number_sign="!" if self.settings.kind is ForgeKind.GITLAB else "#",
        )

    def record_verdicts(self, snapshot: GateSnapshot) -> bool:
        """Record the external check verdicts in commit statuses; return whether a pass ran or failed.

        This runs before the service merges anything, so that a failed check closes its gate first.
        """
        before = self.executor.report
        skipped = self._idle.find_skipped(snapshot)
        unread = {gate.metadata.key for gate in snapshot.open_gates if gate.branch in skipped}
        unread -= {promote.gate.key for promote in self._promotes}
        reader = StatusReader(
            self.forge, self.executor.state_of, self.problems, self._failures.isolate, unread
        )
        for key, command in reader.new_verdicts(snapshot):
            outcome = self.executor.run_command(key, command)
            if not outcome.done:
                reader.warn(key, outcome.message)
        # Every successful pass replaces `executor.report`, so a different object means that one has run.
        return self.executor.report is not before or self.executor.failure is not None

    def handle_user_actions(self, snapshot: GateSnapshot) -> bool:
        """Handle closed pull requests and all commands but promote; return whether the snapshot is
        outdated.
        """
        before, actions = self.executor.report, list[UserAction]()
        error: Exception | None = None
        try:
            with self.forge.urgently():
                for action in scan_user_actions(self.forge, snapshot, self.cache, self._failures):
                    actions.append(action)
        except (ForgeUnavailable, ForgeRefused, ForgeChanged) as raised:
            error = raised
        self._promotes = [action for action in actions if action.verb == PROMOTE]
        self._handler.handle([action for action in actions if action.verb != PROMOTE])
        self._failures.hold(*self._handler.missed_stop_command)
        closings = [
            action
            for action in actions
            if action.command is None and not self._was_restored(action, snapshot)
        ]
        for closing in closings:
            outcome = self.executor.execute(closing, gate_is_open=True)
            with self._failures.isolate(closing.gate):
                self._reply_to_closing(closing, outcome)
        if error is not None:
            raise error  # an abort or a closing may have been missed, so merge and reopen nothing
        # After a failed pass, another round would only fail again.
        return self.executor.failure is None and (bool(closings) or self.executor.report is not before)

    def update_pull_requests(self, snapshot: GateSnapshot) -> bool:
        """Open, update, close and merge pull requests as planned; return whether any of them changed."""
        touched = False
        skipped = self._idle.find_skipped(snapshot)
        for action in list(self._planner(snapshot).plan_actions()):
            # The verdicts of a skipped gate were not read either.
            if isinstance(action, Merge) and action.request.branch in skipped:
                continue
            if action not in self._failed and not self._is_held(action, snapshot):
                self._failed.add(action)
                with self._failures.isolate():
                    touched = self._apply(action, snapshot) or touched
                    self._failed.remove(action)
        return touched

    def refresh_branches_and_reviews(self, snapshot: GateSnapshot) -> bool:
        """Update the gate branches that must be up to date to merge, and request dismissed reviews again.

        Return whether a branch was updated.
        """
        updated = False
        skipped = self._idle.find_skipped(snapshot)
        for gate, request in snapshot.ready_gates():
            with self._failures.isolate():
                self._reviewers.warn_of_refused(request)
                if gate.branch in skipped:
                    continue
                # Leave the branch alone if it has manual commits, or if the forge and Git show different
                # heads.
                if gate.edited or snapshot.head is None or request.commit != gate.commit:
                    continue
                behind = not self.output.is_ancestor(snapshot.head, gate.commit)
                if behind and request.commit not in self._updated and self.forge.needs_update(request):
                    self._updated.add(request.commit)
                    self.forge.update_branch(request)
                    updated = True
                elif self.cache.last_read(request) >= self._began or not self.cache.is_up_to_date(request):
                    # It has had activity since the last pass.
                    self._reviewers.request_dismissed_reviews(request)
        return updated

    def remind(self, snapshot: GateSnapshot, since: datetime) -> None:
        """Post one reminder on each gate that has been idle since `since`.

        A hidden marker in the reminder prevents a second one, even if the cache is lost.
        """
        self.cache.reminded &= {request.number for request in snapshot.recent_requests}
        for request in snapshot.idle_requests(since):
            name = f"the reminder on {request.url}"
            if request.number not in self.cache.reminded and not self._failures.is_paused(name):
                with self._failures.cosmetic(name):
                    self._post_reminder(request)
                    self.cache.reminded.add(request.number)

    def _post_reminder(self, request: PullRequest) -> None:
        if not any(
            comment.ours and _REMINDER_MARK in comment.body for comment in self.forge.comments(request)
        ):
            waits = f"has waited for more than {format_duration(self.settings.remind_after)}"
            self.forge.comment(request, f"This gate {waits}. {_REMINDER_ADVICE}\n\n{_REMINDER_MARK}")
            self.problems.append(
                Problem(code="GATE_FORGOTTEN", message=f"{request.url} {waits}. {_REMINDER_ADVICE}")
            )

    def _advance(self, snapshot: GateSnapshot) -> bool:
        """Record verdicts, handle promotes and update pull requests; return whether the snapshot is
        outdated.
        """
        # An abort or a failed check may be unrecorded, so merge nothing.
        if self.executor.failure is not None:
            return False
        if self.record_verdicts(snapshot):
            return True
        before = self.executor.report
        self._handle_promotes()
        if self.executor.report is not before or self.executor.failure is not None:
            return True
        return self.update_pull_requests(snapshot) or self.refresh_branches_and_reviews(snapshot)

    def _handle_promotes(self) -> None:
        self._handler.handle([action for action in self._promotes if not self._failures.is_held(action.gate)])

    def _was_restored(self, closing: UserAction, snapshot: GateSnapshot) -> bool:
        """Check whether a pull request was closed by deleting its edited branch, which restores the gate.

        The forge names the user who deleted the branch as the closer. The pull request keeps the edited head,
        while the pass has created the branch anew.
        """
        if any(gate.edited for gate in snapshot.open_gates if gate.branch == closing.request.branch):
            return False
        heads = self.output.refs(self.forge.ref(closing.request))
        self.output.fetch(heads)
        return any(
            not is_unedited_gate(self.output, head, self.owner.committer, snapshot.head)
            for head in heads.values()
        )

    def _planner(self, snapshot: GateSnapshot) -> PullRequestPlanner:
        """Create the planner, without the cosmetic writes that are paused."""
        is_paused = self._failures.is_paused
        return PullRequestPlanner(
            snapshot.output,
            snapshot.open_gates,
            snapshot.requests_by_branch,
            snapshot.recent_requests,
            frozenset(label for label in self.settings.labels if not is_paused(_label_write(label))),
            frozenset(self.settings.reviewers),
            self.settings.specs,
            frozenset(
                request.number for request in snapshot.recent_requests if is_paused(_text_write(request))
            ),
            snapshot.number_sign,
        )

    def _is_held(self, action: PullRequestAction, snapshot: GateSnapshot) -> bool:
        """Check whether an action would merge or reopen a gate that a user may have stopped."""
        gate = snapshot.open_gate_of(action.request) if isinstance(action, Merge | Reopen) else None
        return gate is not None and self._failures.is_held(gate.metadata)

    def _publish_statuses(self, snapshot: GateSnapshot) -> None:
        if self.executor.statuses is None:
            return
        # A status in the merge queue merges the gate, so it waits for the same things as a merge.
        may_merge = self.executor.failure is None and not self._is_stale(snapshot)
        skipped = self._idle.find_skipped(snapshot)
        published = set[str]()
        for gate in snapshot.open_gates:
            if gate.branch in skipped:
                continue
            is_clear = may_merge and not self._failures.is_held(gate.metadata)
            queued = snapshot.queue_commits if is_clear else {}
            with self._failures.isolate():
                if self.executor.statuses.publish([gate], snapshot.requests_by_branch, queued) and is_clear:
                    published.add(gate.branch)
        self._idle.record_polls(snapshot, skipped, published)

    def _publish_results(self, snapshot: GateSnapshot, now: datetime) -> None:
        if self.results is None or snapshot.head is None or self.executor.failure or self._is_stale(snapshot):
            return
        try:
            self.results.publish(snapshot, self.executor.report, self._failures, now)
        except (RolloutError, ValueError) as error:  # an unreadable history must not fail the pass
            self._warn(error)

    def _is_stale(self, snapshot: GateSnapshot) -> bool:
        """Check whether the output has moved since the last pass."""
        return snapshot.head != self.executor.report.output_commit

    def _apply(self, action: PullRequestAction, snapshot: GateSnapshot) -> bool:
        """Apply one planned action; return whether it changed anything."""
        match action:
            case Merge(request):
                return self._merge(request, snapshot)
            case Propose(branch, content):
                self._propose(branch, content)
            case Reopen(request, content) if self.forge.reopen(request):
                self._revise(request, content)
            case Reopen(request, content):
                # The forge refused to reopen it, so open a new one.
                self._propose(request.branch, content)
            case Revise(request, content):
                return self._revise(request, content)
            case Withdraw(request):
                self.forge.withdraw(request)
        return True

    def _merge(self, request: PullRequest, snapshot: GateSnapshot) -> bool:
        """Merge an automatic gate, or record why not. Return whether it is merged."""
        try:
            reason = self.executor.merge(request, snapshot.open_gate_of(request))
        except ForgeRefused as error:
            self._record_attempt(request, str(error))
            raise
        self._record_attempt(request, reason)
        return not reason

    def _record_attempt(self, request: PullRequest, reason: str) -> None:
        attempts = self.cache.merges.get(request.branch)
        if attempts is None or attempts.commit != request.commit:
            attempts = MergeAttempts(request.commit)
        self.cache.merges[request.branch] = attempts.after(reason, self._handler.now.timestamp())

    def _announce_refusals(self, snapshot: GateSnapshot, now: datetime) -> None:
        """Forget the refusals of former gates, and keep one comment on each gate with a lasting one."""
        ready = {(gate.branch, gate.commit): request for gate, request in snapshot.ready_gates()}
        for branch, attempts in list(self.cache.merges.items()):
            if (request := ready.get((branch, attempts.commit))) is None:
                del self.cache.merges[branch]
                continue
            name = f"the comment on {request.url}"
            is_lasting = (
                attempts.refusal and now.timestamp() - attempts.refused_since >= _REFUSAL_GRACE_SECONDS
            )
            if is_lasting and not attempts.is_announced and not self._failures.is_paused(name):
                with self._failures.cosmetic(name):
                    self._post_refusal(request, attempts.refusal)
                    self.cache.merges[branch] = replace(attempts, is_announced=True)

    def _post_refusal(self, request: PullRequest, refusal: str) -> None:
        text = (
            f"This gate is automatic, but the forge refuses to merge it: {escape_markdown(refusal)}. "
            f"`gitops-rollout doctor` names the rules that gates may not meet.\n\n{_REFUSAL_MARK}"
        )
        ours = (comment for comment in self.forge.comments(request) if comment.ours)
        earlier = next((comment for comment in ours if _REFUSAL_MARK in comment.body), None)
        self.forge.comment(request, text, earlier)

    def _propose(self, branch: str, content: PullRequestContent) -> None:
        request = self._reviewers.propose(branch, replace(content, labels=frozenset()))
        self._add_labels(request, content.labels)

    def _revise(self, request: PullRequest, content: PullRequestContent) -> bool:
        """Update the text and the reviewers, and then the labels. Return whether to plan again."""
        name = _text_write(request)
        revised, was_paused = None, self._failures.is_paused(name)
        with self._failures.cosmetic(name):
            stored = self._reviewers.revise(request, replace(content, labels=frozenset()))
            if stored.content == request.content and not _has_text(stored, content):
                raise ForgeChanged(f"it does not keep the text of {request.url} as it was sent")
            revised = stored
        if revised is None:
            return not was_paused  # the next round plans without this write, unless a merge depends on it
        return self._add_labels(revised, content.labels) or revised != request

    def _add_labels(self, request: PullRequest, labels: frozenset[str]) -> bool:
        """Add the missing labels that are not paused; return whether any was missing."""
        missing = request.content.missing_labels(labels)
        for label in sorted(missing):
            if not self._failures.is_paused(_label_write(label)):
                with self._failures.cosmetic(_label_write(label)):
                    wanted = replace(request.content, labels=frozenset({label}), reviewers=frozenset())
                    if self.forge.revise(request, wanted).content.missing_labels(wanted.labels):
                        raise ForgeRefused("it was ignored: create it in the repository")
        return bool(missing)

    def _reply_to_closing(self, closing: UserAction, outcome: CommandOutcome) -> None:
        """Note on a closed pull request that its gate is declined, or reopen it if it cannot be declined."""
        if outcome.done:
            note = (
                f"Declined by {closing.login}. Comment `/rollout retry` to reopen the gate, or "
                "`/rollout abort` to return to stable."
            )
            self.forge.revise(closing.request, with_closing_note(closing.request, note))
        elif not outcome.pending and self.forge.reopen(closing.request):
            self.forge.comment(
                closing.request,
                "This pull request was reopened, because its gate cannot be declined: "
                f"{escape_markdown(outcome.message)}.",
            )
        elif not outcome.pending:
            note = "This gate cannot be declined, so it gets a new pull request."
            self.forge.revise(closing.request, with_closing_note(closing.request, note))

    @cached_property
    def _failures(self) -> FailureIsolation:
        return FailureIsolation(self.cache, self._warn)

    @property
    def _idle(self) -> IdleGates:
        return IdleGates(self.cache, self.settings.independent_approval)

    @property
    def _reviewers(self) -> ReviewerRequests:
        return ReviewerRequests(self.forge, self._warn)

    @cached_property
    def _handler(self) -> CommentCommandHandler:
        return CommentCommandHandler(
            self.forge, self.executor, self.cache, self._warn, failures=self._failures
        )

    def _refs(self, prefixes: tuple[str, ...] = ()) -> Mapping[str, str]:
        patterns = [f"{prefix}*" for prefix in prefixes] or [GATE_REF_PATTERN, f"{QUEUE_REF_PREFIX}*"]
        return self.output.refs(self._output_ref, *patterns)

    def _read_open_gates(self, refs: Mapping[str, str]) -> tuple[GateBranch, ...]:
        """Read the open gates that need a pull request: not the outdated ones, nor the members of a group.

        A branch that the pass could not rebuild or delete is outdated too. Closing its pull request takes it
        out of a merge queue, which unlocks the branch.
        """
        refs = {ref: commit for ref, commit in refs.items() if not ref.startswith(QUEUE_REF_PREFIX)}
        self.output.fetch(refs)
        head, refused = refs.pop(self._output_ref, None), refused_branches(self.executor.report)
        return without_grouped_gates(
            [
                gate
                for gate in read_open_gates(self.output, refs, self.owner, head)
                if gate.branch not in refused
                and not (head and is_outdated_gate(self.output, gate, head, self.owner))
            ]
        )

    @property
    def _output_ref(self) -> str:
        return f"refs/heads/{self.owner.output.partition(':')[0]}"

    def _warn(self, error: Exception) -> None:
        code = "FORGE_UNAVAILABLE" if isinstance(error, ForgeUnavailable) else "FORGE_REFUSED"
        self.problems.append(Problem(code=code, message=f"the forge: {error}"))


def _has_text(request: PullRequest, content: PullRequestContent) -> bool:
    return (request.content.title, request.content.body) == (content.title, content.body)


def _label_write(label: str) -> str:
    return f"the label {label}"


def _text_write(request: PullRequest) -> str:
    return f"the update of {request.url}"


def _open_and_newest_last(request: PullRequest) -> tuple[bool, int]:
    """Sort key that puts a branch's open pull request last, or else its newest."""
    return request.state is PullRequestState.OPEN, request.number
