"""The controls of a DynamoGraphDeployment: the fields that can change without creating a revision.

`controls_of` extracts them into one normal form for both API versions, so that equal controls compare equal.
The other functions read or edit that form. Its keys are:

- `metadata` and `restart`.
- `components`: for each component, `replicas` (only if the source sets it), `minAvailable`, and
  `scalingAdapter` as the empty mapping that v1beta1 uses.
- `minimums`: each component's `minAvailable` above 1 in a provider override. That is published with the
  revision, and is repeated here only to size the steps.
- `budgets`: each component's update budget under Grove (see the module `budgets`).
- `floor` (the user's partition per component, zeros omitted), `paused` (per component) and `releaseGroups`
  (sorted by name). These come from `spec.rollout`, which no released operator supports and which is published
  only under strategy InPlace.
"""

from collections.abc import Collection, Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.workloads.dynamograph.constants import (
    DEFAULT_REPLICAS,
    DEFAULT_RESTART,
    ENABLE_ENGINE_CHANGE,
    GROVE_STRATEGY,
    REVISIONED_ANNOTATIONS,
    is_operator_annotation,
)
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.revision.budgets import BUDGETS, defer_larger_budgets, read_budgets
from gitops_rollout.workloads.rendering.metadata import publishable_metadata
from gitops_rollout.workloads.values import explicit_count, read_count, without, without_nulls

ON_DELETE = "OnDelete"

_ENGINE_CHANGE = ("metadata", "annotations", ENABLE_ENGINE_CHANGE)
_PER_COMPONENT_KEYS = ("components", "minimums", BUDGETS, "floor", "paused")


def controls_of(manifest: Object) -> Object:
    """Extract the controls of a validated graph, in normal form."""
    graph = GraphManifest(manifest)
    rollout = mapping(graph.spec.get("rollout"))
    entries = {text(at(entry, "name")): mapping(entry) for entry in sequence(rollout.get("components"))}
    form: Object = {
        "metadata": _normalize_metadata(mapping(manifest.get("metadata"))),
        "restart": _normalize_restart(graph.spec.get("restart")),
        "components": {component.name: _component_controls(component) for component in graph.components()},
        "minimums": {
            component.name: minimum
            for component in graph.components()
            if (minimum := read_count(component.override_minimum, 1)) > 1
        },
        BUDGETS: read_budgets(manifest),
        "floor": {
            name: floor for name, entry in entries.items() if (floor := read_count(entry.get("partition"), 0))
        },
        "paused": {name: True for name, entry in entries.items() if entry.get("paused") is True},
        "releaseGroups": [*_normalize_release_groups(rollout)],
    }
    return {key: part for key, part in form.items() if part not in (None, {}, [])}


def without_replicas(controls: Object) -> Object:
    """Remove the replicas of every component, leaving them to an autoscaler."""
    return without_counts(controls, mapping(controls.get("components")).keys())


def without_counts(controls: Object, names: Collection[str]) -> Object:
    """Remove the replicas of the named components, leaving them to an autoscaler."""
    components: Object = {
        name: without(mapping(entry), ("replicas",)) if name in names else entry
        for name, entry in mapping(controls.get("components")).items()
    }
    return {**controls, "components": components}


def explicit_counts(controls: Object) -> Thresholds:
    """Return the replicas of the components that set them explicitly."""
    components = mapping(controls.get("components"))
    return {
        name: component_replicas(controls, name)
        for name, entry in components.items()
        if "replicas" in mapping(entry)
    }


def components_with_scaling_adapter(controls: Object) -> frozenset[str]:
    components = mapping(controls.get("components"))
    return frozenset(name for name, entry in components.items() if "scalingAdapter" in mapping(entry))


def with_scaling_adapters(controls: Object, adapters: Mapping[str, bool]) -> Object:
    """Add or remove the scaling adapters of the named components."""
    components = dict(mapping(controls.get("components")))
    for name in components.keys() & adapters.keys():
        entry = without(mapping(components[name]), ("scalingAdapter",))
        components[name] = {**entry, "scalingAdapter": {}} if adapters[name] else entry
    return {**controls, "components": components}


def _normalize_metadata(metadata: Object) -> Object:
    """Drop the annotations that belong to the revision, and the operator's own bookkeeping."""
    filtered = publishable_metadata(metadata)
    annotations: Object = {
        key: part
        for key, part in mapping(filtered.pop("annotations", None)).items()
        if key not in REVISIONED_ANNOTATIONS and not is_operator_annotation(key)
    }
    return {**filtered, "annotations": annotations} if annotations else filtered


def _normalize_restart(restart: Json) -> Json:
    if not isinstance(restart, dict):
        return None
    strategy = mapping(restart.get("strategy"))
    strategy_type = strategy.get("type")
    normalized = {**strategy, "type": None if strategy_type == DEFAULT_RESTART else strategy_type}
    normalized = {key: part for key, part in normalized.items() if part not in (None, [])}
    return without_nulls({**restart, "strategy": normalized or None})


def _component_controls(component: Component) -> Object:
    adapter = component.as_v1beta1.get("scalingAdapter")
    return without_nulls(
        {
            "replicas": explicit_count(component.as_v1beta1.get("replicas"), DEFAULT_REPLICAS),
            "minAvailable": explicit_count(component.as_v1beta1.get("minAvailable"), DEFAULT_REPLICAS),
            "scalingAdapter": None if adapter is None else {},
        }
    )


def _normalize_release_groups(rollout: Object) -> list[Object]:
    groups: list[Object] = [
        without_nulls(
            {**mapping(group), "components": [*sorted(map(text, sequence(at(group, "components"))))]}
        )
        for group in sequence(rollout.get("releaseGroups"))
    ]
    return sorted(groups, key=lambda group: text(group.get("name")))


def component_replicas(controls: Object, component: str) -> int:
    """Return the desired replicas of a component."""
    return read_count(at(controls, "components", component, "replicas"), DEFAULT_REPLICAS)


def release_groups(controls: Object) -> dict[str, frozenset[str]]:
    """Return the members of each release group: a set of components that must roll out together."""
    groups = map(mapping, sequence(controls.get("releaseGroups")))
    return {
        text(group.get("name")): frozenset(map(text, sequence(group.get("components")))) for group in groups
    }


def paused_components(controls: Object) -> frozenset[str]:
    """Return the components that the user has paused."""
    return frozenset(mapping(controls.get("paused")))


def describe_holds(controls: Object) -> str:
    """Describe the pauses and partitions in the spec. Under strategy Whole, any of them blocks the graph."""
    partitions = mapping(controls.get("floor"))
    reasons = [f"{name} is paused" for name in sorted(paused_components(controls))]
    reasons += [f"{name} keeps {partitions[name]} replicas back" for name in sorted(partitions)]
    return " and ".join(reasons)


def moves_by_component(_controls: Object) -> bool:
    """Return False: by default a graph rolls as a whole."""
    return False


def whole_graph_counts(_controls: Object) -> Thresholds:
    """Return a count of 1: a graph that rolls as a whole is a single unit."""
    return {WHOLE: 1}


def whole_graph_floors(_controls: Object) -> Thresholds:
    """Return a floor of 0: no part of a graph that rolls as a whole can be held back."""
    return {WHOLE: 0}


def read_whole_graph_partition(_published: Object, _controls: Object) -> Thresholds:
    """Return 0: a graph that rolls as a whole is published without a partition."""
    return {WHOLE: 0}


def allows_engine_change(controls: Object) -> bool:
    return text(at(controls, *_ENGINE_CHANGE)).lower() == "true"


def defer_unsafe_changes(old: Object, new: Object) -> Object:
    """Return `new`, keeping the restart request and an `OnDelete` Grove strategy of `old` during a rollout.

    Under `OnDelete`, Grove replaces no pod by itself. Its update budgets can only fall. The limits of
    Deployments are pod template annotations and so belong to the revision. The restart request is kept
    because the operator rejects a new restart id during an update, and with it the whole object, even a
    rollback. A rollback also needs the permission to change the engine, so that stays too.
    """
    new = defer_larger_budgets(old, new)
    if allows_engine_change(old) and not allows_engine_change(new):
        new = with_at(new, _ENGINE_CHANGE, at(old, *_ENGINE_CHANGE))
    if new.get("restart") != old.get("restart"):
        others = {key: part for key, part in new.items() if key != "restart"}
        new = {**others, **({"restart": old["restart"]} if "restart" in old else {})}
    old_strategy = at(old, "metadata", "annotations", GROVE_STRATEGY)
    if old_strategy != ON_DELETE or at(new, "metadata", "annotations", GROVE_STRATEGY) == ON_DELETE:
        return new
    return with_at(new, ("metadata", "annotations", GROVE_STRATEGY), ON_DELETE)


def retain_removed_components(old: Object, new: Object, components: Collection[str]) -> Object:
    """Return `new` plus the controls of those `components` that only `old` still has."""
    after = mapping(new.get("components"))
    removed = [name for name in mapping(old.get("components")) if name in components and name not in after]
    if not removed:
        return new
    result = dict(new)
    for field in _PER_COMPONENT_KEYS:
        before = mapping(old.get(field))
        if retained := {name: before[name] for name in removed if name in before}:
            result[field] = {**mapping(new.get(field)), **retained}
    return result
