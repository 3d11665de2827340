"""Invariants of the Parallel strategy, where each revision is a separate object (a "graph").

Replicas and traffic move from the stable revision's graph to that of the candidate. A graph that has only
routers borrows the workers of another graph. Replicas are compared per component: a request needs one replica
of each, so the scarcest component limits capacity.

Checks that take a `CommitChange` run on each commit of the service, and those that take two `JudgedSnapshot`s
run after each step. All return a description of the violation, or an empty string.
"""

from collections.abc import Iterable, Mapping
from fractions import Fraction
from itertools import combinations
from math import ceil

from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.cluster.observe.replicas.published import replicas_serving
from gitops_rollout.planner.abort.shutdown_order import list_frontends
from gitops_rollout.planner.state.gate import current_step
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.timeline.rows import ReplicaCount
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.preview.simulate.controllers.protocol import DeathCause
from gitops_rollout.preview.simulate.snapshots import PublishedCommit, count_needed_replicas
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.protocol import Kind
from tests.preview.simulate.judge.commit_checks import (
    CommitChange,
    count_step_replicas,
    furthest_allowed_step,
    intended_replicas,
    routed_share,
)
from tests.preview.simulate.judge.deletion import components_stopped_by_deletion
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.replica_sizes import count_full_size, weigh_stable_replica
from tests.preview.simulate.judge.snapshot import JudgedSnapshot
from tests.preview.simulate.judge.step_checks import aborts_during_outage, format_share


def namespaces_do_not_overlap(change: CommitChange) -> str:
    """Check that no graph's Dynamo namespace is a prefix of another's: routers discover workers by prefix."""
    file, parallel = change.after.folder.file, change.kind.parallel
    if file is None or parallel is None:
        return ""
    if parallel.keeps_name():
        return ""  # it has one object
    scopes = sorted(parallel.scope(file.key.namespace, graph.name) for graph in file.state.graphs)
    for first, second in combinations(scopes, 2):
        if second.startswith(first):
            return f"{second} begins with {first}"
    return ""


def replicas_follow_requests(change: CommitChange) -> str:
    """Check that a commit does not scale a revision below what its current traffic needs."""
    if change.states is None or change.after.has_downtime:
        return ""
    _, new = change.states
    before, after = _serving_replicas(change, change.before), _serving_replicas(change, change.after)
    for revision in sorted(before.keys() & after.keys()):
        fewer = [name for name, count in before[revision].items() if after[revision].get(name, 0) < count]
        needed = count_needed_replicas(change.kind, new, change.ledger.load, revision)
        counts = by_component(needed, before[revision])
        needed = replicas_needed(change.kind, new, _traffic_share(change.before, revision), counts, revision)
        short = [name for name in fewer if after[revision].get(name, 0) < needed.get(name, 0)]
        if short:
            left, name = after[revision].get(short[0], 0), short[0]
            return f"{name} of {revision} is scaled to {left} replicas, but its traffic needs {needed[name]}"
    return ""


def _own_replicas(change: CommitChange, commit: PublishedCommit) -> Mapping[str, Thresholds]:
    """Return the desired replicas of each revision's own graph."""
    return {
        change.revision_of(manifest): intended_replicas(change, commit, manifest)
        for manifest in commit.workloads
    }


def _stoppable_replicas(change: CommitChange, commit: PublishedCommit) -> Mapping[str, Thresholds]:
    """Return `_own_replicas` without those that only the deletion of their graph can stop."""
    stoppable = {}
    for revision, replicas in _own_replicas(change, commit).items():
        exempt = components_stopped_by_deletion(change.revision_specs.get(revision, {}))
        stoppable[revision] = {name: count for name, count in replicas.items() if name not in exempt}
    return stoppable


def _serving_replicas(change: CommitChange, commit: PublishedCommit) -> Mapping[str, Thresholds]:
    """Return the desired replicas that serve each revision, including workers it borrows from
    another graph.
    """
    state, own = commit.state, _own_replicas(change, commit)
    if state is None:
        return own
    by_object = {
        manifest.object_name: intended_replicas(change, commit, manifest) for manifest in commit.workloads
    }
    return {
        revision: replicas_serving(state, revision, by_object)
        if state.graph(revision) is not None
        else own[revision]
        for revision in own
    }


def _traffic_share(commit: PublishedCommit, revision: str) -> Fraction:
    """Return a revision's traffic share, or a small nonzero one if it gets only the canary header."""
    pools = {name for name, pool in commit.pools.items() if pool.revision == revision}
    referenced = commit.route is not None and bool(commit.route.serving_backends & pools)
    return routed_share(commit, revision) or (Fraction(1, 1000) if referenced else Fraction(0))


def by_component(counts: Thresholds, components: Iterable[str]) -> Thresholds:
    """Return the count of each component. A count of whole groups applies to every role."""
    return {name: counts.get(name, counts.get(WHOLE, 0)) for name in components}


def replicas_needed(
    kind: Kind, state: State, share: Fraction, counts: Thresholds, revision: str = ""
) -> Thresholds:
    """Return the replicas of each component that a traffic share needs, less maxUnavailable."""
    policy, group = state.accepted.parsed_policy, sizing.routed_group(kind, state)
    needed = {}
    for name, count in counts.items():
        if share and (not group or name in group):
            unavailable = policy.capacity.max_unavailable.rounded_down(count)
            if policy.capacity.forbids_surge:  # a round moves at least one replica, gang or percent
                smallest = kind.guarantees(state.accepted.controls).min_replicas.get(name, 1)
                unavailable = max(unavailable, smallest, -(-count // 100))
                # It moves whole replicas of either size.
                counted = name if name in kind.counts(state.accepted.controls) else WHOLE
                size = weigh_stable_replica(kind, state, counted)
                if size != 1 and revision == state.stable:
                    new_count = count_full_size(kind, state, state.candidate or state.offered, counted)
                    moved = max(policy.capacity.max_unavailable.rounded_down(new_count), 1)
                    unavailable = max(unavailable, ceil(moved / size))
                else:
                    unavailable = max(unavailable, ceil(size))
            needed[name] = max(min(1, count), int(share * count) - unavailable)
    return needed


def candidate_grows_by_merge(change: CommitChange) -> str:
    """Check that the candidate's graph grows only by an approved step, or because the source scaled up."""
    if change.states is None or change.before.has_merged_gate:
        return ""
    old, new = change.states
    scaled = change.kind.counts(old.accepted.controls) != change.kind.counts(new.accepted.controls)
    scaled = scaled and (old.candidate or old.offered) == new.candidate
    before, after = _own_replicas(change, change.before), _own_replicas(change, change.after)
    revision = new.candidate or ""
    grown = [
        name
        for name, count in after.get(revision, {}).items()
        if count > _replicas_of(before, revision, name)
    ]
    # Under Cluster proof the service grows the graph itself, up to the furthest step that is allowed.
    if grown and (step := furthest_allowed_step(change)) is not None:
        counts = change.kind.counts(controls_of(change.kind, new, revision))
        allowed = {
            name: count_step_replicas(change.kind, new, step, name, count)
            for name, count in by_component(counts, grown).items()
        }
        # A gang cannot be smaller than its minimum.
        for name, minimum in change.kind.guarantees(new.accepted.controls).min_replicas.items():
            allowed[name] = max(allowed.get(name, 0), minimum)
        # Components of an unknown size start in full.
        spec = change.revision_specs.get(revision, {})
        allowed |= by_component(
            counts, sizing.cluster_scaled_components(change.kind, spec, new.accepted.controls)
        )
        grown = [name for name in grown if after[revision][name] > allowed[name]]
    # Scaling excuses growth only while the source still wants the candidate (it is `offered`).
    follows_scaling = scaled and new.phase is RolloutPhase.ROLLING_OUT
    return f"{grown[0]} of {revision} is scaled up" if grown and not follows_scaling else ""


def prefill_is_removed_last(change: CommitChange) -> str:
    """Check that prefill is scaled to zero last: decode reads its KV cache until decode is gone.

    Behind a Service all workers must outlast the frontends, and no request is left after those.
    """
    if change.states is None or change.kind.parallel is None or change.after.has_downtime:
        return ""
    before, after = _stoppable_replicas(change, change.before), _stoppable_replicas(change, change.after)
    _, new = change.states
    desired = change.kind.counts(new.accepted.controls)
    for revision in sorted(before.keys() - _idle_orphans(change)):
        # The components that must be scaled down last: the prefill workers.
        last_components = change.kind.parallel.components_stopped_last(
            change.revision_specs.get(revision, {})
        )
        if frontends := list_frontends(new) & before[revision].keys():
            last_components = frozenset(before[revision].keys() - frontends)
        gone = [
            name
            for name in last_components
            if before[revision].get(name) and not _replicas_of(after, revision, name)
        ]
        others = [name for name in before[revision] if name not in last_components and before[revision][name]]
        # A component that the source itself scales to zero may go at any time.
        removed_early = [name for name in gone if desired.get(name)]
        if removed_early and others:
            return f"{removed_early[0]} of {revision} is scaled to zero while {others[0]} still runs"
    return ""


def _idle_orphans(change: CommitChange) -> set[str]:
    """Return the revisions of orphaned graphs that receive no traffic, and so have nothing to drain.

    An orphan is a graph that appeared on the output branch without approval and is being removed.
    """
    orphans = {name for state in change.states or () for name in state.orphans}
    revisions = {
        change.revision_of(manifest)
        for manifest in change.before.workloads
        if manifest.object_name in orphans
    }
    return {revision for revision in revisions if not _traffic_share(change.before, revision)}


def _replicas_of(sizes: Mapping[str, Thresholds], revision: str, component: str) -> int:
    return sizes.get(revision, {}).get(component, 0)


def removed_graph_is_empty(change: CommitChange) -> str:
    """Check that a graph is scaled to zero before it is removed."""
    if change.states is None:
        return ""
    before, after = _stoppable_replicas(change, change.before), _stoppable_replicas(change, change.after)
    names = {manifest.object_name for manifest in change.after.workloads}
    staying = {change.revision_of(each) for each in change.before.workloads if each.object_name in names}
    non_empty = [
        revision
        for revision in sorted(before.keys() - after.keys() - staying - _idle_orphans(change))
        if any(before[revision].values())
    ]
    return f"the graph of {non_empty[0]} is removed while it has replicas" if non_empty else ""


def components_grow_in_proportion(change: CommitChange) -> str:
    """Check that the candidate's prefill and decode are at the same percentage, to within one replica."""
    state, kind = change.after.state, change.kind
    step = current_step(kind, state) if state is not None else None
    if (
        state is None
        or step is None
        or not step.replicas.percent
        or state.phase is not RolloutPhase.ROLLING_OUT
    ):
        return ""
    graph, desired = state.graph(state.candidate), kind.counts(state.accepted.controls)
    if graph is None or graph.replicas is None:
        return ""
    floors, paused = kind.floors(state.accepted.controls), sizing.paused_components(kind, state)
    workers = [
        component.name
        for component in GraphManifest(change.revision_specs.get(graph.revision, {})).components()
        if component.is_worker
    ]
    # A pause or a partition in the source (its "floor") holds a component back on purpose.
    proportional = [name for name in workers if not floors.get(name) and name not in paused]
    actual, minimums = graph.replicas, kind.guarantees(state.accepted.controls).min_replicas
    # A gang at its minimum may be ahead of its step.
    proportional = [name for name in proportional if not 1 < minimums.get(name, 0) == actual.get(name)]
    for a, b in combinations(sorted(proportional), 2):
        # Compare actual[a] / desired[a] with actual[b] / desired[b], cross-multiplied.
        tolerance = max(desired[a], desired[b])
        if abs(actual.get(a, 0) * desired[b] - actual.get(b, 0) * desired[a]) > tolerance:
            return f"{a} is at {actual.get(a)}/{desired[a]}, but {b} is at {actual.get(b)}/{desired[b]}"
    return ""


def routers_keep_to_their_graph(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a router discovers only workers of its own graph, or of the graph it is bound to."""
    foreign = [
        (reach.router, pod)
        for reach in after.reachable_workers
        for workers in reach.worker_sets
        for pod in workers
        if pod.graph != after.worker_graphs.get(reach.router.graph, reach.router.graph)
    ]
    if not foreign:
        return ""
    router, worker = foreign[0]
    return f"{router.component} of {router.graph} discovers {worker}"


def every_component_serves(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a revision with traffic has at least one ready replica of each component."""
    state, serving_replicas = after.state, after.serving_counts
    if state is None:
        return ""
    if aborts_during_outage(before, after):
        return Excuse.NOTHING_SERVES
    for revision in sorted(after.traffic_split.revisions & after.ledger.approved_revisions):
        names = _routed_components(after, state, revision)
        lacking = [
            name
            for name in names
            if not serving_replicas.get(revision, {}).get(name, ReplicaCount()).ready
            and not after.lost_replicas(revision, name)
        ]
        if lacking:
            return f"{revision} receives traffic, but has no ready {lacking[0]} replica"
    return ""


def _routed_components(snapshot: JudgedSnapshot, state: State, revision: str) -> list[str]:
    """Return the components of a revision that take part in serving the route's requests."""
    group = sizing.routed_group(snapshot.kind, state)
    return sorted(
        name for name in snapshot.components_by_revision.get(revision, ()) if not group or name in group
    )


def components_cover_traffic_share(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that stable and the candidate have enough ready replicas of each component for their traffic."""
    state = after.state
    if state is None or state.candidate is None:
        return ""
    # Stable takes the traffic of pods that the candidate has lost, even if it has shrunk.
    for revision in (
        (state.candidate,) if after.ledger.candidate_lost_pods else (state.stable, state.candidate)
    ):
        other = state.candidate if revision == state.stable else state.stable
        if route_of(state).selects_pods and after.is_recovering(other):
            continue  # the Service spreads the requests of lost pods by itself
        share = after.traffic_split.plain.get(revision, Fraction(0))
        components = sorted(after.components_by_revision.get(revision, ()))
        counts = by_component(after.assured_replicas_of(revision), components)
        for name, minimum in replicas_needed(after.kind, state, share, counts, revision).items():
            ready = after.serving_counts.get(revision, {}).get(name, ReplicaCount()).ready
            if ready + after.lost_replicas(revision, name) < minimum:
                return (
                    f"{revision} has {format_share(share)} of the traffic, but {ready} ready {name} replicas"
                )
    return ""


def components_keep_their_floor(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that, during a rollout, stable keeps the replicas that the source's partitions protect."""
    state = after.state
    if state is None or state.candidate is None:
        return ""
    counts = after.assured_replicas
    for name, floor in after.kind.floors(state.accepted.controls).items():
        minimum = min(floor, counts[name])
        ready = after.serving_counts.get(state.stable, {}).get(name, ReplicaCount()).ready
        if ready + after.lost_replicas(state.stable, name) < minimum:
            return f"only {ready} of stable's {minimum} protected {name} replicas are ready"
    return ""


def two_graphs_at_most_have_pods(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that at most two graphs have pods, not counting graphs whose workers those two use.

    A deleted graph that the retry of an old sync brings back is excused: the service cannot prevent that.
    """
    graphs = {pod.graph for pod in after.pods} - after.ledger.revived_objects
    with_workers = [{name, after.worker_graphs.get(name, name)} for name in sorted(graphs)]
    at_most_two = len(graphs) <= 2 or any(
        graphs <= first | second for first, second in combinations(with_workers, 2)
    )
    return "" if at_most_two else f"{', '.join(sorted(graphs))} have pods"


def routers_have_their_workers(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a graph stays live as long as a router pod of another graph uses its workers."""
    live = {name for kind, name in after.live if kind == after.kind.kind}
    lost = [
        reach.router.graph
        for reach in after.reachable_workers
        if after.worker_graphs.get(reach.router.graph, "") not in {"", *live}
    ]
    return f"{lost[0]} uses the workers of the missing graph {after.worker_graphs[lost[0]]}" if lost else ""


def nothing_is_changed_in_place(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that no pod is replaced by a rolling update: a new revision gets a new graph."""
    keeps_name = after.kind.parallel is not None and after.kind.parallel.keeps_name()
    # Without a rollout file, only the object's own update limits show the strategy.
    if keeps_name or (after.state is None and not any(after.min_available.values())):
        return ""  # that is how Recreate works
    rolled = [death.pod for death in after.deaths if death.cause is DeathCause.ROLLED]
    return f"{rolled[0].component} of {rolled[0].graph} gets a rolling update" if rolled else ""


def graph_outlives_its_requests(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a graph stays live while it receives traffic or has requests in flight."""
    state, live = after.state, {name for kind, name in after.live if kind == after.kind.kind}
    if state is None:
        return ""
    needed = {
        name
        for graph in state.graphs
        if graph.stage != "named" and graph.revision in after.traffic_split.revisions | after.draining
        for name in (graph.name, *([graph.workers] if graph.workers else ()))
    }
    gone = sorted(needed - live)
    return f"{gone[0]} was removed while it had traffic or requests in flight" if gone else ""


def desired_replicas_serve(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that, without a route, both revisions together keep the desired replicas less maxUnavailable.

    A rollback is exempt when `capacity` has no room for both revisions: it has to remove the candidate first,
    and reports that.
    """
    state, kind = after.state, after.kind
    if state is None or state.candidate is None or not sizing.is_unrouted(kind, state):
        return ""
    no_room = state.phase is not RolloutPhase.ROLLING_OUT and sizing.has_no_surge_room(kind, state)
    if no_room:
        return Excuse.NO_ROOM
    unavailable = state.accepted.parsed_policy.capacity.max_unavailable
    groups = sum(after.assured_replicas.values())
    missing = Fraction(unavailable.rounded_down(groups))
    weight = after.replica_weight(state.stable, None)
    if sizing.has_no_surge_room(kind, state):  # stable gives up whole replicas of its own size
        missing = max(ceil(missing / weight) * weight, Fraction(ceil(weight)))
    elif state.phase.abandons_candidate:  # the limit then counts stable's replicas
        missing = max(missing, unavailable.rounded_down(int(groups / weight)) * weight)
    minimum = groups - missing
    ready = {pod.component: Fraction() for pod in after.pods} | after.weigh(
        pod for pod in after.pods if pod.ready
    )
    # Removing crashed pods costs no capacity, even if their replacements are still starting.
    served = after.weigh(pod for pod in before.pods if pod.ready)
    lost = {name: Fraction(after.lost_replicas(None, name)) for name in ready}
    for name, weight in after.weigh(after.lost_pods).items():
        lost[name] = max(lost.get(name, weight), weight)
    short = [name for name, count in sorted(ready.items()) if count < min(minimum - lost[name], served[name])]
    return f"{short[0]} has {ready[short[0]]} ready replicas, but needs {minimum}" if short else ""
