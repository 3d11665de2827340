"""Find the parts of a graph that may not work once a second graph runs beside it under another name.

The operator gives each graph its own Services, ServiceAccount and Dynamo namespace, and a claim template
gives each pod its own claim. Everything that the spec names itself is the same in both graphs. Each sentence
here ends with the edit that solves the problem.
"""

import re
from collections.abc import Iterator, Mapping

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.workloads.dynamograph.controllers import may_be_one_gang
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.rendering.own_name import dynamo_namespace_pattern
from gitops_rollout.workloads.dynamograph.rendering.router_only import sets_own_namespace
from gitops_rollout.workloads.dynamograph.revision.controls import component_replicas

COMPUTE_DOMAIN, VOLUME_CLAIM = "ComputeDomain", "PersistentVolumeClaim"
Neighbours = Mapping[tuple[str, str], Object]
"""The objects in the graph's namespace, by kind and name."""


def describe_conflicts(
    spec: Spec, neighbours: Neighbours, operator_mode: Dynamo | None, *, run_together: bool = True
) -> Iterator[str]:
    """Yield a sentence for each thing that two graphs would share, or that keeps a new one from starting."""
    graph = GraphManifest(spec.text)
    is_gang = may_be_one_gang(operator_mode, spec.text, spec.controls)
    for component in graph.components():
        if is_gang and component_replicas(spec.controls, component.name) == 0:
            yield (
                f"{component.name} has no replicas, so Grove may not start a new graph, whose components "
                "form one gang. With your next change, give it a replica or remove it"
            )
        if not run_together:
            continue
        # A frontend registers nothing, so it may well be pointed at the workers of another workload.
        if component.type != "frontend" and _has_fixed_namespace(spec.key, graph, component):
            yield (
                f"{component.name} has a fixed Dynamo namespace, so a new graph would not be separate from "
                "stable. With your next change, leave it to the operator, which sets $(DYN_NAMESPACE)"
            )
        for group in component.pod_groups:
            pod = mapping(group.template.get("spec"))
            yield from _describe_resource_claims(pod, neighbours)


def names_dynamo_namespace(graph: GraphManifest, component: Component, key: WorkloadKey) -> bool:
    """Return whether a component is configured with the Dynamo namespace of the graph `key`."""
    return (
        re.search(dynamo_namespace_pattern(key.namespace, key.name), _settings(graph, component)) is not None
    )


def _settings(graph: GraphManifest, component: Component) -> str:
    """Join the command line and the environment variables of a component's main container."""
    container = component.main_container
    env = (*sequence(graph.spec.get(graph.env_field)), *sequence(container.get("env")))
    words = (*sequence(container.get("command")), *sequence(container.get("args")))
    return " ".join([*map(text, words), *(f"{at(entry, 'name')}={at(entry, 'value')}" for entry in env)])


def _has_fixed_namespace(key: WorkloadKey, graph: GraphManifest, component: Component) -> bool:
    if not sets_own_namespace(graph, component) or names_dynamo_namespace(graph, component, key):
        return False
    return re.search(r"\$[({]?DYN_NAMESPACE\b", _settings(graph, component)) is None


def _describe_resource_claims(pod: Object, neighbours: Neighbours) -> Iterator[str]:
    for claim in sequence(pod.get("resourceClaims")):
        if name := at(claim, "resourceClaimName"):
            yield (
                f"both graphs would use the devices of ResourceClaim {name}. With your next change, write "
                "resourceClaimTemplateName"
            )
            continue
        for (kind, domain), value in neighbours.items():
            channels = (at(value, "spec", "channel"), *sequence(at(value, "spec", "channels")))
            templates = [at(channel, "resourceClaimTemplate", "name") for channel in channels]
            nodes = at(value, "spec", "numNodes")
            if kind == COMPUTE_DOMAIN and nodes and at(claim, "resourceClaimTemplateName") in templates:
                yield (
                    f"both graphs would join ComputeDomain {domain}, which has room for only {nodes} nodes "
                    "unless the driver runs with IMEXDaemonsWithDNSNames, its default. If yours does not, "
                    "enable that first"
                )
