"""Reject in-place updates in which two revisions of a DynamoGraphDeployment would serve one request together.

If some members of a release group change and others do not, a request would pass between pods of the new
(candidate) and the old (stable) revision. That is reported as MIXED_REVISIONS, unless both revisions have the
same compatibility contract for that pair of components: the user's declaration that they work together across
revisions.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import product

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.revision import canonical_form
from gitops_rollout.workloads.dynamograph.revision.controls import release_groups
from gitops_rollout.workloads.dynamograph.revision.restarts import changed_components
from gitops_rollout.workloads.protocol import ROUTER, WORKER
from gitops_rollout.workloads.values import problem

_ROUTER_TYPES = ("frontend", "epp")
_PREFILL_AND_DECODE = {"prefill", "decode"}


@dataclass(frozen=True, slots=True)
class RevisionWithPolicy:
    """The stable or the candidate spec, with the policy that applies to it."""

    spec: Spec
    policy: Policy

    @property
    def contracts(self) -> frozenset[Contract]:
        """The contracts declared in the policy or in the graph's own `spec.rollout`."""
        return frozenset(
            (*self.policy.contracts, *canonical_form.declared_contracts(GraphManifest(self.spec.text)))
        )


def check_mixed_revisions(stable: RevisionWithPolicy, new: RevisionWithPolicy) -> Iterator[Problem]:
    """Yield one problem for each release group that `new` changes only in part.

    A group counts if either revision has it, so removing a group takes a commit of its own first.
    """
    changed = changed_components(stable.spec.text, new.spec.text)
    shared = stable.contracts & new.contracts
    components = GraphManifest(new.spec.text).by_name()
    groups = [
        entry
        for side in (stable, new)
        for entry in side.policy.components_by_release_group(release_groups(side.spec.controls)).items()
    ]
    for group, members in sorted(dict.fromkeys(groups), key=lambda entry: entry[0]):
        present = [components[name] for name in sorted(members) if name in components]
        pair = _find_incompatible_pair(present, changed, shared)
        if pair is not None:
            moving, staying = pair
            message = (
                f"release group {group} must serve in one revision, but {moving.name} changes while "
                f"{staying.name} stays. Change both, or first commit a contract for the edge "
                f"[{', '.join(map(_edge_end, pair))}] under compatibility, so that both revisions have it"
            )
            yield problem(moving.path, "MIXED_REVISIONS", message)


def _find_incompatible_pair(
    members: list[Component], changed: Collection[str], shared: Collection[Contract]
) -> tuple[Component, Component] | None:
    """Find a changed and an unchanged member that exchange requests without a shared contract."""
    moving = [member for member in members if member.name in changed]
    staying = [member for member in members if member.name not in changed]
    for updated, unchanged in product(moving, staying):
        allowed = any(
            contract.joins(_contract_names(updated), _contract_names(unchanged)) for contract in shared
        )
        if _exchange_requests(updated, unchanged) and not allowed:
            return updated, unchanged
    return None


def _exchange_requests(first: Component, second: Component) -> bool:
    """Return whether requests pass between two components."""
    if "planner" in (first.type, second.type):
        return False
    crosses = (_may_route(first) and _may_be_worker(second)) or (_may_route(second) and _may_be_worker(first))
    return crosses or {first.type, second.type} == _PREFILL_AND_DECODE


def _may_route(component: Component) -> bool:
    """Return whether a component may be a router. One without a type could be a router or a worker."""
    return component.type in _ROUTER_TYPES or not component.type


def _may_be_worker(component: Component) -> bool:
    return component.runs_model or not component.type


def _contract_names(component: Component) -> set[str]:
    """Return the names by which a contract can refer to a component: its name, type and role."""
    names = {component.name, component.type}
    names |= {ROUTER} if component.type in _ROUTER_TYPES else set()
    names |= {WORKER} if component.runs_model else set()
    return names - {""}


def _edge_end(component: Component) -> str:
    if component.type in _ROUTER_TYPES:
        return ROUTER
    return component.type or component.name
