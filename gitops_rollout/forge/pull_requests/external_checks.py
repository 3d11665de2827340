"""Turn commit statuses on gate branches into verdicts of external checks.

An external check is one that a CI job evaluates and reports as passed or failed. A gate names its revision
and attempt (the number of that try to roll it out), so a status on one of its commits applies to exactly
those. The gate may be rebuilt or replaced while a CI job is still evaluating the old commit. Its pull request
therefore lists the commits that awaited a verdict, and their statuses are read until the attempt ends.

The list keeps the first five and the last five of those commits.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import CommitState, CommitStatus
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.forge.pull_requests.snapshot import GateSnapshot
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import GateMetadata, gate_of
from gitops_rollout.output.gates.text.external_checks_section import status_name
from gitops_rollout.planner.state.check_verdict import CheckVerdict, parse_link, single_line
from gitops_rollout.planner.state.external_checks import CheckState, definition_of, verdict_of
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.workloads.registry import workload_ref


@dataclass(frozen=True, slots=True)
class StatusReader:
    """Reads the statuses of one pipeline's gates, and adds what it cannot use to `problems`."""

    forge: Forge
    state_of: Callable[[WorkloadKey], State | None]
    problems: list[Problem]
    isolate: Callable[[GateMetadata], AbstractContextManager[object]] = nullcontext
    """Handles an outage while one gate's statuses are read."""
    skipped: Collection[WorkloadKey] = ()
    """The workloads whose statuses are left to a later sync."""

    def new_verdicts(self, snapshot: GateSnapshot) -> Iterator[tuple[WorkloadKey, Command]]:
        """Yield a command that records the verdict of each check whose newest status changes it."""
        for key, commits in _gate_commits(snapshot).items():
            state = None if key in self.skipped else self.state_of(key)
            if state is None:
                continue
            results = [
                (name, commit, status)
                for commit, gate in commits.items()
                if (gate.revision, gate.attempt) == (state.offered, state.attempt)
                for name, status in self._results(commit, gate)
            ]
            results.sort(key=lambda result: result[2].at)  # by the time of the status
            newest = {name: (commit, status) for name, commit, status in results}
            for name, (commit, status) in newest.items():
                if definition_of(state, name) is not None and _supersedes(status, verdict_of(state, name)):
                    yield key, self._verdict_command(commits[commit], name, commit, status)

    def warn(self, key: WorkloadKey, message: str) -> None:
        """Report a status, or a part of one, that has no effect."""
        self.problems.append(Problem(code="CHECK_STATUS_IGNORED", message=f"{workload_ref(key)}: {message}"))

    def _results(self, commit: str, gate: GateMetadata) -> Iterator[tuple[str, CommitStatus]]:
        """Yield the finished statuses of a commit that report a check which was due on its gate."""
        statuses: Sequence[CommitStatus] = ()
        with self.isolate(gate):
            try:
                statuses = self.forge.statuses(commit)
            except (ForgeRefused, ForgeChanged) as error:
                self.warn(gate.key, f"the statuses of commit {commit[:10]} cannot be read: {error}")
        prefix, checks = status_name(""), dict(gate.checks)
        for status in statuses:
            if status.outcome is CommitState.PENDING or not status.name.startswith(prefix):
                continue
            name = status.name.removeprefix(prefix)
            subject = f"status {single_line(status.name)} on commit {commit[:10]}"
            if name not in checks:
                self.warn(gate.key, f"{subject} names no external check; there are: {', '.join(checks)}")
            elif checks[name] == CheckState.EARLY:
                self.warn(gate.key, f"{subject} came before the check was due; report it on a later gate")
            else:
                yield name, status

    def _verdict_command(self, gate: GateMetadata, name: str, commit: str, status: CommitStatus) -> Command:
        try:
            link = parse_link(status.link)
        except ValueError as error:
            link = ""
            self.warn(gate.key, f"the verdict of {name} counts, but its link is left out: {error}")
        passed, reason = status.outcome is CommitState.SUCCESS, single_line(status.description)
        verdict = CheckVerdict(
            name, gate.revision, gate.attempt, passed, link, reason, format_timestamp(status.at), commit
        )
        author = single_line(f"{status.author} (status on {commit[:10]})")
        return Command(CommandKind.CHECK, by=author, verdict=verdict)


def _gate_commits(snapshot: GateSnapshot) -> dict[WorkloadKey, dict[str, GateMetadata]]:
    """Collect the commits that may carry a verdict, by workload, the oldest first."""
    commits: dict[WorkloadKey, dict[str, GateMetadata]] = {}
    for request in sorted(snapshot.recent_requests, key=lambda request: request.number):
        gate = gate_of(request)
        if gate is not None and gate.output == snapshot.output and gate.awaiting_commits:
            commits.setdefault(gate.key, {}).update(dict.fromkeys(gate.awaiting_commits, gate))
    for open_gate in snapshot.open_gates:
        if open_gate.metadata.checks:
            commits.setdefault(open_gate.metadata.key, {})[open_gate.commit] = open_gate.metadata
    return commits


def _supersedes(status: CommitStatus, verdict: CheckVerdict | None) -> bool:
    """Check whether a status is newer than the recorded verdict and has the opposite result.

    Recording the same result again would rebuild the gate, which would rerun the CI job, in an endless loop.
    """
    if verdict is None:
        return True
    # Forge timestamps have one-second resolution. On a tie, a verdict from a command beats a status.
    reported_at, came_from_status = format_timestamp(status.at), bool(verdict.commit)
    newer = reported_at >= verdict.at if came_from_status else reported_at > verdict.at
    return newer and verdict.passed != (status.outcome is CommitState.SUCCESS)
