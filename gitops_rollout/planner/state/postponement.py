"""The record of a rollout that has withdrawn its pods without a rejection, and tries again later."""

from dataclasses import dataclass

from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.room import Shortage


@dataclass(frozen=True, slots=True, kw_only=True)
class Postponement:
    """It stays in the rollout file until the rollout ends. The field names are the file's keys."""

    revision: str
    attempt: int
    """The attempt that continues the rollout: a later one, if the whole candidate was withdrawn."""
    since: str
    """When the first wait for room began."""
    queuedAt: str | None  # noqa: N815
    """When the pods were withdrawn. None once the rollout has resumed."""
    gpus: int
    message: str
    """The last words of the scheduler or quota."""
    slots: int = 1
    """How many other rollouts the GPUs had room for. This one resumes when fewer are running."""
    retryAt: str | None = None  # noqa: N815
    retries: int = 0
    """How often `retryAt` was set. The delay doubles each time."""
    policy: str = ""
    """The `Accepted.policy_digest` under which `steps` were approved."""
    steps: tuple[str, ...] = ()
    """The steps that need no second approval."""
    once: bool = False
    """Whether a merge had also approved all steps with `gate: Once`."""
    verdicts: tuple[CheckVerdict, ...] = ()
    """The external checks that had passed."""
    causedOutage: bool = False  # noqa: N815
    """Whether nothing served during the wait, so that only a person may start another try."""
    shortage: Shortage | None = None
    """Why the pods had no room. None in the files of earlier releases."""
    unjudged: bool = False
    """Whether it lacked a verdict, and not room. `message` then has the checks' reasons."""
