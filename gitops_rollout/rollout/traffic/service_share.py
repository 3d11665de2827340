"""Fit the steps of a rollout to a Service route, whose traffic follows the ready replicas.

A Service counts only the pods that it selects: those of the entry component, such as a graph's frontends. One
frontend of each revision gives the candidate half of the requests, however few its workers are. The weight
moves no request here, apart from 0 and 100. It decides how far stable may shrink.
"""

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.strategies import graphs
from gitops_rollout.rollout.strategies.own_sizes import Sizes
from gitops_rollout.rollout.strategies.parallel import downtime, no_surge, sizing


def limit_weight(kind: Kind, history: History, state: State, weight: int, asked: int | None) -> int:
    """Lower a weight to the share that the Service gives, or to 0 if the candidate could not carry that.

    `weight` is the part of a step's weight, `asked`, for which the candidate has replicas.
    """
    if weight == 100:
        return weight
    if not state.can_select_both and _can_switch_at_once(kind, state):
        budgets = no_surge.find_budgets(kind, state)
        running = graphs.replicas_of(state, state.candidate)
        is_large_enough = all(budget.fits_one_round(running.get(name, 0)) for name, budget in budgets.items())
        return 100 if asked == 100 and budgets and is_large_enough else 0
    if _is_limited(kind, state):  # in rounds, only more weight makes more room
        return weight
    entry = _entry(state)
    replicas = sizing.candidate_replicas(kind, history, state, state.partition or {})
    if not replicas.get(entry):
        return min(weight, _limit_by_size(Sizes.of(kind, state, WHOLE), replicas.get(WHOLE, 0)))
    count = kind.counts(state.accepted.controls)[entry]
    own = replicas[entry]
    sizes = Sizes.of(kind, state, entry)
    first_share = 100 * own // (own + graphs.replicas_of(state, state.stable).get(entry, sizes.stable))
    if not state.published.weight and first_share > _worker_share(kind, history, state):
        return 0
    return min(weight, 100 * own // (own + max(1, sizes.to_stable(count - own, round_up=True))))


def _limit_by_size(sizes: Sizes, candidate: int) -> int:
    """Each pod gets the same share, which the smaller ones carry only if there are enough pods in all."""
    spare = sizes.stable + candidate - max(sizes.stable, sizes.candidate)
    return max(0, 100 * spare // sizes.stable) if sizes.differ else 100


def delay_entry_growth(kind: Kind, history: History, state: State, partition: Thresholds) -> Thresholds:
    """Let a selected entry component grow only as far as the published workers carry its requests.

    A frontend is ready in seconds, and a worker when its model is loaded. The next round adds the rest.
    """
    entry = _entry(state)
    if not state.published.weight or _is_limited(kind, state):
        return partition
    counts = kind.counts(state.accepted.controls)
    current = state.partition or {}
    if entry not in partition or all(
        partition[name] >= current.get(name, 0) for name in partition if name != entry
    ):
        return partition
    carried = counts[entry] * _worker_share(kind, history, state) // 100
    return {**partition, entry: max(partition[entry], counts[entry] - carried)}


def why_undividable(kind: Kind, state: State) -> str:
    """Explain why a rollout in rounds cannot start, as its Service cannot select both revisions; else ""."""
    if state.candidate is not None or state.can_select_both or _can_switch_at_once(kind, state):
        return ""
    if any(state.has_own_ports(service.name) for service in state.followed_services):
        return (
            "the revisions need different target ports, so its Service must switch in one move. For this "
            "rollout, write `capacity: {maxSurge: 0, maxUnavailable: 67%}`, or remove maxSurge. Or give the "
            "port one name in both revisions, and use that as targetPort"
        )
    return (
        "the adopted pods have no label that only this workload has, so its Service cannot select both "
        "revisions, and must switch in one move. For this rollout, write `capacity: {maxSurge: 0, "
        "maxUnavailable: 67%}`, or remove maxSurge. Later revisions have such a label"
    )


def _can_switch_at_once(kind: Kind, state: State) -> bool:
    """Return whether `capacity` lets the candidate grow, without traffic, until it can take all of it."""
    budgets = no_surge.find_budgets(kind, state).values()
    if not state.accepted.parsed_policy.capacity.forbids_surge:
        return not _is_limited(kind, state)
    return all(budget.fits_one_round(budget.unavailable) for budget in budgets)


def why_share_cannot_follow(kind: Kind, policy: Policy, spec: Spec) -> str:
    """Explain why rounds would overload a revision, because its entry component is too small; else ""."""
    route = policy.gateway
    counts = kind.counts(spec.controls)
    if route is None or not route.services or policy.capacity.max_surge is None or WHOLE in counts:
        return ""
    if policy.capacity.accepts_downtime and downtime.may_stop_stable(kind, policy, spec):
        return ""
    largest = max(counts.values(), default=0)
    entry = counts.get(route.component, largest)
    # One entry replica of each revision fits two workers.
    if largest <= max(entry, 2) or policy.capacity.max_surge.rounded_up(largest) >= largest:
        return ""
    return (
        f"a Service divides the requests by the replicas of {route.component}, so with only {entry}, a round "
        f"would overload one revision's workers. Scale {route.component} to {largest}, or remove maxSurge"
    )


def _entry(state: State) -> str:
    route = state.accepted.parsed_policy.gateway
    return route.component if route is not None else ""


def _is_limited(kind: Kind, state: State) -> bool:
    """Return whether `capacity.maxSurge` can divide a step into rounds."""
    max_surge = state.accepted.parsed_policy.capacity.max_surge
    counts = kind.counts(state.accepted.controls).values()
    return max_surge is not None and any(max_surge.rounded_up(count) < count for count in counts)


def _worker_share(kind: Kind, history: History, state: State) -> int:
    """Return the candidate's percentage of the published replicas, apart from the entry component."""
    return sizing.max_candidate_share(kind, history, state, {**(state.partition or {}), _entry(state): 0})
