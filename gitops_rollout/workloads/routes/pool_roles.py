"""Find the roles that the user's InferencePool holds, such as prefill and decode.

An endpoint picker pairs any pods of its pool. So each revision's pool needs all of those roles, and no pod of
another revision.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.workloads.modelserving.observation.metrics import PHASE_LABEL
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import list_exporters
from gitops_rollout.workloads.routes.kthena.selection import PER_POD_LABELS, matching_roles, role_endpoints
from gitops_rollout.workloads.routes.neighbours import Neighbours, backend_selector


@dataclass(frozen=True)
class Roles:
    """The roles of one revision. A graph has none here, because its own routers choose its workers."""

    kind: Kind
    spec_text: Object
    object_name: str

    @cached_property
    def endpoints(self) -> Mapping[str, Endpoint]:
        if self.kind.roles(self.spec_text):
            return {}
        return role_endpoints(self.kind, self.spec_text, self.object_name)

    @cached_property
    def prefill(self) -> frozenset[str]:
        """The roles that only prepare a request for a decode pod."""
        exporters = list_exporters(self.kind, self.spec_text, self.object_name)
        return frozenset(role for role, exporter in exporters if exporter.prefill and role in self.endpoints)

    def behind(self, backend: Object) -> list[str]:
        """Return the roles whose entry pods a Service or an InferencePool selects."""
        selector = backend_selector(backend)
        return sorted(matching_roles(selector, self.endpoints)) if selector.keys() - PER_POD_LABELS else []

    def by_pool(self, neighbours: Neighbours) -> dict[str, list[str]]:
        """Return the roles of each InferencePool that has any."""
        found = {name: self.behind(pool) for name, pool in neighbours.of_kind(Backend.POOL)}
        return {name: roles for name, roles in found.items() if roles}

    def list_shared(self, neighbours: Neighbours, named: Collection[str] = ()) -> list[list[str]]:
        """List the sets of roles that share a pool. Pools that a route has `named` come before all others."""
        if len(self.endpoints) < 2:
            return []
        pools = self.by_pool(neighbours)
        found = [roles for name, roles in pools.items() if name in named] or [*pools.values()]
        # The pool may be only in the cluster. This label has no other use than to tell its picker the roles.
        labelled = sorted(
            role for role, pods in self.endpoints.items() if PHASE_LABEL in pods.template_labels
        )
        return [roles for roles in found or [labelled] if len(roles) > 1]

    def choose_entry(self, roles: Collection[str]) -> str:
        """Return one of these roles that answers requests."""
        return min(roles, key=lambda role: (role in self.prefill, role), default="")

    def list_members(self, pool_roles: Mapping[str, bool]) -> list[str]:
        """Return the roles in this revision's pool. One that the source never had must be an engine."""
        exporters = list_exporters(self.kind, self.spec_text, self.object_name)
        engines = {role for role, exporter in exporters if exporter.serves_requests}
        return sorted(role for role in self.endpoints if pool_roles.get(role, role in engines))
