"""Validation of the names of a DynamoGraphDeployment, its components and the objects generated from them.

The operator names child objects `<graph>-<component>`, which must fit in a 63-character label. The Grove
orchestrator has a tighter limit on the combined names, which newer operators meet by shortening the graph's
name.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import (
    COMPONENT_TYPES,
    DISAGGREGATED_SET,
    ENABLE_GROVE,
    GROVE_NAME_LIMIT,
    HASH_SUFFIX,
    LEADER_SUFFIX,
    SHORTEST_GRAPH_NAME,
    WORKLOAD_PROVIDER,
)
from gitops_rollout.workloads.dynamograph.grove import clique_set_name_limit
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.validation.names import LABEL_LENGTH, check_object_identity
from gitops_rollout.workloads.validation.upstream import check_enum, schema_problem, webhook_problem
from gitops_rollout.workloads.values import describe_bad_character, problem

_COMPONENT_NAME = re.compile(r"[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?", re.ASCII)
_MAX_COMPONENTS = 25
_LEADER_WORKER_SET_SUFFIX = "-0-99-0123456789"
"""The suffixes of a LeaderWorkerSet, of one replica's StatefulSet, and of the revision in its pods' label."""


def check_graph_identity(graph: GraphManifest) -> Iterator[Problem]:
    """Check the graph's name, namespace and labels."""
    return check_object_identity(graph.value, "a graph", graph.name.replace(".", "-"))


def check_components(graph: GraphManifest) -> Iterator[Problem]:
    """Check for 1 to 25 components with valid types and names that are unique ignoring case."""
    members = list(graph.components())
    if not members:
        yield problem(graph.components_path, "REQUIRED", "at least one component is needed")
    if len(members) > _MAX_COMPONENTS:
        message = f"{len(members)} components: the CRD allows at most {_MAX_COMPONENTS}"
        yield schema_problem(graph.components_path, "RANGE", message)
    first: dict[str, Component] = {}
    for component in members:
        yield from _check_component_name(graph, component)
        name = component.name.lower()
        if name and name in first:
            message = (
                f'component "{component.name}" and "{first[name].name}" at {first[name].path} have the same '
                "name; names must differ in more than case"
            )
            yield problem(_name_path(graph, component), "DUPLICATE_NAME", message)
        first.setdefault(name, component)
    yield from _check_component_types(graph, members)


def _name_path(graph: GraphManifest, component: Component) -> str:
    return component.path if graph.is_v1alpha1 else f"{component.path}.name"


def _check_component_name(graph: GraphManifest, component: Component) -> Iterator[Problem]:
    path, name = _name_path(graph, component), component.as_v1beta1.get("name")
    if name is None or name == "":
        yield problem(path, "REQUIRED", "a component needs a name")
    if not isinstance(name, str) or not name:
        return
    if not _COMPONENT_NAME.fullmatch(name) or len(name) > LABEL_LENGTH:
        bad_character = describe_bad_character(name)
        rule = f'use at most {LABEL_LENGTH} letters, digits and "-", with a letter or digit at both ends'
        yield problem(
            path,
            "NAME",
            f'"{name}" is not a component name: {bad_character + "; " if bad_character else ""}{rule}',
        )


def _check_component_types(graph: GraphManifest, members: list[Component]) -> Iterator[Problem]:
    """Allow at most one endpoint picker, and only known types in v1beta1. v1alpha1 accepts any type."""
    field = "componentType" if graph.is_v1alpha1 else "type"
    pickers = [component for component in members if component.type == "epp"]
    for component in pickers[1:]:
        message = f"{pickers[0].name} is the endpoint picker already; a graph can have only one"
        yield webhook_problem(f"{component.path}.{field}", "DUPLICATE_TYPE", message)
    for component in () if graph.is_v1alpha1 else members:
        yield from check_enum(f"{component.path}.type", component.type or None, COMPONENT_TYPES)


def generated_name(graph_name: str, component: Component) -> str:
    """Return the longest name that the operator derives from a component. Workers get a hash suffix."""
    return f"{graph_name}-{component.name.lower()}{HASH_SUFFIX if component.is_worker else ''}"


def graph_name_room(component: Component) -> int:
    """Return the longest name of a graph for which the names derived from a component fit in a label."""
    suffix = _LEADER_WORKER_SET_SUFFIX if component.multinode else ""
    return LABEL_LENGTH - len(generated_name("", component) + suffix)


def namespace_name_room(namespace: str) -> int:
    """Return the longest name of a graph whose Dynamo namespace, `<namespace>-<graph>`, fits in a label."""
    return LABEL_LENGTH - len(f"{namespace}-")


def parallel_name_limit(graph: GraphManifest, namespace: str) -> int:
    """Return the length to which the name of a revision's own graph is cut, in every operator mode.

    Grove's limit is not applied to single-node graphs: their open gates name them in full, and the operator
    meets that limit itself.
    """
    components = list(graph.components())
    limits = [namespace_name_room(namespace), *map(graph_name_room, components)]
    if any(component.multinode for component in components):
        limits.append(clique_set_name_limit(graph))
    return min(limits)


def child_object_names(source_text: Object, name: str) -> frozenset[str]:
    """Return the names of the child objects of the graph `name`.

    Workers are left out, because their hash suffix keeps their names from colliding.
    """
    non_workers = (
        component for component in GraphManifest(source_text).components() if not component.is_worker
    )
    return frozenset(generated_name(name.replace(".", "-"), component) for component in non_workers)


def grove_name_length(graph_name: str, component: Component) -> int:
    """Return the length that Grove limits for a multi-node component.

    It adds up the names of the graph, the component and its longest clique (Grove's set of identical pods),
    which is the component's name plus a suffix.
    """
    return len(graph_name) + 2 * len(component.name) + len(LEADER_SUFFIX)


def runs_on_grove(graph: GraphManifest) -> bool | None:
    """Return whether Grove runs the graph, or None if that depends on whether Grove is installed.

    `check_graph` adds the provider annotation if the settings name a mode. `enable-grove: "true"` alone gives
    None, because it has no effect without Grove. An LPX component runs nowhere else.
    """
    provider = graph.annotations().get(WORKLOAD_PROVIDER)
    if graph.annotations().get(ENABLE_GROVE) == "false" or provider in ("component", DISAGGREGATED_SET):
        return False
    return True if provider == "grove" or any(component.is_lpx for component in graph.components()) else None


def warn_grove_name_length(graph: GraphManifest) -> Iterator[Problem]:
    """Warn if a single-node component's name is too long for Grove even with the graph's name shortened."""
    for component in graph.components() if runs_on_grove(graph) is not False else ():
        length = len(graph.name[:SHORTEST_GRAPH_NAME]) + len(component.name)
        if not component.multinode and length > GROVE_NAME_LIMIT:
            message = (
                f'"{component.name}" and the shortened name of the graph have {length} characters, but '
                f"Grove allows {GROVE_NAME_LIMIT}; shorten it, or run the graph without Grove"
            )
            yield problem(_name_path(graph, component), "GROVE_ONLY", message)


def check_generated_name_length(graph: GraphManifest) -> Iterator[Problem]:
    """Check that generated names fit in a label and, for multi-node components, within Grove's limit."""
    for component in graph.components():
        name = generated_name(graph.name, component)
        if len(name) > LABEL_LENGTH:
            message = (
                f'the generated name "{name}" has {len(name)} characters, at most {LABEL_LENGTH} fit into a '
                "label; shorten metadata.name or the component's name"
            )
            yield problem(_name_path(graph, component), "NAME_TOO_LONG", message)
        grove = component.multinode and runs_on_grove(graph) is not False
        if grove and _shortest_grove_name_length(graph, component) > GROVE_NAME_LIMIT:
            yield webhook_problem(
                _name_path(graph, component), "NAME_TOO_LONG", _too_long_message(graph.name, component)
            )


def _shortest_grove_name_length(graph: GraphManifest, component: Component) -> int:
    """Return `grove_name_length` after the operator has shortened the graph's name as far as it can."""
    return grove_name_length(graph.name[:SHORTEST_GRAPH_NAME], component)


def warn_name_shortened(graph: GraphManifest) -> Iterator[Problem]:
    """Warn if Grove's limit is met only by shortening the graph's name.

    Older operators reject such graphs.
    """
    for component in graph.components() if runs_on_grove(graph) is not False else ():
        shortened = _shortest_grove_name_length(graph, component)
        if component.multinode and shortened <= GROVE_NAME_LIMIT < grove_name_length(graph.name, component):
            yield problem(
                _name_path(graph, component), "NAME_SHORTENED", _too_long_message(graph.name, component)
            )


def _too_long_message(graph_name: str, component: Component) -> str:
    name, length = component.name.lower(), grove_name_length(graph_name, component)
    return (
        f'"{graph_name}", "{name}" and "{name}{LEADER_SUFFIX}" have {length} characters together, but Grove '
        f"allows {GROVE_NAME_LIMIT} for a multinode component; shorten metadata.name or the component's "
        f'name, or, where LWS runs it, write the annotation {ENABLE_GROVE}: "false"'
    )
