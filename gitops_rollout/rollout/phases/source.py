"""Following the source: its policy, the revision that it wants, and its replicas."""

from dataclasses import replace

from gitops_rollout.rollout.phases import follow, owners
from gitops_rollout.rollout.phases.follow_policy import follow_policy
from gitops_rollout.rollout.phases.settle import settle, under_policy
from gitops_rollout.rollout.state.draft import Draft, HeadScene, Presence, Scene
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.strategies import sides
from gitops_rollout.rollout.strategies.registry import strategy_of


def follow_source(scene: HeadScene, draft: Draft) -> Draft:
    """Follow the source, and put in force what follows from it.

    One commit moves requests or changes replicas, never both (delivery-gateway G0): replicas wait.
    """
    before = scene.head.file.state
    found = _followed(scene, draft, scales=True)
    if _moves_both(before, found.state):
        found = _followed(scene, draft, scales=False)
        found = found.note(
            "CONTROLS_HELD", "this commit moves traffic, so replicas and other controls wait for the next one"
        )
    if _requests(before) != _requests(found.state):
        scene = under_policy(scene, found)
        return strategy_of(scene.kind).keeps_shown(scene, scene.head, found)
    return found


def _followed(scene: Scene, draft: Draft, *, scales: bool) -> Draft:
    draft = _wanted(scene, replace(draft, problems=scene.desired.problems), scales=scales)
    return settle(under_policy(scene, draft), draft)


def _wanted(scene: Scene, draft: Draft, *, scales: bool) -> Draft:
    spec = scene.desired.spec
    if scene.desired.presence in (Presence.REFUSED, Presence.UNSEEN):
        return follow.follow_hold(scene, draft)
    if scene.desired.presence is not Presence.PRESENT or spec is None:
        return draft
    stable, policy = draft.history[draft.state.stable], scene.desired.policy
    keeps = policy is None or draft.state.candidate is not None or sides.binds(draft.state)
    kind = scene.kind if policy is None or keeps else scene.kind.under(policy.strategy)
    refused = (
        *kind.check_update(stable.text, draft.state.accepted.controls, spec),
        *strategy_of(kind).mixed(kind, draft, spec, policy),
    )
    if refused:
        # The last accepted spec stays in force and its rollout goes on; other workloads go on.
        problems = tuple(one.within(spec.file, spec.document) for one in refused)
        return replace(follow.follow_hold(scene, draft), problems=problems)
    draft = follow_policy(scene, draft)
    scene = under_policy(scene, draft)
    draft = follow.follow_revision(scene, draft, spec)
    draft = follow.follow_controls(scene, draft, spec) if scales else draft
    return owners.settled(scene.kind, draft)


def _moves_both(before: State, after: State) -> bool:
    """Say whether one commit would move requests and change replicas: never both (delivery-gateway G0).

    The end of a rollout moves no request: all of the candidate's are stable's from then on.
    """
    if before.stable != after.stable:
        return False
    return _requests(before) != _requests(after) and _replicas(before) != _replicas(after)


def _requests(state: State) -> tuple[object, ...]:
    terms = state.routed.terms if state.routed is not None else None
    return state.published.header, state.published.weight, terms


def _replicas(state: State) -> tuple[object, ...]:
    graphs = [(one.name, one.replicas) for one in state.graphs]
    return state.published.partition, state.accepted.controls, graphs
