"""The content of a router policy: which workers the routers of each revision may use.

A router is a Dynamo frontend or an endpoint picker (EPP). A binding names a worker revision for every role,
because prefill and decode must be chosen together. The router and workers that serve one request must be of
the same revision, unless the user has declared a compatibility contract between the two roles.
"""

import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import combinations

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.protocol import ROUTER, WORKER, Kind
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.revisions.record import Revision

ROUTER_POLICY_PATH = "traffic/router-policy.json"
"""The path of the router policy within a workload's folder."""
_ROUTERS = {"frontend": ROUTER, "epp": ROUTER}
_ROLE_ORDER = (WORKER, "prefill", "decode")
"""The order in which a binding's roles are written."""


@dataclass(frozen=True, slots=True)
class RouterPolicy:
    """The version and the body digest of the latest router policy. Versions only grow."""

    version: int
    digest: str


@dataclass(frozen=True, slots=True)
class Binding:
    """The workers that the routers of revision `router` use. `chooses` maps worker roles to revisions."""

    router: str
    chooses: dict[str, str]

    @property
    def uses_own_workers(self) -> bool:
        """Return whether these routers use only workers of their own revision."""
        return set(self.chooses.values()) <= {self.router}


@dataclass(frozen=True, slots=True)
class Bindings:
    """The bindings of one release group.

    Routers of the `default` revision use their own workers unless they have a binding. Routers of any other
    revision serve no requests without one.
    """

    group: str
    default: str
    routers: tuple[Binding, ...] = ()

    @classmethod
    def build(cls, group: str, default: Binding, others: Iterable[Binding] = ()) -> Bindings:
        """Build the bindings, omitting the default revision's if it uses only its own workers."""
        explicit = [*([] if default.uses_own_workers else [default]), *others]
        return cls(group, default.router, tuple(sorted(explicit, key=lambda binding: binding.router)))

    def covers(self, revision: str | None) -> bool:
        """Return whether the policy covers the routers of a revision."""
        return revision == self.default or any(binding.router == revision for binding in self.routers)

    def worker_revisions(self, revision: str, roles: Collection[str]) -> Mapping[str, str]:
        """Return the worker revision for each role; empty if the policy does not cover `revision`."""
        explicit = next((binding.chooses for binding in self.routers if binding.router == revision), None)
        own = dict.fromkeys(roles, revision) if revision == self.default else {}
        return own if explicit is None else explicit


def router_policy_body(bindings: Bindings, version: int) -> Object:
    """Build the JSON body that is sent to the router management API."""
    return {
        "policyVersion": str(version),
        "releaseGroup": bindings.group,
        "default": {"workerRevision": bindings.default},
        "routerRevisionBindings": [_binding_json(binding) for binding in bindings.routers],
    }


def _binding_json(binding: Binding) -> Object:
    chosen = {f"{role}Revision": binding.chooses[role] for role in _ROLE_ORDER if role in binding.chooses}
    return {"routerRevision": binding.router, **chosen}


def router_policy_digest(policy: Object) -> str:
    """Hash a router policy body, independently of its formatting."""
    return hashlib.sha256(b"gitops-rollout/router-policy\n" + canonical_bytes(policy)).hexdigest()


def contract_edges(contracts: Iterable[Contract], roles: Mapping[str, str]) -> frozenset[frozenset[str]]:
    """Return the pairs of roles that may be of different revisions. `roles` maps components to roles."""
    role_pairs = [[_role(end, roles) for end in contract.edge] for contract in contracts]
    return frozenset(frozenset(pair) for pair in role_pairs if len(set(pair)) == 2)


def _role(end: str, roles: Mapping[str, str]) -> str:
    """Return the role of one end of a contract, which may name a component or a role."""
    return roles.get(end, _ROUTERS.get(end, end))


def is_compatible_binding(
    router_revision: str, worker_revisions: Mapping[str, str], edges: Collection[frozenset[str]]
) -> bool:
    """Return whether every two roles that serve a request share a revision or have a contract."""
    revision_by_role = {ROUTER: router_revision, **worker_revisions}
    return all(
        revision_by_role[role] == revision_by_role[other] or _has_contract(role, other, edges)
        for role, other in combinations(revision_by_role, 2)
    )


def _has_contract(role: str, other: str, edges: Collection[frozenset[str]]) -> bool:
    """Return whether a contract covers two roles. A router-worker contract covers every worker role."""
    pairs = [frozenset((role, other))]
    if ROUTER in (role, other):
        pairs.append(frozenset((ROUTER, WORKER)))
    return any(pair in edges for pair in pairs)


def role_subsets(roles: Collection[str]) -> Iterator[tuple[str, ...]]:
    """Yield every subset of the roles, from the largest to the empty one."""
    for count in range(len(roles), -1, -1):
        yield from combinations(sorted(roles), count)


def binding_from_labels(kind: Kind, revision: Revision) -> Binding | None:
    """Build a binding from the revision labels on the workers, or return None if a component has none.

    An unchanged worker keeps the label of an older revision.
    """
    roles = kind.roles(revision.text)
    revision_by_role = {
        role: revision.injection.labels_for(name).get(REVISION_LABEL, "") for name, role in roles.items()
    }
    workers = {role: name for role, name in sorted(revision_by_role.items()) if role != ROUTER}
    return Binding(revision.id, workers) if all(revision_by_role.values()) else None
