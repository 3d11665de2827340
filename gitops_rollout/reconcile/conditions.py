"""The specific conditions of a rollout, beside Ready, Progressing and Stalled (delivery-gateway G).

What nobody observes is Unknown: under Manual proof people attest it when they merge.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.graph_terms import Strategy
from gitops_rollout.api.policy import Proof
from gitops_rollout.reconcile.report import WorkloadReport
from gitops_rollout.rollout.routers import router_policy
from gitops_rollout.rollout.state.facts import About, Answer, Finding
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.traffic import routing


@dataclass(frozen=True, slots=True)
class Condition:
    """One condition as Kubernetes writes them."""

    type: str
    status: str
    reason: str
    message: str


def findings(report: WorkloadReport) -> list[Finding]:
    """Give what was seen instead of the facts that are missing."""
    return [report.seen.findings[fact] for fact in report.unproven if fact in report.seen.findings]


def lacking(report: WorkloadReport) -> str:
    """Say which facts are missing, and what was seen instead; empty where none is."""
    # What was seen before this pass's commit says nothing of what is missing after it.
    known = {} if report.words else report.seen.findings
    seen = ((str(fact), known.get(fact)) for fact in report.unproven)
    return "; ".join(f"{fact} ({one})" if one is not None else fact for fact, one in seen)


def look(report: WorkloadReport) -> str:
    """Give the command that shows what is missing."""
    return next((one.look for one in findings(report) if one.look), "")


def specific(report: WorkloadReport) -> tuple[Condition, ...]:
    """Give what is known beside Ready: of the cluster, if anybody looked, and of a rollout that is on."""
    return (*_applied(report), *_of_rollout(report), *_conflict(report))


def _conflict(report: WorkloadReport) -> Iterator[Condition]:
    if found := [one.message for one in report.notes if one.code == "MERGE_BLOCKED_BY_CONFLICT"]:
        yield Condition("MergeBlockedByConflict", "True", "EditedByPeople", "; ".join(found))


_WORDS = {Answer.YES: "True", Answer.NO: "False", Answer.UNKNOWN: "Unknown"}


def _applied(report: WorkloadReport) -> Iterator[Condition]:
    if report.applied is not None:
        yield Condition(
            "Applied", _WORDS[report.applied.answer], report.applied.reason, report.applied.message
        )


def _of_rollout(report: WorkloadReport) -> tuple[Condition, ...]:
    """Give the conditions that hold of a rollout that is on; none of a workload at rest."""
    state = report.state
    if report.blocked:
        return (Condition("RevisionResolved", "False", "HistoryUnknown", report.blocked[0].message),)
    if state is None or (state.candidate is None and state.offered is None):
        return ()
    return (
        Condition("RevisionResolved", "True", "Recorded", f"{state.offered or state.candidate} is recorded"),
        *_facts(report, state),
        _gate(report),
        _draining(state),
    )


def _facts(report: WorkloadReport, state: State) -> Iterator[Condition]:
    if state.candidate is not None:
        yield _observed(report, state, About.ROUTABLE, "CandidateRoutable")
        if router_policy.managed(state):
            yield _observed(report, state, About.ACKNOWLEDGED, "PolicyAcknowledged")
    if routing.terms(state) is not None:
        yield _observed(report, state, About.ACCEPTED, "RouteAccepted")
    if state.strategy is Strategy.IN_PLACE:
        yield _field_kept(report)


def _field_kept(report: WorkloadReport) -> Condition:
    """Say whether the cluster keeps the field that holds a candidate back (R26); a note says when not."""
    lacks = next((one for one in report.notes if one.code == "NOT_KEPT"), None)
    if lacks is not None:
        return Condition("RolloutFieldKept", "False", "NotProven", lacks.message)
    return Condition("RolloutFieldKept", "True", "Observed", "")


def _observed(report: WorkloadReport, state: State, about: About, name: str) -> Condition:
    """Say what is known of a fact that the next transition stands on."""
    if state.accepted.terms.proof is Proof.MANUAL:
        return Condition(name, "Unknown", "Attested", "merging the next gate confirms it")
    lacks = next((fact for fact in report.unproven if fact.about is about), None)
    if lacks is not None:
        seen = report.seen.findings.get(lacks)
        return Condition(name, "False", "NotProven", f"{lacks}: {seen or 'not observed yet'}")
    return Condition(name, "True", "Observed", "")


def _gate(report: WorkloadReport) -> Condition:
    if report.gate is None:
        return Condition("GatePassed", "True", "NothingAsked", "no gate is due")
    return Condition("GatePassed", "False", "Waiting", f"gate {report.gate.step} is due")


def _draining(state: State) -> Condition:
    drains = state.since.drain is not None
    said = "it gets no new requests; its pods still run" if drains else ""
    return Condition("Draining", str(drains), "RequestsLeave" if drains else "NothingDrains", said)
