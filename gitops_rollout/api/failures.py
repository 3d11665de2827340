"""Ongoing failures of the systems that a pipeline (one source repository and its output branch) depends on.

The command line, the API and notifications all report them in this one form.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import StrEnum

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem


class Component(StrEnum):
    """The part of the service's work that fails. Unrelated to the components of a workload."""

    PASS = "pass"  # noqa: S105
    """A whole poll-and-reconcile run."""
    SOURCE = "source"
    """Reading the Git repository that holds the specs."""
    FORGE = "forge"
    """Calling the API of GitHub, GitLab or Gitea."""
    APPLY = "apply"
    """Applying the output branch to the cluster."""
    CLUSTER = "cluster"
    """Accessing the cluster for anything else."""
    METRICS = "metrics"
    NOTIFICATION = "notification"
    HAND_OVER = "hand-over"
    """Keeping the workloads' old owners stopped."""


@dataclass(frozen=True, slots=True, order=True)
class Failure:
    """One ongoing failure. `namespace` and `workload` are empty if it concerns the whole pipeline."""

    component: Component
    problem: Problem
    namespace: str = ""
    workload: str = ""
    since: str = ""
    """When it was first seen (RFC 3339); empty if that is not known."""

    @classmethod
    def from_error(cls, error: RolloutError, component: Component = Component.PASS) -> Failure:
        """Describe an error that ended a pass, or the part of it that `component` names."""
        return cls(component, Problem(code=error.reason, message=str(error)))

    @property
    def identity(self) -> tuple[str, ...]:
        """Return the fields that identify this failure from one pass to the next; its message may change."""
        problem = self.problem
        return self.component, problem.code, problem.file, problem.path, self.namespace, self.workload

    def affects(self, namespace: str, workload: str) -> bool:
        """Return whether it concerns this workload or its whole pipeline."""
        return not self.workload or (self.namespace, self.workload) == (namespace, workload)

    def to_json(self) -> Object:
        """Return the form that the command line, the API and notifications share."""
        return {
            "component": self.component.value,
            "code": self.problem.code,
            "message": self.problem.message,
            "file": self.problem.file,
            "path": self.problem.path,
            "namespace": self.namespace,
            "workload": self.workload,
            "since": self.since,
        }

    def __str__(self) -> str:
        since = f" since {self.since}" if self.since else ""
        return f"{self.component} failing{since}: {self.problem}"


def with_start_times(
    failures: Iterable[Failure], earlier: Iterable[Failure], now: str
) -> tuple[Failure, ...]:
    """Set `since`: a failure keeps the time of the earlier one that it continues, a new one starts now."""
    started = {failure.identity: failure.since for failure in earlier}
    return tuple(
        replace(failure, since=failure.since or started.get(failure.identity) or now) for failure in failures
    )
