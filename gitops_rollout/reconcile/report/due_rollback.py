"""A rollback that is due while the output branch cannot be written."""

from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem

ROLLBACK_DUE = "ROLLBACK_DUE"
SYNC_PAUSED = "SYNC_PAUSED"


@dataclass(frozen=True, slots=True)
class StopStep:
    """A command of an emergency stop, with its purpose."""

    purpose: str
    command: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DueRollback:
    """A rollback that cannot be recorded. `why` is aborted, failed, unhealthy, traffic or rollback.

    `weight` is the percentage of the traffic that the leaving revision has, or will have after the `steps`.
    That is the candidate, or with `rollback` stable.
    """

    why: str
    cause: str
    advice: str
    weight: int | None = None
    steps: tuple[StopStep, ...] = ()
    is_applied: bool = False
    """Whether the cluster has the stop, and traffic follows the ready pods of the safe revision."""
    can_start: bool = True
    """False for a rollback whose pods only a commit could start."""

    @property
    def command(self) -> str:
        """Return the subcommand that continues it. `abort` would undo a rollback."""
        return "rollback" if self.why == "rollback" else "abort"

    @property
    def problem(self) -> Problem:
        message = f"a rollback is due, but cannot be written to Git: {self.cause}. {self.advice}"
        return Problem(code=ROLLBACK_DUE, message=message)

    def to_json(self) -> Object:
        return {
            "why": self.why,
            "cause": self.cause,
            "advice": self.advice,
            "weight": self.weight,
            "steps": [{"purpose": step.purpose, "command": step.command} for step in self.steps],
            "isApplied": self.is_applied,
        }
