"""Find out whether a Service, whose traffic follows the ready replicas, can follow a rollout's rounds."""

from math import ceil

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.planner.strategies.parallel import downtime, no_surge
from gitops_rollout.workloads.protocol import Kind


def why_undividable(kind: Kind, state: State) -> str:
    """Explain why a rollout in rounds cannot start, as its Service could not follow it; else ""."""
    if state.candidate is not None:
        return ""
    if state.can_select_both or can_switch_at_once(kind, state):
        if state.offered in state.stables or state.runs_without_stable or state.brokenStable:
            return ""  # a rollback or a repair is worth an overload
        policy = state.accepted.parsed_policy
        return why_sizes_cannot_share(
            policy, stable_counts(kind, state), kind.counts(state.accepted.controls)
        )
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


def can_switch_at_once(kind: Kind, state: State) -> bool:
    """Return whether `capacity` lets the candidate grow, without traffic, until it can take all of it."""
    budgets = no_surge.find_budgets(kind, state).values()
    if not state.accepted.parsed_policy.capacity.forbids_surge:
        return not has_rounds(kind, state)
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


def why_sizes_cannot_share(policy: Policy, stable: Thresholds, new: Thresholds) -> str:
    """Explain why rounds would overload the smaller pods, given both revisions' counts; else ""."""
    route, capacity = policy.gateway, policy.capacity
    if route is None or not route.services or capacity.max_surge is None or capacity.max_unavailable.number:
        return ""
    name = route.component if route.component in new else WHOLE
    before, after = stable.get(name, 0), new.get(name, 0)
    if not before or capacity.max_surge.rounded_up(after) >= after:
        return ""
    # Every pod gets the same share, so there must always be as many as the larger count.
    fewest = min(own + ceil(before * (after - own) / after) for own in range(1, after))
    if fewest >= max(before, after):
        return ""
    return (
        f"a Service gives every pod the same share, so going from {before} to {after} replicas in rounds "
        "would overload the smaller pods. Remove maxSurge, use a gateway, or accept that with "
        "maxUnavailable: 1"
    )


def has_rounds(kind: Kind, state: State) -> bool:
    """Return whether `capacity.maxSurge` can divide a step into rounds."""
    max_surge = state.accepted.parsed_policy.capacity.max_surge
    counts = kind.counts(state.accepted.controls).values()
    return max_surge is not None and any(max_surge.rounded_up(count) < count for count in counts)
