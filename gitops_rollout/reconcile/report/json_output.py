"""Serialize reports and their parts for `-o json` and for the dashboard's API.

The JSON carries the same information as the text output. Scripts depend on its keys and reason codes, so they
must stay stable.
"""

from collections.abc import Iterable, Mapping
from dataclasses import asdict

from gitops_rollout.api.hold import Hold
from gitops_rollout.api.impact import Impact
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.merge import FieldOrigin
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.output.gates.text.external_checks_section import status_name
from gitops_rollout.planner.state.external_checks import ExternalCheck
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.replica_counts import count_revision_replicas
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense, Waiting


def problem_json(problem: Problem) -> Object:
    return {
        "file": problem.file,
        "document": problem.document,
        "path": problem.path,
        "message": problem.message,
        "code": problem.code,
    }


def problems_json(problems: tuple[Problem, ...]) -> Json:
    return [problem_json(problem) for problem in problems]


def key_json(key: WorkloadKey) -> Object:
    return {"kind": key.kind, "namespace": key.namespace, "name": key.name}


def impact_json(impact: Impact) -> Object:
    return {
        "verdict": impact.verdict.value,
        "components": [
            {
                "name": component.name,
                "verdict": component.verdict.value,
                "pods": component.pods,
                "gpus": component.gpus,
                "part": component.part,
            }
            for component in impact.components
        ],
        "changes": [
            {"path": change.path, "old": change.old, "new": change.new, "note": change.note}
            | ({"lines": [*change.lines]} if change.lines else {})
            for change in impact.changes
        ],
        "warnings": problems_json((*impact.warnings, *impact.notes)),
    }


def report_json(report: Report, formatter: StatusFormatter) -> Object:
    """Serialize a report. A dry run lists no commits, and `failures` is left out when empty."""
    formatter = formatter.for_report(report)
    failures: list[Json] = [failure.to_json() for failure in formatter.failures]
    return {
        "pipeline": report.pipeline,
        "source": report.source_commit,
        "output": report.output_commit,
        "idle": report.idle,
        "due": formatter.is_pass_due(report),
        "commits": [*report.commits] if formatter.tense is Tense.DID else [],
        "workloads": [workload_json(workload, formatter) for workload in report.workloads],
        "errors": problems_json(report.problems),
        "warnings": problems_json(report.warnings),
        "applied": _applied_json(report.apply_result),
        **({"failures": failures} if failures else {}),
        **({"lastKnownAt": format_timestamp(known_at)} if (known_at := report.watched_commit_at) else {}),
    }


def _applied_json(apply_result: ApplyResult | None) -> Json:
    if apply_result is None:
        return None
    return {
        "written": [str(name) for name in apply_result.written],
        "removed": [str(name) for name in apply_result.removed],
        "errors": problems_json(apply_result.problems),
        "unreached": apply_result.unreachable_error,
    }


def workload_json(report: WorkloadReport, formatter: StatusFormatter) -> Object:
    """Serialize one workload's status, its gate, its checks and what it is waiting for."""
    view = formatter.view(report)
    status, results = view.status, {check.name: check.result.value for check in view.checks}
    external = {check.name: external_check_json(check) for check in formatter.external_checks(report)}
    return {
        **key_json(report.key),
        **view.to_json(),
        **_state_json(report.state),
        "revisions": [revision.to_json() for revision in count_revision_replicas(report)],
        "change": report.change_summary,
        "gate": _gate_json(report),
        "waiting": _waiting_json(status.waiting),
        "impact": impact_json(report.impact) if report.impact else None,
        "conditions": [asdict(condition) for condition in status.conditions],
        "checks": [
            {
                "name": name,
                "answer": finding.answer.value,
                "result": results[name],
                "message": str(finding),
                **external.get(name, {}),
            }
            for name, finding in report.checks.items()
        ],
        **({"dueRollback": report.due.to_json()} if report.due else {}),
        "notes": problems_json(report.notes),
        "errors": problems_json((*report.problems, *report.blocked)),
    }


def external_check_json(check: ExternalCheck) -> Object:
    """Serialize the details that an evaluation job needs to run an external check, and any verdict."""
    header, verdict = check.header, check.verdict
    return {
        "name": check.name,
        "state": check.state.value,
        "revision": check.revision,
        "attempt": check.attempt,
        "header": {"name": header.name, "value": header.value} if header else None,
        "commitStatus": "" if check.is_probe else status_name(check.name),
        "link": verdict.link if verdict else "",
        "reason": check.reason,
        **({"samples": [*check.samples]} if check.samples else {}),
    }


_STATE_KEYS = ("stable", "candidate", "offered", "attempt", "step", "partition", "requests")


def _state_json(state: State | None) -> Object:
    if state is None:
        return dict.fromkeys(_STATE_KEYS)
    partition = state.published.partition
    return {
        "stable": state.stable,
        "candidate": state.candidate,
        "offered": state.offered,
        "attempt": state.attempt,
        "step": state.published.step,
        "partition": {**partition} if isinstance(partition, dict) else partition,
        "requests": _requests_json(state),
    }


def _requests_json(state: State) -> Json:
    """Serialize the traffic split; None if the workload has no generated route."""
    route, published = routing.published_route(state), state.published
    if route is None or state.routed is None:
        return None
    return {
        "route": route.name,
        "stage": state.routed.stage,
        "header": bool(published.header),
        "weight": published_share(state),
        "pools": [pool.name for pool in state.routed.pools],
    }


def _gate_json(report: WorkloadReport) -> Json:
    gate = report.gate
    if gate is None:
        return None
    return {
        "step": gate.step,
        "revision": gate.approved_revision,
        "effect": gate.effect,
        "allows": gate.allows,
        "branch": report.gate_branch or None,
        "pullRequest": report.pull_request_url or None,
        "from": report.gate_from.isoformat() if report.gate_from else None,
        "closed": report.closed or None,
        "hold": _hold_json(report.hold),
    }


def _hold_json(hold: Hold | None) -> Json:
    if hold is None:
        return None
    return {
        "kind": hold.kind.value,
        "subject": [*hold.subject],
        "until": hold.until.isoformat() if hold.until else None,
        "remedy": hold.remedy,
    }


def _waiting_json(waiting: Waiting | None) -> Json:
    if waiting is None:
        return None
    return {
        "for": waiting.what,
        "since": waiting.since,
        "who": waiting.who,
        "how": waiting.how,
        "command": waiting.command,
        "back": waiting.back,
    }


def policies_json(origins: Mapping[WorkloadKey, Iterable[FieldOrigin]]) -> Json:
    """Serialize every field of each workload's effective policy, with the origin of its value."""
    return {
        str(key): [{"field": origin.field, "value": origin.value, "from": origin.origin} for origin in fields]
        for key, fields in origins.items()
    }


def history_json(published: PublishedState) -> list[Object]:
    """Serialize a workload's recorded revisions, newest first. `object` is empty unless one has its own."""
    state = published.file.state
    rejected: dict[str | None, str] = {}
    if state.rejected is not None:
        rejected[state.rejected.revision] = state.rejected.why
    roles: Mapping[str | None, str] = {
        **rejected,
        state.offered: "offered",
        state.candidate: "candidate",
        state.stable: "stable",
    }
    return [
        {
            "revision": revision.id,
            "number": revision.number,
            "digest": revision.digest,
            "commit": revision.commit,
            "role": roles.get(revision.id, ""),
            "object": graph.name if (graph := state.graph(revision.id)) else "",
        }
        for revision in reversed(published.history.revisions)
    ]
