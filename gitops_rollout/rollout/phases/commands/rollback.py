"""The `rollback` command: choose a recorded revision, and hold it in place of the one in the source.

The planner calls these functions in order:

1. `why_refused` checks the command and its target, the revision to return to.
2. `hold_target` makes the target the desired revision. If it is stable, the rollback is published at once,
   like an abort. Any other target is offered through a gate.
3. With `--now`, `publish_now` starts the target's pods without a merge. The target must be within the
   policy's `rollbackWindow`.
4. In later passes, its traffic follows on proof from the cluster, on a merge, or through
   `continue_at_deadline`. The pods that it replaces stop only on proof or after a merge.

The hold is stored in `State.held`, together with the digest of the source's revision that it overrides
(`insteadOf`). It ends when the source changes to another revision, or with `resume`.
"""

from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec
from gitops_rollout.revision.record import Revision
from gitops_rollout.rollout.phases import due_gate, timing
from gitops_rollout.rollout.phases.output_branch.merges import take_gate
from gitops_rollout.rollout.phases.settle import settle
from gitops_rollout.rollout.phases.source_spec import succession
from gitops_rollout.rollout.phases.unattended import Authority, decide_unattended
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.facts import Answer
from gitops_rollout.rollout.state.inputs import Command, CommandKind, PlanInput, Presence, PublishedPlanInput
from gitops_rollout.rollout.state.model import Held, State
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.transitions import required_facts


def why_refused(inputs: PlanInput, builder: PlanBuilder, command: Command) -> str:
    """Explain why the rollback is impossible; empty if it is possible."""
    state = builder.state
    # A spec that seems to be gone may only be in a part of the source that could not be read.
    spec_may_exist = inputs.desired.may_be_unread and state.withdraw is None
    if inputs.desired.presence in (Presence.ABSENT, Presence.HELD) and not spec_may_exist:
        return "its spec is gone from the source: put it back, then roll back"

    target = find_target(builder, command.revision, inputs)
    if target is None:
        return _why_not_found(builder, command.revision.strip())

    has_rollout_to_stop = state.offered is not None or state.is_superseded or state.is_postponed
    if target.id == state.stable and not has_rollout_to_stop:
        if builder.rolling_back:
            return f"it is rolling back to {target.id} already"
        return f"{target.id} is stable, and no rollout is in progress"

    window = builder.policy.rollback_window
    if command.immediate and target.id not in (state.stable, *state.stables[:window]):
        return (
            f"--now only returns to the last {plural(window, 'stable revision')} (rollbackWindow), and "
            f"{target.id} is not among them: leave out --now, and merge its gates"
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


def find_target(builder: PlanBuilder, name: str, inputs: PlanInput | None = None) -> Revision | None:
    """Find the revision that the user names; without a name, the previous stable one."""
    history, state = builder.history, builder.state
    if name.strip():
        return history.find_named(name)
    # With a busy source, some revision always waits for an earlier pipeline. The user cannot mean that one.
    is_waiting = state.phase is RolloutPhase.OFFERED and state.postponed is None and bool(state.stables)
    if (
        inputs
        and is_waiting
        and succession.find_clearance(inputs, builder, history[state.offered or ""]).hold
    ):
        return history.get(state.stables[0])
    return history.get(_previous_stable(state))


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
    target = find_target(builder, command.revision, inputs)
    if target is None:
        return builder
    source_digest = _source_digest(inputs, builder)
    # A target that is also the source's revision needs no hold, and ends any earlier hold.
    held = None if target.digest == source_digest else Held(target.id, source_digest)
    # The command overrides an earlier rejection, and does not wait for a postponed rollout's next try.
    return builder.with_postponement(retryAt=None).with_state(held=held, rejected=None, superseded=None)


def _source_digest(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Return the digest of the revision in the source; if that is unreadable, of the last one it had."""
    spec = inputs.desired.spec
    state = builder.state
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
    revisions_share_object = strategy_of(inputs.kind).one_object
    if not revisions_share_object and builder.state.phase is RolloutPhase.ROLLING_OUT:
        # The target has its own object already. A further gate would stop serving pods before it is ready.
        return _mark_immediate(builder)

    # In a shared object there may be two gates. Example: during the rollout of C over stable B, the target
    # is A. The first gate replaces C's replicas, and the second the rest.
    max_gates = 2 if revisions_share_object else 1
    before_gates = builder
    for _ in range(max_gates):
        gate = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
        if gate is None or not _may_take_now(inputs, builder, gate):
            break
        approval = gate.approval(builder.approved_base)
        builder = settle(inputs, take_gate(inputs, builder, gate, approval))
    if builder is not before_gates:
        builder = builder.note("ROLLED_BACK_NOW", f"{builder.state.offered} is published without a gate")
    return _mark_immediate(builder)


def _may_take_now(inputs: PlanInput, builder: PlanBuilder, gate: gates.Gate) -> bool:
    """Allow only a gate that starts pods of a former stable. Traffic must still wait for those pods."""
    starts_pods = gate.partition is not None and gate.step != gates.DRAINED
    return (
        starts_pods
        and not inputs.desired.route_obstructed
        and not timing.awaited_fix(inputs, builder, gate)
        and not strategy_of(inputs.kind).withheld(inputs.observation, builder.state, gate)
        and gates.advances_former_stable(inputs.kind, builder.state, gate)
    )


def _mark_immediate(builder: PlanBuilder) -> PlanBuilder:
    """Record `--now` for later passes, if the target is published but needs more gates to get traffic."""
    state = builder.state
    has_traffic_gates = state.has_route or state.graph(state.candidate) is not None
    if builder.rolling_out and has_traffic_gates and gates.targets_former_stable(state):
        return builder.with_state(immediate=state.attempt)
    return builder


def continue_at_deadline(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the next gate of a `rollback --now` once it has waited long enough for proof."""
    if not builder.approvals.is_immediate:
        return builder
    # The deadline applies to the published state, not to one that this plan or a user has just changed.
    if builder.state != inputs.published.file.state or not inputs.published.is_untouched:
        return builder

    gate = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    deadline = timing.immediate_rollback_deadline(inputs, builder, gate)
    is_overdue = deadline is not None and deadline <= inputs.now
    if gate is None or not is_overdue or not _may_take_without_proof(inputs, builder, gate):
        return builder

    # The empty base records that no merge has confirmed this gate.
    builder = settle(inputs, take_gate(inputs, builder, gate, gate.approval("")))
    code = "DRAIN_DEADLINE" if gate.step == gates.DRAINED else "ROLLBACK_DEADLINE"
    return builder.note(code, f"the deadline has passed: the rollback takes {gate.step} without proof")


def _may_take_without_proof(inputs: PublishedPlanInput, builder: PlanBuilder, gate: gates.Gate) -> bool:
    """A deadline ends the wait for an unknown fact. It overrides no fact that is seen to be false."""
    if inputs.desired.route_obstructed:
        return False
    if any(inputs.observation.answer_to(fact) is Answer.NO for fact in required_facts(builder.state, gate)):
        return False
    return (
        decide_unattended(inputs, builder, gate).allows(Authority.ROLLBACK_DEADLINE)
        and timing.gate_timing(inputs, builder, gate).may_open
        and not strategy_of(inputs.kind).withheld(inputs.observation, builder.state, gate)
    )


def is_immediate(command: Command | None) -> bool:
    """Return whether the command is `rollback --now`."""
    return command is not None and command.kind is CommandKind.ROLLBACK and command.immediate


def is_published(state: State, revision_id: str) -> bool:
    """Return whether the output branch gives replicas to this revision. Its traffic may still be due."""
    if state.offered is None:
        return state.stable == revision_id
    return state.phase is RolloutPhase.ROLLING_OUT and state.candidate == revision_id
