"""Validation rules for `spec.rollout` of a DynamoGraphDeployment.

This block comes from Dynamo's unreleased proposal for revision-aware rollouts. It holds per-component
partitions and pauses, release groups (components that roll out together) and compatibility contracts (pairs
of components that may run different revisions). gitops-rollout always reads and validates it, but publishes
it only under strategy InPlace.
"""

from collections.abc import Iterator, Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import COMPONENT_TYPES
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.validation.pod_templates import check_unique_name
from gitops_rollout.workloads.values import problem, read_count

_PATH = "spec.rollout"
_EDGE_ROLES = ("router", *COMPONENT_TYPES)
_PREFILL_AND_DECODE = ("prefill", "decode")


def _entries(graph: GraphManifest, field: str) -> Iterator[tuple[str, Object]]:
    """Yield the path and value of each entry in the list `spec.rollout.<field>`."""
    for index, entry in enumerate(sequence(at(graph.spec, "rollout", field))):
        yield f"{_PATH}.{field}[{index}]", mapping(entry)


def check_component_entries(graph: GraphManifest) -> Iterator[Problem]:
    """Check that each entry names an existing component once, with a partition that it can honour."""
    components, seen = graph.by_name(), dict[str, str]()
    for path, entry in _entries(graph, "components"):
        name = entry.get("name")
        if name is None or name == "":
            yield problem(f"{path}.name", "REQUIRED", "write the component's name")
        if not isinstance(name, str) or not name:
            continue
        yield from check_unique_name(f"{path}.name", "component", name, seen)
        if name in components:
            yield from _check_partition(f"{path}.partition", entry.get("partition"), graph, components[name])
        else:
            yield problem(f"{path}.name", "UNKNOWN_COMPONENT", _unknown_component_message(name, components))


def _unknown_component_message(name: str, components: dict[str, Component]) -> str:
    return f'there is no component "{name}"; components are {", ".join(sorted(components))}'


def _check_partition(
    path: str, partition: Json, graph: GraphManifest, component: Component
) -> Iterator[Problem]:
    if isinstance(partition, str):
        message = f'"{partition}": a component\'s partition must be a whole number of replicas'
        yield problem(path, "TYPE", message)
    if isinstance(partition, bool) or not isinstance(partition, int | float):
        return
    protected = read_count(partition, 0)
    if not 0 <= protected <= component.replicas:
        message = f"{protected} is not between 0 and the {component.replicas} replicas of {component.name}"
        yield problem(path, "RANGE", message)
    if graph.uses_recreate_strategy(component):
        message = "Recreate stops all pods first, so no replica can be kept; remove one of the two"
        yield problem(path, "STRATEGY", message)
    if component.multinode:
        yield problem(
            path, "STRATEGY", "a multinode component cannot be updated in part; remove the partition"
        )


def check_release_groups(graph: GraphManifest) -> Iterator[Problem]:
    """Check that release groups have unique names and valid members, and do not overlap."""
    components, names, members = graph.by_name(), dict[str, str](), dict[str, str]()
    for path, group in _entries(graph, "releaseGroups"):
        name = text(group.get("name"))
        if not name:
            yield problem(f"{path}.name", "REQUIRED", "a release group needs a name")
        yield from check_unique_name(f"{path}.name", "release group", name, names)
        if not sequence(group.get("components")):
            yield problem(f"{path}.components", "REQUIRED", "list the components that are updated together")
        if (affinity := text(group.get("revisionAffinity"))) not in ("", "required"):
            yield problem(
                f"{path}.revisionAffinity", "ENUM", f'"{affinity}" is not valid; the only value is required'
            )
        for index, member in enumerate(sequence(group.get("components"))):
            member_path = f"{path}.components[{index}]"
            yield from _check_group_member(member_path, text(member), components, members)


def _check_group_member(
    path: str, name: str, components: dict[str, Component], members: dict[str, str]
) -> Iterator[Problem]:
    if name not in components:
        yield problem(path, "UNKNOWN_COMPONENT", _unknown_component_message(name, components))
    elif name in members:
        message = f"{name} is already at {members[name]}; release groups may not overlap"
        yield problem(path, "OVERLAP", message)
    members.setdefault(name, path)


def check_prefill_decode_together(graph: GraphManifest) -> Iterator[Problem]:
    """Check that each release group has both prefill and decode or neither, unless a contract covers them."""
    types = {component.name: component.type for component in graph.components()}
    if not set(_PREFILL_AND_DECODE) <= set(types.values()) or _has_prefill_decode_contract(graph, types):
        return
    for path, group in _entries(graph, "releaseGroups"):
        inside = {types.get(text(member)) for member in sequence(group.get("components"))}
        missing = [kind for kind in _PREFILL_AND_DECODE if kind not in inside]
        if len(missing) == 1:
            message = (
                f"the group leaves {missing[0]} behind: prefill and decode of two revisions cannot be mixed; "
                "add it, or declare a contract of the edge [prefill, decode] under compatibility"
            )
            yield problem(f"{path}.components", "PARTED", message)


def _has_prefill_decode_contract(graph: GraphManifest, types: dict[str, str]) -> bool:
    for _, entry in _entries(graph, "compatibility"):
        ends = {types.get(text(end), text(end)) for end in sequence(entry.get("edge"))}
        if ends == set(_PREFILL_AND_DECODE) and text(entry.get("contract")):
            return True
    return False


def check_contracts(graph: GraphManifest) -> Iterator[Problem]:
    """Check that each contract has a name and an edge with two ends, each a component or a role."""
    components = graph.by_name()
    for path, entry in _entries(graph, "compatibility"):
        edge = sequence(entry.get("edge"))
        if len(edge) != 2:
            yield problem(f"{path}.edge", "REQUIRED", "an edge must have two ends, such as [prefill, decode]")
        for index, end in enumerate(edge):
            if isinstance(end, str) and end not in components and end not in _EDGE_ROLES:
                message = (
                    f"{_unknown_component_message(end, components)}; or write one of {', '.join(_EDGE_ROLES)}"
                )
                yield problem(f"{path}.edge[{index}]", "UNKNOWN_COMPONENT", message)
        if not text(entry.get("contract")):
            message = "name the contract of both ends, such as nixl/0.7+fp8"
            yield problem(f"{path}.contract", "REQUIRED", message)


def warn_holds_whole_graph(graph: GraphManifest) -> Iterator[Problem]:
    """Warn that under strategy Whole, one component's partition or pause blocks the entire graph.

    The policy is not known here, so `Kind.warning_applies` drops the warning under other strategies.
    """
    for path, entry in _entries(graph, "components"):
        for field in ("partition", "paused"):
            if entry.get(field):
                message = (
                    "under strategy Whole, this holds the whole graph: no gate opens until you "
                    "remove it. Strategy Parallel holds only this component"
                )
                yield problem(f"{path}.{field}", "HOLDS_WHOLE_GRAPH", message)


def warn_affinity_not_kept(graph: GraphManifest) -> Iterator[Problem]:
    """Warn that strategy Whole cannot keep a request within one revision. Other strategies drop this too."""
    for path, group in _entries(graph, "releaseGroups"):
        if group.get("revisionAffinity") == "required":
            message = (
                "under strategy Whole, the operator updates the graph itself, and one request "
                "may reach pods of both revisions. Write strategy: Parallel"
            )
            yield problem(f"{path}.revisionAffinity", "AFFINITY_NOT_KEPT", message)


_KNOWN_FIELDS: Mapping[str, tuple[str, ...]] = {
    "components": ("name", "paused", "partition"),
    "releaseGroups": ("name", "components", "revisionAffinity"),
    "compatibility": ("edge", "contract"),
}


def check_unknown_fields(graph: GraphManifest) -> Iterator[Problem]:
    """Reject unknown fields, since a misspelled pause or partition would silently protect nothing."""
    for field in mapping(graph.spec.get("rollout")):
        if field not in _KNOWN_FIELDS:
            yield problem(
                f"{_PATH}.{field}", "UNKNOWN_FIELD", _UNKNOWN_FIELD_MESSAGE.format(", ".join(_KNOWN_FIELDS))
            )
    for field, known_names in _KNOWN_FIELDS.items():
        for path, entry in _entries(graph, field):
            for name in sorted(entry.keys() - set(known_names)):
                yield problem(
                    f"{path}.{name}", "UNKNOWN_FIELD", _UNKNOWN_FIELD_MESSAGE.format(", ".join(known_names))
                )


_UNKNOWN_FIELD_MESSAGE = "this would have no effect; write one of {}"
