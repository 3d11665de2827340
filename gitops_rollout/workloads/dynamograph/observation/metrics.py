"""Describe the components of a DynamoGraphDeployment as Prometheus metrics sources.

Metric checks need each component's inference engine and a pattern for its pod names. The pattern reproduces
the operator's naming for Deployments, LeaderWorkerSets and Grove.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.metrics.engines import Engine, infer_engine, parse_engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, name_pattern
from gitops_rollout.workloads.dynamograph.constants import GROVE_NAME_LIMIT
from gitops_rollout.workloads.dynamograph.grove import shortened_name_suffix
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest

_MAX_GENERATED_PREFIX = 58
"""Kubernetes truncates a generated name to this length before it adds the random suffix."""
_POD_NAME_SUFFIX = "([0-9a-f]+-|[^aeiou-]+-)*[a-z0-9]+"
"""Ordinals, the worker hash and the ReplicaSet's hash, which has no vowels; then the random suffix."""


def list_graph_exporters(source_text: Object, name: str) -> Iterator[tuple[str, Exporter]]:
    """Yield (component name, exporter) pairs. A worker with a frontend sidecar yields two."""
    graph = GraphManifest(source_text)
    backend = parse_engine(str(graph.spec.get("backendFramework")))
    for component in graph.components():
        pod_pattern = _pod_pattern(graph, name, component)
        inferred_engine = infer_engine(component.main_container)
        # A component without a type is classified by its main container: a frontend if that runs Dynamo's
        # frontend, and a worker if it runs an inference engine.
        frontend = component.type == "frontend" or (inferred_engine is Engine.DYNAMO and not component.type)
        prefill = component.type == "prefill"
        if frontend or component.as_v1beta1.get("frontendSidecar"):
            yield component.name, Exporter(pod_pattern, Engine.DYNAMO, serves_requests=not prefill)
        if not frontend:
            serves = component.runs_model or (not component.type and inferred_engine is not None)
            yield (
                component.name,
                Exporter(pod_pattern, backend or inferred_engine, serves, prefill, has_http_server=False),
            )


def _pod_pattern(graph: GraphManifest, name: str, component: Component) -> str:
    """Build a regular expression for a component's pod names under a Deployment, LeaderWorkerSet or Grove."""
    prefix = name_pattern(f"{name}-{component.name}-"[:_MAX_GENERATED_PREFIX])
    clique = name_pattern(component.name)
    # Grove names pods SET-0-COMPONENT-RANDOM, or SET-0-COMPONENT-INDEX-COMPONENT-... in a scaling group.
    grove = f"{_clique_set_pattern(graph, name)}-0-{clique}-([0-9]+-{clique}-.+|[a-z0-9]+)"
    return f"{prefix}{_POD_NAME_SUFFIX}|{grove}"


def _clique_set_pattern(graph: GraphManifest, name: str) -> str:
    """Build a regular expression for the name of the graph's Grove PodCliqueSet.

    The operator shortens a long name and appends 16 bits of its FNV-1a hash.
    """
    longest = max(len(f"{component.name}{component.name}-wkr-00") for component in graph.components())
    if len(name) + longest <= GROVE_NAME_LIMIT:
        return name_pattern(name)
    # `longest` is an estimate, so match the full name as well as a shortened one that ends in the hash.
    return f"({name_pattern(name)}|{name_pattern(name[:3])}.*{shortened_name_suffix(name)})"
