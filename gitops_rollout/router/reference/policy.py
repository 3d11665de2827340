"""The routing policy that a router holds, and the rule for replacing it.

A policy has one binding for each router revision, which names the revision of the workers that those routers
use. It is replaced as a whole, and only by a higher version. A delayed or repeated request therefore cannot
undo a newer policy.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from gitops_rollout.api.router.policy_schema import RoutingModel
from gitops_rollout.planner.state.router_bindings import Binding, Bindings
from gitops_rollout.workloads.protocol import WORKER


class Conflict(Exception):
    """The router holds a higher version, or a different policy with the same version (HTTP 409)."""


@dataclass(frozen=True, slots=True)
class RoutingPolicy:
    """A policy version and its parsed bindings, independent of JSON formatting. Version 0 means no policy."""

    version: int = 0
    bindings: Bindings | None = None

    @classmethod
    def from_model(cls, model: RoutingModel) -> RoutingPolicy:
        """Build a policy from a validated request body."""
        default = model.default.worker_revision
        listed = (
            Binding(binding.router_revision, binding.chooses) for binding in model.router_revision_bindings
        )
        by_router = {binding.router: binding for binding in listed}
        # Routers of the default revision use its own workers, unless a binding names them.
        default_binding = by_router.pop(default, Binding(default, {WORKER: default}))
        return cls(
            int(model.policy_version),
            Bindings.build(model.release_group, default_binding, by_router.values()),
        )

    def validate_successor(self, new: RoutingPolicy) -> RoutingPolicy:
        """Return `new` if it may replace this policy or equals it. Raise Conflict otherwise."""
        if new.version < self.version:
            raise Conflict(f"version {new.version} is older than the current version {self.version}")
        if new.version == self.version and new != self:
            raise Conflict(
                f"version {new.version} already exists with different content; use a higher version"
            )
        return new

    def worker_revisions(self, revision: str, roles: Collection[str]) -> Mapping[str, str]:
        """Return the worker revision for each role that routers of `revision` use; empty if any is
        unbound.
        """
        chosen = self.bindings.worker_revisions(revision, roles) if self.bindings is not None else {}
        # An entry for `worker` covers every role that has no entry of its own.
        by_role = {role: chosen.get(role, chosen.get(WORKER, "")) for role in roles}
        return by_role if all(by_role.values()) else {}


NO_POLICY = RoutingPolicy()
