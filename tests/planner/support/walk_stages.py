"""Stages and operations with which a `Walk` takes one transition at a time, under either proof."""

from typing import Self

from gitops_rollout.api.json_values import Object
from gitops_rollout.planner import transitions
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.model import State
from tests.planner.support import graphs, in_place_routers, managed_routers, router_only
from tests.planner.support.observed import ObservedStage
from tests.planner.support.routed import RoutedStage
from tests.planner.support.stage import groups

IMAGES = ("engine:1.0.0", "engine:2.0.0", "engine:3.0.0", "engine:4.0.0")


def due_gate(stage: RoutedStage) -> Gate | None:
    """Return the gate that is due. Under Manual proof it is open; under Cluster proof it may be pending."""
    assert stage.last is not None
    return stage.last.plan.gate if isinstance(stage, ObservedStage) else stage.gate


def settled_state(stage: RoutedStage) -> State:
    """Return the state of a settled stage."""
    assert stage.last is not None
    return stage.last.plan.state


def take_due_transition(stage: RoutedStage) -> RoutedStage:
    """Take the transition that is due. Facts are observable only during it, so no other follows."""
    if not isinstance(stage, ObservedStage):
        return stage.merge()
    stage.unknown = frozenset()
    stage.later(minutes=1).run_pass()
    if stage.gate is not None:
        stage.merge(settle=False).run_pass()
    return hide_facts(stage)


def hide_facts(stage: ObservedStage) -> RoutedStage:
    """Make all facts unknown, then settle."""
    stage.unknown = frozenset(FactType)
    return stage.settle()


def finish_deletion(stage: RoutedStage) -> bool:
    """Take the last transition of a deletion, and return whether the workload's folder is removed."""
    if isinstance(stage, ObservedStage):
        stage.unknown = frozenset()
        stage.later(minutes=1).run_pass()
    return stage.merge(settle=False).run_pass().plan.deletes_folder


def manifest_with_image(stage: RoutedStage, image: str) -> Object:
    """Build the stage's manifest with another image."""
    if isinstance(stage, RoutersStage):
        return router_only.graph(image)
    return graphs.graph(image) if isinstance(stage, graphs.GraphStage) else groups(image)


class RoutersStage(graphs.GraphStage):
    """A graph in which only the routers' image changes."""


class StepwiseStage(managed_routers.ManagedStage):
    """Also stops before a transition that requires no facts, so that the diagram shows it."""

    def settle(self) -> Self:
        for _ in range(5):
            written, plan = self.wrote(self.run_pass()), self.last.plan if self.last else None
            gate = plan.gate if plan is not None and plan.follows else None
            if not written or (
                gate is not None and not transitions.required_facts(settled_state(self), gate)
            ):
                return self
        raise AssertionError("the passes come to no end")


class StepwiseInPlace(in_place_routers.InPlaceManaged, StepwiseStage):
    """A `StepwiseStage` for the InPlace strategy."""
