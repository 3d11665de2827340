"""Push gate branches so that one which the server refuses does not stop the others.

A server may refuse a single branch, for example while its pull request waits in GitHub's merge queue.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.errors import BranchProtected, PushRejected
from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.problems import Problem
from gitops_rollout.infra.ports import RefUpdate, Repository
from gitops_rollout.output.gates.blocking_branch import describe_blocking_branch
from gitops_rollout.reconcile.report.pass_report import Report

_MAX_REFUSALS = 20
"""After this many, a rule probably covers all gates, and finding each refused one would only cost time."""


@dataclass(frozen=True, slots=True)
class GatePushes:
    """The pushes of gate branches in one pass. The next pass retries those that failed."""

    refusals: dict[str, BranchProtected] = field(default_factory=dict)
    """The server's refusal of each ref that it does not let us change."""
    _successors: dict[str, str] = field(default_factory=dict)
    """The new ref of each gate that could not be rebuilt in place."""
    _remedies: dict[str, str] = field(default_factory=dict)
    """The remedy for each ref whose name another branch blocks."""

    def push(self, output: Repository, updates: Sequence[RefUpdate]) -> set[str]:
        """Push the updates together or, if that fails, in halves. Return the refs that were not updated."""
        if not updates:
            return set()
        try:
            output.push(updates)
        except (PushRejected, BranchProtected) as error:
            # Branches that may not be deleted pile up, and must not take new gates down with them.
            new = [update for update in updates if update.old is None]
            existing = [update for update in updates if update.old is not None]
            if new and existing:
                return self.push(output, new) | self.push(output, existing)
            if isinstance(error, BranchProtected) and len(self.refusals) >= _MAX_REFUSALS:
                self.refusals.update(dict.fromkeys((update.ref for update in updates), error))
                return {update.ref for update in updates}
            if middle := len(updates) // 2:
                return self.push(output, updates[:middle]) | self.push(output, updates[middle:])
            return self._push_again(output, updates[0])
        return set()

    def add_to(self, report: Report) -> Report:
        """Add a warning for each refused branch, named in `file`, and a failure unless its gate moved."""
        problems = []
        failures = []
        for ref, error in self.refusals.items():
            problem = Problem(file=ref.removeprefix("refs/heads/"), code=error.reason, message=str(error))
            if successor := self._successors.get(ref):
                branch = successor.removeprefix("refs/heads/")
                problem = replace(problem, message=f"{error}; its gate continues on {branch}")
            else:
                failures.append(Failure(Component.FORGE, problem))
            problems.append(problem)
        return replace(report, warnings=(*report.warnings, *problems), failures=(*report.failures, *failures))

    def _push_again(self, output: Repository, update: RefUpdate) -> set[str]:
        """Retry one update. A hook may decline a push that lost a race, so only a second refusal counts."""
        try:
            output.push([update])
        except PushRejected:
            pass
        except BranchProtected as error:
            self.refusals[update.ref] = error
        else:
            return set()
        if update.old is None and (remedy := describe_blocking_branch(output, update.ref)):
            self._remedies[update.ref] = remedy
            if refusal := self.refusals.get(update.ref):
                refusal.add_note(remedy)
        return {update.ref}


def refused_branches(report: Report) -> frozenset[str]:
    """Return the gate branches that a pass had to rebuild or delete, but was not allowed to."""
    return frozenset(problem.file for problem in report.warnings if problem.code == BranchProtected.reason)
