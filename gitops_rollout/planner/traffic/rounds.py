"""Track rounds: the replacement of some of stable's replicas, which stop before the new ones start.

A round begins when stable gives up replicas, and ends when their successors carry their traffic. Waiting is
safe only between rounds.

Stable's last replicas can stop only when they have no traffic. So the last round begins with the move to
100%. The candidate has soaked before that: in an earlier step, or else at the share of its replicas.

`kind` must be configured for the state's strategy.
"""

from collections.abc import Collection, Mapping

from gitops_rollout.api.policy.policy import Proof, Step
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.planner.allocation.describe import describe_budget
from gitops_rollout.planner.allocation.publish import without_diversion
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds, is_lower
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.room_use import RoomUse
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import Sizes, controls_of
from gitops_rollout.planner.strategies.pacing import is_later_round
from gitops_rollout.planner.strategies.parallel import downtime, no_surge, sizing
from gitops_rollout.planner.strategies.parallel.next_gate import step_move
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def has_given_up_capacity(kind: Kind, state: State) -> bool:
    """Return whether stable has given up replicas whose traffic the candidate has not taken over.

    That includes stable's last replicas, from when they lose their traffic until their successors are
    published.
    """
    if state.candidate is None:
        return False
    counts = kind.counts(state.accepted.controls)
    weight = without_diversion(state).published.traffic_percent
    if weight == 100:
        return any(kept for name, kept in (state.partition or {}).items() if counts.get(name))
    return live_groups.updated_share(state) > weight and any(
        100 * (counts[name] - kept) // counts[name] > weight
        for name, kept in _stable_replicas(kind, state).items()
        if counts.get(name)
    )


def count_round(kind: Kind, state: State) -> dict[str, int]:
    """Return the replicas of each component that one round may stop, if nothing has failed."""
    controls = state.accepted.controls
    if strategy_traits(kind).object_per_revision:
        limits = describe_budget(kind, state, kind.counts(controls)).limits
        sizes = {name: (limit.round or limit).unavailable for name, limit in limits.items()}
    else:
        sizes = {name: scope.max_unavailable for name, scope in kind.ordinal_scopes(controls).items()}
    return {name: max(1, sizes.get(name, 1)) for name in state.partition or ()}


def is_forced_to_surge(kind: Kind, state: State, candidate: Spec) -> bool:
    """Return whether the policy forbids surge, but the candidate has too few replicas for rounds."""
    policy = state.accepted.parsed_policy
    return policy.capacity.forbids_surge and bool(downtime.undividable_workers(kind, candidate, policy))


def rounds_step_up(state: State, gate: Gate) -> bool:
    """Return whether a gate only gives replicas to the published step, which has none."""
    is_same_step = state.phase is RolloutPhase.ROLLING_OUT and gate.step == state.published.step
    return is_same_step and live_groups.is_step_empty(state)


def finishes_round(kind: Kind, state: State, gate: Gate | None) -> bool:
    """Return whether a gate only puts idle capacity to work: what stable has given up, or new routers."""
    is_running = state.phase is RolloutPhase.ROLLING_OUT and not state.is_postponed
    if gate is None or not is_running:
        return False
    if gate.step == gates.BIND:
        return True  # even beside a whole stable: unbound routers would miss their progress deadline
    if not has_given_up_capacity(kind, state):
        return False
    weight = without_diversion(state).published.traffic_percent
    if weight == 100:
        return gate.partition is not None or gate.step in (gates.DRAINED, gates.PROMOTE)
    if gate.weight is not None:
        return weight < carried_share(kind, state) and _has_begun(kind, state, gate.base_step)
    # A candidate that was replaced and then offered again needs a new approval for the replicas that it has.
    only_approves = state.published.step is None and state.has_route and gate.partition == state.partition
    fills_room = _has_unused_room(kind, state) and _has_begun(kind, state, gate.step)
    return gate.partition is not None and (only_approves or fills_room)


def continues_step(kind: Kind, state: State, gate: Gate, begun: Collection[str]) -> bool:
    """Return whether a gate is part of a further round of one of the `begun` steps, whose soak lies ahead."""
    if is_later_round(state, gate):
        return True
    is_limited = state.accepted.parsed_policy.capacity.max_surge is not None
    if (
        not is_limited
        or not strategy_traits(kind).object_per_revision
        or state.phase is not RolloutPhase.ROLLING_OUT
    ):
        return False
    partition = state.partition or {}
    targets = _step_partitions(kind, state)
    unfinished = [name for name in begun if is_lower(targets.get(name, partition), partition)]
    if not unfinished or gate.base_step not in (*unfinished, gates.DRAINED, gates.PROMOTE):
        return False
    if gate.partition is not None and state.has_route and _has_unused_room(kind, state):
        return True  # it only fills the room that stable has made
    # The last step's soak comes when stable is gone, which is too late for the rollout's only soak.
    *earlier, last = gates.rollout_steps(kind, state)
    remaining = gate.partition if gate.stable_replicas is None else gate.stable_replicas
    if last.name in unfinished and not any((remaining or {}).values()):
        # With few replicas, a step may be merged into the next one, and then has no soak of its own.
        partial = [step for step in earlier if any(targets.get(step.name, {}).values())]
        return any(_tests_as_much(step, last) for step in partial)
    return True


def _tests_as_much(step: Step, last: Step) -> bool:
    """Return whether a step soaks under users' traffic, with all checks of the last step."""
    has_traffic = step.traffic is None or step.traffic.weight != 0
    has_checks = {check.name for check in step.checks} >= {check.name for check in last.checks}
    return has_traffic and has_checks and step.soak >= last.soak


def carried_share(kind: Kind, state: State) -> int:
    """Return the candidate's percentage of the published replicas, in its scarcest component."""
    counts = kind.counts(state.accepted.controls)
    group = sizing.routed_group(kind, state)
    shares = [
        100 * max(0, counts[name] - kept) // counts[name]
        for name, kept in (state.partition or {}).items()
        if counts.get(name) and (not group or name in group)
    ]
    return min([*shares, live_groups.updated_share(state)])


def weight_to_publish(kind: Kind, state: State, gate: Gate) -> int:
    """Return the weight that a traffic gate publishes now. The rest is a new round, which holds can stop."""
    if _idles_stable(kind, state, gate) and not begins_last_round(kind, state, gate):
        return max(carried_share(kind, state), state.published.traffic_percent)
    if _may_divide_gate(state) and finishes_round(kind, state, gate):
        return min(carried_share(kind, state), gate.weight or 0)
    return gate.weight or 0


def begins_last_round(kind: Kind, state: State, gate: Gate | None) -> bool:
    """Return whether a gate takes the traffic from stable's last replicas, so that they can stop."""
    if gate is None or not _idles_stable(kind, state, gate):
        return False
    published = without_diversion(state).published
    return published.step == gate.base_step and published.traffic_percent >= carried_share(kind, state)


def _idles_stable(kind: Kind, state: State, gate: Gate) -> bool:
    return gate.weight == 100 and _may_divide_gate(state) and 0 < carried_share(kind, state) < 100


def _only_idles_stable(kind: Kind, state: State, gate: Gate) -> bool:
    """Return whether an undivided gate idles stable's last replicas, and puts no new ones to work."""
    if gate.weight != 100 or _may_divide_gate(state):
        return False
    return 0 < carried_share(kind, state) <= state.published.traffic_percent < 100


def _may_divide_gate(state: State) -> bool:
    # Under Manual proof, a second gate would need a second merge. A rollback has no soak to wait for.
    return state.accepted.parsed_policy.proof is Proof.CLUSTER and not gates.targets_former_stable(state)


def is_controller_surging(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether all of stable's workers still serve during the controller's own rolling update."""
    state = builder.state
    stable = builder.history.get(state.stable)
    if inputs.kind.splits or not builder.rolling_out or stable is None:
        return False
    counts = inputs.kind.written_counts(controls_of(inputs.kind, state, state.stable))
    ready = inputs.observation.serving_replicas.get(state.stable, {})
    workers = [name for name, role in inputs.kind.roles(stable.text).items() if role != "router"]
    return bool(workers) and all(name in counts and ready.get(name, 0) >= counts[name] for name in workers)


def find_room_use(kind: Kind, history: History, state: State, gate: Gate) -> RoomUse:
    replaced = count_replaced(kind, history, state, gate)
    stopped, started = _count_by_size(kind, state, replaced)
    has_own_object = strategy_traits(kind).object_per_revision
    is_one_commit = has_own_object and gate.partition is not None
    return RoomUse(
        replaced=stopped,
        started=started,
        leaves_gap=bool(replaced) and not is_one_commit,
        adds_pods=gate.partition is not None and (has_own_object or not kind.splits) and not replaced,
    )


def _count_by_size(kind: Kind, state: State, replaced: Thresholds) -> tuple[Thresholds, Thresholds]:
    """Return the replicas that stop, and those that start instead if that is another number."""
    counting = kind if kind.splits else kind.under(Strategy.PARALLEL)  # a whole graph counts as one
    if not replaced or not gates.changes_counts(counting, state, state.stable):
        return replaced, {}
    stopped = {}
    started = dict(replaced)
    for name, count in replaced.items():
        sizes = Sizes.of(counting, state, name)
        if strategy_traits(kind).object_per_revision:
            stopped[name] = sizes.to_stable(count, round_up=True)
        elif state.candidate:
            stopped[name] = count
        elif kind.splits and sizes.candidate > sizes.stable:
            # The further replicas start at once, and count as unavailable until they are ready.
            added = sizes.candidate - sizes.stable
            stopped[name] = max(0, count - added)
            started[name] = max(count, added)
        else:  # the first gate also removes the replicas beyond the new count
            stopped[name] = count + max(0, sizes.stable - sizes.candidate)
    return stopped, started


def count_replaced(kind: Kind, history: History, state: State, gate: Gate | None) -> Thresholds:
    """Count the new replicas for which a gate lets running ones stop, before they have a node."""
    if gate is None or state.offered is None or gates.targets_former_stable(state):
        return {}
    state = without_diversion(state)
    counts = kind.counts(state.accepted.controls)
    before = {**counts, **_stable_replicas(kind, state)}
    if begins_last_round(kind, state, gate) or _only_idles_stable(kind, state, gate):
        replaced = dict(state.partition or {})
    elif strategy_traits(kind).object_per_revision:
        missing = {**counts, **(state.partition or {})}
        after = gate.stable_replicas or {}
        if gate.partition is not None:
            after = step_move(kind, history, state, gate.partition).stable
        replaced = {
            name: min(before[name], missing[name]) - kept
            for name, kept in _to_room(kind, state, after, gate.partition or missing).items()
            if name in counts
        }
    elif not kind.splits:
        if gate.partition is None:
            return {}
        texts = history[state.candidate or state.stable].text, history[gate.revision].text
        replaced = dict(kind.count_stopped_first(*texts, controls_of(kind, state, gate.revision)))
    else:
        scopes = kind.ordinal_scopes(state.accepted.controls)
        if state.phase is RolloutPhase.REPLACING:  # the former candidate's pods restart too
            before = dict(counts)
        elif state.candidate is None and gates.changes_counts(kind, state, state.stable):
            before = {name: max(count, gate.counts.get(name, 0)) for name, count in before.items()}
        replaced = {
            name: min(before[name] - kept, scopes[name].max_unavailable)
            for name, kept in (gate.partition or {}).items()
            if name in scopes and name in before
        }
    return {name: count for name, count in replaced.items() if count > 0}


def _has_unused_room(kind: Kind, state: State) -> bool:
    """Return whether both revisions together have fewer replicas than the workload."""
    return is_lower(_stable_replicas(kind, state), state.partition or {})


def _has_begun(kind: Kind, state: State, step: str) -> bool:
    """Return whether a step is the published one, or has got some of its replicas already."""
    if step == state.published.step:
        return True
    reached = _step_partitions(kind, state).get(state.published.step or "", _partitioned_counts(kind, state))
    return is_lower(state.partition or {}, reached)


def _step_partitions(kind: Kind, state: State) -> Mapping[str, Thresholds]:
    minimums = kind.guarantees(state.accepted.controls).min_replicas
    resized = no_surge.list_resized(kind, state) if strategy_traits(kind).object_per_revision else {}
    bounds = ReplicaBounds(
        _partitioned_counts(kind, state), {}, min_candidate=minimums, stable_counts=resized
    )
    return gates.step_partitions(kind, state, bounds)


def _partitioned_counts(kind: Kind, state: State) -> dict[str, int]:
    counts = kind.counts(state.accepted.controls)
    return {name: count for name, count in counts.items() if name in (state.partition or {})}


def _stable_replicas(kind: Kind, state: State) -> dict[str, int]:
    """Return the room that stable has, in replicas of the candidate."""
    partition = dict(state.partition or {})
    if not strategy_traits(kind).object_per_revision:
        return partition
    return _to_room(kind, state, graphs.replicas_of(state, state.stable), partition)


def _to_room(kind: Kind, state: State, replicas: Thresholds, partition: Thresholds) -> dict[str, int]:
    """Convert stable's replicas. A remainder of the partition that is too small for one counts as used."""
    room = {}
    for name, count in replicas.items():
        sizes = Sizes.of(kind, state, name)
        is_filled = count and name in partition and sizes.to_stable(partition[name]) == count
        room[name] = partition[name] if is_filled else sizes.to_candidate(count, round_up=True)
    return room
