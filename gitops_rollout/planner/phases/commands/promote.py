"""The `promote` command: go to a later step, or to the end, without the soaks and checks on the way.

The command records its target, and `promotion` applies that to each gate. Under Cluster proof the service
then takes the gates as it observes their facts. Under Manual proof a merge is the only evidence of a fact, so
each gate opens at once and still needs its merge.

The command itself counts as the merge of a due gate that starts pods. If both revisions share one object,
it starts the pods of all steps up to the target.
"""

from dataclasses import replace

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner import transitions
from gitops_rollout.planner.phases import due_gate, promotion, timing
from gitops_rollout.planner.phases.commands import verdicts
from gitops_rollout.planner.phases.observation import checks, unhealthy_stable
from gitops_rollout.planner.phases.output_branch.merges import take_gate
from gitops_rollout.planner.phases.source_spec import succession
from gitops_rollout.planner.phases.unattended import decide_unattended
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, Promotion
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import soak_ends_at
from gitops_rollout.planner.state.external_checks import bypassed_checks
from gitops_rollout.planner.state.gate import COMPLETE, Gate
from gitops_rollout.planner.state.inputs import Command, PlanInput, Presence, PublishedPlanInput
from gitops_rollout.planner.state.metric_window import needed_soak_seconds
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies.live_ordinals import count_renumbered, hold_for_gaps
from gitops_rollout.planner.strategies.registry import strategy_of


def why_refused(inputs: PlanInput, builder: PlanBuilder, command: Command) -> str:
    """Explain why the rollout cannot be promoted, and what to do instead. Return "" if it can."""
    state = builder.state
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    if why := strategy_of(inputs.kind).withheld(inputs.observation, state, gate):  # not even a merge counts
        return why
    if gate is None or state.offered is None or state.withdraw is not None:
        return "there is nothing to promote: no step remains"
    target = _find_target(inputs, builder, gate, command)
    if not promotion.leads_to(inputs.kind, builder, gate, target):
        return _why_not_ahead(inputs, builder, gate, command)
    if command.skip_soak and not command.reason:
        return "--skip-soak needs a --reason"
    unpassed = (f"{name} has not passed" for name in bypassed_checks(state, gate, target))
    unfinished = "; ".join(filter(None, (_describe_soak(inputs, builder, gate, target), *unpassed)))
    if unfinished and not command.skip_soak:
        return f"{unfinished}; to skip that, add --skip-soak and --reason"
    taken = count_renumbered(inputs, builder, _find_gate_to_take(inputs, builder, gate, target) or gate)
    return _why_gate_closed(hold_for_gaps(inputs, builder, taken), builder, command, gate)


def promote(inputs: PlanInput, builder: PlanBuilder, command: Command) -> PlanBuilder:
    """Record the target, waive the external checks before it, and take the gate that needs no more proof."""
    state = builder.state
    due = due_gate.next_gate_due(inputs.kind, builder.history, state)
    if due is None:
        return builder
    target = _find_target(inputs, builder, due, command)
    if not promotion.leads_to(inputs.kind, builder, due, target):
        return builder
    gate = _find_gate_to_take(inputs, builder, due, target)
    waits = timing.gate_timing(inputs, builder, due)
    hold = waits.hold or waits.deferred_hold
    is_observed = builder.policy.proof is Proof.CLUSTER

    active = [freeze.name for freeze in inputs.desired.freezes if freeze.is_active(inputs.now)]
    promoted = Promotion(state.attempt, target, command.override, tuple(active) if command.override else ())
    promoted = replace(promoted, pipelines=_list_overridden_pipelines(inputs, builder, command))
    builder = verdicts.waive_checks(inputs, builder, bypassed_checks(state, due, target), command.reason)
    builder = builder.renew_approval().with_state(promoted=promoted).with_postponement(retryAt=None)

    message = "to the end by command" if target == COMPLETE else f"to step {target} by command"
    message += f", over {hold}" if hold else ""
    message += f": {command.reason}" if command.reason else ""
    if gate is not None:
        builder = take_gate(inputs, builder, gate, gate.approval(builder.approved_base))
    following = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    if doubt := decide_unattended(inputs, builder, following).hold:
        message += f". The next gate still waits for {doubt}"
    elif promotion.covering(inputs.kind, builder, following):
        message += (
            ". Each gate on the way follows as soon as the cluster is ready for it"
            if is_observed
            else ". Each gate on the way opens at once; merge it to confirm that the cluster is ready"
        )
    return builder.note("PROMOTED", message)


def _list_overridden_pipelines(inputs: PlanInput, builder: PlanBuilder, command: Command) -> tuple[str, ...]:
    earlier = builder.approvals.promotion
    causes = earlier.pipelines if earlier is not None else ()
    offered = builder.history.get(builder.state.offered)
    if command.override and offered is not None:
        causes += succession.find_clearance(inputs, builder, offered).causes
    return causes


def _why_not_ahead(inputs: PlanInput, builder: PlanBuilder, gate: Gate, command: Command) -> str:
    if not promotion.is_rollout_gate(gate):
        return f"there is nothing to promote yet: gate {gate.step} comes first"
    names = _step_names(inputs, builder)
    remaining = [name for name in names if promotion.leads_to(inputs.kind, builder, gate, name)]
    if not remaining:
        return f"there is nothing to promote: no step remains; to finish the rollout, use --to {COMPLETE}"
    return f"{command.step} is not a remaining step; choose one of {', '.join(remaining)}, {COMPLETE}"


def _step_names(inputs: PlanInput, builder: PlanBuilder) -> list[str]:
    return [step.name for step in gates.rollout_steps(inputs.kind, builder.state)]


def _find_target(inputs: PlanInput, builder: PlanBuilder, gate: Gate, command: Command) -> str:
    """Return the step that the command names, or `complete`."""
    target, state = command.step.removesuffix(TRAFFIC_SUFFIX), builder.state
    # At the last step, only its soak is left to skip. Repeating the command that led there must not do that.
    promoted = builder.approvals.promotion
    is_repeated = promoted is not None and promoted.step == target
    at_last_step = target == state.published.step == _step_names(inputs, builder)[-1]
    if command.skip_soak and at_last_step and not is_repeated:
        return target if promotion.leads_to(inputs.kind, builder, gate, target) else COMPLETE
    return target


def _find_gate_to_take(inputs: PlanInput, builder: PlanBuilder, due: Gate, target: str) -> Gate | None:
    """Return the gate that starts the most pods on the way to the target, if it may be taken now."""
    if builder.policy.proof is Proof.CLUSTER and not _is_proven(inputs, builder, due):
        return None
    ahead = due_gate.remaining_gates(inputs.kind, builder.history, builder.state)
    return next(
        (gate for gate in reversed(ahead) if promotion.leads_to(inputs.kind, builder, gate, target)), None
    )


def _is_proven(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether the cluster shows the facts that the gate needs before a person may merge it."""
    if isinstance(inputs, PublishedPlanInput) and not inputs.published.is_untouched:
        return False  # the observation describes the commit before a merge
    waived = unhealthy_stable.waived_fact(inputs, builder, gate, automatic=False)
    missing = inputs.observation.missing(transitions.required_facts(builder.state, gate))
    return all(fact == waived for fact in missing)


def _describe_soak(inputs: PlanInput, builder: PlanBuilder, gate: Gate, target: str) -> str:
    """Describe the soak or the metric checks that the command would skip, or return ""."""
    state, observed = builder.state, builder.policy.proof is Proof.CLUSTER
    step = gates.current_step(inputs.kind, state)
    required = timing.required_soak_seconds(inputs, builder, gate)
    if step is None or (target == step.name and not required):
        return ""
    length = max(required, needed_soak_seconds(state, step))
    awaits_traffic = gate.step == f"{step.name}{TRAFFIC_SUFFIX}" and not required
    soak_end = None if awaits_traffic else soak_ends_at(state, length)
    if (observed or awaits_traffic) and length and soak_end is None:
        return f"the soak of step {step.name} {'is paused' if state.since.paused else 'has not begun'}"
    if soak_end is not None and soak_end > inputs.now:
        return f"step {step.name} soaks until {format_timestamp(soak_end)}"
    unpassed = checks.unpassed_checks(inputs, builder) if observed else ()
    return "; ".join(
        f"{fact.subject} has not passed: {inputs.observation.findings.get(fact, 'nobody knows')}"
        for fact in unpassed
    )


def _why_gate_closed(inputs: PlanInput, builder: PlanBuilder, command: Command, gate: Gate) -> str:
    """Explain why a freeze, a window or another wait blocks a promotion. Empty if none, or if overridden."""
    earlier = builder.approvals.promotion
    # An earlier override still counts for other pipelines, but not for the calendar or the queue.
    waits = timing.gate_timing(
        inputs, builder.with_state(promoted=earlier and replace(earlier, override=False)), gate
    )
    obstacle = str(waits.hold or waits.deferred_hold or "")
    if inputs.desired.presence is Presence.UNSEEN and not gates.advances_former_stable(
        inputs.kind, builder.state, gate
    ):
        obstacle = obstacle or "the source, which is unreadable now and may hold a freeze"
    if obstacle and not command.override:
        return f"it waits for {obstacle}; to promote anyway, add --override and --reason"
    return "--override needs a --reason" if command.override and not command.reason else ""
