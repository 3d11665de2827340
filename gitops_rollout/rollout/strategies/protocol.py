"""What the phases of a plan ask of a strategy, which holds two revisions of a workload apart."""

from collections.abc import Iterator
from typing import Protocol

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


class RolloutStrategy(Protocol):
    """How two revisions of a workload are held apart."""

    @property
    def one_object(self) -> bool:
        """Say whether both revisions are in one object, so that what one gets the other loses."""
        ...

    def hold(self, scene: Scene, draft: Draft) -> Draft:
        """Put in force what follows, total over where the rollout stands (DESIGN 5)."""
        ...

    def requests_first(self, scene: Scene, draft: Draft, coming: Object) -> tuple[Draft, bool]:
        """Lower the candidate's share to what it can carry under `coming` controls; True: those wait."""
        ...

    def scaled(self, scene: Scene, draft: Draft, coming: Object) -> Draft:
        """Take over `coming` controls, and let what is in force keep its meaning under them."""
        ...

    def step_due(self, kind: Kind, history: History, state: State, land: Ground) -> Gate | None:
        """Give the gate that is due on the way up, None where nothing can be asked."""
        ...

    def gates_after(self, kind: Kind, history: History, state: State, first: Gate) -> list[Gate]:
        """Give the gates of the steps after one that a person may pass over it to."""
        ...

    def step_taken(self, scene: Scene, draft: Draft, partition: Thresholds) -> Draft:
        """Do what the merge of a step does to stable at once."""
        ...

    def has_to_leave(self, state: State, land: Ground) -> bool:
        """Say whether something of a candidate that is given up has to leave before its end is asked."""
        ...

    def stable_shrinks(self, scene: Scene, draft: Draft, gate: Gate) -> Draft:
        """Do what was agreed about stable alone."""
        ...

    def stable_restored(self, scene: Scene, draft: Draft) -> Draft:
        """Give stable all of its replicas again, where it has an object of its own."""
        ...

    def share(self, kind: Kind, history: History, state: State) -> int:
        """Give how much of the requests, in percent, the candidate answers whose step a merge has seen."""
        ...

    def shows(self, scene: Scene, draft: Draft, shown: Object) -> tuple[Thresholds, Object] | None:
        """Give the partition that a published candidate shows, and the controls that would write it."""
        ...

    def follow_restored(self, scene: Scene, head: Head, draft: Draft) -> Draft:
        """Take what people put back from where it stands again."""
        ...

    def keeps_shown(self, scene: Scene, head: Head, draft: Draft) -> Draft:
        """Leave what the branch shows without an approval, for one commit that takes requests away."""
        ...

    def emptied(self, kind: Kind, orphan: Object) -> Object:
        """Give an object that nothing approves without its replicas, where objects can be scaled alone."""
        ...

    def kept(self, seen: Observation) -> bool:
        """Say whether what holds a candidate back is seen to be kept, where that needs to be seen."""
        ...

    def withheld(self, seen: Observation, state: State, gate: Gate | None) -> str:
        """Say why the merge of a gate lets nothing in; empty where it may."""
        ...

    def taken_back(self, kind: Kind, controls: Object) -> str:
        """Say what becomes of the replicas of a candidate whose partition rises."""
        ...

    def mixed(self, kind: Kind, draft: Draft, new: Spec, after: Policy | None) -> Iterator[Problem]:
        """Find what of a new spec would serve requests together with what stays on stable."""
        ...

    def mixes(self, scene: Scene, draft: Draft, revision: str) -> str:
        """Say why a recorded revision cannot serve beside stable in one object; empty when it can."""
        ...

    def explain(self, scene: Scene, draft: Draft) -> Draft:
        """Say what holds a rollout in place that is on."""
        ...
