"""Compute how much traffic the candidate (the revision being rolled out) can carry, and whether it can be
split.

Replicas are added before traffic and removed after it. A weight is limited by the replicas that are certain
to run the candidate, so that it never overloads them.

The module also has the accessors for a workload's route configuration and pools (the backends of its
revisions). The published route is the one on the output branch, and the wanted route is the one in the last
valid policy.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Json, Object, at, sequence
from gitops_rollout.api.policy.gateway import Backend, Gateway, Traffic
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.allocation.describe import describe
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.abort import Stage
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_bindings import (
    binding_from_labels,
    contract_edges,
    is_compatible_binding,
)
from gitops_rollout.planner.strategies import own_sizes
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import service_share
from gitops_rollout.planner.traffic.model_servers import adjust_wanted_route
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.workloads.changes.diff import changed_keys
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.routes.pools import NoPool, Pool, build_pool, pools_overlap
from gitops_rollout.workloads.values import without

_TARGET_PORTS = "targetPorts"


def wanted_route(state: State) -> Gateway | None:
    """Return the route configuration of the accepted policy."""
    gateway = state.accepted.parsed_policy.gateway
    if gateway is None:
        return None
    if gateway.adopt is None and state.routed is not None and state.routed.adoptedLabel:
        (label,) = state.routed.adoptedLabel.items()
        gateway = replace(gateway, adopt=label)
    return adjust_wanted_route(state, gateway.activate(published_route(state)))


def may_need_adopted_label(kind: Kind, state: State) -> bool:
    """Return whether the policy wants pools within one object, and names no label of adopted pods."""
    gateway = state.accepted.parsed_policy.gateway
    return gateway is not None and gateway.adopt is None and not strategy_traits(kind).object_per_revision


def wants_service_route(state: State) -> bool:
    route = state.accepted.parsed_policy.gateway
    return route is not None and bool(route.services)


def published_route(state: State) -> Gateway | None:
    """Return the configuration of the published route, or None if there is none."""
    return state.routed.route if state.routed is not None else None


def activates_idle_route(state: State) -> bool:
    """Return whether the next `attach` only gives an idle route the matches that were approved with it."""
    published = published_route(state)
    if published is None or not published.idle_names:
        return False
    wanted = wanted_route(state)
    return wanted is not None and published.with_idle(()).gated == wanted.gated


def effective_route(state: State) -> Gateway | None:
    """Return the published route configuration, or the wanted one if no route is published yet."""
    return published_route(state) or wanted_route(state)


def serving_component(state: State, thresholds: Thresholds) -> str:
    """Return the name of the component that serves requests, or `WHOLE` if whole groups are counted."""
    gateway = effective_route(state)
    return WHOLE if WHOLE in thresholds or gateway is None else gateway.component


def is_restoring_stable(state: State) -> bool:
    """Return whether the candidate still has traffic because a rollback is waiting for stable to recover."""
    return state.abort.stage is Stage.RESTORING


def limiting_components(
    kind: Kind, history: History, state: State, changed: Collection[str]
) -> tuple[str, ...]:
    """Return the components whose replica counts limit the candidate's traffic.

    That is the component that the route targets. Under graph partitions, routers use only workers of their
    own revision, so every component in `changed` that handles requests counts too.
    """
    route_target = serving_component(state, kind.counts(state.accepted.controls))
    stable = history.get(state.stable)
    if not strategy_traits(kind).has_graph_partitions or stable is None:
        return (route_target,)
    return tuple(sorted({route_target, *(name for name in kind.roles(stable.text) if name in changed)}))


@dataclass(frozen=True, slots=True)
class ReplicaSplit:
    """A component's total replicas, and how many of them are on stable."""

    total: int
    stable: int

    @property
    def candidate(self) -> int:
        return max(0, self.total - self.stable)

    def max_candidate_weight(self, floor: int) -> int:
        """Return the highest percentage of traffic that the candidate's replicas can carry.

        It is 100 if stable has only the one replica that it keeps for its remaining traffic. That replica is
        updated after the traffic has left.
        """
        if self.candidate <= 0:
            return 0
        if floor == 0 and self.stable <= 1:
            return 100
        return 100 * self.candidate // self.total

    def weight_limit(self, traffic: Traffic, floor: int) -> int:
        """Return the highest weight for a step. One that names no weight gets the share of its replicas."""
        if traffic.weight is None and self.candidate > 0:
            return 100 * self.candidate // self.total
        return self.max_candidate_weight(floor)

    @property
    def is_stable_undersized(self) -> bool:
        """Return whether stable has less than half of the replicas, too few to take all traffic at once."""
        return 2 * self.stable < self.total

    @property
    def in_place_rollback_partition(self) -> int:
        """Return the graph partitions for the first phase of a rollback.

        Stable gets half of the replicas, rounded up, or keeps more if it has them. The candidate keeps at
        least one to serve meanwhile, unless there is only one. For example, with 1 of 8 on stable, this is 4.
        """
        return min(max(self.total - self.total // 2, self.stable), max(self.total - 1, 1))

    def ordinal_rollback_partition(self, first_running: int) -> int:
        """Return the ordinal partition for the first phase of a rollback.

        With stable's template published, the ordinals from this one up return to stable. That is about half
        of them, and the candidate keeps at least one to serve meanwhile. `first_running` is the lowest
        ordinal that ran the candidate before the latest merge, whose replicas may still be starting. A single
        replica goes to stable, which causes a gap in service.
        """
        keeps_one_running, half = max(first_running, self.stable) + 1, self.total // 2
        if self.total == 1:
            return 0
        # For example, with 8 replicas of which 1 is on stable, this is 4: ordinals 4 to 7 return to stable
        # while 1 to 3 keep serving as the candidate.
        return max(half, keeps_one_running if keeps_one_running < self.total else self.stable + 1)


def component_splits(kind: Kind, history: History, state: State) -> dict[str, ReplicaSplit]:
    """Return the published split of every component that limits the candidate's traffic."""
    counts = kind.counts(state.accepted.controls)
    names = limiting_components(kind, history, state, _changed_partitioned(kind, history, state))
    return {name: _split(state, counts, name) for name in names}


def _changed_partitioned(kind: Kind, history: History, state: State) -> Collection[str]:
    """Return the partitioned components that differ between stable and the candidate.

    The partition may still list a component that only an earlier candidate changed. Both revisions can use
    all of its replicas.
    """
    partition, stable = state.partition or {}, history.get(state.stable)
    candidate = history.get(state.candidate)
    if stable is None or candidate is None:
        return partition
    return changed_components(kind, stable.text, candidate.text) & partition.keys()


def _split(state: State, counts: Thresholds, name: str) -> ReplicaSplit:
    total = counts.get(name, 0)
    thresholds = state.lowest_partition if is_reverting_replicas(state) else state.partition
    stable = (thresholds or {}).get(name, total) if state.candidate is not None else total
    return ReplicaSplit(total, min(stable, total))


def is_reverting_replicas(state: State) -> bool:
    """Return whether a rollback is past its waits and is reverting the candidate's replicas.

    Stable's certain replicas are then those below the lowest partition, not the published one.
    """
    return state.phase is RolloutPhase.ROLLING_BACK and not state.is_draining


def is_stable_undersized(kind: Kind, history: History, state: State) -> bool:
    """Return whether stable has too few replicas of any component to take all traffic at once."""
    return any(split.is_stable_undersized for split in component_splits(kind, history, state).values())


def limit_traffic(kind: Kind, history: History, state: State, traffic: Traffic) -> Traffic:
    """Limit a step's traffic to what the candidate's published replicas can carry."""
    if strategy_traits(kind).object_per_revision:
        limit = limits.max_weight(describe(kind, history, state))
        weight = limit if traffic.weight is None else min(traffic.weight, limit)
        weight = route_of(state).limit_weight(kind, history, weight, traffic.weight)
        return Traffic(header=traffic.header and limit > 0, weight=weight)
    splits, floors = component_splits(kind, history, state), kind.floors(state.accepted.controls)
    carried = live_groups.max_weight(state)
    weight = min(split.weight_limit(traffic, floors.get(name, 0)) for name, split in splits.items())
    weight = min(weight, carried, 100 if traffic.weight is None else traffic.weight)
    candidate_runs = carried > 0 and all(split.candidate > 0 for split in splits.values())
    return Traffic(header=traffic.header and candidate_runs, weight=weight)


def object_name(state: State, revision: str | None) -> str:
    """Return the name of a revision's object, or "" if it has the workload's own name."""
    graph = state.graph(revision)
    if graph is None and not is_parallel(state.strategy):
        # After a switch from the parallel strategy, the one remaining object runs all revisions.
        graph = next(iter(state.graphs), None)
    return graph.name if graph is not None else ""


def with_kept_port(state: State, gateway: Gateway, revision: str) -> Gateway:
    """Return the route's settings for a revision that serves on other ports than the source's does."""
    fields = [kept for kept in state.kept if kept.revision == revision]
    port = next((kept.port for kept in fields if kept.port), None)
    listed = next((sequence(kept.value) for kept in fields if kept.field == _TARGET_PORTS), ())
    if listed and gateway.backend is Backend.POOL:
        gateway = _with_target_ports(gateway, listed)
    return replace(gateway, port=port) if port else gateway


def _with_target_ports(gateway: Gateway, ports: Sequence[Json]) -> Gateway:
    """Replace the ports that the route's settings have copied from the user's InferencePool."""

    def update(settings: Object) -> Object:
        return without(settings, (_TARGET_PORTS,)) | ({_TARGET_PORTS: [*ports]} if len(ports) > 1 else {})

    picker, copied = gateway.picker, gateway.backend_settings
    if picker is not None and picker.template is not None:
        copied = picker.template.pool
        picker = replace(picker, template=replace(picker.template, pool=update(copied)))
    own: Json = {"number": gateway.port}
    is_lost = gateway.port is None or (own in sequence(copied.get(_TARGET_PORTS)) and own not in ports)
    first = at(ports[0], "number")
    port = first if is_lost and isinstance(first, int) else gateway.port
    return replace(gateway, port=port, picker=picker, backend_settings=update(gateway.backend_settings))


def build_revision_pool(
    kind: Kind, key: WorkloadKey, state: State, revision: Revision, gateway: Gateway
) -> Pool:
    """Build a revision's pool for the object and the port that the state records."""
    settings = with_kept_port(state, gateway, revision.id)
    return build_pool(kind, key, revision, settings, object_name(state, revision.id))


def published_pool(
    kind: Kind, key: WorkloadKey, history: History, state: State, revision: str | None
) -> Pool | None:
    """Find a revision's published pool under the published route configuration."""
    gateway, recorded = published_route(state), history.get(revision)
    if state.routed is None or gateway is None or recorded is None:
        return None
    try:
        needed = build_published_pool(kind, key, state, recorded, gateway)
    except NoPool:
        return None
    return next((pool for pool in state.routed.pools if pool.same(needed)), None)


def build_published_pool(
    kind: Kind, key: WorkloadKey, state: State, revision: Revision, gateway: Gateway
) -> Pool:
    """Build a revision's pool in the published route, but keep stable's of the previous strategy.

    That pool serves until `attach` moves the route, when the new one's picker and policies are live. The
    published settings may not even describe it any more.
    """
    known = (*state.routed.pools, *state.routed.retiring) if state.routed and state.candidate is None else ()
    recorded = [pool for pool in known if pool.revision == revision.id == state.stable]
    try:
        needed = build_revision_pool(kind, key, state, revision, gateway)
    except NoPool:
        if not recorded:
            raise
        return min(recorded, key=lambda pool: len(pool.selector))
    is_switching = recorded and recorded[0] is known[0] and known[0].differs_by_strategy(needed)
    return known[0] if is_switching else needed


def why_traffic_refused(kind: Kind, history: History, state: State) -> str:
    """Explain why the route cannot split traffic between stable and the offered revision, else ""."""
    gateway, offered = effective_route(state), history.get(state.offered)
    if gateway is None or offered is None:
        return ""
    try:
        stable = build_revision_pool(kind, ANY_WORKLOAD, state, history[state.stable], gateway)
        candidate = build_revision_pool(kind, ANY_WORKLOAD, state, offered, gateway)
    except NoPool as error:
        return str(error)
    if strategy_traits(kind).object_per_revision:
        return service_share.why_undividable(kind, state)  # otherwise it has its own replicas and labels
    endpoint = kind.endpoint(offered.text, ANY_WORKLOAD.name, gateway.component)
    changed = changed_components(kind, history[state.stable].text, offered.text)
    has_partitions = strategy_traits(kind).has_graph_partitions
    # RoleRollingUpdate: each role of a ModelServing has its own partition.
    by_role = kind.by_component(state.accepted.controls) and not has_partitions
    refusals = (
        (by_role and changed != {gateway.component}, _OTHER_ROLES_CHANGED.format(gateway.component)),
        (has_partitions and gateway.component not in changed, _COMPONENT_UNCHANGED.format(gateway.component)),
        (has_partitions and _lacks_contract(kind, state, offered), _NO_CONTRACT),
        (pools_overlap(stable, candidate, endpoint), _OVERLAP.format(stable.revision, candidate.revision)),
    )
    return next((why for applies, why in refusals if applies), "") or _why_single_replica(
        kind, history, state, changed
    )


def _lacks_contract(kind: Kind, state: State, offered: Revision) -> bool:
    """Return whether the router policy would have to mix revisions that have no compatibility contract."""
    policy = state.accepted.parsed_policy
    binding = binding_from_labels(kind, offered) if policy.router_policy.managed else None
    if (
        binding is None or offered.id in state.stables
    ):  # a former stable has already served with these workers
        return False
    return not is_compatible_binding(
        binding.router, binding.chooses, contract_edges(policy.contracts, kind.roles(offered.text))
    )


def _why_single_replica(kind: Kind, history: History, state: State, changed: Collection[str]) -> str:
    """Explain that a component's single replica cannot serve both revisions, or return ""."""
    if live_groups.count_groups(state) == 1 and not live_groups.updated_share(state):
        return _SINGLE_GROUP
    counts = kind.counts(own_sizes.controls_of(kind, state, state.offered))
    names = limiting_components(kind, history, state, changed)
    single = next((name for name in names if counts.get(name) == 1), None)
    if single is None or state.published.weight == 100:
        return ""
    return (
        _SINGLE_REPLICA_OF.format(single) if strategy_traits(kind).has_graph_partitions else _SINGLE_REPLICA
    )


def unserved_share(kind: Kind, history: History, state: State) -> int:
    """Return the percentage of traffic that the route sends to a stable revision without replicas.

    This only happens if a user lowers the partition on the output branch. It is not undone automatically,
    because raising the partition would not bring stable's pods back.
    """
    if published_route(state) is None or state.candidate is None or strategy_traits(kind).object_per_revision:
        return 0
    if all(split.stable > 0 for split in component_splits(kind, history, state).values()):
        return 0
    return 100 - (state.published.weight or 0)


ANY_WORKLOAD = WorkloadKey("any", "any", "any")
"""A placeholder key for comparing two pools of one workload, where the workload's name is irrelevant."""
_OTHER_ROLES_CHANGED = (
    "under RoleRollingUpdate, traffic can be split only if {} is the only role that changes: change one "
    "role at a time, use ServingGroupRollingUpdate, or detach the route first"
)
_OVERLAP = "the pods of {} and {} carry the same labels, so no pool can separate them"
_SINGLE_REPLICA = "one replica cannot be split: scale it to 2 for the rollout, or detach the route first"
_SINGLE_GROUP = "one group cannot be split: raise the autoscaler's minimum to 2 for the rollout"
_SINGLE_REPLICA_OF = (
    "one replica of {} cannot serve both revisions: scale it to 2 for the rollout, or detach the route first"
)
_NO_CONTRACT = (
    "its routers would send requests to workers of an earlier revision: declare a contract under "
    "`compatibility`, or change those workers, too"
)
_COMPONENT_UNCHANGED = (
    "{} is the same in both revisions, so traffic cannot be split: change it, too, or detach the route first"
)


def changed_components(kind: Kind, old: Object, new: Object) -> set[str]:
    """Return the components of `new` that differ from `old`."""
    after = kind.components(new)
    return after.keys() & changed_keys(kind.components(old), after)
