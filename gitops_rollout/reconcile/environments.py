"""Environments: a revision goes up here when an earlier pipeline has it stable (`after` in the settings).

Revisions differ between environments, commits do not: what counts is that the earlier one has taken up a
commit that contains ours, and that the workload of this name came to rest there. A way down never asks.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import RolloutError
from gitops_rollout.kinds.registry import typed
from gitops_rollout.reconcile.report import Report, WorkloadReport
from gitops_rollout.reconcile.status import Tense, status_of
from gitops_rollout.rollout.plan import Plan, plan
from gitops_rollout.rollout.state.draft import Head, Scene


@dataclass(frozen=True, slots=True)
class Environment:
    """How an earlier pipeline stands. `contains`: the commit that it was read at has the one in question."""

    report: Report
    contains: bool


Look = Callable[[str, str, datetime], Environment]
"""Reads a pipeline by its name, for a commit of the source; may raise RolloutError."""


@dataclass
class EarlierEnvironments:
    """The pipelines that go first, each read at most once in a pass."""

    names: Sequence[str] = ()
    look: Look | None = None
    _seen: dict[tuple[str, str], Environment | str] = field(default_factory=dict)

    def planned(self, scene: Scene, head: Head, known: Plan | None = None) -> Plan:
        """Plan a workload; where something of it is offered, the earlier pipelines are looked at.

        `known` is its plan, where somebody has made it already.
        """
        found = known or plan(scene, head)
        if not self.names or found.state.offered is None or found.blocked:
            return found
        held = self.holds(scene.key, scene.commit, scene.now)
        return plan(replace(scene, desired=replace(scene.desired, earlier=held)), head) if held else found

    def holds(self, key: WorkloadKey, commit: str, now: datetime) -> str:
        """Say what a workload waits for at a commit of the source; empty: nothing of it goes first."""
        reasons = (_holds(name, self._at(name, commit, now), key, commit) for name in self.names)
        return "; ".join(one for one in reasons if one)

    def _at(self, name: str, commit: str, now: datetime) -> Environment | str:
        if self.look is None:
            return f"{name}, which has not been read yet"
        if (name, commit) not in self._seen:
            try:
                self._seen[name, commit] = self.look(name, commit, now)
            except RolloutError as error:
                self._seen[name, commit] = f"{name}, which cannot be read now: {error}"
        return self._seen[name, commit]


def _holds(name: str, found: Environment | str, key: WorkloadKey, commit: str) -> str:
    if isinstance(found, str):
        return found
    if not found.contains:
        return f"{name}, whose source does not hold commit {commit[:10]} yet"
    there = counterpart(found.report.workloads, key)
    if there is None:
        return ""  # it is of this environment alone
    status = status_of(there, Tense.IS)
    return "" if status.reason == "Stable" else f"{name}, where {typed(there.key)} is {status.reason}"


def counterpart(workloads: Sequence[WorkloadReport], key: WorkloadKey) -> WorkloadReport | None:
    """Find the workload of this kind and name: that of the namespace, else the only one of all."""
    alike = [one for one in workloads if (one.key.kind, one.key.name) == (key.kind, key.name)]
    same = [one for one in alike if one.key.namespace == key.namespace]
    return next(iter(same or (alike if len(alike) == 1 else ())), None)
