"""The in-memory state of a router process: its revision, its policy and its workers."""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.router.status import RouterStatus
from gitops_rollout.router.reference.policy import NO_POLICY, RoutingPolicy
from gitops_rollout.router.reference.workers import Workers

PREFILL, DECODE, WORKER = "prefill", "decode", "worker"
AGGREGATED, DISAGGREGATED = (WORKER,), (DECODE, PREFILL)
"""The worker roles that serve one request. The router sends the request to the first of them."""


class Unroutable(Exception):
    """The policy selects a revision that has no routable worker (HTTP 422)."""


@dataclass
class Router:
    """The state of a router. The policy is not persisted, so it serves nothing until it receives one."""

    revision: str
    boot_id: str
    """An ID that is unique to this process, by which clients detect a restart."""
    workers: Workers
    roles: tuple[str, ...] = AGGREGATED
    policy: RoutingPolicy = NO_POLICY
    shutting_down: bool = False
    """Whether it is shutting down. It then reports not ready, but still serves requests that arrive."""

    @property
    def chosen(self) -> Mapping[str, str]:
        """Return the worker revision for each role; empty if the policy does not bind this router."""
        return self.policy.worker_revisions(self.revision, self.roles)

    @property
    def ready(self) -> bool:
        """Return whether the router should receive traffic."""
        return bool(self.chosen) and not self.lacking(self.policy) and not self.shutting_down

    def lacking(self, policy: RoutingPolicy) -> str:
        """Describe the roles and revisions that `policy` selects for this router and no routable worker has.

        Bindings of other routers are not checked, so a dead candidate never keeps a stable router from
        getting its policy after a restart.
        """
        chosen = policy.worker_revisions(self.revision, self.roles)
        missing = (
            f"role {role} of {revision}"
            for role, revision in chosen.items()
            if not self.workers.least_busy(role, revision)
        )
        return ", ".join(missing)

    def take(self, new: RoutingPolicy) -> None:
        """Apply a policy to all later requests, or raise Conflict or Unroutable and change nothing."""
        accepted = self.policy.validate_successor(new)
        if accepted != self.policy and (lacking := self.lacking(accepted)):
            raise Unroutable(f"no worker is available for {lacking}")
        self.policy = accepted

    def status(self, message: str = "") -> RouterStatus:
        """Return the status that the management API reports."""
        return RouterStatus(
            self.policy.version, self.boot_id, self.revision, self.ready, self.workers.by_revision(), message
        )
