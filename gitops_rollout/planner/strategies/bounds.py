"""Compute the `ReplicaBounds` of a rollout: which components it updates, and what stable must keep.

A component's partition is the number of its replicas that stay on stable. It starts at the replica count and
falls step by step, but never below the floor, which is the partition that the user wrote in the source.
Counts and floors come from the controls: the fields of the spec that restart no pod.
"""

from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state.gate import Gate, rollout_steps, step_partitions
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds, is_at_or_below
from gitops_rollout.planner.strategies import own_sizes
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision


def replica_bounds(kind: Kind, history: History, state: State, revision: str | None = None) -> ReplicaBounds:
    """Compute the bounds of a rollout from stable to `revision`.

    The default is the offered revision, which the rollout is heading for, or else the candidate, which
    already has replicas. If components are updated independently, only those whose pods differ are included.
    """
    if kind.parallel is not None:
        return sizing.parallel_bounds(kind, history, state, revision or state.offered or state.candidate)
    controls = own_sizes.controls_of(kind, state, state.offered and (revision or state.offered))
    counts, floors = kind.counts(controls), kind.floors(controls)
    reserved = _reserved_for_traffic(kind, history, state, counts)
    target = history.get(revision or state.offered or state.candidate)
    stable = history.get(state.stable)
    if not kind.by_component(controls) or target is None or stable is None:
        return ReplicaBounds(counts, floors, reserved)
    before, after = _pod_fingerprints(kind, stable), _pod_fingerprints(kind, target)
    changed = {name for name, fingerprint in after.items() if before.get(name) != fingerprint}
    counts = {name: count for name, count in counts.items() if name in changed}
    reserved = {name: number for name, number in reserved.items() if name in changed}
    floors = {name: floor for name, floor in floors.items() if name in changed}
    floors = align_group_floors(kind, state, counts, floors)
    paused = paused_partitions(kind, state, counts)
    return ReplicaBounds(
        counts, floors, reserved, paused, needs_all_components=kind.component_partitions is not None
    )


def paused_partitions(kind: Kind, state: State, counts: Thresholds) -> Thresholds:
    """Return the current partitions of paused components and their release groups, which must not fall."""
    if kind.component_partitions is None:
        return {}
    paused, current = sizing.paused_components(kind, state), state.partition or {}
    return {name: min(current.get(name, count), count) for name, count in counts.items() if name in paused}


def align_group_floors(kind: Kind, state: State, counts: Thresholds, floors: Thresholds) -> Thresholds:
    """Raise the floors so that a release group keeps the same proportion of each component on stable.

    If one component has a floor, stable keeps at least one replica of every other: a decode worker is useless
    without a router and a prefill worker. A graph without release groups counts as one group.
    """
    if kind.component_partitions is None:
        return floors
    groups = [*sizing.release_groups(kind, state).values()] or [frozenset(counts)]
    raised = dict(floors)
    for name, floor in floors.items():
        if not floor or not counts.get(name):
            continue
        for other in frozenset().union(*(group for group in groups if name in group)) & counts.keys():
            # For example, a floor of 2 out of 4 decode replicas keeps 3 out of 6 prefill replicas.
            share = max(1, min(floor, counts[name]) * counts[other] // counts[name])
            raised[other] = max(raised.get(other, 0), min(share, counts[other]))
    return raised


def _reserved_for_traffic(kind: Kind, history: History, state: State, counts: Thresholds) -> Thresholds:
    """Reserve one replica of each serving component for stable while a route can send it traffic.

    This applies even to the only replica, if the user scales down that far during the rollout.
    """
    if routing.published_route(state) is None:
        return {}
    return dict.fromkeys(routing.limiting_components(kind, history, state, counts), 1)


def _pod_fingerprints(kind: Kind, revision: Revision) -> dict[str, bytes]:
    """Return a comparable form of each component's pods.

    It includes the injected labels: a component that differs only in them restarts too, so it needs a
    partition.
    """
    return {
        name: canonical_bytes([canonical_form, {**revision.injection.labels_for(name)}])
        for name, canonical_form in kind.components(revision.text).items()
    }


def step_reached(kind: Kind, state: State, bounds: ReplicaBounds, gate: Gate) -> str | None:
    """Return the last step, up to the gate's own, whose partition a merged gate reaches; else None.

    A gate that replaces one candidate with another may publish less than its step allows, even less than the
    first step. Only the diff that was reviewed is approved, so the rest needs another gate.

    For example, the old candidate had 1 of 8 replicas, and the first step is 25%. Its successor's first gate
    takes over that one replica, so no step is reached.
    """
    names = [step.name for step in rollout_steps(kind, state)]
    for name, partition in reversed(step_partitions(kind, state, bounds).items()):
        if names.index(name) <= names.index(gate.step) and is_at_or_below(gate.partition or {}, partition):
            return name
    return None
