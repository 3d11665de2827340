"""Two revisions beside each other, each an object of its own (strategy NewGraph, DESIGN 5).

A candidate takes nothing from stable: its capacity is added, its requests follow, then stable shrinks to what
the requests that it still gets need, each by itself. The partition in force is what a candidate leaves of the
desired replicas; what stable runs stands with its object. Whole numbers only.
"""

from collections.abc import Mapping
from dataclasses import replace

from gitops_rollout.api.values import Object
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.capacity import Ground
from gitops_rollout.rollout.state.record import Graph, State
from gitops_rollout.rollout.strategies import sides


def ground(kind: Kind, history: History, state: State, revision: str | None) -> Ground:
    """Say what moves to `revision`: every component whose replicas are ours to write, and which stable does
    not have in the same graph.
    """
    whole, floors = desired(kind, history, state, revision), kind.floors(state.accepted.controls)
    moving = sides.moving(state, whole)
    counts = {name: count for name, count in whole.items() if name in moving}
    return Ground(counts, {name: floors.get(name, 0) for name in counts})


def undivided(kind: Kind, text: Object, controls: Object) -> frozenset[str]:
    """Name the components that no step divides: somebody in the cluster owns their replicas (R8)."""
    return kind.parallel.foreign(text, controls) if kind.parallel is not None else frozenset()


def desired(kind: Kind, history: History, state: State, revision: str | None) -> dict[str, int]:
    """Give all replicas of a revision that are ours to write: what it has while it stands alone (R8)."""
    recorded, controls = history.get(revision), state.accepted.controls
    if recorded is None or kind.parallel is None:
        return {}
    moving = (kind.components(recorded.text).keys() | {WHOLE}) - undivided(kind, recorded.text, controls)
    return {name: count for name, count in kind.counts(controls).items() if name in moving}


def candidate_replicas(kind: Kind, history: History, state: State, partition: Thresholds) -> dict[str, int]:
    """Give the candidate's replicas at a partition: what it leaves of the desired ones goes to it."""
    whole = ground(kind, history, state, state.candidate or state.offered).counts
    return {name: max(0, count - partition.get(name, count)) for name, count in whole.items()}


def needed(kind: Kind, history: History, state: State, *, spares: bool = True) -> dict[str, int]:
    """Give what stable must keep, of what moves, at the requests that it gets now.

    stable ≥ max(partition of the source, its share of the requests, 1 while it gets any) (R24), less what may
    be unavailable (`spares`); nothing where it gets none.
    """
    whole, weight = desired(kind, history, state, state.stable), state.published.share
    floors, policy = kind.floors(state.accepted.controls), state.accepted.terms
    found, moving = {}, sides.moving(state, whole)
    for name, count in whole.items():
        if name not in moving:
            continue
        share = count - count * weight // 100
        spared = policy.capacity.max_unavailable.down(count) if spares and weight < 100 else 0
        least = min(count, 1) if weight < 100 else 0
        found[name] = max(min(floors.get(name, 0), count), share - spared, least)
    return found


def unrouted(kind: Kind, state: State) -> bool:
    """Say whether requests follow replicas: objects stand beside each other, and no route of ours shares out.

    Services and ModelServers select labels that the pods of both carry: every pod gets as much as any other.
    """
    gateway = state.accepted.terms.gateway
    return kind.parallel is not None and state.routed is None and gateway is None


def proven(kind: Kind, history: History, state: State) -> State:
    """Give a state in which the candidate is known to answer with all that it was given; as it is, where a
    route shares out.
    """
    if not unrouted(kind, state) or state.candidate is None:
        return state
    split = share(kind, history, state, state.partition or {})
    return replace(state, published=replace(state.published, split=split or None))


def surge(kind: Kind, state: State, count: int) -> int | None:
    """Give how many replicas more than `count` may run; None: as many as the steps need. A candidate that is
    new needs one at least, but where stable gives up one for it (see `given_up`).
    """
    most = state.accepted.terms.capacity.max_surge
    return None if most is None else max(0 if _gives_up(kind, state, count) else 1, most.up(count))


def _gives_up(kind: Kind, state: State, count: int) -> int:
    """Give how many replicas stable may give up before the candidate answers (`capacity.maxUnavailable`)."""
    unavailable = state.accepted.terms.capacity.max_unavailable.down(count)
    return min(unavailable, count - 1) if unrouted(kind, state) and count else 0


def has_no_room(kind: Kind, state: State) -> bool:
    """Say whether stable can start nothing before the candidate has given something up (`maxSurge: 0`)."""
    return any(surge(kind, state, count) == 0 for count in kind.counts(state.accepted.controls).values())


def makes_room(kind: Kind, history: History, state: State, partition: Thresholds) -> dict[str, int]:
    """Give what stable keeps when a step is taken where requests follow replicas: what the candidate is known
    to answer it no longer needs, and what `capacity` leaves no room for it gives up first.
    """
    known, least = (needed(kind, history, state, spares=spares) for spares in (False, True))
    counts, running = kind.counts(state.accepted.controls), sides.replicas_of(state, state.stable)
    coming = candidate_replicas(kind, history, state, partition)
    found = {}
    for name, needs in known.items():
        more = surge(kind, state, counts[name])
        room = needs if more is None else counts[name] + more - coming.get(name, 0)
        found[name] = min(running.get(name, counts[name]), needs, max(least[name], room))
    return found


def within_room(kind: Kind, history: History, state: State, partition: Thresholds) -> Thresholds:
    """Raise a partition to what may run beside stable as it stands now, or, where requests follow replicas,
    as it stands when the step is taken (`capacity.maxSurge`).
    """
    running = sides.replicas_of(state, state.stable)
    if unrouted(kind, state) and state.candidate == state.offered:
        known = needed(kind, history, proven(kind, history, state), spares=False)
        running = {name: min(count, known.get(name, count)) for name, count in running.items()}
    counts = kind.counts(state.accepted.controls)
    raised = {}
    for name, number in partition.items():
        count = counts.get(name, 0)
        more, current = surge(kind, state, count), running.get(name, count)
        if more == 0:
            current -= min(current, _gives_up(kind, state, count))
        room = count if more is None else max(0, count + more - current)
        raised[name] = max(number, count - room)
    return raised


def share(kind: Kind, history: History, state: State, partition: Thresholds) -> int:
    """Give the largest share of the requests, in percent, that every component of the candidate carries.

    A request needs a replica of each component of its group: the scarcest decides, so that prefill and
    decode keep their proportion (Dynamo #10936).
    """
    counts = kind.counts(state.accepted.controls)
    replicas = candidate_replicas(kind, history, state, partition)
    group = routed_group(kind, state)
    shares = [
        100 * replicas[name] // counts[name]
        for name in replicas
        if counts[name] > 0 and (not group or name in group)
    ]
    return min(shares, default=100)


def groups(kind: Kind, state: State) -> Mapping[str, frozenset[str]]:
    """Give the release groups by name: those of the policy, else those of the source."""
    parts = kind.parallel or kind.component_partitions
    declared = parts.groups(state.accepted.controls) if parts is not None else {}
    return state.accepted.terms.groups(declared)


def routed_group(kind: Kind, state: State) -> frozenset[str]:
    """Give the components that requests pass through: the group that answers them; empty: all of them."""
    gateway = state.accepted.terms.gateway
    component = gateway.component if gateway is not None else ""
    return next((members for members in groups(kind, state).values() if component in members), frozenset())


def frozen(kind: Kind, state: State) -> frozenset[str]:
    """Name the components that are held where they are: those of every group with one that is paused.

    A graph without groups is one; a request passes through all of it.
    """
    parts = kind.parallel or kind.component_partitions
    paused = parts.paused(state.accepted.controls) if parts is not None else frozenset()
    paused = sides.moving(state, paused)
    if not paused:
        return frozenset()
    everything = frozenset(kind.counts(state.accepted.controls))
    known = groups(kind, state).values()
    grouped = frozenset().union(*known)
    found = [members for members in known if members & paused]
    return frozenset().union(*found, paused - grouped) if known else everything


def shown(kind: Kind, history: History, state: State, partition: Thresholds) -> tuple[Graph, ...]:
    """Give the graphs as the merge of a step leaves them: the candidate grows, stable stays (R7)."""
    stable = state.graph(state.stable)
    if stable is not None and stable.replicas is None:
        whole = desired(kind, history, state, state.stable)
        state = replace(state, graphs=sides.placed(state, state.stable, whole))
    replicas = candidate_replicas(kind, history, state, partition)
    return sides.placed(state, state.offered or state.candidate, replicas)


def candidate_exists(state: State) -> bool:
    """Say whether what the candidate has of its own is still there for requests, or on its way out."""
    return state.graph(state.candidate) is not None and not sides.gone(state, state.candidate)


def restored(kind: Kind, history: History, state: State) -> tuple[Graph, ...]:
    """Give the graphs with all of stable's replicas: published at once, for it is in nobody's way (R13)."""
    stable = state.graph(state.stable)
    if stable is None or stable.replicas is None:
        return state.graphs
    ours = {one.name for one in sides.side(state, state.stable)}
    graphs = sides.placed(state, state.stable, desired(kind, history, state, state.stable))
    return tuple(replace(one, stage="serving") if one.name in ours else one for one in graphs)
