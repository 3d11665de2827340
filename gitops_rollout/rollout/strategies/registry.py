"""Which strategy a workload follows."""

from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.strategies.holding import holding
from gitops_rollout.rollout.strategies.in_place.strategy import InPlace
from gitops_rollout.rollout.strategies.ordinals.strategy import Ordinals
from gitops_rollout.rollout.strategies.parallel.strategy import Parallel
from gitops_rollout.rollout.strategies.protocol import RolloutStrategy

ORDINALS, IN_PLACE, PARALLEL = Ordinals(), InPlace(), Parallel()


def strategy_of(kind: Kind) -> RolloutStrategy:
    """Give the strategy of a kind as it is under its policy: nothing else asks which one that is."""
    held = holding(kind)
    if held.objects:
        return PARALLEL
    return IN_PLACE if held.own_workers else ORDINALS
