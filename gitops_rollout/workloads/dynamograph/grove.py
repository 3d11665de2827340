"""The objects into which the operator turns a graph that Grove runs.

The graph becomes a PodCliqueSet. A component becomes a clique, which is a set of identical pods, or a scaling
group, each of whose replicas has several cliques. `minAvailable` replicas of every component form one gang.
"""

from gitops_rollout.api.json_values import at
from gitops_rollout.workloads.dynamograph.constants import (
    GROVE_NAME_LIMIT,
    INTER_POD,
    LEADER_SUFFIX,
    SHORTEST_GRAPH_NAME,
)
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.values import read_count

CLIQUE = "PodCliqueTemplateSpec"
"""The Grove type that describes a clique."""


def pods_per_node(component: Component) -> int:
    """Count the engine, and the weight server and standby engines if they have pods of their own."""
    if at(component.feature("gpuMemoryService"), "mode") != INTER_POD:
        return 1
    failover = component.feature("failover")
    return 2 + (max(1, read_count(at(failover, "numShadows"), 1)) if at(failover, "mode") == INTER_POD else 0)


def override_target(component: Component) -> str:
    """Return the Grove type to which a component's provider override applies."""
    is_forced = at(component.feature("grove"), "forceScalingGroup")
    is_group = component.multinode or component.is_lpx or pods_per_node(component) > 1 or is_forced
    return "PodCliqueScalingGroupConfig" if is_group else CLIQUE


def clique_set_name_limit(graph: GraphManifest) -> int:
    """Return the longest name of a graph that its PodCliqueSet can take over unchanged."""
    longest = max(map(component_name_length, graph.components()), default=0)
    return max(SHORTEST_GRAPH_NAME, GROVE_NAME_LIMIT - longest)


def component_name_length(component: Component) -> int:
    """Add up the names of a component's scaling group, if it has one, and of its longest clique."""
    length = len(component.name)
    if pods_per_node(component) > 1:
        return 2 * length + len(f"-gms-{component.nodes - 1}")
    if component.multinode:
        return 2 * length + len(LEADER_SUFFIX)
    return 2 * length if at(component.feature("grove"), "forceScalingGroup") else length


def clique_set_name(graph: GraphManifest, name: str) -> str:
    """Return the name of the PodCliqueSet of the graph `name`."""
    limit, suffix = clique_set_name_limit(graph), shortened_name_suffix(name)
    return name if len(name) <= limit else name[: limit - len(suffix)] + suffix


def shortened_name_suffix(name: str) -> str:
    """Return the end of a name that the operator has shortened: 16 bits of its FNV-1a hash."""
    digest = 0x811C9DC5
    for byte in name.encode():
        digest = (digest ^ byte) * 0x01000193 & 0xFFFF
    return f"-{digest:04x}"
