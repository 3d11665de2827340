"""Warn about the objects of the source that get in the way when strategy Parallel runs a graph twice."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.dynamograph.kind import DynamoGraphKind
from gitops_rollout.kinds.dynamograph.manifest import GraphManifest
from gitops_rollout.kinds.dynamograph.schema import KIND as GRAPH
from gitops_rollout.kinds.dynamograph.validation import second_graph
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.source.parsed_source import Source


def warn_of_second_graph(source: Source, key: WorkloadKey, policy: Policy) -> Iterator[Problem]:
    """Yield the warnings of `validate` and `diff`."""
    if not is_parallel(policy.strategy):
        return
    spec = source.specs[key]
    for advice in (*describe_conflicts(source, key), *describe_dependent_planners(source, key)):
        message = f"{workload_ref(key)}: {advice}"
        yield Problem(file=spec.file, document=spec.document, code="SECOND_OBJECT", message=message)


def describe_conflicts(source: Source, key: WorkloadKey) -> tuple[str, ...]:
    """Describe what two revisions of a graph would share, each with the edit that separates them."""
    kind = source.kinds[key.kind]
    if not isinstance(kind, DynamoGraphKind):
        return ()
    kinds = (second_graph.COMPUTE_DOMAIN, second_graph.VOLUME_CLAIM)
    objects = source.passthrough.neighbours(key.namespace)
    neighbours = {(shared, name): value for shared in kinds for name, value in objects.of_kind(shared)}
    return tuple(
        dict.fromkeys(second_graph.describe_conflicts(source.specs[key], neighbours, kind.operator_mode))
    )


def describe_dependent_planners(source: Source, key: WorkloadKey) -> Iterator[str]:
    """Describe the graphs whose planners find this graph's planner by its Dynamo namespace."""
    if not any(part.type == "planner" for part in GraphManifest(source.specs[key].text).components()):
        return
    for other in sorted(source.specs):
        if other == key or (other.kind, other.namespace) != (GRAPH, key.namespace):
            continue
        graph = GraphManifest(source.specs[other].text)
        for component in graph.components():
            if second_graph.names_dynamo_namespace(graph, component, key):
                yield (
                    f"{component.name} of {workload_ref(other)} addresses it by its Dynamo namespace, which "
                    "changes with each revision; write strategy: Whole"
                )
