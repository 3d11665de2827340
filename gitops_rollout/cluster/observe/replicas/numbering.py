"""Read from the pods which ordinals a workload's replicas have, and where the candidate runs among them."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import count, islice

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import ReplicaCounter
from gitops_rollout.planner.state.facts import Numbering
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest


def read_numberings(
    counter: ReplicaCounter, objects: Iterable[tuple[Object, Live]], pods: Mapping[str, Listed]
) -> tuple[Numbering, ...]:
    """Read the numberings of the object that both revisions share. `pods` are listed by object name."""
    if strategy_traits(counter.kind).object_per_revision:
        return ()
    for published, live in objects:
        name = text(at(published, "metadata", "name"))
        if is_workload_manifest(published, counter.kind.kind) and name not in counter.state.orphans:
            listed = pods.get(name, ())
            if isinstance(live, dict) and not isinstance(listed, Unreadable):
                return tuple(_number_replicas(counter, published, live, listed))
    return ()


def _number_replicas(
    counter: ReplicaCounter, published: Object, live: Object, pods: Iterable[Object]
) -> Iterator[Numbering]:
    """Yield the numbering of an object's groups or, if it rolls by role, of each role in each group."""
    kind = counter.kind
    whole = kind.observed.replica_spans_components(published)
    lists: dict[tuple[str, str], dict[int, bool]] = {}
    for pod in pods:
        member = kind.observed.member(pod, published)
        if member is None or member.ordinal is None or at(pod, "metadata", "deletionTimestamp"):
            continue
        runs_candidate = lists.setdefault((WHOLE if whole else member.component, member.group), {})
        is_candidate = counter.serves_only_candidate(pod, published)
        runs_candidate[member.ordinal] = runs_candidate.get(member.ordinal, False) or is_candidate
    sizes = kind.counts(counter.state.accepted.controls)
    if whole:  # an autoscaler may own this count
        desired = kind.observed.desired_replicas(published, live).values()
        sizes = {WHOLE: max((component.replicas for component in desired), default=0)}
    for (name, _), runs_candidate in sorted(lists.items()):
        yield _build_numbering(name, runs_candidate, sizes.get(name, 0))


def _build_numbering(name: str, runs_candidate: Mapping[int, bool], size: int) -> Numbering:
    # Missing replicas are about to be created at the lowest free ordinals.
    free = (ordinal for ordinal in count() if ordinal not in runs_candidate)
    ordinals = sorted([*runs_candidate, *islice(free, max(0, size - len(runs_candidate)))])
    positions = (position for position, ordinal in enumerate(ordinals) if runs_candidate.get(ordinal))
    return Numbering(name, tuple(ordinals), next(positions, None), is_complete=len(runs_candidate) >= size)
