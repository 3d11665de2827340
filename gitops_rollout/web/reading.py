"""What one workload adds to our metrics: a table of them, and the samples of each. Pure."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime

from gitops_rollout.reconcile.report import WorkloadReport
from gitops_rollout.reconcile.status import status_of
from gitops_rollout.rollout.phases.spelling import Spelling
from gitops_rollout.rollout.state.draft import parsed
from gitops_rollout.rollout.state.facts import Answer, Observation
from gitops_rollout.rollout.state.record import State

WORKLOAD = ("pipeline", "namespace", "kind", "workload")
GAUGES: Mapping[str, tuple[str, tuple[str, ...]]] = {
    "rollout_revision_info": (
        "Which revisions serve, and as what: stable or candidate.",
        ("revision", "role"),
    ),
    "rollout_state": ("State of a workload: the reason that `status` shows.", ("state",)),
    "rollout_blocked": ("Codes that block a workload or refuse its spec.", ("reason",)),
    "rollout_traffic_share": (
        "Share of the requests that is published for a revision, 0 to 1.",
        ("revision",),
    ),
    "rollout_policy_version": ("Version of the router policy.", ()),
    "rollout_check_passed": ("Result of a check of the current step: 1 good, 0 bad.", ("check",)),
    "rollout_route_gate": ("Whether a condition of the route holds, where it is observed.", ("condition",)),
    "rollout_routable_replicas": (
        "Serving replicas, if a cluster is observed.",
        ("revision", "component"),
    ),
    "rollout_inflight_requests": (
        "In-flight requests of a draining revision.",
        ("revision",),
    ),
    "rollout_gate_age_seconds": ("How long the gate has been open.", ("step",)),
}
"""Name → what it says, and its labels besides those of `WORKLOAD`."""


@dataclass(frozen=True, slots=True)
class Reading:
    """A workload as its last pass left it; no text and no policy is held."""

    labels: tuple[str, ...]
    """The values of `WORKLOAD`."""
    stable: str = ""
    candidate: str = ""
    share: int | None = None
    """Percentage of the requests that the candidate has; None: no route shares them out."""
    reason: str = ""
    blocked: tuple[str, ...] = ()
    version: int | None = None
    checks: tuple[tuple[str, bool], ...] = ()
    conditions: tuple[tuple[str, bool], ...] = ()
    gate: str = ""
    since: str = ""
    """Since when the gate stands open."""
    given_up: str = ""
    """Why a revision was given up that is not offered again."""
    gauges: tuple[tuple[str, tuple[str, ...], float], ...] = ()
    """What was counted of its replicas and requests, as samples."""
    wanted: str = ""
    """What the source wants, as far as that is a recorded revision."""
    spelling: Spelling | None = None

    def samples(self, now: datetime) -> Iterator[tuple[str, tuple[str, ...], float]]:
        """Give name, own labels and value of everything that there is to say."""
        if self.stable:
            yield "rollout_revision_info", (self.stable, "stable"), 1
        if self.candidate:
            yield "rollout_revision_info", (self.candidate, "candidate"), 1
        yield "rollout_state", (self.reason,), 1
        yield from (("rollout_blocked", (one,), 1) for one in self.blocked)
        if self.share is not None:
            yield "rollout_traffic_share", (self.stable,), (100 - self.share) / 100
            yield "rollout_traffic_share", (self.candidate,), self.share / 100
        if self.version is not None:
            yield "rollout_policy_version", (), self.version
        yield from (("rollout_check_passed", (name,), passed) for name, passed in self.checks)
        yield from (("rollout_route_gate", (name,), holds) for name, holds in self.conditions)
        yield from self.gauges
        if self.gate and self.since:
            yield (
                "rollout_gate_age_seconds",
                (self.gate,),
                max(0.0, (now - parsed(self.since)).total_seconds()),
            )


def reading_of(pipeline: str, report: WorkloadReport) -> Reading:
    """Read what a report says of a workload."""
    key, state, status = report.key, report.state, status_of(report)
    labels = (pipeline, key.namespace, key.kind, key.name)
    blocked = tuple(dict.fromkeys(one.code for one in (*report.blocked, *report.problems)))
    if state is None:
        return Reading(labels, reason=status.reason, blocked=blocked)
    known = {"True": True, "False": False}
    return Reading(
        labels,
        state.stable,
        state.candidate or "",
        _share(state),
        status.reason,
        blocked,
        state.routerPolicy.version if state.routerPolicy is not None else None,
        tuple(
            (name, finding.answer is Answer.YES)
            for name, finding in report.checks.items()
            if finding.answer is not Answer.UNKNOWN
        ),
        tuple(
            (one.type, known[one.status])
            for one in status.conditions
            if one.type.startswith("Route") and one.status in known
        ),
        report.gate.step if report.gate is not None and report.branch else "",
        status.waiting.since if status.waiting is not None else "",
        state.rejected.why if state.rejected is not None else "",
        (*_routable_samples(report.seen),),
        _wanted(state),
        report.spelling,
    )


def _routable_samples(seen: Observation) -> Iterator[tuple[str, tuple[str, ...], float]]:
    for revision, parts in seen.routable.items():
        yield from (("rollout_routable_replicas", (revision, name), many) for name, many in parts.items())
    yield from (("rollout_inflight_requests", (one,), many) for one, many in seen.in_flight.items())


def _wanted(state: State) -> str:
    if state.held is not None:
        return ""
    given_up = state.rejected.revision if state.rejected is not None else None
    return given_up or state.offered or state.stable


def _share(state: State) -> int | None:
    return state.published.share if state.candidate is not None and state.routed is not None else None
