"""What a router holds, and which policies it takes: a policy is taken whole, and versions only grow (R19)."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from gitops_rollout.api.routing_document import RoutingModel
from gitops_rollout.kinds.protocol import WORKER
from gitops_rollout.rollout.state.bindings import Binding, Bindings


class Conflict(Exception):
    """The router holds a higher version, or another policy under this one (409)."""


@dataclass(frozen=True, slots=True)
class Policy:
    """A version and what it says, however its body was spelled; version 0: nobody has told anything."""

    version: int = 0
    bindings: Bindings | None = None

    @classmethod
    def of(cls, model: RoutingModel) -> "Policy":
        """Read a body that was checked."""
        default = model.default.worker_revision
        listed = (Binding(one.router_revision, one.chooses) for one in model.router_revision_bindings)
        by_router = {one.router: one for one in listed}
        first = by_router.pop(default, Binding(default, {WORKER: default}))
        return cls(int(model.policy_version), Bindings.of(model.release_group, first, by_router.values()))

    def followed_by(self, new: "Policy") -> "Policy":
        """Give what is held when `new` was put: the same again changes nothing; raises Conflict."""
        if new.version < self.version:
            raise Conflict(f"version {new.version} is older than version {self.version}, which is held")
        if new.version == self.version and new != self:
            raise Conflict(f"version {new.version} is held with another body; put a higher version")
        return new

    def chosen(self, revision: str, roles: Collection[str]) -> Mapping[str, str]:
        """Give whom routers of a revision choose, for each role; {} where they are told of nobody (R18)."""
        chosen = self.bindings.chosen(revision, roles) if self.bindings is not None else {}
        found = {role: chosen.get(role, chosen.get(WORKER, "")) for role in roles}
        return found if all(found.values()) else {}


NOTHING = Policy()
