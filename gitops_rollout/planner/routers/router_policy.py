"""Decide which router policy change is due, and compute its bindings.

With `routerPolicy.mode: ManagementAPI`, the service tells the routers which workers each revision may use. A
binding is that entry for one revision, and a revision without one (unbound) cannot serve requests. A contract
is the user's declaration that components of different revisions are compatible.

A rollout starts the pods of the candidate, binds it, waits for the routers to acknowledge, and only then
moves traffic. A rollback to stable removes the traffic, unbinds the candidate, waits for the acknowledgement,
and then stops the pods. Each of these changes is a separate commit.

The candidate is bound once its workers are registered. Prefill and decode come from one revision, unless a
contract covers that edge. Stable shrinks once the routers acknowledge the candidate as the default. If an
abort finds that the policy no longer names stable, stable is bound again first, and its traffic waits at most
`timeouts.rollback` for that. Each version exceeds every version that a router reports, so routers accept the
policy even after the output branch was rewound.
"""

from collections.abc import Mapping

from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_bindings import (
    Binding,
    Bindings,
    RouterPolicy,
    binding_from_labels,
    contract_edges,
    is_compatible_binding,
    role_subsets,
    router_policy_body,
    router_policy_digest,
)
from gitops_rollout.planner.state.router_state import (
    is_bound,
    is_candidate_approved,
    is_stable_unbound,
    manages_routers,
    must_unbind_candidate,
)
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.routing import changed_components
from gitops_rollout.workloads.protocol import ROUTER, Kind
from gitops_rollout.workloads.revisions.history import History

DEFAULT_RELEASE_GROUP = "serving"
"""The release group name in the router policy of a graph that declares no release groups."""


def router_change_due(kind: Kind, state: State, gate: Gate | None) -> str | None:
    """Return the router policy change that must precede `gate`, or None. The first matching rule wins."""
    bindings, published = state.bindings, state.published
    if not manages_routers(state) or state.withdraw is not None:
        return None
    # The candidate has all traffic, so stable may be unbound on purpose.
    promoting = is_candidate_approved(state) and published.weight == 100 and not state.abort.has_restored
    gate_can_open = gate is not None and not state.is_draining
    at_rest = state.candidate is None
    rules = (
        # No router policy has been written yet.
        (bindings is None, gates.BIND_STABLE),
        # Stable was unbound for a promotion and is needed again: the user aborted at 100%, for example.
        (is_stable_unbound(state) and not promoting, gates.RESTORE),
        # The candidate is no longer wanted, and its traffic is gone.
        (must_unbind_candidate(state) and not published.has_traffic, gates.UNBIND),
        # Between rollouts, the policy must name only stable, under the current release group.
        (bindings is not None and at_rest and _is_outdated(bindings, kind, state), gates.BIND_STABLE),
        # The candidate's first step is approved. Bind it before the next gate, which may send it traffic.
        (
            gate_can_open and is_candidate_approved(state) and not is_bound(state, state.candidate),
            gates.BIND,
        ),
        # Make the candidate the default and unbind stable, before the gate removes stable's pods.
        (
            is_candidate_approved(state) and is_bound(state, state.stable) and _retires_stable(state, gate),
            gates.PROMOTE,
        ),
    )
    return next((change for matches, change in rules if matches), None)


def _is_outdated(bindings: Bindings, kind: Kind, state: State) -> bool:
    """Return whether the bindings name another release group, or any revision other than stable."""
    others = [binding for binding in bindings.routers if binding.router != state.stable]
    return bindings.group != release_group(kind, state) or bindings.default != state.stable or bool(others)


def _retires_stable(state: State, gate: Gate | None) -> bool:
    """Return whether a gate scales down or retires stable after all traffic has left it."""
    if gate is None or state.published.weight != 100:
        return False
    shrinks = gate.stable_replicas is not None or (gate.step == gates.DRAINED and gate.partition is not None)
    return shrinks or gate.step == gates.COMPLETE


def release_group(kind: Kind, state: State) -> str:
    """Return the name of the release group (components that serve a request together) that gets traffic."""
    gateway = state.accepted.parsed_policy.gateway
    component = gateway.component if gateway is not None else ""
    groups = sizing.release_groups(kind, state).items()
    return next((name for name, members in groups if component in members), DEFAULT_RELEASE_GROUP)


def bindings_after_change(kind: Kind, history: History, state: State, change: str) -> Bindings:
    """Compute the bindings that result from the named change."""
    candidate = state.candidate or state.stable
    bound_candidate = [candidate] if is_bound(state, state.candidate) and candidate != state.stable else []
    # For each change: the default revision, and the others that are bound. BIND_STABLE and UNBIND leave only
    # stable.
    default_and_others: Mapping[str, tuple[str, list[str]]] = {
        gates.RESTORE: (state.stable, bound_candidate),
        gates.BIND: (state.stable, [candidate]),
        gates.PROMOTE: (candidate, []),
    }
    default, others = default_and_others.get(change, (state.stable, []))
    default_binding = _build_binding(kind, history, state, default)
    return Bindings.build(
        release_group(kind, state),
        default_binding,
        [_build_binding(kind, history, state, revision) for revision in others],
    )


def _build_binding(kind: Kind, history: History, state: State, revision: str) -> Binding:
    """Bind a revision to its own workers, except for those that it shares with stable under a contract."""
    # Fall back to stable's roles for an unreadable revision. If it matters, it was already bound earlier.
    recorded, bindings = history.get(revision) or history[state.stable], state.bindings
    if (
        strategy_traits(kind).has_graph_partitions
        and recorded.id == revision
        and (labelled := binding_from_labels(kind, recorded))
    ):
        # The workers' labels decide, because an unchanged worker keeps an older revision's label.
        return labelled
    roles = kind.roles(recorded.text)
    worker_roles = sorted(set(roles.values()) - {ROUTER})
    worker_graph = graphs.workers_graph(state, revision)
    own = dict.fromkeys(worker_roles, revision if worker_graph is None else worker_graph.revision)
    already_bound = bindings.worker_revisions(revision, worker_roles) if bindings is not None else {}
    if (
        already_bound
        or strategy_traits(kind).object_per_revision
        or revision == state.stable
        or bindings is None
    ):
        # An existing binding is kept as it is. Else the workers are those of the revision's own graph, or
        # of the graph that a router-only revision was pointed at.
        return Binding(revision, {**own, **already_bound})
    # A new candidate in stable's object. Use stable's workers for as many unchanged roles as the contracts
    # allow: `role_subsets` yields the largest subset first, and the empty one last.
    edges = contract_edges(state.accepted.parsed_policy.contracts, roles)
    stable_workers = bindings.worker_revisions(state.stable, worker_roles)
    changed = changed_components(kind, history[state.stable].text, recorded.text)
    unchanged_roles = stable_workers.keys() - {role for name, role in roles.items() if name in changed}
    choices = (
        own | {role: stable_workers[role] for role in subset} for subset in role_subsets(unchanged_roles)
    )
    return Binding(
        revision, next(choice for choice in choices if is_compatible_binding(revision, choice, edges))
    )


def next_version(state: State, bindings: Bindings, reported: int) -> tuple[RouterPolicy, Bindings]:
    """Assign the bindings a version above the recorded one and above any that a router reports.

    `reported` is the highest version that a router reports, or 0.
    """
    recorded = state.routerPolicy.version if state.routerPolicy is not None else 0
    version = max(recorded, reported) + 1
    return RouterPolicy(version, router_policy_digest(router_policy_body(bindings, version))), bindings
