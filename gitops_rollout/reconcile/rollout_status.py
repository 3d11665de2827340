"""A workload's report as the status of a RevisionRollout, and the event of a transition. Pure.

Kubernetes API conventions: a condition keeps its lastTransitionTime until its status changes.
"""

from dataclasses import asdict
from datetime import datetime

from gitops_rollout.api.values import Json, Object, at, mapping, sequence, text
from gitops_rollout.reconcile.report import WorkloadReport
from gitops_rollout.reconcile.status import published_for, status_of
from gitops_rollout.rollout.state.draft import instant

_TRANSITION = ("phase", "stable", "candidate", "step", "gate")
_UNWELCOME = frozenset({"RollingBack", "Aborted", "Failed", "TrafficRefused"})
_NOTE = 1024
"""So many bytes the message of an event may have."""


def status(report: WorkloadReport) -> Object:
    """Say where a workload stands; what is empty is left out."""
    current, state = status_of(report), report.state
    problems = (str(one) for one in (*report.blocked, *report.problems)[:3])
    fields: Object = {
        "phase": current.reason,
        "message": "; ".join([current.message, *problems]),
        "gate": report.gate.step if report.gate is not None and report.branch else "",
        "pullRequest": report.request,
        "next": current.waiting.whole if current.waiting is not None else "",
        "conditions": [asdict(one) for one in current.conditions],
    }
    if state is not None:
        fields |= {
            "stable": state.stable,
            "candidate": state.candidate or state.offered,
            "step": state.published.step,
            "published": published_for(report.key, state),
            "weight": state.published.weight,
        }
    return {name: value for name, value in fields.items() if value}


def stamped(wanted: Object, live: Object, now: datetime) -> Object:
    """Give the status that a live object is to have: equal to its own where nothing has changed."""
    generation = at(live, "metadata", "generation")
    since = {_held(one): at(one, "lastTransitionTime") for one in sequence(at(live, "status", "conditions"))}
    conditions: list[Json] = [
        {
            **mapping(one),
            "observedGeneration": generation,
            "lastTransitionTime": since.get(_held(one)) or instant(now),
        }
        for one in sequence(wanted.get("conditions"))
    ]
    return {**wanted, "observedGeneration": generation, "conditions": conditions}


def event(wanted: Object, live: Object, now: datetime) -> Object | None:
    """Give the Event of the way from a live object's status to this one; None: it is no transition."""
    before = mapping(live.get("status"))
    if _stalled(before) == _stalled(wanted) and all(
        before.get(one) == wanted.get(one) for one in _TRANSITION
    ):
        return None
    about = {name: at(live, "metadata", name) for name in ("namespace", "name", "uid")}
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"generateName": f"{about['name']}-", "namespace": about["namespace"]},
        "involvedObject": {"apiVersion": live["apiVersion"], "kind": live["kind"], **about},
        "type": "Warning" if _stalled(wanted) or text(wanted.get("phase")) in _UNWELCOME else "Normal",
        "reason": wanted.get("phase"),
        "message": text(wanted.get("message")).encode()[:_NOTE].decode(errors="ignore"),
        "source": {"component": "gitops-rollout"},
        "firstTimestamp": instant(now),
        "lastTimestamp": instant(now),
        "count": 1,
    }


def _held(condition: Json) -> tuple[str, str]:
    return text(at(condition, "type")), text(at(condition, "status"))


def _stalled(of: Object) -> bool:
    return ("Stalled", "True") in map(_held, sequence(of.get("conditions")))
