"""Replica counts that a controller has set, and what server-side apply and Dynamo's webhook do to them.

This is written independently of the rendering code, which it checks.
"""

from collections.abc import Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.workloads.dynamograph.manifest import map_components
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH


def list_scalable(value: Object) -> Mapping[str, Object]:
    """Return the parts of a workload object that have a count: a graph's components, or the whole spec."""
    if value.get("kind") != GRAPH:
        return {WHOLE: mapping(value.get("spec"))}
    listed = {text(at(entry, "name")): entry for entry in sequence(at(value, "spec", "components"))}
    entries = {**listed, **mapping(at(value, "spec", "services"))}
    return {name: mapping(entry) for name, entry in entries.items()}


def read_applied(value: Object) -> dict[str, int]:
    """Return the counts that a manifest sets."""
    counts = {name: entry.get("replicas") for name, entry in list_scalable(value).items()}
    return {name: count for name, count in counts.items() if isinstance(count, int)}


def list_adapted(value: Object) -> set[str]:
    adapters = {name: entry.get("scalingAdapter") for name, entry in list_scalable(value).items()}
    is_alpha = "services" in mapping(value.get("spec"))
    return {
        name
        for name, adapter in adapters.items()
        if adapter is not None and (not is_alpha or at(adapter, "enabled"))
    }


def list_planners(value: Object) -> set[str]:
    parts = list_scalable(value).items()
    return {name for name, entry in parts if "planner" in (entry.get("type"), entry.get("componentType"))}


def keep_scaled(new: Object, scaled: Thresholds) -> dict[str, int]:
    """Return the controllers' counts that survive a forced apply: those that it omits or repeats."""
    applied = read_applied(new)
    present = list_scalable(new)
    return {
        name: count for name, count in scaled.items() if name in present and applied.get(name, count) == count
    }


def find_changed(before: Object, new: Object, scaled: Thresholds) -> dict[str, tuple[int, int]]:
    """Return the counts that an apply changes, each with its old and new value."""
    old = {**read_applied(before), **scaled}
    after = {**read_applied(new), **keep_scaled(new, scaled)}
    names = list_scalable(before).keys() & list_scalable(new).keys()
    pairs = {name: (old.get(name, 1), after.get(name, 1)) for name in sorted(names)}
    return {name: pair for name, pair in pairs.items() if pair[0] != pair[1]}


def with_scaled(value: Object, scaled: Thresholds) -> Object:
    """Return the object as the API server stores it."""
    if WHOLE in scaled:
        return {**value, "spec": {**mapping(value.get("spec")), "replicas": scaled[WHOLE]}}

    def scale(name: str, entry: Json) -> Json:
        return {**mapping(entry), "replicas": scaled[name]} if name in scaled else entry

    return {**value, "spec": map_components(value.get("spec"), scale)}


def render_owned_fields(value: Object, counts: Mapping[str, object], *, owns_spec: bool) -> Object:
    """Return the managed fields of a graph's manager that owns these counts, and perhaps all the rest."""
    fields: Object = {}
    is_alpha = "services" in mapping(value.get("spec"))
    for name, entry in list_scalable(value).items():
        keys = [key for key in entry if owns_spec and key != "replicas"] + ["replicas"] * (name in counts)
        if keys:
            fields[f"f:{name}" if is_alpha else f'k:{{"name":"{name}"}}'] = {f"f:{key}": {} for key in keys}
    others: Object = {f"f:{key}": {} for key in mapping(value.get("spec")) if owns_spec}
    return {**others, "f:services" if is_alpha else "f:components": fields}
