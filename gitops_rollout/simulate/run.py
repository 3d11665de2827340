"""A run from its inputs: which controller plays, and what came of it."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TypeVar

from gitops_rollout.api.controllers import RELEASED, Kthena, which_dynamo, which_kthena
from gitops_rollout.api.controllers import Dynamo as Way
from gitops_rollout.api.graph_terms import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.errors import BadSettings
from gitops_rollout.kinds.dynamograph.controllers import CONTROLLERS as WAYS
from gitops_rollout.kinds.dynamograph.controllers import possible
from gitops_rollout.kinds.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.kinds.modelserving.controllers import CONTROLLERS as VERSIONS
from gitops_rollout.kinds.modelserving.kind import MODEL_SERVING
from gitops_rollout.picture.rows import Timeline
from gitops_rollout.revision.history import History, free_name
from gitops_rollout.revision.identity import digest
from gitops_rollout.simulate.apart import Apart
from gitops_rollout.simulate.controllers import Controller
from gitops_rollout.simulate.dynamo import Dynamo
from gitops_rollout.simulate.faults import Faults
from gitops_rollout.simulate.kthena import Kthena as Groups
from gitops_rollout.simulate.kthena_roles import KthenaRoles
from gitops_rollout.simulate.play import Play
from gitops_rollout.simulate.promises import Finding
from gitops_rollout.simulate.timeline import recorded
from gitops_rollout.simulate.wishes import AFTER, BEFORE, NotPlayable, Wishes
from gitops_rollout.simulate.world import World

Version = TypeVar("Version")


@dataclass(frozen=True, slots=True)
class Played:
    """What a run came to. `revisions` names what the two manifests are recorded as."""

    revisions: Mapping[str, str]
    timeline: Timeline
    findings: tuple[Finding, ...]
    steps: int
    holds: str = ""
    """Where people hold it on purpose, empty where it came to its end."""

    @property
    def fine(self) -> bool:
        """Say whether every invariant held and the rollout came to its end, or to where people hold it."""
        return not self.findings


def prepared(wishes: Wishes, faults: Faults, seed: int = 0) -> Play:
    """Set up a run; raises NotPlayable for a workload that cannot be played."""
    why = next((why for name in (BEFORE, AFTER) if (why := _not_yet(wishes, name))), "")
    if why:
        raise NotPlayable(Problem(code="NOT_YET", message=f"{why} cannot be simulated yet"))
    controller = _CONTROLLERS[wishes.kind.kind](wishes)
    return Play(World(wishes, controller, seed, faults))


def _not_yet(wishes: Wishes, name: str) -> str:
    """Say what of a state of the source has no counterpart in the simulated world; empty: all of it has."""
    desired, kind = wishes.wish(name).desired, wishes.kind
    if desired.spec is None:
        return ""
    gateway = desired.policy.gateway if desired.policy is not None else None
    under = kind.under(desired.policy.strategy if desired.policy is not None else None)
    endpoint = under.endpoint(desired.spec.text, wishes.key.name, gateway.component) if gateway else None
    rows = (
        (kind.kind not in _CONTROLLERS, f"a {kind.kind}"),
        (_by_component(wishes, name) != _by_component(wishes, BEFORE), "a change of how it rolls"),
        (bool(endpoint and endpoint.pool), "a route to an endpoint picker, whose pool the operator makes,"),
    )
    return next((why for holds, why in rows if holds), "")


def _by_component(wishes: Wishes, name: str) -> bool:
    spec = wishes.wish(name).desired.spec
    return spec is not None and wishes.kind.by_component(spec.controls)


def played(wishes: Wishes, faults: Faults, seed: int = 0) -> Played:
    """Play a change to its end."""
    play = prepared(wishes, faults, seed)
    timeline = recorded(play.moments())
    findings = tuple(dict.fromkeys(play.world.findings))
    return Played(_revisions(wishes), timeline, findings, play.world.tick, play.holds)


def runs(wishes: Wishes) -> Kthena:
    """Say which Kthena plays: the one that was named, or else the one that the planner takes for it."""
    believed = wishes.kthena or RELEASED
    return believed if wishes.runs is None else _named(which_kthena, wishes.runs)


def _kthena(wishes: Wishes) -> Controller:
    desired, version = wishes.wish(BEFORE).desired, VERSIONS[runs(wishes)]
    policy, spec = desired.policy, desired.spec
    gateway = policy.gateway if policy is not None else None
    adopted = gateway.adopt if gateway is not None else None
    counts = MODEL_SERVING.counts(spec.controls) if spec is not None else {}
    by_role = spec is not None and MODEL_SERVING.by_component(spec.controls)

    def made() -> Controller:
        if by_role:
            return KthenaRoles(adopted=adopted, version=version)
        return Groups(adopted=adopted, scaled=max(counts.values(), default=1), version=version)

    apart = policy is not None and policy.strategy is not None and policy.strategy.parallel
    return Apart(made) if apart else made()


def _named(read: Callable[[str], Version], word: str) -> Version:
    """Read which controller plays."""
    try:
        return read(word)
    except ValueError as error:
        raise BadSettings(f"--controller: {error}") from None


def _dynamo(wishes: Wishes) -> Controller:
    return Dynamo(version=WAYS[_way(wishes)])


def _way(wishes: Wishes) -> Way:
    """Say who makes the pods of a graph: who was named, or else whom the planner takes for it at worst."""
    desired = wishes.wish(BEFORE).desired
    if wishes.runs is not None:
        return _named(which_dynamo, wishes.runs)
    if desired.policy is not None and desired.policy.strategy is Strategy.IN_PLACE:
        return Way.PROPOSAL
    spec = desired.spec
    return possible(wishes.dynamo, spec.text, spec.controls)[0].way if spec is not None else Way.MANAGED


_CONTROLLERS: Mapping[str, Callable[[Wishes], Controller]] = {
    MODEL_SERVING.kind: _kthena,
    DYNAMO_GRAPH.kind: _dynamo,
}


def _revisions(wishes: Wishes) -> dict[str, str]:
    found: dict[str, str] = {}
    for name in (BEFORE, AFTER):
        spec = wishes.wish(name).desired.spec
        if spec is not None:
            revision_name = free_name(History(), digest(wishes.kind.canonical(spec.text)))
            found.setdefault(revision_name, wishes.names[name])
    return found
