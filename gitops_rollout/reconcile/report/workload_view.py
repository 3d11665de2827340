"""The view of one workload, which terminal, JSON, dashboard, metrics and cluster status share. No I/O.

`view_of` adds to a workload's status what an operator asks first: is it healthy, which step is it at, what is
changing, and what runs. All texts are plain, and may contain users' text: escape them for the display.
"""

import re
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from enum import StrEnum
from typing import assert_never

from gitops_rollout.api.failures import Failure
from gitops_rollout.api.images import Image
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.targets import Target
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.candidate_size import component_sizes
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.reconcile.report.check_rows import CheckRow, build_check_rows
from gitops_rollout.reconcile.report.health import Evidence, diagnose, format_span
from gitops_rollout.reconcile.report.incidents import Downtime, IncidentFinder, ReturnCause, find_return_cause
from gitops_rollout.reconcile.report.outline import RevisionOutline
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import Health, Reason
from gitops_rollout.reconcile.report.revision_rows import RevisionRow, build_revision_rows
from gitops_rollout.reconcile.report.room_wait import RoomWait, find_room_wait
from gitops_rollout.reconcile.report.workload_status import (
    Tense,
    WorkloadStatus,
    describe_candidate_extent,
    status_of,
)
from gitops_rollout.workloads.registry import kind_named


class StepState(StrEnum):
    """The state of one step."""

    DONE = "done"
    CURRENT = "current"
    """It is published, and starting or soaking."""
    WAITING = "waiting"
    """It is the next to be published: its gate is open, or it is the first."""
    STOPPED = "stopped"
    """The revision failed or was declined here."""
    UPCOMING = "upcoming"


@dataclass(frozen=True, slots=True)
class StepView:
    """One step, with the name that `promote --to` takes and a short label such as `10%`."""

    name: str
    label: str
    state: StepState


@dataclass(frozen=True, slots=True)
class Position:
    """Step `number`, counted from 1, of `steps`."""

    number: int
    steps: tuple[StepView, ...]

    def __str__(self) -> str:
        return f"{self.number}/{len(self.steps)}"


@dataclass(frozen=True, slots=True)
class Change:
    """The change from stable to the new or rejected revision."""

    revision: str
    summary: str
    """The images that change, such as `vllm 0.10.1 → 0.10.2`, and the changed flags or fields."""
    commit: str
    subject: str
    """The subject of the source commit; empty if it is unknown."""
    author: str = ""


@dataclass(frozen=True, slots=True)
class WorkloadView:
    """One workload as a status display shows it."""

    key: WorkloadKey
    health: Health
    cause: str
    """One line with its most important words first, so that it can be cut to fit."""
    status: WorkloadStatus
    position: Position | None
    """None outside a rollout."""
    change: Change | None
    revisions: tuple[RevisionRow, ...]
    checks: tuple[CheckRow, ...]
    pull_request: str
    since: str = ""
    """When the cause began, in RFC 3339; empty if unknown."""
    until: str = ""
    """When the cause will end, such as a soak."""
    state: State | None = field(default=None, compare=False, repr=False)
    """The state in effect. Until a due pass has run, that is the one before it."""
    open_gate: str = ""
    """The step of the gate that can be merged now; empty if there is none."""
    problems: tuple[Problem, ...] = ()
    """The problems that block the workload or refuse its spec."""
    targets: tuple[Target, ...] = ()
    room: RoomWait | None = None
    outage: bool = False
    """Whether nothing serves, other than during a first load or that of an accepted downtime."""
    stuck_return: ReturnCause | None = None
    """Why it returns to stable, if that has stopped moving."""

    @property
    def queued(self) -> tuple[str, ...]:
        """Return the source's other revisions that wait for an earlier pipeline or for this rollout."""
        return tuple(entry.revision for entry in self.state.queued) if self.state is not None else ()

    @property
    def extent(self) -> str:
        """Describe how much is published as the candidate, such as `2 of 4 groups`; empty if nothing."""
        return describe_candidate_extent(self.key, self.state) if self.state is not None else ""

    @property
    def replica_percent(self) -> int | None:
        """Return the candidate's share of the published replicas; None without a candidate."""
        kind, state = kind_named(self.key.kind), self.state
        if state is None or state.candidate is None or kind is None:
            return None
        components = component_sizes(kind.under(state.strategy), state).values()
        total = sum(component.candidate + component.stable for component in components)
        return 100 * sum(component.candidate for component in components) // total if total else 0

    @property
    def weight(self) -> int | None:
        """Return the candidate's traffic in percent; None without a candidate or a route."""
        if self.state is None or self.state.candidate is None or not self.state.has_route:
            return None
        return published_share(self.state)

    def cause_at(self, now: datetime) -> str:
        """Return the cause with its age or its remaining time."""
        if self.until:
            return f"{self.cause}, {format_span(parse_timestamp(self.until) - now)} left"
        return (
            f"{self.cause} for {format_span(now - parse_timestamp(self.since))}" if self.since else self.cause
        )

    def to_json(self) -> Object:
        """Serialize its part of a workload's entry in `-o json`."""
        position, change = self.position, self.change
        steps: list[Json] = [
            {"name": step.name, "label": step.label, "state": step.state.value}
            for step in (position.steps if position else ())
        ]
        return {
            "reason": self.status.reason,
            "message": self.status.message,
            "health": self.health.value,
            "cause": self.cause,
            "outage": self.outage,
            "position": {"number": position.number, "steps": steps} if position else None,
            "update": asdict(change) if change else None,
            "queued": [*self.queued],
            "targets": [target.to_json() for target in self.targets],
            "room": self.room.to_json() if self.room else None,
            "capacity": [
                {
                    "role": row.role,
                    "revision": row.id,
                    "object": row.object,
                    "images": [*row.images],
                    "pods": row.pods,
                    "readyPods": row.ready_pods,
                    "gpus": row.gpus,
                    "weight": row.traffic,
                    "liveWeight": row.live_traffic,
                }
                for row in self.revisions
            ],
        }


def view_of(
    report: WorkloadReport,
    now: datetime,
    tense: Tense = Tense.DID,
    options: str = "",
    failures: Iterable[Failure] = (),
) -> WorkloadView:
    """Build a workload's view. `failures` are those of its pipeline; `options` are as for `status_of`."""
    status = status_of(report, tense, options)
    state = report.previous_state if status.reason == Reason.PASS_DUE else report.state
    revisions = build_revision_rows(report, state) if state is not None else ()
    checks = build_check_rows(report)
    own_failures = [failure for failure in failures if failure.affects(report.key.namespace, report.key.name)]
    incidents = IncidentFinder(report, state, revisions, now) if state is not None else None
    downtime = incidents.find_downtime() if incidents is not None else None
    evidence = Evidence(report, status.reason, revisions, checks, own_failures, now, downtime)
    return WorkloadView(
        **diagnose(evidence)._asdict(),
        key=report.key,
        status=_with_outage(status) if downtime is Downtime.OUTAGE else status,
        position=_position(report, state) if state is not None else None,
        change=_change(report),
        revisions=revisions,
        checks=checks,
        pull_request=report.pull_request_url,
        state=state,
        open_gate=report.gate.step if report.gate is not None and report.gate_branch else "",
        problems=(*report.blocked, *report.problems),
        targets=report.targets,
        room=find_room_wait(report),
        outage=downtime is Downtime.OUTAGE,
        stuck_return=find_return_cause(state) if incidents and incidents.is_return_stuck() else None,
    )


def _with_outage(status: WorkloadStatus) -> WorkloadStatus:
    message = f"nothing serves; {status.message}"
    summary = {"Ready": "False", "Stalled": "True"}
    conditions = tuple(
        replace(condition, status=summary[condition.type], message=message)
        if condition.type in summary
        else condition
        for condition in status.conditions
    )
    return replace(status, message=message, conditions=conditions)


def _position(report: WorkloadReport, state: State) -> Position | None:
    steps = report.outline.steps
    names = [step.name for step in steps]
    # An abort records the gate that was due, which does not tell how far the rollout had come.
    if not steps or not (state.offered or (state.rejected and state.rejected.why != "aborted")):
        return None
    name, step_state = _shown_step(report, state, names)
    index = names.index(name) if name in names else 0
    states = [*[StepState.DONE] * index, step_state, *[StepState.UPCOMING] * (len(steps) - index - 1)]
    views = (StepView(step.name, step.label, shown) for step, shown in zip(steps, states, strict=True))
    return Position(index + 1, tuple(views))


def _shown_step(report: WorkloadReport, state: State, names: list[str]) -> tuple[str | None, StepState]:
    """Return the step that a rollout is at, or None for the first, and its state."""
    published = state.published.step
    if state.rejected is not None:
        stopped = (state.rejected.step or names[0]).removesuffix(TRAFFIC_SUFFIX)
        return stopped if stopped in names else published, StepState.STOPPED
    next_step = report.gate.base_step if report.gate is not None and report.gate_branch else None
    match state.phase:
        case RolloutPhase.ROLLING_OUT:
            if next_step in names and next_step != published:
                return next_step, StepState.WAITING
            return published, StepState.CURRENT
        case RolloutPhase.OFFERED | RolloutPhase.REPLACING:
            return next_step, StepState.WAITING
        case RolloutPhase.IDLE | RolloutPhase.ROLLING_BACK:
            return None, StepState.STOPPED
        case _:
            assert_never(state.phase)


_SETTING_PATH = re.compile(r"/(args|command|envs?)\b")


def _change(report: WorkloadReport) -> Change | None:
    state = report.state
    revision = state and (state.offered or state.candidate or (state.rejected and state.rejected.revision))
    if state is None or not revision:
        return None
    old, new = (report.outline.revisions.get(name, RevisionOutline()) for name in (state.stable, revision))
    paths = [change.path for change in report.impact.changes] if report.impact is not None else []
    fields = [path for path in paths if not path.endswith("/image")]
    if new.setting:
        fields = [path for path in fields if not _SETTING_PATH.search(path)]
    parts = [first_few(_describe_images(old.images, new.images), 2), new.setting, first_few(fields, 2)]
    summary = "; ".join(filter(None, parts)) or first_few(
        [f"ConfigMap {name}" for name in new.config_maps], 2
    )
    return Change(revision, summary or revision, new.commit, new.subject, new.author)


def _describe_images(old: tuple[str, ...], new: tuple[str, ...]) -> list[str]:
    """Describe each new image together with the one that it replaces."""
    removed = [split_image(image) for image in old if image not in new] or list(map(split_image, old))
    changes = []
    for image in (image for image in new if image not in old):
        name, version = split_image(image)
        if not removed:
            changes.append(f"→ {name} {version}")
            continue
        old_name, old_version = next((pair for pair in removed if pair[0] == name), removed[0])
        if old_name != name:
            changes.append(f"{old_name} {old_version} → {name} {version}")
        elif old_version != version:
            changes.append(f"{name} {old_version} → {version}")
        else:  # only the registry or the digest differs
            changes.append(f"{name} → {image}")
    return list(dict.fromkeys(changes))


def split_image(image: str) -> tuple[str, str]:
    """Return an image's name without its registry, and its tag or else the start of its digest."""
    name, tag, digest = Image.parse(image)
    return name, tag or digest.rpartition(":")[2][:12] or "latest"
