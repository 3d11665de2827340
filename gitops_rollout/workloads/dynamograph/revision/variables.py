"""How the operator combines a graph's environment variables with those of a component's containers.

The graph's variables reach `main` and the sidecar `runtime`, whose own win. The rest depends on the release
that created the graph, which a spec does not show:

- Before 1.8, the two lists are merged and sorted by name.
- From 1.8 on, each list keeps its order and is hashed separately. `$(NAME)` is expanded unless NAME comes
  later in the same list.

Two specs are the same revision if their containers see the same values under both rules.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.dynamograph.constants import MAIN_CONTAINER, RUNTIME_CONTAINER
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest, find_container

_RECEIVERS = {"containers": MAIN_CONTAINER, "initContainers": RUNTIME_CONTAINER}
"""The container that gets the graph's variables, in each list of a pod."""


def with_graph_variables(graph: GraphManifest, pod: Object) -> Object:
    """Return a pod's spec with the graph's variables merged into its containers, sorted by name."""

    def merge(container: Object) -> Object:
        named = {_name(entry): entry for entry in (*graph.variables, *sequence(container.get("env")))}
        return {**container, "env": [named[name] for name in sorted(named)]}

    merged: Object = {
        field: [merge(mapping(entry)) if _name(entry) == name else entry for entry in sequence(pod[field])]
        for field, name in _RECEIVERS.items()
        if graph.variables and field in pod
    }
    return {**pod, **merged}


def reference_order(graph: GraphManifest, component: Component) -> Object:
    """Return what the sorted list does not show: the place of the variables that refer to each other."""
    orders: Object = {}
    for key, own in _own_variables(component) if graph.variables else ():
        inherited = _not_overridden(graph, [own])
        entries = (*inherited, *own)
        linked = {
            name
            for entry in entries
            for other in entries
            if f"$({_name(other)})" in text(at(entry, "value"))
            for name in (_name(entry), _name(other))
        }
        if linked:
            orders[key] = {"graph": _list_places(inherited, linked), "container": _list_places(own, linked)}
    return orders


def _list_places(entries: list[Json], linked: set[str]) -> list[Json]:
    """List the linked names. A later definition of a name hides this one's value in the sorted list."""
    names = list(map(_name, entries))
    return [
        entry if name in names[index + 1 :] else name
        for index, (name, entry) in enumerate(zip(names, entries, strict=True))
        if name in linked
    ]


def hashed_names(graph: GraphManifest, component: Component) -> list[list[str]]:
    """Return the names in each list of variables that decides on a restart from 1.8 on."""
    own = [entries for _, entries in _own_variables(component)]
    if not component.runs_model:  # Only its pods' final list counts.
        return [list(map(_name, (*_not_overridden(graph, [entries]), *entries))) for entries in own]
    inherited = graph.variables if component.is_lpx else _not_overridden(graph, own)
    return [list(map(_name, entries)) for entries in (inherited, *own)]


def _own_variables(component: Component) -> Iterator[tuple[str, list[Json]]]:
    """Yield the list of each container that gets the graph's variables, keyed by its role and name."""
    for group in sorted(component.pod_groups, key=lambda group: group.role):
        for field, name in _RECEIVERS.items():
            container = find_container(group.template, field, name)
            if container or name == MAIN_CONTAINER:  # The operator adds a missing `main`.
                yield f"{group.role}/{name}", sequence(container.get("env"))


def _not_overridden(graph: GraphManifest, own: list[list[Json]]) -> list[Json]:
    """Return the graph's variables that at least one of these containers does not set itself."""
    return [entry for entry in graph.variables if any(_name(entry) not in map(_name, each) for each in own)]


def _name(entry: Json) -> str:
    return text(at(entry, "name"))
