"""The title of a gate, and the summary at the top of its text.

The summary is meant to be enough for a reviewer who reads no further. Its lines are "Stopped", "On merge",
"Change", "Pods", "Result", "Checks", "On failure", "Next", "To abort" and "To decline"; a gate omits those
that do not apply.
A gate without a partition moves no replicas.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import dropwhile
from typing import assert_never

from gitops_rollout.api.json_values import text
from gitops_rollout.api.policy.checks import OnFailure
from gitops_rollout.api.policy.gateway import Traffic
from gitops_rollout.api.policy.policy import GateMode, Proof
from gitops_rollout.api.text.markdown import break_autolinks, code_span
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Thresholds, WorkloadKey
from gitops_rollout.output.gates.text import service_route
from gitops_rollout.output.gates.text.context import GateContext, is_checked_by_service
from gitops_rollout.output.gates.text.first_rollout_notice import name_taken_route
from gitops_rollout.output.gates.text.metric_checks_section import evidence_lines, summarize_metric_checks
from gitops_rollout.output.gates.text.next_merge import needs_merge
from gitops_rollout.output.gates.text.outcome import Outcome
from gitops_rollout.output.gates.text.pod_impact import (
    NO_RESTART,
    describe_deleted_pods,
    describe_moved_pods,
    describe_stopped_pods,
    stable_replicas_making_room,
)
from gitops_rollout.output.gates.text.replicas_gate import describe_fallback_to_default
from gitops_rollout.output.gates.text.rollback_notice import is_rollback
from gitops_rollout.output.gates.text.step_gates.checklist import describe_waived_facts
from gitops_rollout.output.gates.text.step_phrases import (
    COMPLETE_COMES_NEXT,
    describe_next_gate,
    fit_title,
    fit_version_title,
    later_approved_steps,
    position_of_step,
    step_position,
    version_names,
)
from gitops_rollout.output.gates.text.what_changes_section import describe_change
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, ApprovalLoss
from gitops_rollout.planner.state.external_checks import checks_blocking_weight
from gitops_rollout.planner.state.facts import UNCONTESTED, Answer
from gitops_rollout.planner.state.gate import (
    ATTACH,
    COMPLETE,
    DELETE,
    DETACH,
    DRAINED,
    PROMOTE,
    REPLICAS,
    TAKE_OVER,
    TRAFFIC_TO_STABLE,
    UNPROTECTED,
    Gate,
    rollout_steps,
    targets_former_stable,
)
from gitops_rollout.planner.state.inconclusive import Inconclusive, describe_inconclusive
from gitops_rollout.planner.state.partition_math import build_stages
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.candidate_size import describe_candidate_size, describe_size_at
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import published_share, route_of

STAYS = "the rollout then stays at its current step"
_ALL_REPLICAS = "all replicas"
_CHANGED_ANSWERS = "the new version's answers differ from stable's; read the samples below"
_CHANGED_VECTORS = "the new version's vectors do not fit indexes that were built with stable"
_MAX_REASONS = 2000
_SHRINK_COMES_FIRST = (
    f"the gate `{DRAINED}` removes the replicas that stable no longer needs; apart from that, "
)


def gate_title(name: str, gate: Gate, context: GateContext) -> str:
    """Return a gate's title, such as `serving/chat 2/4: 2 of 8 groups → vllm 0.10.2`."""
    versions = version_names(context, gate.revision)
    if is_rollback(context.state):
        name = f"{name} rollback"
    titles: Mapping[str, str] = {
        COMPLETE: fit_title(f"{name} complete: all replicas run ", versions),
        DELETE: f"{name} delete 1/2: remove its prune protection",
        UNPROTECTED: f"{name} detach 2/2: delete its route"
        if gate.route_digest
        else f"{name} delete 2/2: delete the workload",
        ATTACH: f"{name} attach: publish its route",
        TAKE_OVER: f"{name} attach: move traffic to its new route",
        DETACH: f"{name} detach 1/2: remove its route's prune protection",
        TRAFFIC_TO_STABLE: f"{name}: return traffic to stable",
        REPLICAS: f"{name} replicas: hand the counts over to an autoscaler",
        PROMOTE: f"{name} routers: remove stable from their policy",
        DRAINED: f"{name} drained: remove the drained pods",
    }
    if gate.starts:
        offered = version_names(context, gate.starts)
        return fit_title(f"{name}: take its route over, and roll out ", offered)
    if gate.step in titles:
        return titles[gate.step]
    moves = _describe_shift(context, gate) if gate.partition is None else _short_replica_share(context, gate)
    traffic = _included_traffic(context, gate)
    implied_weight = 100 if moves == _ALL_REPLICAS else 0
    if traffic is not None and traffic.weight not in (None, implied_weight):
        moves += f", {traffic.weight}% of traffic"
    step = f"{name} {step_position(context, gate)}"
    if later := later_approved_steps(context, gate):  # a group's table shows only the title
        more = plural(len(later), "more step")
        return fit_version_title([f"{step}: {moves}, then {more} → ", f"{step} and {more} → "], versions)
    return fit_title(f"{step}: {moves} → ", versions)


def summary_lines(key: WorkloadKey, context: GateContext, gate: Gate, *, is_draft: bool = False) -> list[str]:
    """Return the summary of a gate. A draft has no "Checks" line, because nothing is to be confirmed yet."""
    items = summary_items(key, context, gate, is_draft=is_draft)
    lines = []
    for label, value in items.items():
        lines += [f"- {label}: {value}", *(evidence_lines(context) if label == "Checks" else ())]
    return lines


def abort_command(context: GateContext) -> str:
    return f"`gitops-rollout abort {context.cli_target}`"


def summary_items(
    key: WorkloadKey, context: GateContext, gate: Gate, *, is_draft: bool = False
) -> dict[str, str]:
    """Return the text of each summary line that applies, by its label."""
    is_step = bool(step_position(context, gate))
    effect = _describe_step(key, context, gate) if is_step else _describe_gate_effect(key, context, gate)
    if effect is None:
        return {}
    # After an abort, nothing is left to abort or decline.
    advances = (
        is_step
        or gate.starts
        or (gate.step in (COMPLETE, DRAINED) and context.state.phase is not RolloutPhase.ROLLING_BACK)
    )
    on_merge = effect.on_merge
    if later := later_approved_steps(context, gate):
        on_merge += (
            f". This merge also approves {', '.join(later)}, for this revision and policy. Each follows "
            "without another pull request when the checks pass"
        )
    outcome, pods = Outcome.of(key, context, gate) if advances else None, effect.pods
    ends_drain = gate.step == DRAINED and gate.stable_replicas is None
    if (
        outcome
        and not ends_drain
        and (stops := outcome.describe_later_stops(_stable_after_merge(context, gate)))
    ):
        pods = f"{'none stops at the merge' if pods == NO_RESTART else pods}; {stops}"
    lines = {
        "Stopped": _describe_stop(context) if advances else "",
        "On merge": on_merge,
        "Change": describe_change(context, gate) if advances else "",
        "Pods": pods,
        "Result": outcome.describe() if outcome else "",
        "Checks": "" if is_draft else _describe_checks(context, gate),
        "On failure": _describe_safeguards(context, gate) if is_step or gate.starts else "",
        "Next": f"{_SHRINK_COMES_FIRST}{effect.next}"
        if outcome and outcome.awaits_shrink and effect.next
        else effect.next,
        "To abort": f"run {abort_command(context)}{_describe_abort_cost(context, outcome)}"
        if advances
        else "",
        "To decline": f"run `gitops-rollout gate decline {context.cli_target}`; {STAYS}" if advances else "",
    }
    return {label: value for label, value in lines.items() if value}


def _describe_stop(context: GateContext) -> str:
    """Name every doubt about the candidate that the merge accepts."""
    approvals = context.state.approvals
    has_samples = context.state.candidate is not None  # after a postponement, only the record has them
    untested = [
        record
        for record in approvals.unaccepted
        if record.cause is not Inconclusive.CHANGED_ANSWERS or not has_samples
    ]
    reasons = [_CHANGED_VECTORS] if approvals.loss is ApprovalLoss.VECTORS_CHANGED else []
    if len(untested) < len(approvals.unaccepted):
        reasons.append(_CHANGED_ANSWERS)
    if untested:
        causes = code_span(break_autolinks(mask_text(describe_inconclusive(untested))), _MAX_REASONS)
        reasons.append(f"the new version is not fully tested, and this merge goes on regardless: {causes}")
    return "; ".join(reasons)


def _stable_after_merge(context: GateContext, gate: Gate) -> Thresholds:
    """Return the replicas that stable keeps of each component which the gate itself shrinks."""
    if gate.partition is None or not strategy_traits(context.kind).object_per_revision:
        return gate.stable_replicas or {}
    return stable_replicas_making_room(context, gate)


def _describe_abort_cost(context: GateContext, outcome: Outcome | None) -> str:
    if context.state.stops_stable_first:
        return "; once stable has stopped, nothing serves until it has loaded again"
    cost = f"; {outcome.describe_abort_cost()}" if outcome else ""
    capacity = context.state.accepted.parsed_policy.capacity
    if strategy_traits(context.kind).object_per_revision and capacity.forbids_surge:
        return f"{cost}; traffic and replicas then return in rounds, as stable's pods load"
    return cost


def _describe_step(key: WorkloadKey, context: GateContext, gate: Gate) -> _GateEffect:
    step = f"step {step_position(context, gate).replace('/', ' of ')}"
    version, follow_up = version_names(context, gate.revision)[0], _describe_follow_up(context, gate)
    if gate.partition is None:
        shift = f"sends {_describe_shift(context, gate)} to {version}"
        if service_route.selects_candidate(context.state) and gate.weight != 100:
            shift = f"starts its soak, and {version} keeps {_describe_shift(context, gate)}"
        return _GateEffect(f"{step} {shift}", next=follow_up)
    on_merge = f"{step} runs {version} on {_replicas_after_merge(context, gate)}"
    # A candidate that this gate replaces runs another revision, so its replicas are no progress.
    if context.state.candidate == gate.revision and (
        so_far := describe_candidate_size(context.kind, context.state)
    ):
        on_merge += f" (so far: {_in_replicas(so_far)})"
    if _approved_partition(context, gate) != gate.partition:
        at_once = describe_size_at(context.kind, context.state, gate.counts, gate.partition)
        limit = "capacity" if gate.goal is None else "maxUnavailable"
        on_merge += f": first {at_once}, then the rest as `{limit}` allows, without another gate"
    weight = strategy_of(context.kind).weight_during(context.kind, context.history, context.state, gate)
    if weight > context.state.published.traffic_percent:
        share = service_route.share_at_weight(context.state, weight)
        on_merge += f"; its ready replicas get {share}% of traffic at once, while the new ones load"
    if service_route.selects_candidate(context.state):
        grown = service_route.grow_candidate(context, gate, _approved_partition(context, gate))
        on_merge += (
            f". {service_route.name_services(grown)} sends requests to the new pods as soon as they are "
            f"ready, so this merge approves their traffic: {published_share(grown)}% in all"
        )
    return _GateEffect(on_merge, describe_moved_pods(key, context, gate.undivided), follow_up)


def _describe_checks(context: GateContext, gate: Gate) -> str:
    """State whether the service or the reviewer checks the cluster, and the results of the checks."""
    uncontested = context.observation.findings.get(UNCONTESTED)
    if not is_checked_by_service(context.state, gate):
        cluster = "the cluster was not checked automatically; confirm the list below before you merge"
    elif waived := describe_waived_facts(context, gate):
        cluster = f"the cluster has not shown that {', or that '.join(waived)}"
    elif gate.step == ATTACH and uncontested is not None and uncontested.answer is Answer.NO:
        cluster = f"another route competes with this one: {uncontested.description}"
    else:
        cluster = "the cluster was checked automatically before this gate opened"
    return "; ".join([*summarize_metric_checks(context), cluster])


def _describe_safeguards(context: GateContext, gate: Gate) -> str:
    """Name the failures that stop the steps which this merge approves, if the service watches them."""
    if context.state.accepted.parsed_policy.proof is not Proof.CLUSTER:
        return ""
    steps = rollout_steps(context.kind, context.state)
    first, *later = [*dropwhile(lambda step: step.name != gate.base_step, steps)] or steps
    checks = [*first.checks]
    for step in later:
        if gate.approves_rest and step.gate is GateMode.ONCE:
            checks += step.checks

    def names(reaction: OnFailure) -> str:
        return " or ".join(
            dict.fromkeys(f"`{check.name}`" for check in checks if check.on_failure is reaction)
        )

    safeguards = "the service rolls back if the new pods keep crashing or do not serve in time"
    if fatal := names(OnFailure.ROLLBACK):
        safeguards += f", or if check {fatal} fails"
    if holding := names(OnFailure.HOLD):
        safeguards += f"; it only holds the rollout if check {holding} fails"
    return safeguards


def _included_traffic(context: GateContext, gate: Gate) -> Traffic | None:
    """Return the traffic shift that a step gate also approves; None if traffic has its own gate or
    no route.
    """
    state = context.state
    if (
        gate.partition is None
        or routing.published_route(state) is None
        or needs_merge(context, gate, f"{gate.step}{TRAFFIC_SUFFIX}")
    ):
        return None
    if route_of(state).selects_pods:
        return Traffic(weight=service_route.forecast_share(context, gate, _approved_partition(context, gate)))
    return next((step.traffic for step in rollout_steps(context.kind, state) if step.name == gate.step), None)


def _describe_shift(context: GateContext, gate: Gate) -> str:
    """Describe the candidate's traffic after a gate that moves no replicas."""
    return _describe_traffic(
        Traffic(
            header=bool(gate.header), weight=service_route.share_at_weight(context.state, gate.weight or 0)
        )
    )


def _describe_traffic(gate: Traffic) -> str:
    marked = ["canary-header requests"] if gate.header else []
    weighted = [f"{gate.weight}% of traffic"] if gate.weight else []
    return " and ".join([*marked, *weighted]) or "no traffic"


def _short_replica_share(context: GateContext, gate: Gate) -> str:
    """Describe the candidate's replicas after the merge briefly, however many components there are."""
    after, share = _replicas_after_merge(context, gate), text(gate.allows.get("replicas")) or "1"
    # A comma means a list of components. That is too long for a title, so use the step's own size instead.
    if "," not in after:
        return after
    return f"{share} of replicas" if share.endswith("%") else f"{share} of each component"


def _replicas_after_merge(context: GateContext, gate: Gate) -> str:
    """Describe how much of the workload runs the candidate after the merge, such as `2 of 8 groups`."""
    partition = _approved_partition(context, gate)
    return _in_replicas(describe_size_at(context.kind, context.state, gate.counts, partition))


def _in_replicas(size: str) -> str:
    """Reword a size so that it can follow "runs on"."""
    return {"everything": _ALL_REPLICAS, "nothing more": "no more replicas"}.get(size, size)


def _approved_partition(context: GateContext, gate: Gate) -> Thresholds:
    """Return the partition that a merge leads to without another approval.

    Under Parallel with Cluster proof, that includes the part of the step that exceeds `capacity`.
    """
    kind, state, partition = context.kind, context.state, gate.undivided.partition or {}
    if not strategy_traits(kind).object_per_revision or needs_merge(
        context, gate, gate.step, adds_replicas=True
    ):
        return partition
    paused = sizing.paused_components(kind, state)
    target = _step_partition(context, gate)
    return {
        name: number if name in paused else min(number, target.get(name, number))
        for name, number in partition.items()
    }


def _step_partition(context: GateContext, gate: Gate) -> Thresholds:
    """Return the partition at the end of a gate's step."""
    bounds = replica_bounds(context.kind, context.history, context.state)
    stages = build_stages(rollout_steps(context.kind, context.state), bounds.counts)
    return next((bounds.clamp(stage.partition) for stage in stages if stage.step.name == gate.step), {})


def _keeps_last_replicas(context: GateContext, gate: Gate) -> bool:
    """Return whether stable's last replicas serve during the soak, as their successors need the room."""
    state = context.state
    if state.stops_stable_first or targets_former_stable(state):
        return False
    if strategy_traits(context.kind).object_per_revision:
        return state.accepted.parsed_policy.capacity.forbids_surge
    return any((gate.partition or {}).values())


def _describe_service_step(context: GateContext, gate: Gate) -> str:
    """Describe what follows a step that changes no selector of its Service route; else ""."""
    share = service_route.forecast_share(context, gate, _approved_partition(context, gate))
    next_gate = describe_next_gate(context, gate)
    if not share and _approved_partition(context, gate) == _step_partition(context, gate):
        return f"{service_route.explain_no_traffic(context, gate)}; then {next_gate}"
    if share == 100 or not service_route.selects_candidate(context.state):
        return ""
    if _included_traffic(context, gate) is not None:
        return f"when the new replicas are ready, {next_gate}"
    return f"the gate `{gate.step}{TRAFFIC_SUFFIX}` confirms that the new replicas serve"


def _describe_follow_up(context: GateContext, gate: Gate) -> str:
    """Describe what happens automatically after a step, and which gate comes next.

    The cases are, in order: a gate that only shifts traffic; a Parallel rollout without a route; a step that
    includes its traffic shift; a step followed by a separate traffic gate; and any other step without a
    route.
    """
    next_gate = describe_next_gate(context, gate)
    if gate.partition is None:
        return next_gate
    if strategy_traits(context.kind).object_per_revision and sizing.is_unrouted(context.kind, context.state):
        return f"traffic follows the replicas if your Services select both revisions; then {next_gate}"
    if route_of(context.state).selects_pods and (course := _describe_service_step(context, gate)):
        return course
    if (traffic := _included_traffic(context, gate)) is not None:
        share = (
            "traffic in proportion to its replicas" if traffic.weight is None else _describe_traffic(traffic)
        )
        if traffic.weight == 100 and _keeps_last_replicas(context, gate):
            share = "traffic in proportion to its replicas, and the rest after the soak,"
        passed = "".join(
            f" and check {name} has passed" for name in checks_blocking_weight(context.state, gate.step)
        )
        when = f"when the new replicas are ready{passed}"
        return f"{when}, the candidate gets {share} without another gate; then {next_gate}"
    if routing.published_route(context.state) is not None:
        return f"the gate `{gate.step}{TRAFFIC_SUFFIX}` shifts traffic to the new replicas"
    return next_gate


@dataclass(frozen=True, slots=True)
class _GateEffect:
    """The "On merge", "Pods" and "Next" lines of a summary. An empty line is left out."""

    on_merge: str
    pods: str = NO_RESTART
    next: str = ""


_FIXED_EFFECTS = {
    TRAFFIC_TO_STABLE: _GateEffect("all traffic returns to stable"),
}
_ROUTE_EFFECTS = {
    ATTACH: _GateEffect("is published with the settings below"),
    TAKE_OVER: _GateEffect("replaces the route in the source and takes all of its traffic"),
    DETACH: _GateEffect("loses its prune protection and keeps serving"),
    UNPROTECTED: _GateEffect("is deleted from the output branch"),
}


def _describe_gate_effect(key: WorkloadKey, context: GateContext, gate: Gate) -> _GateEffect | None:
    """Describe the merge of a gate with a reserved name; None for any other gate."""
    if gate.route_digest and gate.step in _ROUTE_EFFECTS:
        return _describe_route_gate(context, gate)
    if gate.step == REPLICAS:
        return _GateEffect(
            "the replica counts are removed from the output branch, so that an autoscaler can own them",
            "unchanged if another field manager owns the counts; "
            f"otherwise {describe_fallback_to_default(key, context, gate)}",
        )
    if gate.step in (DELETE, UNPROTECTED):
        return _describe_workload_deletion(key, context, gate)
    if gate.step == DRAINED:
        return _describe_drain(key, context, gate)
    if gate.step == COMPLETE:
        return _describe_completion(context, gate)
    return _FIXED_EFFECTS.get(gate.step)


def _describe_route_gate(context: GateContext, gate: Gate) -> _GateEffect:
    if gate.starts and (route := routing.wanted_route(context.state)) is not None:
        return _describe_start(context, name_taken_route(route))
    on_merge = f"the route {gate.allows.get('route')} {_ROUTE_EFFECTS[gate.step].on_merge}"
    return _GateEffect(on_merge, next=_describe_deletion(context, gate) if gate.step == DETACH else "")


def _describe_start(context: GateContext, route: str) -> _GateEffect:
    on_merge = f"the rollout takes {route} over"
    first = rollout_steps(context.kind, context.state)[0]
    if first.gate is GateMode.MERGE or context.state.approvals.loss is ApprovalLoss.VETOED:
        return _GateEffect(on_merge, next=f"the gate `{first.name}` starts the new revision")
    if first.gate is GateMode.AUTOMATIC:
        on_merge += ", and the new revision then starts without another gate"
    pods = "they start beside stable's, which stop as their traffic leaves"
    capacity = context.state.accepted.parsed_policy.capacity
    if context.state.stops_stable_first:
        pods = "stable's stop, and then the new ones start"
    elif not strategy_traits(context.kind).object_per_revision:
        pods = "each step restarts its share of them"
    elif capacity.forbids_surge:
        pods = f"stable gives up {capacity.max_unavailable} at a time, before their successors start"
    return _GateEffect(on_merge, pods)


def _describe_workload_deletion(key: WorkloadKey, context: GateContext, gate: Gate) -> _GateEffect:
    if gate.step == UNPROTECTED:
        return _GateEffect("the workload is deleted", describe_deleted_pods(key, context))
    stops_later = needs_merge(context, gate, UNPROTECTED)
    pods = "no pod stops yet" if stops_later else describe_deleted_pods(key, context)
    return _GateEffect("the workload loses its prune protection", pods, _describe_deletion(context, gate))


def _describe_deletion(context: GateContext, gate: Gate) -> str:
    if needs_merge(context, gate, UNPROTECTED):
        return "a second gate deletes it"
    return "it is deleted without another gate, as soon as the cluster has applied this change"


def _describe_completion(context: GateContext, gate: Gate) -> _GateEffect:
    stable = version_names(context, context.state.stable)[0]
    match context.state.phase:
        case RolloutPhase.IDLE | RolloutPhase.ROLLING_BACK:
            return _GateEffect(f"the aborted rollout ends, and {stable} remains the stable revision")
        case RolloutPhase.OFFERED | RolloutPhase.ROLLING_OUT | RolloutPhase.REPLACING:
            version = version_names(context, gate.revision)[0]
            return _GateEffect(
                f"the rollout ends, and {version} becomes the stable revision",
                next=f"returning to {stable} then takes a rollback instead of an abort",
            )
        case _:
            assert_never(context.state.phase)


def _describe_drain(key: WorkloadKey, context: GateContext, gate: Gate) -> _GateEffect:
    state = context.state
    if state.phase is RolloutPhase.ROLLING_BACK:
        candidate = version_names(context, state.candidate or "")[0]
        return _GateEffect(
            f"{candidate}, which gets no more traffic, is removed", "the candidate's pods stop"
        )
    stable = version_names(context, state.stable)[0]
    if gate.partition is not None:
        on_merge = f"{version_names(context, gate.revision)[0]} replaces the last replicas of {stable}"
        is_gated = needs_merge(context, gate, COMPLETE)
        ending = COMPLETE_COMES_NEXT if is_gated else "the rollout completes automatically"
        return _GateEffect(on_merge, describe_moved_pods(key, context, gate), ending)
    pods = (
        describe_stopped_pods(key, context, gate.stable_replicas)
        if gate.stable_replicas is not None
        else "the drained pods of stable stop"
    )
    position = position_of_step(context, state.published.step or "")
    after = f"after step {position.replace('/', ' of ')}, " if position else ""
    return _GateEffect(f"{after}the replicas of {stable} that traffic no longer needs are removed", pods)
