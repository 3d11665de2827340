"""Report a rollback that does not finish, and let a corrected revision pass it.

A rollback ends when the cluster has applied it and no pod of the candidate (the abandoned revision) is left.
A controller may never get there: Kthena stops updating a role whose unavailable replicas use up its budget.
If the source then holds another revision, the rollback ends without those pods, and the next rollout replaces
them.

A rollback that was never applied does not end by itself. Its cause may be a paused sync, and the next
revision's partition would then protect the bad pods. A person decides that with `resume`.

Here a rollback is always the return to stable, and its last gate is `complete`. That gate waits for three
facts (observed conditions): `LIVE`, the cluster has applied the output; `UPDATED`, all replicas run stable;
and `GONE`, no candidate pod is left. `State.held` is the target of a `rollback` command, and `State.rejected`
a revision that is not offered again.
"""

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.abort import broken_replicas, stable_capacity, waits
from gitops_rollout.planner.phases import due_gate, timing, vetoes
from gitops_rollout.planner.phases.output_branch.merges import take_gate
from gitops_rollout.planner.phases.source_spec.spec_changes import find_source_revision
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Answer, Fact, FactType
from gitops_rollout.planner.state.gate import COMPLETE, Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.transitions import Transition, classify_gate, required_facts
from gitops_rollout.workloads.registry import workload_ref


def is_stuck(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> bool:
    """Return whether a rollback has stopped moving for `timeouts.rollback`.

    Pods of stable that are still starting extend that to the progress deadline: a large model loads slowly.
    """
    if builder.rolling_back and waits.is_held_by_cluster(inputs, builder):
        return True
    if gate is None or builder.policy.proof is not Proof.CLUSTER or not _ends_rollback(builder, gate):
        return False
    observation = inputs.observation
    # Unknown is not enough: the cluster must show that a required fact is false.
    if all(observation.answer_to(fact) is not Answer.NO for fact in required_facts(builder.state, gate)):
        return False
    began = timing.waiting_since(inputs, builder, gate)
    moved = (
        max(began, parse_timestamp(observation.stable_changed_at)) if observation.stable_changed_at else began
    )
    idle, waited = inputs.now - moved, inputs.now - began
    return waited >= builder.limits.load or idle >= builder.limits.rollback


def _ends_rollback(builder: PlanBuilder, gate: Gate) -> bool:
    return builder.rolling_back and gate.step == COMPLETE


def wants_another_revision(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a revision will be offered as soon as the rollback ends."""
    state, spec = builder.state, inputs.desired.spec
    # A `rollback` command overrides the source, so its target is the revision that comes next.
    if state.held is not None:
        return state.held.revision != state.stable and state.rejected is None
    not_offered = {builder.history[state.stable].digest, state.rejected.digest if state.rejected else ""}
    if state.postponed is not None:  # it corrects nothing, so it waits until stable is whole
        not_offered.add(builder.history[state.postponed.revision].digest)
    if spec is None or builder.digest_of(inputs.kind, spec.text) in not_offered:
        return False
    return not vetoes.list_holding(inputs, builder, find_source_revision(inputs, builder, spec))


def waived_facts(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> tuple[Fact, ...]:
    """Return the facts that a gate does not wait for, because a rollback is stuck or was given up."""
    state = builder.state
    # Either the `complete` gate of a stuck rollback, with a corrected revision waiting behind it, or the
    # first step after `give_up`, which stored that attempt's number in `resumed`.
    if is_stuck(inputs, builder, gate) and wants_another_revision(inputs, builder):
        waived = (Fact(FactType.UPDATED, state.stable), Fact(FactType.GONE, state.candidate or ""))
    elif state.resumed == state.attempt and classify_gate(state, gate) is Transition.FIRST_STEP:
        waived = (LIVE, Fact(FactType.ROUTABLE, state.stable))
    else:
        return ()
    return tuple(fact for fact in waived if inputs.observation.answer_to(fact) is Answer.NO)


def can_give_up(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether only the rollback's `complete` gate keeps another revision waiting."""
    gate = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    observed = builder.policy.proof is Proof.CLUSTER and builder.state.held is None
    return (
        observed
        and gate is not None
        and _ends_rollback(builder, gate)
        and wants_another_revision(inputs, builder)
    )


def give_up(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """End the rollback by command. The next attempt's first step does not wait for stable either."""
    gate = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    if gate is None:
        return builder
    builder = warn_of_early_end(inputs, builder, gate)
    builder = take_gate(inputs, builder, gate, gate.approval(builder.approved_base))
    return builder.with_state(resumed=builder.state.attempt + 1)


def warn_of_early_end(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> PlanBuilder:
    """Warn of the pods or differences that remain when a rollback ends with facts still missing."""
    obstacles = _describe_obstacles(inputs, builder, gate) if _ends_rollback(builder, gate) else ""
    message = f"the rollback ends unfinished, so that the next revision can start: {obstacles}"
    return builder.note("ROLLBACK_UNFINISHED", message) if obstacles else builder


def warn_if_stuck(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder:
    """Warn of the pods or differences that block a stuck rollback, and suggest a remedy."""
    if gate is None or not is_stuck(inputs, builder, gate):
        return builder
    if builder.state.is_draining:
        return builder.note("ROLLBACK_STUCK", _describe_held_wait(inputs, builder))
    if inputs.observation.answer_to(LIVE) is Answer.NO:
        resume = f"gitops-rollout resume {workload_ref(inputs.key)}"
        remedy = (
            "The rollback has not been applied to the cluster: look for an error in the tool that applies "
            f"the output branch. If it cannot be applied, merge a corrected revision and run `{resume}`"
        )
    elif builder.state.stable in inputs.observation.capacity_waits:
        remedy = "Stable's pods have no room: free or add GPUs, or raise their quota"
    else:
        gone = inputs.observation.findings.get(Fact(FactType.GONE, builder.state.candidate or ""))
        delete = (
            f"Delete the candidate's pods with `{gone.fix_command}`, or merge"
            if gone and gone.fix_command
            else "Merge"
        )
        remedy = f"{delete} a corrected revision, which does not wait for this rollback"
    return builder.note("ROLLBACK_STUCK", f"{_describe_obstacles(inputs, builder, gate)}. {remedy}")


def _describe_held_wait(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Explain why a wait goes on after its deadline, with the remedy."""
    state, observation = builder.state, inputs.observation
    sync_remedy = "Look for an error or a suspension in the tool that applies the output branch"
    if state.abort.unsynced_at is None:
        obstacle = stable_capacity.why_stable_cannot_serve(inputs, builder) or "stable is not fully ready"
        if state.stable in observation.unapplied:
            remedy = sync_remedy
        elif pods := broken_replicas.list_overlooked(inputs, builder):
            remedy = (
                "Kthena may stop a serving replica before one that has only lost readiness. Run "
                f"`kubectl delete pod -n {inputs.key.namespace} {' '.join(pods)}`"
            )
        else:
            remedy = (
                "If stable's pods have no room, free some GPUs, or let them take the candidate's with "
                f"`gitops-rollout abort {workload_ref(inputs.key)} --force`"
            )
        return f"{obstacle}, so the candidate keeps its traffic. {remedy}"
    live = observation.live_traffic
    weight = live.weights.get(state.candidate or "", 0) if live is not None else 0
    route = f"still sends the candidate {weight} % of the traffic" if weight else "is not the published one"
    return f"the route in effect {route}, so the candidate keeps its pods. {sync_remedy}, then at the gateway"


def _describe_obstacles(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> str:
    observation = inputs.observation
    missing = observation.missing(required_facts(builder.state, gate))
    obstacles = (observation.findings.get(fact, "the cluster's state is not observed") for fact in missing)
    return "; ".join(dict.fromkeys(map(str, obstacles)))
