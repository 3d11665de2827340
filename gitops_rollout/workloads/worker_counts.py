"""Count a workload's workers. Frontends are left out, because they often keep running in a parked graph."""

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.workloads.protocol import ROUTER, Kind


def count_workers(kind: Kind, text: Object, controls: Object) -> dict[str, int]:
    """Return the replicas of all components but the routers, under any strategy."""
    counting = kind.under(Strategy.PARALLEL)
    roles = counting.roles(text)
    return {name: count for name, count in counting.counts(controls).items() if roles.get(name) != ROUTER}


def stopped_workers(kind: Kind, text: Object, controls: Object) -> dict[str, int]:
    return dict.fromkeys(count_workers(kind, text, controls), 0)


def has_no_workers(kind: Kind, text: Object, controls: Object) -> bool:
    return set(count_workers(kind, text, controls).values()) == {0}
