"""Read the data for the page of one rollout from the output branch: steps, timeline, revisions and events."""

import copy
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import groupby

from gitops_rollout.api.impact import Impact
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.controller_profile import select_profile
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.timeline.rows import Timeline, TimelineRow
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.preview.diff.revisions import compare_revisions
from gitops_rollout.service.dashboard.pages import render_page
from gitops_rollout.service.dashboard.wording import describe_replicas, describe_traffic
from gitops_rollout.service.history.events import EventList, read_events, select_events
from gitops_rollout.service.history.latest_attempt import Attempt, find_latest_attempt
from gitops_rollout.service.history.output_history import OutputHistory, read_recorded_workload
from gitops_rollout.service.history.revisions import list_revisions
from gitops_rollout.service.history.rollout_timeline import IDLE, read_rollout_timeline
from gitops_rollout.service.history.since import DEFAULT_LIMIT
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.describe import describe_revisions

DONE, NOW, NEXT = "done", "now", "next"
_MAX_COLUMNS = 24
_ROUTINE_PER_EVENT = 5
"""An autoscaled workload can have thousands of routine commits, and every refresh would read them."""


@dataclass(frozen=True, slots=True)
class Stage:
    """One step of the rollout policy, with its soak time in seconds.

    `stands` is `done` if the step is published, `now` if it is the next one, and `next` if it comes later.
    """

    name: str
    replicas: str
    requests: str
    soak: int
    stands: str


@dataclass(frozen=True, slots=True)
class RolloutDetail:
    """The data on the page of one rollout."""

    stages: tuple[Stage, ...]
    picture: str
    """The published pods and traffic of the latest rollout as SVG; empty if they have not changed."""
    revisions: tuple[Object, ...]
    names: dict[str, str]
    """Revision id → the id followed by a description, such as its image and commit."""
    old: str
    new: str
    impact: Impact | None
    """The changes from revision `old` to `new`; None if they are the same revision."""
    events: EventList
    steps: tuple[Step, ...] = ()
    """The steps of the rollout that is proposed or running, or else of the latest attempt."""
    attempt: Attempt | None = None
    rollback_target: str = ""
    """The previous stable revision, if it is recorded and no rollout is running."""


def read_rollout_detail(
    output_history: OutputHistory,
    key: WorkloadKey,
    compared: tuple[str, str] | None,
    *,
    forward: bool = False,
    event_limit: int = DEFAULT_LIMIT,
) -> RolloutDetail | None:
    """Read one rollout, or return None if it is not published.

    `compared` names the two revisions to diff. By default stable is compared with the new revision, or else
    with the previous one. With `forward`, that previous revision comes first, so that the diff shows the
    latest change.
    Raises Refused if the published record cannot be trusted.
    """
    published, location = read_recorded_workload(output_history, key), output_history.location_of(key)
    if published is None or location is None:
        return None
    state, profile = published.file.state, select_profile(location.kind, published)
    kind = profile.under(state.strategy)
    names = describe_revisions(published.history, [revision.id for revision in published.history])
    chart = _build_timeline_chart(read_rollout_timeline(output_history, key))
    states = (version.file.state for version in location.versions(output_history.head) if version.file)
    attempt = find_latest_attempt(profile, published, states)
    old, new = compared or _default_comparison(published, attempt, forward=forward)
    all_events = read_events(output_history, key.namespace, key.name)
    events = select_events(all_events, event_limit, max_hidden=_ROUTINE_PER_EVENT * event_limit)
    targets = (name for name in state.stables if published.history.get(name) and not state.veto_of(name))
    return RolloutDetail(
        stages=_stages(kind, state),
        picture=render_page("timeline.html", {"chart": chart, "names": names}) if chart else "",
        revisions=tuple(list_revisions(published, events.events)),
        names=names,
        old=old,
        new=new,
        impact=compare_revisions(location.kind, published, old, new) if old != new else None,
        events=events,
        steps=_shown_steps(kind, state, attempt),
        attempt=attempt,
        rollback_target=next(targets, "") if state.candidate is None else "",
    )


def _default_comparison(
    published: PublishedState, attempt: Attempt | None, *, forward: bool
) -> tuple[str, str]:
    """Return the revisions to compare. They are the same only if no other is recorded."""
    state, history = published.file.state, published.history
    upcoming = state.offered or state.candidate or (state.rejected and state.rejected.revision)
    if not upcoming and attempt is not None and attempt.candidate != state.stable:
        upcoming = attempt.candidate
    if upcoming and history.get(upcoming):
        return state.stable, upcoming
    others = (*state.stables, *(revision.id for revision in reversed(history.revisions)))
    previous = next((name for name in others if name != state.stable and history.get(name)), state.stable)
    return (previous, state.stable) if forward else (state.stable, previous)


def _shown_steps(kind: Kind, state: State, attempt: Attempt | None) -> tuple[Step, ...]:
    steps = attempt.steps if attempt is not None and state.offered is None else rollout_steps(kind, state)
    # A Service has no weights: its traffic follows the replicas.
    return (
        tuple(copy.replace(step, traffic=None) for step in steps) if route_of(state).selects_pods else steps
    )


def _stages(kind: Kind, state: State) -> tuple[Stage, ...]:
    """Return the steps of the current rollout with their progress; none if no revision is offered."""
    if state.offered is None:
        return ()
    # A workload that cannot run two revisions at once has only the last step.
    steps = rollout_steps(kind, state) if kind.splits else rollout_steps(kind, state)[-1:]
    names = [step.name for step in steps]
    reached = names.index(state.published.step) if state.published.step in names else -1
    if state.phase is not RolloutPhase.ROLLING_OUT:
        reached = -1
    return tuple(
        Stage(
            step.name,
            describe_replicas(step),
            "" if route_of(state).selects_pods else describe_traffic(step),
            step.soak,
            DONE if index <= reached else NOW if index == reached + 1 else NEXT,
        )
        for index, step in enumerate(steps)
    )


@dataclass(frozen=True, slots=True)
class _Column:
    """The pods and the traffic percentage that one commit published, by revision."""

    label: str
    at: int
    pods: Mapping[str, int]
    traffic: Mapping[str, int]


@dataclass(frozen=True, slots=True)
class _TimelineChart:
    """The columns of a rollout, oldest first."""

    columns: tuple[_Column, ...]
    roles: Mapping[str, str]
    """Revision → `stable` for the one that ran before, `candidate` for the newest, otherwise `other`."""

    @property
    def most_pods(self) -> int:
        return max(sum(column.pods.values()) for column in self.columns)


def _build_timeline_chart(timeline: Timeline) -> _TimelineChart | None:
    """Return the chart of a timeline, or None if it involves only one revision."""
    if len(timeline.revisions) < 2:
        return None
    # A merged gate changes the rollout's state only with the service's next commit.
    columns = (_column(row) for row in timeline.rows if not row.merged_gate)
    changes = [next(same) for _, same in groupby(columns, lambda new: (new.label, new.pods, new.traffic))]
    # Of the commits before the first step, only the last is of interest.
    while changes[1:] and changes[0].label == changes[1].label == IDLE:
        del changes[0]
    first, *others, last = timeline.revisions
    roles = {first: "stable", **dict.fromkeys(others, "other"), last: "candidate"}
    return _TimelineChart(tuple(changes[-_MAX_COLUMNS:]), roles)


def _column(row: TimelineRow) -> _Column:
    return _Column(
        row.action,
        int(row.now.timestamp()),
        {name: count.existing for name, count in row.replicas.items() if count.existing},
        {name: round(100 * share) for name, share in row.plain_traffic.items()},
    )
