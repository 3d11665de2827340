"""The notice on a gate whose merge stops stable before the candidate starts."""

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.policy.checks import OnFailure
from gitops_rollout.api.policy.policy import STEP_ALL, Proof
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.planner.state.external_checks import checks_blocking_weight, definition_of
from gitops_rollout.planner.state.gate import Gate, rollout_steps
from gitops_rollout.planner.state.model import State

DOWNTIME_LABEL = "Downtime: "
DOWNTIME_PREFIX = f"- {DOWNTIME_LABEL}"


def begins_downtime(state: State, gate: Gate) -> bool:
    is_first_step = state.candidate is None and (gate.partition is not None or gate.approves_rest)
    return state.stops_stable_first and is_first_step and not state.is_waking


def describe_downtime(context: GateContext) -> str:
    """State how long nothing serves, and how stable returns."""
    state = context.state
    outage = "this merge stops stable. Nothing serves until the new revision has loaded"
    if state.accepted.parsed_policy.proof is not Proof.CLUSTER:
        outage += " and you have merged its traffic gate" if state.has_route else ""
        return f"{outage}. The return is not automatic: if it does not start, abort, and stable loads again"
    checks = [definition_of(state, check.name) for check in context.external_checks]
    checks += rollout_steps(context.kind, state)[-1].checks
    before_traffic = checks_blocking_weight(state, STEP_ALL.name) if state.has_route else ()
    holding = {check.name for check in checks if check and check.on_failure is OnFailure.HOLD}
    holding -= set(before_traffic)
    exception = ""
    if holding:
        exception = f". A failure of check {' or '.join(sorted(holding))} waits for your abort instead"
    external = {check.name for check in context.external_checks if not check.is_probe}
    if awaited := sorted(external.intersection(before_traffic)):
        limit = format_duration(int(state.limits.outage.total_seconds()))
        exception += f". Stable also returns unless {' and '.join(awaited)} has passed {limit} after the load"
    return f"{outage}. If it fails, the return is automatic, and stable has to load again{exception}"
