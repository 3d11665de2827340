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
    COMPONENT_PROVIDER,
    COMPONENT_TYPES,
    DISAGGREGATED_SET,
    ENABLE_GROVE,
    GROVE,
    GROVE_NAME_LIMIT,
    HASH_SUFFIX,
    LEADER_SUFFIX,
    SHORTEST_GRAPH_NAME,
    WORKLOAD_PROVIDER,
)
from gitops_rollout.workloads.dynamograph.controllers import declines_grove
from gitops_rollout.workloads.dynamograph.grove import clique_set_name_limit, component_name_length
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
    """Return the longest name that is derived from a component. Without Grove, a worker's has a hash."""
    return _service_name(graph_name, component) + (HASH_SUFFIX if component.is_worker else "")


def _service_name(graph_name: str, component: Component) -> str:
    return f"{graph_name}-{component.name.lower()}"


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


def runs_on_grove(graph: GraphManifest) -> bool | None:
    """Return whether Grove runs the graph, or None if that depends on whether Grove is installed.

    `check_graph` adds the provider annotation if the settings decide it. `enable-grove: "true"` alone gives
    None, because it has no effect without Grove. An LPX component runs nowhere else.
    """
    provider = graph.annotations().get(WORKLOAD_PROVIDER)
    if declines_grove(graph.annotations()) or provider in (COMPONENT_PROVIDER, DISAGGREGATED_SET):
        return False
    return True if provider == GROVE or any(component.is_lpx for component in graph.components()) else None


def check_generated_name_length(graph: GraphManifest) -> Iterator[Problem]:
    """Check the generated names against the limits of the graph's provider.

    If that is unknown, a multi-node component must fit Grove's limit, and the other limits only warn.
    """
    on_grove = runs_on_grove(graph)
    for component in graph.components():
        path = _name_path(graph, component)
        if why := _label_overflow(_service_name(graph.name, component)):
            yield problem(path, "NAME_TOO_LONG", why)
        elif on_grove is False and (why := _label_overflow(generated_name(graph.name, component))):
            yield webhook_problem(path, "NAME_TOO_LONG", why)
        if (on_grove or (on_grove is None and component.multinode)) and _exceeds_grove(graph, component):
            yield webhook_problem(path, "NAME_TOO_LONG", _too_long_message(graph.name, component))


def warn_provider_name_length(graph: GraphManifest) -> Iterator[Problem]:
    """Warn of a name that is too long only with Grove, or only without it, while the provider is unknown."""
    for component in graph.components() if runs_on_grove(graph) is None else ():
        path = _name_path(graph, component)
        if why := _label_overflow(generated_name(graph.name, component)):
            yield problem(path, "GROVE_ONLY", f"unless Grove runs the graph, {why}")
        if _exceeds_grove(graph, component):
            yield problem(path, "GROVE_ONLY", _too_long_message(graph.name, component))


def warn_name_shortened(graph: GraphManifest) -> Iterator[Problem]:
    """Warn if Grove's limit is met only by shortening the graph's name.

    Older operators reject such graphs.
    """
    for component in graph.components() if runs_on_grove(graph) is not False else ():
        is_shortened = len(graph.name) + component_name_length(component) > GROVE_NAME_LIMIT
        if component.multinode and is_shortened and not _exceeds_grove(graph, component):
            yield problem(
                _name_path(graph, component), "NAME_SHORTENED", _too_long_message(graph.name, component)
            )


def _label_overflow(name: str) -> str:
    if len(name) <= LABEL_LENGTH:
        return ""
    return (
        f'the generated name "{name}" has {len(name)} characters, at most {LABEL_LENGTH} fit into a label; '
        "shorten metadata.name or the component's name"
    )


def _exceeds_grove(graph: GraphManifest, component: Component) -> bool:
    """Return whether a component's names are too long even with the graph's name shortened."""
    length = len(graph.name[:SHORTEST_GRAPH_NAME]) + component_name_length(component)
    return length > GROVE_NAME_LIMIT and not component.is_lpx


def _too_long_message(graph_name: str, component: Component) -> str:
    name, length = component.name.lower(), len(graph_name) + component_name_length(component)
    if not component.multinode:
        return (
            f'"{graph_name}" and the names made from "{name}" have {length} characters together, but Grove '
            f"allows {GROVE_NAME_LIMIT}; shorten the component's name, or run the graph without Grove"
        )
    return (
        f'"{graph_name}", "{name}" and "{name}{LEADER_SUFFIX}" have {length} characters together, but Grove '
        f"allows {GROVE_NAME_LIMIT} for a multinode component; shorten metadata.name or the component's "
        f'name, or, where LWS runs it, write the annotation {ENABLE_GROVE}: "false"'
    )
