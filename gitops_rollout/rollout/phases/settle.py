"""Putting in force what follows from a state: requests leave, thresholds hold, pools are seen to."""

from dataclasses import replace
from typing import TypeVar

from gitops_rollout.rollout.phases.follow import follow_clock
from gitops_rollout.rollout.state.draft import Draft, Scene
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.traffic import draining, pools

AnyScene = TypeVar("AnyScene", bound=Scene)


def under_policy(scene: AnyScene, draft: Draft) -> AnyScene:
    """Take the kind as it is under the strategy in force."""
    return replace(scene, kind=scene.kind.under(draft.state.strategy))


def settle(scene: Scene, draft: Draft) -> Draft:
    """Put in force what follows: requests leave first, then thresholds hold, then pools are seen to."""
    return hold(scene, draining.leave(scene, follow_clock(scene, draft)))


def hold(scene: Scene, draft: Draft) -> Draft:
    """Keep the thresholds of where a rollout stands, and the pools of what serves."""
    return pools.follow_pools(scene, strategy_of(scene.kind).hold(scene, draft))
