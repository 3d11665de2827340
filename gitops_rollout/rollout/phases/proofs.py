"""Cluster proof: what is observed is taken, what only people decide is asked when its facts are in.

Facts are those of the head that was read, so that nothing is taken in a pass that changes something else
(one class of change a pass). A dip holds; it never raises anything (delivery-gateway G2.22).
"""

from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.policy import Deletion, Proof
from gitops_rollout.rollout import transitions
from gitops_rollout.rollout.phases import checks, pending, router_follow, timing
from gitops_rollout.rollout.phases.merges import taken
from gitops_rollout.rollout.phases.settle import settle
from gitops_rollout.rollout.routers import router_policy
from gitops_rollout.rollout.state import facts
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.draft import Draft, Head, HeadScene, Presence, Scene, instant, left, parsed
from gitops_rollout.rollout.state.facts import About, Answer, Fact
from gitops_rollout.rollout.state.gate import DELETE, Gate
from gitops_rollout.rollout.state.record import Rejected
from gitops_rollout.rollout.strategies.holding import holding
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.traffic import pools, routing
from gitops_rollout.rollout.transitions import Transition


def follow_proofs(scene: HeadScene, draft: Draft) -> Draft:
    """Go on by what is observed, and put in force what follows.

    What routers are told changes alone: what follows from it is seen to by the next pass (R19).
    """
    proven = _observed(scene, scene.head, draft)
    alone = proven is draft or proven.state.routerPolicy != draft.state.routerPolicy
    return proven if alone else settle(scene, proven)


def _observed(scene: Scene, head: Head, draft: Draft) -> Draft:
    if draft.policy.proof is not Proof.CLUSTER:
        return draft
    if draft.state.published != head.file.state.published:
        return _not_proven(draft)
    if not head.as_left or (draft.state, draft.history) != (head.file.state, head.history):
        return draft
    if (again := _made_again(scene, draft)) is not None:
        return again
    republished = router_follow.overtaken(scene, draft)
    lost = _failed(scene, draft) or checks.failed(scene, draft)
    return _lowered(scene, draft) or lost or republished or _next(scene, draft)


def _made_again(scene: Scene, draft: Draft) -> Draft | None:
    """Take nothing of an object for true of the one that was made in its place: what soaked soaks anew."""
    known, seen = draft.state.workload.uid, scene.observation.uid
    if not known or not seen or known == seen:
        return None
    draft = _not_proven(draft.with_state(workload=replace(draft.state.workload, uid=seen)))
    return draft.note("MADE_AGAIN", "it was deleted and re-created in the cluster: its soak restarts")


def _next(scene: Scene, draft: Draft) -> Draft:
    gate = pending.due(scene.kind, draft.history, draft.state)
    if gate is None or stopped(scene, draft, gate):
        return draft
    settled = _proven(scene, draft, gate)
    unproven = missing(scene, draft, gate) and not router_follow.forced(scene, draft, gate)
    if settled is not draft or unproven or not follows(scene, draft, gate):
        return settled
    flaps = timing.goes_up(gate) and not timing.dwelt(scene, draft)
    return draft if flaps or not timing.opening(scene, draft, gate).open else _taken(scene, draft, gate)


def _lowered(scene: Scene, draft: Draft) -> Draft | None:
    """Lower a share that the replicas that answer do not carry, without any gate (R8); it never rises so."""
    state, weight = draft.state, draft.state.published.weight or 0
    seen = scene.observation.routable.get(state.candidate or "")
    counts = scene.kind.counts(state.accepted.controls)
    if seen is None or not weight or draft.rolling_back or router_policy.alone(state, counts):
        return None
    one = strategy_of(scene.kind).one_object
    granted = routing.splits(scene.kind, draft.history, state) if one else {}
    # Where all that was given to it answers, its share is what was found to be carried when it was given.
    fewer = [name for name in seen if name not in granted or seen[name] < granted[name].candidate]
    shares = [100 * min(seen[name], counts[name]) // counts[name] for name in fewer if counts.get(name)]
    most = min(shares, default=weight)
    if most >= weight:
        return None
    said = f"fewer of its replicas are ready: its traffic falls from {weight} % to {most} %"
    return draft.with_published(weight=most or None).note("SHARE_LOWERED", said)


def missing(scene: Scene, draft: Draft, gate: Gate | None) -> tuple[Fact, ...]:
    """Give the facts that a gate still waits for; none under Manual proof, where its merge attests them."""
    if gate is None or draft.policy.proof is not Proof.CLUSTER:
        return ()
    soaks = bool(timing.waits_for_soak(scene, draft, gate))
    unsoaked = (facts.LIVE,) if soaks and draft.state.since.proven is None else ()
    return _unseen(scene, draft, gate) or unsoaked or (checks.not_passed(scene, draft) if soaks else ())


def _unseen(scene: Scene, draft: Draft, gate: Gate) -> tuple[Fact, ...]:
    return scene.observation.missing(transitions.needs(draft.state, gate))


def stopped(scene: Scene, draft: Draft, gate: Gate) -> bool:
    """Say whether a gate is neither asked nor taken: deletions are held, or ours would stand in the way."""
    unsure = scene.desired.presence in (Presence.HELD, Presence.UNSEEN)
    held = unsure and draft.state.withdraw is not None
    return held or (timing.goes_up(gate) and scene.desired.obstructed)


def follows(scene: Scene, draft: Draft, gate: Gate) -> bool:
    """Say whether a transition follows from its facts alone: people are asked about none of it."""
    if draft.policy.proof is not Proof.CLUSTER:
        return False
    if gate.step == DELETE:
        return draft.policy.deletion is Deletion.AUTOMATIC and timing.absent_twice(scene, draft)
    automatic = not scene.reviewed and gates.automatic(scene.kind, draft.state, gate)
    found = transitions.transition(draft.state, gate)
    merged = gate.base_step in gates.merged_steps(draft.state, draft.approved)
    # What `capacity` left no room for, when people approved a step, follows when there is some.
    rest = found is Transition.STEP and merged and holding(scene.kind).objects
    # A step that moves requests alone has no gate of its replicas that anybody has merged.
    unasked = found is Transition.REQUESTS and not merged
    follow = found not in transitions.ASKED and not unasked
    return automatic or rest or follow or _attaches(scene, draft, found)


def _attaches(scene: Scene, draft: Draft, found: Transition) -> bool:
    """Say whether a first route takes requests from nobody but the route whose place it was given (R27)."""
    first = found is Transition.ATTACH and routing.terms(draft.state) is None
    return first and scene.observation.of(facts.UNCONTESTED) is Answer.YES


def _taken(scene: Scene, draft: Draft, gate: Gate) -> Draft:
    if router_policy.is_change(gate):
        draft = _not_proven(router_follow.changed(scene, draft, gate.step))
        return draft.note("PROVEN", f"{gate.step} is proven by the cluster")
    base = draft.approved.base if draft.approved else ""
    draft = taken(scene, pools.attested(scene, draft), gate, gate.approval(base))
    draft = draft if gate.stable is not None else _not_proven(draft)
    return draft.note("PROVEN", f"{gate.step} is proven by the cluster")


def _not_proven(draft: Draft) -> Draft:
    """Begin a soak anew: it runs from the first pass at which all proofs of the step hold (R16)."""
    return draft.with_state(since=replace(draft.state.since, proven=None))


def _proven(scene: Scene, draft: Draft, gate: Gate) -> Draft:
    """Note since when everything that the next step stands on is proven; any no or unknown ends that."""
    since = draft.state.since
    if not timing.waits_for_soak(scene, draft, gate):
        return draft
    if lacking := _unseen(scene, draft, gate):
        # What stable gave up changes nothing for the candidate: its step has soaked before that.
        given = draft.approved is not None and "stable" in draft.approved.allows
        only_applied = given and lacking == (facts.LIVE,)
        return draft if since.proven is None or only_applied else _not_proven(draft)
    if since.proven is not None or not timing.dwelt(scene, draft):
        return draft
    return draft.with_state(since=replace(since, proven=instant(scene.now)))


def _failed(scene: Scene, draft: Draft) -> Draft | None:
    """Give up a candidate that definitely does not answer, when its progress deadline has passed."""
    state = draft.state
    if state.candidate is None or state.offered != state.candidate or not overdue(scene, draft):
        return None
    if scene.observation.of(Fact(About.ROUTABLE, state.candidate)) is not Answer.NO:
        return None
    revision = draft.history[state.candidate]
    rejected = Rejected(revision.id, revision.digest, state.attempt, state.published.step, "failed")
    said = f"{revision.id} is not serving at its progress deadline: rolling back to {state.stable}"
    return left(draft.with_state(rejected=rejected)).note("PROGRESS_DEADLINE", said)


def overdue(scene: Scene, draft: Draft) -> bool:
    """Say whether nothing has moved for longer than the progress deadline."""
    waited = scene.now - parsed(draft.state.since.changed)
    return waited >= timedelta(seconds=draft.policy.timeouts.progress)


def stuck(scene: Scene, draft: Draft, gate: Gate | None) -> str:
    """Say what a rollout is stuck at, past its deadline; empty where it is not. It is never passed over."""
    lacking = missing(scene, draft, gate)
    if gate is None or not lacking or not overdue(scene, draft):
        return ""
    return f"{gate.step} waits for {', '.join(map(str, lacking))}"
