"""Build a RevisionRollout's status from a workload's report, and the Event for a status transition.

As the Kubernetes API conventions require, a condition keeps its `lastTransitionTime` until its status
changes. This module does no I/O.
"""

from dataclasses import asdict
from datetime import UTC, datetime

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.report.pass_report import WorkloadReport
from gitops_rollout.report.reasons import Trait, reasons_with
from gitops_rollout.report.replica_counts import count_revision_replicas
from gitops_rollout.report.workload_view import view_of
from gitops_rollout.rollout.state.facts import Answer, FactType
from gitops_rollout.rollout.state.timestamps import format_timestamp
from gitops_rollout.rollout.traffic.route_kinds import published_share

_TRANSITION_FIELDS = ("phase", "stable", "candidate", "step", "gate")
"""The status fields whose change causes an Event."""
_ACKNOWLEDGED = "acknowledgedPolicyVersion"
_WARNING_PHASES = reasons_with(Trait.WARNING_EVENT)
_MAX_MESSAGE_BYTES = 1024
"""The size limit in bytes for an Event's message."""


def build_rollout_status(report: WorkloadReport) -> Object:
    """Build a workload's status without timestamps. Empty fields are omitted."""
    view = view_of(report, datetime.now(UTC))
    current, state = view.status, view.state
    fields: Object = {
        "phase": current.reason,
        "message": "; ".join([current.message, *map(str, view.problems[:3])]),
        "gate": view.open_gate,
        "pullRequest": view.pull_request,
        "next": current.waiting.with_abort_hint if current.waiting is not None else "",
        "conditions": [asdict(condition) for condition in current.conditions],
        "targets": [target.to_json() for target in view.targets],
    }
    # A workload at rest is not observed by later passes, so its counts would go stale.
    if report.depends_on_cluster:
        fields["revisions"] = [revision.to_json() for revision in count_revision_replicas(report)]
    if state is not None:
        fields |= {
            "stable": state.stable,
            "candidate": state.candidate or state.offered,
            "step": state.published.step,
            "published": view.extent,
            "weight": state.published.weight and published_share(state),
        }
    if state is not None and state.routerPolicy is not None:
        fields["policyVersion"] = state.routerPolicy.version
        for fact, finding in report.seen.findings.items():
            if fact.type is FactType.ACKNOWLEDGED and finding.answer is Answer.YES:
                fields[_ACKNOWLEDGED] = int(fact.subject)
    return {name: value for name, value in fields.items() if value}


def stamp_status(wanted: Object, live: Object, now: datetime) -> Object:
    """Add `observedGeneration` and transition times. The result equals the live status if nothing changed."""
    generation = at(live, "metadata", "generation")
    since = {
        _type_and_status(condition): at(condition, "lastTransitionTime")
        for condition in sequence(at(live, "status", "conditions"))
    }
    conditions: list[Json] = [
        {
            **mapping(condition),
            "observedGeneration": generation,
            "lastTransitionTime": since.get(_type_and_status(condition)) or format_timestamp(now),
        }
        for condition in sequence(wanted.get("conditions"))
    ]
    # Routers are asked only while a gate needs their answer, so the last one stays.
    if "policyVersion" in wanted and (acknowledged := at(live, "status", _ACKNOWLEDGED)):
        wanted = {_ACKNOWLEDGED: acknowledged, **wanted}
    return {**wanted, "observedGeneration": generation, "conditions": conditions}


def transition_event(wanted: Object, live: Object, now: datetime) -> Object | None:
    """Build the Event for changing the live status to `wanted`; None if the change is not a transition."""
    before = mapping(live.get("status"))
    if _is_stalled(before) == _is_stalled(wanted) and all(
        before.get(key) == wanted.get(key) for key in _TRANSITION_FIELDS
    ):
        return None
    about = {name: at(live, "metadata", name) for name in ("namespace", "name", "uid")}
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"generateName": f"{about['name']}-", "namespace": about["namespace"]},
        "involvedObject": {"apiVersion": live["apiVersion"], "kind": live["kind"], **about},
        "type": "Warning"
        if _is_stalled(wanted) or text(wanted.get("phase")) in _WARNING_PHASES
        else "Normal",
        "reason": wanted.get("phase"),
        "message": text(wanted.get("message")).encode()[:_MAX_MESSAGE_BYTES].decode(errors="ignore"),
        "source": {"component": "gitops-rollout"},
        "firstTimestamp": format_timestamp(now),
        "lastTimestamp": format_timestamp(now),
        "count": 1,
    }


def _type_and_status(condition: Json) -> tuple[str, str]:
    return text(at(condition, "type")), text(at(condition, "status"))


def _is_stalled(rollout_status: Object) -> bool:
    return ("Stalled", "True") in map(_type_and_status, sequence(rollout_status.get("conditions")))
