"""What somebody sees who looks at the simulated world: the facts of rollout.facts, all of them or none.

There is one table of facts: services take them where their policy says `proof: Cluster`, and people who are
asked to merge a gate answer by the same ones. Facts are those of the head that was read.
"""

from collections.abc import Mapping

from gitops_rollout.api.graph_terms import Strategy
from gitops_rollout.kinds.observed import Asked
from gitops_rollout.observe.live_replicas import LiveReplicas, Replica
from gitops_rollout.observe.published_replicas import given
from gitops_rollout.rollout.routers import fence
from gitops_rollout.rollout.state.facts import (
    ACCEPTED,
    KEPT,
    LIVE,
    OWNED,
    UNCONTESTED,
    About,
    Answer,
    Fact,
    Observation,
)
from gitops_rollout.rollout.state.record import State
from gitops_rollout.simulate.manifests import Manifest, Name
from gitops_rollout.simulate.moments import Moment, Shown
from gitops_rollout.simulate.world import World


def observed(world: World) -> Observation:
    """Give all facts of the world as it stands, none where nothing is published."""
    head, state = world.moment.head, world.moment.state
    if head is None or state is None:
        return Observation()
    live = _live(world, head, state)
    named = {state.stable, state.candidate, state.offered, *live.given}
    revisions = sorted(one for one in named if one is not None)
    accepted = _accepted(world.moment, head)
    answers = {LIVE: _answer(not_applied(head, world.moment.live) is None), ACCEPTED: _answer(accepted)}
    answers[UNCONTESTED] = Answer.YES  # no other workload has a route here
    answers[OWNED] = Answer.YES  # who scales here has told its autoscaler before
    for one in revisions:
        # While the gateway works by another route, nobody can say whether more requests will come.
        drained = one not in world.moment.draining if accepted else None
        answers |= {
            Fact(About.ROUTABLE, one): _answer(live.routable(one)),
            Fact(About.DRAINED, one): _answer(drained),
            Fact(About.UPDATED, one): _answer(live.updated(one)),
            Fact(About.GONE, one): _answer(live.gone(one)),
        }
    if world.routers.managed:
        answers |= {Fact(About.REGISTERED, one): _answer(live.registered(one)) for one in revisions}
    counts = live.answering()
    if state.strategy is Strategy.IN_PLACE:
        answers[KEPT] = _answer(not world.controller.prunes)
    policy, heard = state.routerPolicy, world.routers.answers.values()
    if policy is None:
        return Observation(answers, counts, fence.reported(heard))
    acknowledged = fence.acknowledged(heard, world.selected(), policy)
    answers[Fact(About.ACKNOWLEDGED, str(policy.version))] = acknowledged
    refused = fence.refused(heard, policy)
    return Observation(answers, counts, fence.reported(heard), refused)


def _live(world: World, head: Shown, state: State) -> LiveReplicas:
    moment, kind = world.moment, world.kind_of(head)
    asked = {one.name[1]: _asked(world, one) for one in head.workloads}
    replicas = tuple(
        Replica(
            pod.component,
            moment.revisions(pod),
            moment.served(pod),
            pod.ready,
            pod.uid in moment.strays,
            pod.uid in moment.policies,
        )
        for pod in moment.pods
    )
    one_object = kind.parallel is None
    return LiveReplicas(
        state,
        given(state, asked, one_object=one_object),
        replicas,
        one_object,
        kind.component_partitions is not None,
    )


def _asked(world: World, manifest: Manifest) -> Mapping[str, Asked]:
    kept = world.controller.kept(manifest)
    return {
        name: Asked(count, kept.get(name, 0)) for name, count in world.controller.wanted(manifest).items()
    }


def not_applied(head: Shown, live: Mapping[Name, Manifest]) -> Name | None:
    """Name an object that is live in another form than the head shows, or that it does not show (R1)."""
    shown = {**head.capacity, **head.traffic}
    behind = next((name for name, one in shown.items() if live.get(name) is not one), None)
    return behind or next((name for name in live if name not in shown), None)


def _accepted(moment: Moment, head: Shown) -> bool:
    """The gateway works by the route as it is published, and finds all that it names."""
    route, live = head.route, moment.live
    return moment.programmed is route and (route is None or all(one in live for one in route.references))


def _answer(holds: bool | None) -> Answer:
    return Answer.UNKNOWN if holds is None else Answer.YES if holds else Answer.NO
