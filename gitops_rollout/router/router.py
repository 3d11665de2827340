"""One start of one router: which revision it is of, what it is told, and whom its requests go to."""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.router_api import RouterStatus
from gitops_rollout.router.policy import NOTHING, Policy
from gitops_rollout.router.workers import Workers

PREFILL, DECODE, WORKER = "prefill", "decode", "worker"
WHOLE, DISAGGREGATED = (WORKER,), (DECODE, PREFILL)
"""Who serves one request; the first of them is sent the request and answers it."""


class Unroutable(Exception):
    """No worker answers of a revision that this router would have to choose (422)."""


@dataclass
class Router:
    """It holds one policy, in memory alone: each start begins with none and answers nobody (R18)."""

    revision: str
    boot: str
    workers: Workers
    roles: tuple[str, ...] = WHOLE
    policy: Policy = NOTHING
    leaving: bool = False
    """It was told to stop: nothing more is to come, and what comes all the same is answered."""

    @property
    def chosen(self) -> Mapping[str, str]:
        """Give the revision of the workers for each role; {}: it answers nobody."""
        return self.policy.chosen(self.revision, self.roles)

    @property
    def ready(self) -> bool:
        """Say whether requests may be sent to it."""
        return bool(self.chosen) and not self.lacking(self.policy) and not self.leaving

    def lacking(self, policy: Policy) -> str:
        """Name what nobody answers for, of all that this router would choose; empty where there is nothing.

        What other routers choose is theirs to check: a candidate that has died never keeps a router of
        stable from coming back.
        """
        chosen = policy.chosen(self.revision, self.roles)
        alone = (f"{role} of {one}" for role, one in chosen.items() if not self.workers.idlest(role, one))
        return ", ".join(alone)

    def take(self, new: Policy) -> None:
        """Do as a policy says from the next request on, or change nothing: Conflict, Unroutable."""
        held = self.policy.followed_by(new)
        if held != self.policy and (lacking := self.lacking(held)):
            raise Unroutable(f"no worker answers for {lacking}")
        self.policy = held

    def status(self, message: str = "") -> RouterStatus:
        """Say where it stands."""
        return RouterStatus(
            self.policy.version, self.boot, self.revision, self.ready, self.workers.by_revision(), message
        )
