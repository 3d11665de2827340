"""The `rollback` command: choose a recorded revision, and hold it in place of the one in the source.

A rollback to the stable revision is published (committed to the output branch) at once, like an abort. Any
other revision is offered through a gate, unless the command says `--now` and the revision is within the
policy's `rollbackWindow`. Its traffic then follows as that of an abort does: on proof, on a merge, or at a
deadline. The pods that it replaces stop only on proof or after a merge.

The hold is stored in `State.held`, together with the digest of the source's revision that it overrides
(`insteadOf`). It ends when the source changes to another revision, or with `resume`.
"""

from gitops_rollout.api.workload import Spec
from gitops_rollout.revision.record import Revision
from gitops_rollout.rollout.phases import due_gate, timing
from gitops_rollout.rollout.phases.output_branch.merges import take_gate
from gitops_rollout.rollout.phases.settle import settle
from gitops_rollout.rollout.phases.unattended import Authority, decide_unattended
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.facts import Answer
from gitops_rollout.rollout.state.inputs import Command, CommandKind, PlanInput, Presence, PublishedPlanInput
from gitops_rollout.rollout.state.model import Held, State
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.transitions import required_facts


def find_target(builder: PlanBuilder, name: str) -> Revision | None:
    """Find the revision that the user names; without a name, the previous stable one."""
    history = builder.history
    return history.find_named(name) if name.strip() else history.get(_previous_stable(builder.state))


def _previous_stable(state: State) -> str | None:
    """Return the revision that was stable before the one that is running or being rolled out.

    While a rollback waits at its gate, that is still its target: repeating the command goes no further back.

    Example: A was stable, and now B is. The result is A, but B while C is being rolled out.
    """
    if gates.targets_former_stable(state) and state.offered is not None:
        return state.offered
    if state.phase is not RolloutPhase.IDLE or state.is_postponed:
        return state.stable
    return next(iter(state.stables), None)


def hold_target(inputs: PlanInput, builder: PlanBuilder, command: Command) -> PlanBuilder:
    """Hold the target until the source wants another revision."""
    target, source_digest = find_target(builder, command.revision), _source_digest(inputs, builder)
    if target is None:
        return builder
    # The revision that the source wants needs no hold, and ends the one before it.
    return builder.with_postponement(retryAt=None).with_state(
        held=None if target.digest == source_digest else Held(target.id, source_digest),
        rejected=None,
        superseded=None,
    )


def _source_digest(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Return the digest of the revision in the source; if that is unreadable, of the last one it had."""
    spec, state = inputs.desired.spec, builder.state
    if spec is not None:
        return builder.digest_of(inputs.kind, spec.text)
    if state.held is not None:
        return state.held.insteadOf
    rejected = state.rejected.revision if state.rejected is not None else None
    postponed = state.postponed.revision if state.postponed is not None else None
    return builder.history[state.offered or rejected or postponed or state.stable].digest


def publish_now(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the gate of a `rollback --now` in the pass that offers its revision."""
    if not is_immediate(inputs.command):
        return builder
    # `one_object`: stable and the candidate share one workload object, split by a partition.
    before, one_object = builder, strategy_of(inputs.kind).one_object
    if not one_object and builder.state.phase is RolloutPhase.ROLLING_OUT:
        # The target has its own object already. A further gate would stop serving pods before it is ready.
        return _mark_immediate(builder)
    # In one object there may be two gates. Example: during the rollout of C over stable B, the target is A.
    # The first gate replaces C's replicas, and the second the rest.
    for _ in range(2 if one_object else 1):
        if (gate := _capacity_gate(inputs, builder)) is not None:
            approval = gate.approval(builder.approved_base)
            builder = settle(inputs, take_gate(inputs, builder, gate, approval))
    message = f"{builder.state.offered} is published without a gate"
    return _mark_immediate(builder if builder is before else builder.note("ROLLED_BACK_NOW", message))


def _mark_immediate(builder: PlanBuilder) -> PlanBuilder:
    """Record `--now` if the target is published, but more gates stand between it and the traffic."""
    state = builder.state
    has_traffic_gates = state.has_route or state.graph(state.candidate) is not None
    is_due = builder.rolling_out and has_traffic_gates and gates.targets_former_stable(state)
    return builder.with_state(immediate=state.attempt) if is_due else builder


def continue_at_deadline(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the due gate of a `rollback --now` at its deadline, unless a fact of it is seen to be false."""
    state, published = builder.state, inputs.published
    if not builder.approvals.is_immediate or state != published.file.state or not published.is_untouched:
        return builder
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    deadline = timing.immediate_rollback_deadline(inputs, builder, gate)
    if gate is None or deadline is None or deadline > inputs.now or inputs.desired.route_obstructed:
        return builder
    if (
        any(inputs.observation.answer_to(fact) is Answer.NO for fact in required_facts(state, gate))
        or not decide_unattended(inputs, builder, gate).allows(Authority.ROLLBACK_DEADLINE)
        or not timing.gate_timing(inputs, builder, gate).may_open
        or strategy_of(inputs.kind).withheld(inputs.observation, state, gate)
    ):
        return builder
    # The empty base records that no merge has confirmed this gate.
    builder = settle(inputs, take_gate(inputs, builder, gate, gate.approval("")))
    code = "DRAIN_DEADLINE" if gate.step == gates.DRAINED else "ROLLBACK_DEADLINE"
    return builder.note(code, f"the deadline has passed: the rollback takes {gate.step} without proof")


def _capacity_gate(inputs: PlanInput, builder: PlanBuilder) -> gates.Gate | None:
    """Return the due gate if it only starts pods of a former stable. Traffic still waits for those pods."""
    state, gate = builder.state, due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    if (
        gate is None
        or gate.partition is None
        or gate.step == gates.DRAINED
        or inputs.desired.route_obstructed
        or timing.awaited_fix(inputs, builder, gate)
    ):
        return None
    withheld = strategy_of(inputs.kind).withheld(inputs.observation, state, gate)
    return gate if gates.advances_former_stable(inputs.kind, state, gate) and not withheld else None


def is_immediate(command: Command | None) -> bool:
    """Return whether the command is `rollback --now`."""
    return command is not None and command.kind is CommandKind.ROLLBACK and command.immediate


def is_published(state: State, revision_id: str) -> bool:
    """Return whether the output branch gives replicas to this revision. Its traffic may still be due."""
    if state.offered is None:
        return state.stable == revision_id
    return state.phase is RolloutPhase.ROLLING_OUT and state.candidate == revision_id


def why_refused(inputs: PlanInput, builder: PlanBuilder, command: Command) -> str:
    """Explain why the rollback is impossible; empty if it is possible."""
    state, target = builder.state, find_target(builder, command.revision)
    may_exist = inputs.desired.may_be_unread and state.withdraw is None
    if inputs.desired.presence in (Presence.ABSENT, Presence.HELD) and not may_exist:
        return "its spec is gone from the source: put it back, then roll back"
    if target is None:
        return _why_not_found(builder, command.revision.strip())
    if (
        target.id == state.stable
        and state.offered is None
        and not state.is_superseded
        and not state.is_postponed
    ):
        if builder.rolling_back:
            return f"it is rolling back to {target.id} already"
        return f"{target.id} is stable, and no rollout is in progress"
    window = builder.policy.rollback_window
    if command.immediate and target.id not in (state.stable, *state.stables[:window]):
        return (
            f"--now only returns to the last {window} stable revisions (rollbackWindow), and {target.id} is "
            "not among them: leave out --now, and merge its gates"
        )
    # `mixes` explains why the target cannot run next to stable in one object.
    return _why_invalid(inputs, builder, target) or strategy_of(inputs.kind).mixes(inputs, builder, target.id)


def _why_not_found(builder: PlanBuilder, name: str) -> str:
    if not name:
        return f"no earlier stable revision is recorded; choose one with --to: {builder.history.listing}"
    return builder.history.why_not_found(name)


def _why_invalid(inputs: PlanInput, builder: PlanBuilder, target: Revision) -> str:
    """Check the target as an update of stable, by the rules that apply to the source."""
    state = builder.state
    target_spec = Spec(inputs.key, target.text, state.accepted.controls)
    problems = inputs.kind.check_update(
        builder.history[state.stable].text, state.accepted.controls, target_spec
    )
    return "; ".join(
        f"cannot roll back to {target.id}: {problem.path}: {problem.message}" for problem in problems
    )
