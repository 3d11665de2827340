"""The check that a careful reviewer makes before merging a gate, the pull request of a rollout step.

A gate lists facts about the cluster, such as "the stable revision is routable", and merging it attests that
they are true. The simulated reviewer looks up exactly the facts that the planner requires for the gate, and
merges only if all of them hold.
"""

from gitops_rollout.planner.phases import due_gate
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.transitions import Transition, classify_gate, required_facts
from gitops_rollout.preview.simulate.actors.users import GateBranch
from gitops_rollout.preview.simulate.world import World


def facts_required_for_repair(state: State, gate: Gate, observation: Observation) -> tuple[Fact, ...]:
    """Return the facts that a gate needs, without the health of a broken stable that it replaces."""
    stable_routable = Fact(FactType.ROUTABLE, state.stable)
    # Only gates that lead towards a new (`offered`) revision may skip stable's health: that revision may be
    # the repair.
    replaces_stable = classify_gate(state, gate) in (
        Transition.ATTACH,
        Transition.FIRST_STEP,
        Transition.STEP,
    )
    stable_broken = (
        observation.answer_to(stable_routable) is Answer.NO and not observation.stable_history_lost
    )
    waived = replaces_stable and stable_broken and state.offered is not None
    return tuple(fact for fact in required_facts(state, gate) if not (waived and fact == stable_routable))


def reason_not_to_merge(world: World, gate_branch: GateBranch, observation: Observation) -> str:
    """Return why a gate cannot be merged truthfully yet, or an empty string if it can."""
    published = world.location.published_state(world.branch.head)
    if not isinstance(published, PublishedState):
        return "the published state is missing or unreadable"
    state = published.file.state
    gate = due_gate.next_gate_due(world.location.kind.under(state.strategy), published.history, state)
    if gate is None or not gate.matches_approval(gate_branch.approval):
        return "it is not the current gate"
    snapshot = world.snapshot
    # Stable also counts as broken if its controller re-created pods from another template.
    stable_broken = any(
        pod.uid in snapshot.stray_pods
        or (pod.uid in world.pods_down and snapshot.revision_of(pod) == state.stable)
        for pod in snapshot.pods
    )
    missing = observation.missing(
        facts_required_for_repair(state, gate, observation) if stable_broken else required_facts(state, gate)
    )
    return ", ".join(f"not observed: {fact}" for fact in missing)
