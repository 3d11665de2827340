"""Select the rollout strategy of a workload."""

from gitops_rollout.planner.strategies.graph_partitions.strategy import GraphPartitions
from gitops_rollout.planner.strategies.in_place_update.strategy import InPlaceUpdate
from gitops_rollout.planner.strategies.parallel.strategy import Parallel
from gitops_rollout.planner.strategies.protocol import RolloutStrategy
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind

IN_PLACE_UPDATE, GRAPH_PARTITIONS, PARALLEL = InPlaceUpdate(), GraphPartitions(), Parallel()


def strategy_of(kind: Kind) -> RolloutStrategy:
    """Return the strategy that `kind` is configured for."""
    traits = strategy_traits(kind)
    if traits.object_per_revision:
        return PARALLEL
    return GRAPH_PARTITIONS if traits.has_graph_partitions else IN_PLACE_UPDATE
