"""The `rollback` command: choose a recorded revision, and hold it in place of the one in the source.

The planner calls these functions in order:

1. `why_refused` checks the command and its target, the revision to return to.
2. `hold_target` makes the target the desired revision. If it is stable, the rollback is published at once,
   like an abort. Any other target is offered.
3. `publish_now` starts the target's pods without a merge. The target must be within the policy's
   `rollbackWindow`. If this *immediate* form is refused, `decide` plans the command again without it, which
   leaves the gate open. `--now` forbids that.
4. In later passes, its traffic follows on proof from the cluster, on a merge, or through
   `continue_at_deadline`. The pods that it replaces stop only on proof or after a merge.
5. While Git is unavailable, `continue_without_git` plans that traffic, and records it afterwards.

The hold is stored in `State.held`, and the command vetoes the revisions that it leaves. `started_rollback`
decides when the source's revision may follow.
"""

from gitops_rollout.api.text.wording import plural
from gitops_rollout.planner.abort import causes
from gitops_rollout.planner.phases import due_gate, timing, vetoes
from gitops_rollout.planner.phases.output_branch.merges import take_gate
from gitops_rollout.planner.phases.settle import settle
from gitops_rollout.planner.phases.source_spec import resizing
from gitops_rollout.planner.phases.unattended import Authority, decide_unattended
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.inputs import Command, CommandKind, PlanInput, Presence, PublishedPlanInput
from gitops_rollout.planner.state.model import Held, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs, own_sizes
from gitops_rollout.planner.strategies.graphs import replicas_of
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.transitions import Transition, classify_gate, required_facts
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.record import Revision


def why_refused(inputs: PlanInput, builder: PlanBuilder, command: Command) -> str:
    """Explain why the rollback is impossible; empty if it is possible."""
    state = builder.state
    # A spec that seems to be gone may only be in a part of the source that could not be read.
    spec_may_exist = inputs.desired.may_be_unread and state.withdraw is None
    if inputs.desired.presence in (Presence.ABSENT, Presence.HELD) and not spec_may_exist:
        return "its spec is gone from the source: put it back, then roll back"

    target = find_target(builder, command.revision)
    if target is None:
        return _why_not_found(inputs, builder, command.revision.strip())

    if target.id == state.stable and (why := _why_nothing_to_undo(inputs, state)):
        return why

    window = builder.policy.rollback_window
    if command.immediate and target.id not in (state.stable, *state.stables[:window]):
        veto = state.veto_of(target.id)
        cause = veto.outcome if veto is not None else "is not among them"
        return (
            f"only the last {plural(window, 'stable revision')} (rollbackWindow) can return at once, and "
            f"{target.id} {cause}"
        )
    return _why_invalid(inputs, builder, target) or strategy_of(inputs.kind).why_revisions_mix(
        inputs, builder, target.id
    )


def _why_nothing_to_undo(inputs: PlanInput, state: State) -> str:
    """Explain why a rollback to stable would do nothing, unless it repeats one whose effect holds."""
    if state.has_rollout_to_stop or state.held is not None or _is_leaving_by_rollback(state):
        return ""
    if state.candidate is None:
        return f"{state.stable} is stable, and no rollout is in progress"
    if state.rejected is None and state.veto_of(state.candidate) is None:
        return ""  # the candidate is leaving, but nothing keeps its values out yet
    further = f"; to go further back: gitops-rollout rollback {workload_ref(inputs.key)} --to "
    return (
        f"it is rolling back to {state.stable} already{further + state.stables[0] if state.stables else ''}"
    )


def _why_not_found(inputs: PlanInput, builder: PlanBuilder, name: str) -> str:
    if name:
        return builder.history.why_not_found(name)
    why = f"no earlier stable revision is recorded; choose one with --to: {builder.history.listing}"
    if offered := builder.state.running_or_offered:
        why += f". {offered} has no pods; to withdraw it: gitops-rollout abort {workload_ref(inputs.key)}"
    return why


def _why_invalid(inputs: PlanInput, builder: PlanBuilder, target: Revision) -> str:
    """Check the target as an update of stable, by the rules that apply to the source."""
    state = builder.state
    kind = inputs.kind
    spec = builder.history.spec(inputs.key, target.text, own_sizes.controls_of(kind, state, target.id))
    problems = (
        *kind.check_update(
            graphs.running_text(builder.history, builder.state), state.accepted.controls, spec
        ),
        *resizing.check_way_back(inputs, builder, kind, spec),
    )
    return "; ".join(
        f"cannot roll back to {target.id}: {problem.path}: {problem.message}" for problem in problems
    )


def find_target(builder: PlanBuilder, name: str) -> Revision | None:
    """Find the revision that the user names; without a name, the one before the newest that has pods."""
    if name.strip():
        return builder.history.find_named(name)
    return builder.history.get(_previous_stable(builder.state))


def _previous_stable(state: State) -> str | None:
    """Return the default target. While a rollback is unfinished, repeating it goes no further back.

    Example: A was stable, and now B is. The result is A, also while C waits at its gate, but B once C has
    pods.
    """
    has_failed = state.rejected is not None and not state.is_declined
    if state.held is not None and state.phase is not RolloutPhase.IDLE and not has_failed:
        return state.held.revision
    # That includes a rollback which was aborted, because stable is still rejected.
    has_crashed = state.rejected is not None and state.rejected.why == "failed"
    is_given_up = state.veto_of(state.stable) is not None and not has_crashed
    if state.candidate in state.stables and (state.runs_candidate or is_given_up):
        return state.candidate
    if _has_candidate_pods(state) or _is_leaving_by_rollback(state):
        return state.stable
    return next(iter(state.stables), None)


def _has_candidate_pods(state: State) -> bool:
    is_stopped = state.graph(state.candidate) is not None and not any(
        replicas_of(state, state.candidate).values()
    )
    return state.runs_candidate or (state.candidate is not None and not is_stopped)


def _is_leaving_by_rollback(state: State) -> bool:
    veto = state.veto_of(state.candidate)
    return state.phase is RolloutPhase.ROLLING_BACK and veto is not None and veto.command == "rollback"


def hold_target(inputs: PlanInput, builder: PlanBuilder, command: Command) -> PlanBuilder:
    """Hold the target in place of the source's revision, and veto the revisions that it replaces."""
    state = builder.state
    target = find_target(builder, command.revision)
    if target is None:
        return builder
    is_backward = _is_backward(inputs, builder, target)
    if command.revision.strip():
        builder = vetoes.lift(builder, [state.veto_of(target.id)])
    if is_backward:
        builder = _veto_replaced(inputs, builder, target)

    source_digest = _source_digest(inputs, builder, target)
    # A revision that was declined or has failed does not come back by this command.
    is_kept_out = state.rejected is not None and state.rejected.digest == source_digest
    if state.held is not None and state.held.insteadOf == source_digest:
        is_kept_out = not state.held.temporary
    held = Held(target.id, source_digest, temporary=is_backward and not is_kept_out)
    # A target that is also the source's revision needs a hold only while a candidate is in its way, or if
    # the source is not read, so that nothing else would move towards it.
    must_wait = state.candidate is not None and target.id not in (state.stable, state.offered)
    must_wait |= inputs.desired.spec is None and target.id != (state.offered or state.stable)
    builder = builder.with_state(held=held if must_wait or target.digest != source_digest else None)
    # The command overrides an earlier rejection, and does not wait for a postponed rollout's next try.
    return causes.make_urgent(builder.with_postponement(retryAt=None).with_state(rejected=None))


def _is_backward(inputs: PlanInput, builder: PlanBuilder, target: Revision) -> bool:
    """Return whether the target is stable or older. `--to` can also name a newer or a rejected revision."""
    state = builder.state
    if target.id in (state.stable, *state.stables):
        return True
    stable = builder.history[state.stable]
    if state.veto_of(target.id) is not None:  # a rollback has renumbered stable, so only the commits tell
        return inputs.compare_commits is not None and inputs.is_later_commit(stable.commit, target.commit)
    return target.number < stable.number or any(pinned.revision == target.id for pinned in state.baselines)


def _veto_replaced(inputs: PlanInput, builder: PlanBuilder, target: Revision) -> PlanBuilder:
    state = builder.state
    # A revision that has had no pods is rejected only if the command does nothing but withdraw it.
    newer = state.running_or_offered if target.id == state.stable else state.candidate
    is_decided = state.veto_of(newer) is not None and not state.has_rollout_to_stop
    if newer is not None and newer not in (target.id, *state.stables) and not is_decided:
        builder = vetoes.record(inputs, builder, "rollback", newer, state.stable)
    # A rollback that follows a stopped one is a new decision.
    running = state.running_or_offered if state.has_rollout_to_stop else None
    is_repeated = target.id in (running, state.offered, state.held and state.held.revision)
    if is_repeated and state.veto_of(state.stable) is not None:
        return builder
    return vetoes.record_rollback(inputs, builder, target.id)


def _source_digest(inputs: PlanInput, builder: PlanBuilder, target: Revision) -> str:
    """Return the digest of the revision in the source; if that is unreadable, of the last one it had."""
    spec = inputs.desired.spec
    state = builder.state
    if spec is not None:
        return builder.digest_of(inputs.kind, spec.text)
    if state.held is not None:
        return state.held.insteadOf
    if state.offered is None and state.candidate is not None and target.id != state.stable:
        return ""  # unknown: a newer commit may be queued behind the aborted candidate
    # A stopped target may have come from an earlier command, and only a hold would offer it again.
    stopped = (each.revision for each in (state.rejected, state.postponed) if each is not None)
    last = next((revision for revision in stopped if revision != target.id), state.stable)
    return builder.history[state.offered or last].digest


def publish_now(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the gate of an immediate rollback in the pass that offers its revision."""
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
        and timing.find_awaited_fix(inputs, builder, gate) is None
        and not strategy_of(inputs.kind).withheld(inputs.observation, builder.state, gate)
        and gates.advances_former_stable(inputs.kind, builder.state, gate)
    )


def _mark_immediate(builder: PlanBuilder) -> PlanBuilder:
    """Record the rollback for later passes, if its target is published but needs gates to get traffic."""
    state = builder.state
    has_traffic_gates = state.has_route or state.graph(state.candidate) is not None
    if builder.rolling_out and has_traffic_gates and gates.targets_former_stable(state):
        return builder.with_state(immediate=state.attempt)
    return builder


def continue_at_deadline(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the next gate of an immediate rollback once it has waited long enough for proof."""
    if not builder.approvals.is_immediate or inputs.stop is not None:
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


def continue_without_git(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the traffic gate of an approved step for an emergency stop, whatever the policy's proof."""
    stop, state = inputs.stop, builder.state
    if stop is None or not stop.is_rollback or not gates.runs_rollback(state):
        return builder
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    if gate is None or classify_gate(state, gate) is not Transition.REQUESTS:
        return builder
    if not (builder.approvals.is_immediate or gate.base_step in builder.approvals.steps):
        return builder
    if 100 - stop.weight > state.published.traffic_percent:
        # The route has moved, and so proves no gate. Any other commit would send the traffic back.
        may_take = all(inputs.observation.request_replicas(gate.revision).values())
    else:
        is_current = state.published == inputs.published.file.state.published
        may_take = is_current and _is_proven(inputs, builder, gate)
    if not may_take:
        return builder
    builder = settle(inputs, take_gate(inputs, builder, gate, gate.approval("")))
    return builder.note("PROVEN", f"{gate.step} was proven by the cluster while Git was unavailable")


def _is_proven(inputs: PublishedPlanInput, builder: PlanBuilder, gate: gates.Gate) -> bool:
    return (
        not inputs.observation.missing(required_facts(builder.state, gate))
        and timing.gate_timing(inputs, builder, gate).may_open
        and not strategy_of(inputs.kind).withheld(inputs.observation, builder.state, gate)
    )


def is_immediate(command: Command | None) -> bool:
    """Return whether the command is a rollback that skips its gate."""
    return command is not None and command.kind is CommandKind.ROLLBACK and command.immediate


def is_published(state: State, revision_id: str) -> bool:
    """Return whether the output branch gives replicas to this revision. Its traffic may still be due."""
    if state.offered is None:
        return state.stable == revision_id
    return state.runs_candidate and state.candidate == revision_id
