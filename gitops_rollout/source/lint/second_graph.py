"""Warn about the objects of the source that get in the way when strategy Parallel runs a workload twice."""

from collections.abc import Iterator, Mapping

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.lint.side_by_side import describe_obstacles
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.dynamograph.validation import second_graph
from gitops_rollout.workloads.registry import workload_ref


def warn_of_second_graph(source: Source, key: WorkloadKey, policy: Policy) -> Iterator[Problem]:
    """Yield the warnings of `validate` and `diff`."""
    if not is_parallel(policy.strategy):
        return
    spec = source.specs[key]
    for advice in (*describe_conflicts(source, key, policy), *describe_dependent_planners(source, key)):
        message = f"{workload_ref(key)}: {advice}"
        yield Problem(file=spec.file, document=spec.document, code="SECOND_OBJECT", message=message)


def describe_conflicts(
    source: Source,
    key: WorkloadKey,
    policy: Policy | None = None,
    live_claims: Mapping[str, Object] | None = None,
) -> tuple[str, ...]:
    """Describe the things that two revisions would share, each with the edit that separates them."""
    kind = source.kinds[key.kind]
    spec = source.specs[key]
    objects = source.passthrough.neighbours(key.namespace)
    forecast = StepForecast(policy or source.policy(key).policy, kind.under(Strategy.PARALLEL), spec)
    claims = {**(live_claims or {}), **dict(objects.of_kind(second_graph.VOLUME_CLAIM))}
    found = list(describe_obstacles(forecast, claims))
    if isinstance(kind, DynamoGraphKind):
        domain = second_graph.COMPUTE_DOMAIN
        neighbours = {(domain, name): value for name, value in objects.of_kind(domain)}
        found += second_graph.describe_conflicts(
            spec, neighbours, kind.operator_mode, run_together=not forecast.stops_stable_first
        )
    return tuple(dict.fromkeys(found))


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
