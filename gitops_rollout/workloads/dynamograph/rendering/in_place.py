"""Strategy InPlace: one DynamoGraphDeployment (a "graph") runs both revisions.

The graph is published with the new revision's spec and a `spec.rollout` block that gives each component a
partition: the number of replicas that the operator keeps on the previous revision. Deployments do not number
their pods, so a partition does not say which replicas. This needs an operator that implements Dynamo's
proposal for revision-aware rollouts; no release does yet.

Unchanged components keep their text and their label `gitops-rollout.io/role-revision`, by which pools select
them. Unchanged workers are held entirely on stable while others move, because the operator has one hash for
all workers.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.observation.pod_labels import component_endpoint
from gitops_rollout.workloads.dynamograph.rendering import parallel, workload
from gitops_rollout.workloads.dynamograph.revision import controls as _controls
from gitops_rollout.workloads.dynamograph.revision.controls import component_replicas
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.values import read_count, without

_ROLLOUT = "rollout"
_GROUPS = "releaseGroups"
_AFFINITY: Object = {"revisionAffinity": "required"}


def in_place_floors(controls: Object) -> Thresholds:
    """Return the user's partition for each component, capped at its replicas."""
    desired = parallel.component_counts(controls)
    return {name: min(read_count(at(controls, "floor", name), 0), number) for name, number in desired.items()}


def render_in_place(
    source_text: Object, controls: Object, injection: Injection, partition: Thresholds | None
) -> Object:
    """Build the graph with its `spec.rollout` block, which is omitted if it would be empty.

    `partition` overrides the user's partitions for the components it names; None overrides nothing.
    Compatibility contracts are not published, because only gitops-rollout reads them.
    """
    manifest = workload.render_graph(source_text, controls, injection, None)
    entries: list[Json] = [*_rollout_entries(GraphManifest(source_text), controls, partition)]
    block: Object = {"components": entries, _GROUPS: [*sequence(controls.get(_GROUPS))]}
    block = {key: part for key, part in block.items() if part}
    return {**manifest, "spec": {**mapping(manifest.get("spec")), _ROLLOUT: block}} if block else manifest


def _rollout_entries(
    graph: GraphManifest, controls: Object, partition: Thresholds | None
) -> Iterator[Object]:
    """Yield the `spec.rollout.components` entries, sorted by name."""
    partitions = _partitions_to_publish(graph, controls, partition)
    paused = _controls.paused_components(controls)
    for name in sorted(graph.by_name()):
        entry: Object = {
            **({"paused": True} if name in paused else {}),
            **({"partition": partitions[name]} if name in partitions else {}),
        }
        if entry:
            yield {"name": name, **entry}


def _partitions_to_publish(
    graph: GraphManifest, controls: Object, partition: Thresholds | None
) -> Thresholds:
    """Return the partitions, capped at the replicas because the operator rejects larger ones.

    All workers share one hash. So when one worker is rolling out, every other worker gets a partition equal
    to its replicas, which keeps it from restarting.
    """
    floors = {name: number for name, number in in_place_floors(controls).items() if number}
    if partition is None:
        return floors
    # `partition` names only the components that are rolling out.
    workers = {component.name for component in graph.components() if component.is_worker}
    unchanged = workers - partition.keys() if workers & partition.keys() else frozenset()
    pinned = {name: component_replicas(controls, name) for name in unchanged}
    return {
        name: min(number, component_replicas(controls, name))
        for name, number in {**floors, **pinned, **partition}.items()
    }


def read_in_place_partition(published: Object, controls: Object) -> Thresholds:
    """Read each component's partition from a published graph.

    A partition that is not a number counts as protecting all replicas, because the API server would reject
    the object.
    """
    entries = map(mapping, sequence(at(published, "spec", _ROLLOUT, "components")))
    partitions = {text(entry.get("name")): entry.get("partition") for entry in entries}
    return {
        name: 0 if partitions.get(name) is None else max(0, read_count(partitions[name], desired))
        for name, desired in parallel.component_counts(controls).items()
    }


def defer_unsafe_in_place_changes(old: Object, new: Object) -> Object:
    """Return the controls `new`, with the changes that are unsafe during a rollout reverted to `old`.

    Besides those of `defer_unsafe_changes`, that is any change to the release groups, which separate the two
    revisions.
    """
    deferred = {**_controls.defer_unsafe_changes(old, new), _GROUPS: old.get(_GROUPS)}
    return {key: part for key, part in deferred.items() if part is not None}


def in_place_endpoint(source_text: Object, graph_name: str, component: str) -> Endpoint | None:
    """Describe a component's pods across both revisions. Only their revision label tells them apart."""
    pods = component_endpoint(source_text, graph_name, component)
    return replace(pods, object_per_revision=False) if pods is not None else None


def with_release_groups(controls: Object, groups: Mapping[str, Collection[str]]) -> Object:
    """Return the controls with these release groups, each requiring revision affinity."""
    entries: list[Json] = [
        {"name": name, "components": [*sorted(groups[name])], **_AFFINITY} for name in sorted(groups)
    ]
    return {**controls, _GROUPS: entries}


def without_pauses(controls: Object) -> Object:
    """Return the controls with no component paused, so that a pause cannot block a rollback."""
    return without(controls, ("paused",))
