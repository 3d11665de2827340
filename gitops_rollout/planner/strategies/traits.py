"""The properties of a strategy that traffic, rendering and reporting code depend on.

The strategies import the traffic code, so that code cannot import them. It checks these flags instead.
"""

from dataclasses import dataclass

from gitops_rollout.workloads.protocol import Kind


@dataclass(frozen=True, slots=True, kw_only=True)
class StrategyTraits:
    """How a strategy keeps two revisions apart."""

    object_per_revision: bool = False
    """Parallel: each revision has its own object, with its own replicas and labels."""
    has_graph_partitions: bool = False
    """Experimental: routers use workers of their own revision, and raising a partition reverts replicas."""
    rolls_back_by_template: bool = False
    """InPlaceUpdate: a rollback publishes stable's template, and replicas created afterwards run stable."""


_PARALLEL = StrategyTraits(object_per_revision=True)
_GRAPH_PARTITIONS = StrategyTraits(has_graph_partitions=True)
_IN_PLACE_UPDATE = StrategyTraits(rolls_back_by_template=True)


def strategy_traits(kind: Kind) -> StrategyTraits:
    """Return the traits of the strategy that `kind` is configured for."""
    if kind.parallel is not None:
        return _PARALLEL
    return _GRAPH_PARTITIONS if kind.component_partitions is not None else _IN_PLACE_UPDATE
