"""The strategies there are: ordinals, counts within one object, and objects beside each other.

What moves at once (a Dynamo graph under Whole) follows the ordinals: it has one step, which is all of it.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.capacity import Ground
from gitops_rollout.rollout.state.draft import Draft, Head, Scene
from gitops_rollout.rollout.state.facts import Observation
from gitops_rollout.rollout.state.gate import Gate
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.strategies import (
    in_place,
    ordinal_force,
    ordinal_scaling,
    parallel,
    parallel_force,
    parallel_gates,
    parallel_shown,
)
from gitops_rollout.rollout.strategies.ground import ground
from gitops_rollout.rollout.strategies.holding import holding
from gitops_rollout.rollout.strategies.ordinal_gates import OrdinalGates
from gitops_rollout.rollout.strategies.protocol import RolloutStrategy


@dataclass(frozen=True, slots=True)
class Ordinals:
    """One object, whose partition is an ordinal below which everything stays on stable (StatefulSet)."""

    one_object: bool = True

    def hold(self, scene: Scene, draft: Draft) -> Draft:
        return ordinal_force.hold(scene, draft, ends_at_floor=True)

    def requests_first(self, scene: Scene, draft: Draft, coming: Object) -> tuple[Draft, bool]:
        return ordinal_scaling.requests_first(scene, draft, coming, by_counts=False)

    def scaled(self, scene: Scene, draft: Draft, coming: Object) -> Draft:
        return ordinal_scaling.scaled(scene, draft, coming, ordinal_scaling.moved)

    def step_due(self, kind: Kind, history: History, state: State, land: Ground) -> Gate | None:
        return OrdinalGates(kind, history, state, land).due()

    def gates_after(self, kind: Kind, history: History, state: State, first: Gate) -> list[Gate]:
        return OrdinalGates(kind, history, state, ground(kind, history, state)).after(first)

    def step_taken(self, _scene: Scene, draft: Draft, _partition: Thresholds) -> Draft:
        return draft

    def has_to_leave(self, _state: State, land: Ground) -> bool:
        return land.empty

    def stable_shrinks(self, _scene: Scene, draft: Draft, _gate: Gate) -> Draft:
        return draft

    def stable_restored(self, _scene: Scene, draft: Draft) -> Draft:
        return draft

    def share(self, _kind: Kind, _history: History, state: State) -> int:
        return state.published.share

    def shows(self, scene: Scene, draft: Draft, shown: Object) -> tuple[Thresholds, Object] | None:
        controls = draft.state.accepted.controls
        return scene.kind.read_partition(shown, controls), controls

    def follow_restored(self, _scene: Scene, _head: Head, draft: Draft) -> Draft:
        return draft

    def keeps_shown(self, _scene: Scene, _head: Head, draft: Draft) -> Draft:
        return draft

    def emptied(self, kind: Kind, orphan: Object) -> Object:
        return orphan if kind.parallel is None else kind.parallel.emptied(orphan)

    def kept(self, _seen: Observation) -> bool:
        return True

    def withheld(self, _seen: Observation, _state: State, _gate: Gate | None) -> str:
        return ""

    def taken_back(self, kind: Kind, controls: Object) -> str:
        return f"updated replicas stay on the candidate {kind.promises(controls).lost}"

    def mixed(self, _kind: Kind, _draft: Draft, _new: Spec, _after: Policy | None) -> Iterator[Problem]:
        return iter(())

    def mixes(self, _scene: Scene, _draft: Draft, _revision: str) -> str:
        return ""

    def explain(self, _scene: Scene, draft: Draft) -> Draft:
        return draft


@dataclass(frozen=True, slots=True)
class Counts(Ordinals):
    """One object, whose partition is a number of replicas of each component that stay on stable (InPlace)."""

    def hold(self, scene: Scene, draft: Draft) -> Draft:
        return ordinal_force.hold(scene, draft, ends_at_floor=False)

    def requests_first(self, scene: Scene, draft: Draft, coming: Object) -> tuple[Draft, bool]:
        return ordinal_scaling.requests_first(scene, draft, coming, by_counts=True)

    def scaled(self, scene: Scene, draft: Draft, coming: Object) -> Draft:
        return ordinal_scaling.scaled(scene, draft, coming, in_place.moved)

    def step_due(self, kind: Kind, history: History, state: State, land: Ground) -> Gate | None:
        return OrdinalGates(kind, history, state, land, by_counts=True).due()

    def kept(self, seen: Observation) -> bool:
        return in_place.kept(seen)

    def withheld(self, seen: Observation, state: State, gate: Gate | None) -> str:
        return in_place.withheld(seen, state, gate)

    def taken_back(self, _kind: Kind, _controls: Object) -> str:
        return "replicas of the candidate go back to stable"

    def mixed(self, kind: Kind, draft: Draft, new: Spec, after: Policy | None) -> Iterator[Problem]:
        return in_place.mixed(kind, draft, new, after)

    def mixes(self, scene: Scene, draft: Draft, revision: str) -> str:
        return in_place.mixes(scene.kind, scene.key, draft, revision)

    def explain(self, scene: Scene, draft: Draft) -> Draft:
        return in_place.explain(scene, draft, ground(scene.kind, draft.history, draft.state))


@dataclass(frozen=True, slots=True)
class ParallelObjects(Ordinals):
    """An object for each revision: replicas and requests move from one to the other (Parallel, NewGraph)."""

    one_object: bool = False

    def hold(self, scene: Scene, draft: Draft) -> Draft:
        return parallel_force.hold(scene, draft)

    def requests_first(self, scene: Scene, draft: Draft, coming: Object) -> tuple[Draft, bool]:
        return parallel_force.requests_first(scene, draft, coming)

    def scaled(self, scene: Scene, draft: Draft, coming: Object) -> Draft:
        return parallel_force.scaled(scene, draft, coming)

    def step_due(self, kind: Kind, history: History, state: State, land: Ground) -> Gate | None:
        return parallel_gates.step_due(kind, history, state, land)

    def gates_after(self, _kind: Kind, _history: History, _state: State, _first: Gate) -> list[Gate]:
        return []  # requests follow each step of a candidate beside stable, so that none is passed over

    def step_taken(self, scene: Scene, draft: Draft, partition: Thresholds) -> Draft:
        return parallel_force.step_taken(scene, draft, partition)

    def has_to_leave(self, state: State, _land: Ground) -> bool:
        return parallel.candidate_exists(state)

    def stable_shrinks(self, scene: Scene, draft: Draft, gate: Gate) -> Draft:
        return parallel_force.stable_shrinks(scene, draft, gate)

    def stable_restored(self, scene: Scene, draft: Draft) -> Draft:
        return draft.with_state(graphs=parallel.restored(scene.kind, draft.history, draft.state))

    def share(self, kind: Kind, history: History, state: State) -> int:
        return parallel.proven(kind, history, state).published.share

    def shows(self, scene: Scene, draft: Draft, shown: Object) -> tuple[Thresholds, Object] | None:
        return parallel_shown.shows(scene, draft, shown)

    def follow_restored(self, scene: Scene, head: Head, draft: Draft) -> Draft:
        return parallel_shown.follow_restored(scene, head, draft)

    def keeps_shown(self, scene: Scene, head: Head, draft: Draft) -> Draft:
        return parallel_shown.keeps_shown(scene, head, draft)


ORDINALS, COUNTS, PARALLEL = Ordinals(), Counts(), ParallelObjects()


def strategy_of(kind: Kind) -> RolloutStrategy:
    """Give the strategy of a kind as it is under its policy: nothing else asks which one that is."""
    held = holding(kind)
    if held.objects:
        return PARALLEL
    return COUNTS if held.own_workers else ORDINALS
