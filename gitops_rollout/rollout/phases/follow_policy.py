"""Following the policy: a rollout that is on keeps the steps and the route that it began with (R27)."""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.api.graph_terms import Strategy
from gitops_rollout.api.policy import Policy
from gitops_rollout.rollout.phases.router_follow import unmanaged
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.draft import Draft, Scene
from gitops_rollout.rollout.strategies import sides


def follow_policy(scene: Scene, draft: Draft) -> Draft:
    """Take over the policy; one that vanishes or shortens in mid-rollout does not (R27)."""
    new, old = scene.desired.policy, draft.policy
    if new is None or new == old:
        return draft
    if draft.state.candidate is not None:
        stays = _frozen(old, new, gates.merged_steps(draft.state, draft.approved))
        if stays != new:
            message = "changed in mid-rollout: this rollout keeps its steps and its route"
            draft = draft.note("POLICY_FROZEN", message)
        new = stays
    elif new.strategy != old.strategy and sides.binds(draft.state):
        said = (
            "the routers of stable use the workers of another graph: the strategy cannot change until that "
            "ends"
        )
        new, draft = _frozen(old, new, frozenset()), draft.note("POLICY_FROZEN", said)
    accepted = replace(draft.state.accepted, policy=new.to_json())
    return unmanaged(draft.with_state(accepted=accepted))


def _frozen(old: Policy, new: Policy, merged: Collection[str]) -> Policy:
    """Give what of `new` a rollout that is on takes over; a window could shorten it to one gate, too.

    Its route stays as it was, and with it what each step gives (R27); and how routers are told, which has to
    be taken back as it was given.
    """
    new = replace(new, rollback_window=old.rollback_window, strategy=old.strategy)
    new = replace(new, router_policy=old.router_policy)
    if new.replicas_from != old.replicas_from:
        # Counts become percentages, or the other way round: what is in force would mean something else (R8).
        new = replace(new, replicas_from=old.replicas_from, steps=old.steps, soak=old.soak)
    if old.router_policy.managed:
        new = replace(new, proof=old.proof, contracts=old.contracts)
    if old.strategy is Strategy.IN_PLACE:
        new = replace(new, release_groups=old.release_groups)  # they hold revisions of one object apart (R10)
    if new.gateway != old.gateway:
        return replace(new, gateway=old.gateway, steps=old.steps, soak=old.soak)
    return new if _keeps_steps(old, new, merged) else replace(new, steps=old.steps, soak=old.soak)


def _keeps_steps(old: Policy, new: Policy, merged: Collection[str]) -> bool:
    """Say whether as many steps are ahead, and those that people have merged give what they gave."""
    known = [(old.step(name), new.step(name)) for name in merged]
    return len(new.steps) >= len(old.steps) and all(
        before is None
        or (after is not None and (after.replicas, after.traffic) == (before.replicas, before.traffic))
        for before, after in known
    )
