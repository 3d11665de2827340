"""The Prometheus gauges of one workload: their definitions, and their values from a pass report. No I/O."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime

from gitops_rollout.planner.phases.source_spec.respelling import Respelling
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.reconcile.report.check_rows import CheckResult
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.room_wait import RoomWait
from gitops_rollout.reconcile.report.workload_view import view_of

WORKLOAD_LABELS = ("pipeline", "namespace", "kind", "workload")
"""The labels that identify a workload in every per-workload metric."""
WORKLOAD_GAUGES: Mapping[str, tuple[str, tuple[str, ...]]] = {
    "rollout_revision_info": (
        "The published revisions, each with its role: stable or candidate.",
        ("revision", "role"),
    ),
    "rollout_state": ("State of a workload: the reason that `status` shows.", ("state",)),
    "rollout_blocked": ("Codes that block a workload, refuse its spec or hold its rollout.", ("reason",)),
    "rollout_outage": ("1 while nothing serves, except during a first load or an accepted one.", ()),
    "rollout_rollback_stuck": ("1 while a return to stable has stopped moving.", ("cause",)),
    "rollout_rollback_due": ("1 while a rollback cannot be written to Git.", ("why", "cause")),
    "rollout_traffic_share": (
        "Published traffic weight of a revision, 0 to 1.",
        ("revision",),
    ),
    "rollout_policy_version": ("Version of the router policy.", ()),
    "rollout_check_passed": ("Result of a check of the current step: 1 passed, 0 failed.", ("check",)),
    "rollout_route_gate": ("Whether an observed condition of the route is true.", ("condition",)),
    "rollout_routable_replicas": (
        "Serving replicas, if a cluster is observed.",
        ("revision", "component"),
    ),
    "rollout_inflight_requests": (
        "In-flight requests of a draining revision.",
        ("revision",),
    ),
    "rollout_gate_age_seconds": ("How long the gate has been open.", ("step",)),
    "rollout_room_wait_seconds": ("How long a rollout has lacked room for its pods.", ("role", "stage")),
    "rollout_missing_gpus": ("GPUs that the pods without room request.", ("role", "stage")),
}
"""Gauge name → its help text, and its labels in addition to `WORKLOAD_LABELS`."""


@dataclass(frozen=True, slots=True)
class WorkloadMetrics:
    """The metric values of one workload after its last pass. To save memory, it holds no spec or policy."""

    labels: tuple[str, ...]
    """The values of `WORKLOAD_LABELS`."""
    stable: str = ""
    candidate: str = ""
    candidate_traffic_percent: int | None = None
    """The candidate's percentage of the traffic; None without a candidate or a route."""
    reason: str = ""
    """The state that `status` shows."""
    blocked: tuple[str, ...] = ()
    """The codes of the problems that block the workload or refuse its spec."""
    router_policy_version: int | None = None
    """The version of the router policy."""
    checks: tuple[tuple[str, bool], ...] = ()
    """The name of each metric check with a known result, and whether it passed."""
    conditions: tuple[tuple[str, bool], ...] = ()
    """The type of each known route condition, and whether it is true."""
    gate_step: str = ""
    """The step of the open gate; empty if none is open."""
    waiting_since: str = ""
    """When the current wait began (RFC 3339), which gives the age of an open gate."""
    rejection_reason: str = ""
    """Why the rejected revision was rejected (declined, aborted or failed); empty if there is none."""
    observed_samples: tuple[tuple[str, tuple[str, ...], float], ...] = ()
    """Ready-made samples of the serving replicas and in-flight requests seen in the cluster."""
    wanted_revision: str = ""
    """The recorded revision that the source asks for; empty while a `rollback` command overrides it."""
    respelling: Respelling | None = None
    """Set if the source has an equivalent rewrite of a recorded revision that would have restarted pods."""
    room: RoomWait | None = None
    outage: bool = False
    stuck_return: str = ""
    """The cause of a return to stable that has stopped moving."""
    due_rollback: tuple[str, str] | None = None

    def samples(self, now: datetime) -> Iterator[tuple[str, tuple[str, ...], float]]:
        """Yield each gauge's name, label values (without the workload's) and value."""
        if self.stable:
            yield "rollout_revision_info", (self.stable, "stable"), 1
        if self.candidate:
            yield "rollout_revision_info", (self.candidate, "candidate"), 1
        yield "rollout_state", (self.reason,), 1
        yield from (("rollout_blocked", (code,), 1) for code in self.blocked)
        if self.outage:
            yield "rollout_outage", (), 1
        if self.stuck_return:
            yield "rollout_rollback_stuck", (self.stuck_return,), 1
        if self.due_rollback:
            yield "rollout_rollback_due", self.due_rollback, 1
        if self.candidate_traffic_percent is not None:
            yield "rollout_traffic_share", (self.stable,), (100 - self.candidate_traffic_percent) / 100
            yield "rollout_traffic_share", (self.candidate,), self.candidate_traffic_percent / 100
        if self.router_policy_version is not None:
            yield "rollout_policy_version", (), self.router_policy_version
        yield from (("rollout_check_passed", (name,), passed) for name, passed in self.checks)
        yield from (("rollout_route_gate", (name,), holds) for name, holds in self.conditions)
        yield from self.observed_samples
        if self.room is not None:
            labels = (self.room.role, self.room.stage.value)
            waited = now - parse_timestamp(self.room.since)
            yield "rollout_room_wait_seconds", labels, max(0.0, waited.total_seconds())
            yield "rollout_missing_gpus", labels, self.room.gpus
        if self.gate_step and self.waiting_since:
            yield (
                "rollout_gate_age_seconds",
                (self.gate_step,),
                max(0.0, (now - parse_timestamp(self.waiting_since)).total_seconds()),
            )


def workload_metrics_of(pipeline: str, report: WorkloadReport) -> WorkloadMetrics:
    view = view_of(report, datetime.now(UTC))
    key, state, status = view.key, view.state, view.status
    labels = (pipeline, key.namespace, key.kind, key.name)
    start_errors = (note for note in report.notes if note.code == "POD_CANNOT_START")
    obstacles = (*view.problems, *report.doubts, *report.unattached_policies, *start_errors)
    blocked = tuple(dict.fromkeys(problem.code for problem in obstacles))
    if state is None:
        return WorkloadMetrics(labels, reason=status.reason, blocked=blocked)
    return WorkloadMetrics(
        labels=labels,
        stable=state.stable,
        candidate=state.candidate or "",
        candidate_traffic_percent=view.weight
        if view.weight is None or route_of(state).selects_pods
        else state.published.traffic_percent,
        reason=status.reason,
        blocked=blocked,
        router_policy_version=state.routerPolicy.version if state.routerPolicy is not None else None,
        checks=tuple(
            (check.name, check.result is CheckResult.PASSED)
            for check in view.checks
            if check.result in (CheckResult.PASSED, CheckResult.FAILED)
        ),
        conditions=tuple(
            (condition.type, condition.status == "True")
            for condition in status.conditions
            if condition.type.startswith("Route") and condition.status != "Unknown"
        ),
        gate_step=view.open_gate,
        waiting_since=status.waiting.since if status.waiting is not None else "",
        rejection_reason=state.rejected.why if state.rejected is not None else "",
        observed_samples=(*_observed_samples(report.seen),),
        wanted_revision=_wanted_revision(state),
        respelling=report.spelling,
        room=None if report.is_skippable else view.room,  # no later pass would see the wait end
        outage=view.outage and not report.is_skippable,
        stuck_return=view.stuck_return.value if view.stuck_return else "",
        due_rollback=(report.due.why, report.due.cause) if report.due else None,
    )


def _observed_samples(observation: Observation) -> Iterator[tuple[str, tuple[str, ...], float]]:
    for revision, components in observation.serving_replicas.items():
        for name, replicas in components.items():
            yield "rollout_routable_replicas", (revision, name), replicas
    for revision, requests in observation.in_flight.items():
        yield "rollout_inflight_requests", (revision,), requests


def _wanted_revision(state: State) -> str:
    if state.held is not None:
        return ""
    # A rejected revision comes first, because the source still asks for it although no gate offers it.
    rejected = state.rejected.revision if state.rejected is not None else None
    return rejected or state.offered or state.stable
