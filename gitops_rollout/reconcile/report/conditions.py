"""Compute a rollout's detailed status conditions, which supplement Ready, Progressing and Stalled.

Some conditions reflect facts: statements about the cluster that must hold before the next step, such as "the
new revision (the candidate) is routable". A fact is unproven until it has been observed. Under `proof:
Manual` the service does not observe facts, so their conditions are Unknown: the reviewer confirms them by
merging the gate.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.policy.strategy import uses_component_partitions
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.planner.state.model import Rejected, State
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import Route, route_of
from gitops_rollout.reconcile.report.pass_report import WorkloadReport

AWAITED_FACTS = {
    FactType.LIVE: "the cluster to sync",
    FactType.ROUTABLE: "pods to become ready",
    FactType.ACCEPTED: Route.awaited,
    FactType.UNCONTESTED: "a conflicting route to be removed",
    FactType.DRAINED: "requests to drain",
    FactType.UPDATED: "all pods to be updated",
    FactType.REGISTERED: "workers to register",
    FactType.ACKNOWLEDGED: "routers to accept their policy",
    FactType.GONE: "old pods to terminate",
    FactType.KEPT: "the CRD to support partitions",
    FactType.OWNED: "an autoscaler to own the replicas",
    FactType.PASSED: "checks to pass",
    FactType.VERDICT: "an external check",
}
"""Completes "waiting for …" for each type of fact."""
_AWAITED_SUBJECTS = {
    FactType.ROUTABLE: "the pods of {} to become ready",
    FactType.DRAINED: "the requests of {} to drain",
    FactType.UPDATED: "all pods to run {}",
    FactType.REGISTERED: "the workers of {} to register",
    FactType.ACKNOWLEDGED: "routers to accept version {} of their policy",
    FactType.GONE: "the pods of {} to terminate",
    FactType.PASSED: "check {} to pass",
    FactType.VERDICT: "the verdict of check {}",
}


@dataclass(frozen=True, slots=True)
class Condition:
    """A Kubernetes-style status condition."""

    type: str
    status: str
    reason: str
    message: str


def unproven_findings(report: WorkloadReport) -> list[Finding]:
    """Return the observations that explain why the facts required for the next step do not hold."""
    return [report.seen.findings[fact] for fact in report.unproven if fact in report.seen.findings]


def describe_awaited(fact_type: FactType, state: State | None) -> str:
    """Complete "waiting for …" for a fact about one workload."""
    if fact_type is FactType.ACCEPTED and state is not None:
        return route_of(state).awaited
    return AWAITED_FACTS[fact_type]


def describe_unproven(report: WorkloadReport) -> str:
    """Describe the required facts that do not hold yet, with what was observed instead; empty if all hold."""
    # If this pass committed a change, the observations predate it and no longer apply.
    observed = {} if report.change_summary else report.seen.findings
    descriptions = ["the replica counts in the cluster"] if report.awaits_counts else []
    for fact in report.unproven:
        evidence = f" ({finding})" if str(finding := observed.get(fact, "")) else ""
        descriptions.append(_describe_awaited_fact(fact, report.state) + evidence)
    return "; ".join(descriptions)


def _describe_awaited_fact(fact: Fact, state: State | None) -> str:
    """Like `describe_awaited`, but name the check, the revision or the router policy."""
    if fact.subject and fact.type in _AWAITED_SUBJECTS:
        return _AWAITED_SUBJECTS[fact.type].format(fact.subject)
    return describe_awaited(fact.type, state)


def blames_check(rejected: Rejected, state: State) -> bool:
    """Return whether a rejection is recorded under the name of one of the policy's checks."""
    checks = (check for step in state.accepted.parsed_policy.steps for check in step.checks)
    return any(f"{rejected.said}: ".startswith(f"{check.name}: ") for check in checks)


def inspection_command(report: WorkloadReport) -> str:
    """Return a shell command with which the user can inspect a missing fact, or an empty string."""
    return next(
        (finding.inspect_command for finding in unproven_findings(report) if finding.inspect_command), ""
    )


def detailed_conditions(report: WorkloadReport) -> tuple[Condition, ...]:
    """Return the conditions other than Ready, Progressing and Stalled.

    They cover the cluster's sync state if it was observed, a rollout in progress, and conflicting gates.
    """
    conditions, state, sync = [], report.state, report.sync_status
    if sync is not None:
        conditions.append(Condition("Applied", _CONDITION_STATUS[sync.answer], sync.reason, sync.message))
    if report.blocked:
        conditions.append(Condition("RevisionResolved", "False", "HistoryUnknown", report.blocked[0].message))
    elif state is not None and (state.candidate or state.offered):
        conditions += _rollout_conditions(report, state)
    if messages := [note.message for note in report.notes if note.code == "MERGE_BLOCKED_BY_CONFLICT"]:
        conditions.append(Condition("MergeBlockedByConflict", "True", "EditedByPeople", "; ".join(messages)))
    return tuple(conditions)


_CONDITION_STATUS = {Answer.YES: "True", Answer.NO: "False", Answer.UNKNOWN: "Unknown"}


def _rollout_conditions(report: WorkloadReport, state: State) -> Iterator[Condition]:
    yield Condition("RevisionResolved", "True", "Recorded", f"{state.offered or state.candidate} is recorded")
    if state.candidate is not None:
        yield _fact_condition(report, state, FactType.ROUTABLE, "CandidateRoutable")
        if manages_routers(state):
            yield _fact_condition(report, state, FactType.ACKNOWLEDGED, "PolicyAcknowledged")
    if routing.published_route(state) is not None:
        yield _fact_condition(report, state, FactType.ACCEPTED, "RouteAccepted")
    if uses_component_partitions(state.strategy):
        yield _field_kept_condition(report)
    if report.gate is None:
        yield Condition("GatePassed", "True", "NothingAsked", "no gate is due")
    else:
        yield Condition("GatePassed", "False", "Waiting", f"gate {report.gate.step} is due")
    if not state.is_draining:
        yield Condition("Draining", "False", "NothingDrains", "")
    else:
        yield Condition("Draining", "True", "RequestsLeave", "it gets no new requests; its pods still run")


def _field_kept_condition(report: WorkloadReport) -> Condition:
    """Build the condition that says whether the live CRD preserves the per-component partition field.

    The InPlace strategy relies on that field to hold the candidate back. The planner adds the note NOT_KEPT
    if it has not seen that the field is preserved.
    """
    not_kept = next((note for note in report.notes if note.code == "NOT_KEPT"), None)
    if not_kept is not None:
        return Condition("RolloutFieldKept", "False", "NotProven", not_kept.message)
    return Condition("RolloutFieldKept", "True", "Observed", "")


def _fact_condition(report: WorkloadReport, state: State, fact_type: FactType, name: str) -> Condition:
    """Build the condition `name` for one kind of fact that the next step requires."""
    if state.accepted.parsed_policy.proof is Proof.MANUAL:
        return Condition(name, "Unknown", "Attested", "merging the next gate confirms it")
    missing = next((fact for fact in report.unproven if fact.type is fact_type), None)
    if missing is not None:
        finding = report.seen.findings.get(missing)
        message = f"waiting for {_describe_awaited_fact(missing, state)}: {finding or 'not observed yet'}"
        return Condition(name, "False", "NotProven", message)
    return Condition(name, "True", "Observed", "")
