"""What the branch shows of objects beside each other that nobody here has put there."""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.api.values import Object, at
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.rollout.state.draft import Draft, Head, Scene
from gitops_rollout.rollout.state.record import Graph
from gitops_rollout.rollout.strategies.parallel import lifecycle, sizing
from gitops_rollout.rollout.traffic import draining


def shows(scene: Scene, draft: Draft, shown: Object) -> tuple[Thresholds, Object] | None:
    """Give the partition that a candidate shows which was made larger, and the controls that would write it;
    None where another object is shown.
    """
    state, kind = draft.state, scene.kind
    graph = state.graph(state.candidate)
    if graph is None or kind.parallel is None or at(shown, "metadata", "name") != graph.name:
        return None
    found, names = kind.read_partition(shown, state.accepted.controls), set(state.partition or {})
    partition = {name: number for name, number in found.items() if name in names}
    replicas = sizing.candidate_replicas(kind, draft.history, state, partition)
    controls = kind.parallel.with_replicas(state.accepted.controls, {**(graph.replicas or {}), **replicas})
    return partition, controls


def keeps_shown(scene: Scene, head: Head, draft: Draft) -> Draft:
    """Leave replicas of a candidate on its way out that the branch shows without an approval: the commit that
    takes its requests away takes none of its pods; the next one does (delivery-gateway G0).
    """
    state, kind = draft.state, scene.kind.parallel
    graph = state.graph(state.candidate)
    if kind is None or graph is None or graph.stage != "serving" or not draft.rolling_back:
        return draft
    found = head.now.objects.get(graph.name)
    if found is None:
        return draft
    had, shown = graph.replicas or {}, kind.replicas(found)
    kept = replace(graph, replicas={name: max(count, shown.get(name, 0)) for name, count in had.items()})
    return draft.with_state(graphs=tuple(kept if one is graph else one for one in state.graphs))


def follow_restored(scene: Scene, head: Head, draft: Draft) -> Draft:
    """Take graphs that were all but gone from where they stand again: what the others need until the end goes
    after them once more, whoever put them back (Dynamo #11173).
    """
    state, kind = draft.state, scene.kind.parallel
    if kind is None or state.candidate is None:
        return draft
    going = state.candidate if draft.rolling_back else state.stable
    graph, objects = state.graph(going), head.now.objects
    if graph is None or graph.name not in objects or (going == state.stable and state.published.share != 100):
        return draft
    last, shown = lifecycle.last_down(scene, draft, graph), kind.replicas(objects[graph.name])
    # What no step divides, such as what is scaled in the cluster, has stood there all the time.
    others = any(shown.get(name) for name in (graph.replicas or {}).keys() - last)
    if not others or not _all_but_gone(graph, last):
        return draft
    replicas = {
        name: max(count, shown.get(name, 0)) if name in last else count
        for name, count in (graph.replicas or {}).items()
    }
    if not any(replicas.values()):
        return draft
    again = replace(graph, replicas=replicas, stage="serving")
    graphs = tuple(again if one is graph else one for one in state.graphs)
    return draining.waiting(scene, draft.with_state(graphs=graphs))


def _all_but_gone(graph: Graph, last: Collection[str]) -> bool:
    return bool(graph.replicas) and not any(
        count for name, count in (graph.replicas or {}).items() if name not in last
    )
