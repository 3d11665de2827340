"""The strategy-specific protocols of `Kind`, implemented for DynamoGraphDeployment.

`ParallelGraphs` serves strategy Parallel (one graph per revision) and `PartitionedGraph` serves strategy
InPlace (both revisions in one graph). Both only delegate; the methods are documented on the protocols.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, Thresholds, WorkloadKey
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.rendering import in_place, parallel, router_only
from gitops_rollout.workloads.dynamograph.replica_limits import keep_endpoint_pickers
from gitops_rollout.workloads.dynamograph.revision import controls as _controls
from gitops_rollout.workloads.dynamograph.validation import mixed_revisions, names
from gitops_rollout.workloads.protocol import (
    ComponentPartitions,
    ParallelObjects,
    RouterOnlyUpdate,
    TextWithContracts,
)
from gitops_rollout.workloads.values import without


@dataclass(frozen=True, slots=True)
class GroupedGraph:
    """Reads the release groups and pauses from a graph's controls, for both strategies."""

    def groups(self, controls: Object) -> Mapping[str, frozenset[str]]:
        return _controls.release_groups(controls)

    def paused(self, controls: Object) -> frozenset[str]:
        return _controls.paused_components(controls)


@dataclass(frozen=True, slots=True)
class ParallelGraphs(GroupedGraph, ParallelObjects):
    """The `ParallelObjects` implementation for strategy Parallel."""

    operator_mode: Dynamo | None = None

    def name(self, key: WorkloadKey, digest: str, others: Collection[str], text: Object | None = None) -> str:
        limit = None if text is None else names.parallel_name_limit(GraphManifest(text), key.namespace)
        return parallel.graph_name(key, digest, others, limit)

    def scope(self, namespace: str, name: str) -> str:
        return parallel.dynamo_namespace(namespace, name)

    def child_names(self, text: Object, name: str) -> frozenset[str]:
        return names.child_object_names(text, name)

    def with_replicas(self, controls: Object, replicas: Thresholds) -> Object:
        return parallel.with_replicas(controls, replicas)

    def replicas(self, published: Object) -> Thresholds:
        return parallel.component_counts(_controls.controls_of(published))

    def scale_to_zero(self, published: Object) -> Object:
        return keep_endpoint_pickers(parallel.scale_to_zero(published))

    def autoscaled_components(self, text: Object, controls: Object) -> frozenset[str]:
        return parallel.autoscaled_components(text, controls)

    def components_stopped_last(self, text: Object) -> frozenset[str]:
        return parallel.components_scaled_down_last(text)

    def plan_router_only_update(
        self, old: TextWithContracts, new: TextWithContracts, controls: Object, answers: str
    ) -> RouterOnlyUpdate:
        return router_only.detect_router_only_update(old, new, controls, answers, self.operator_mode)

    def router_contracts(self, text: Object, declared: Sequence[Contract]) -> tuple[Contract, ...]:
        return router_only.router_contracts(text, declared)

    def bind_routers(self, value: Object, components: Collection[str], scope: str) -> Object:
        return router_only.bind_routers(value, components, scope)

    def restart(self, controls: Object) -> Json:
        return controls.get("restart")

    def without_restart(self, controls: Object) -> Object:
        return without(controls, ("restart",))


@dataclass(frozen=True, slots=True)
class PartitionedGraph(GroupedGraph, ComponentPartitions):
    """The `ComponentPartitions` implementation for strategy InPlace."""

    def with_groups(self, controls: Object, groups: Mapping[str, Collection[str]]) -> Object:
        return in_place.with_release_groups(controls, groups)

    def without_pauses(self, controls: Object) -> Object:
        return in_place.without_pauses(controls)

    def check_mixed_revisions(
        self, stable: Spec, before: Policy, new: Spec, after: Policy
    ) -> Iterator[Problem]:
        return mixed_revisions.check_mixed_revisions(
            mixed_revisions.RevisionWithPolicy(stable, before), mixed_revisions.RevisionWithPolicy(new, after)
        )


PARALLEL: ParallelObjects = ParallelGraphs()
COMPONENT_PARTITIONS: ComponentPartitions = PartitionedGraph()
