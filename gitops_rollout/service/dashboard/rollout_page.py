"""Arrange the data of one rollout into the sections of its page: steps, pods, checks and commands. No I/O."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, groupby, repeat
from math import ceil, floor, log10

from gitops_rollout.api.policy.checks import Check, OnFailure
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.problems import Problem
from gitops_rollout.checks.metrics.check_series import FRACTION, SECONDS, Plot
from gitops_rollout.checks.metrics.wording import describe_bounds, format_fraction
from gitops_rollout.planner.state.facts import ObservedPod, PodState
from gitops_rollout.reconcile.report.check_rows import CheckResult
from gitops_rollout.reconcile.report.pass_report import ROUTINE_NOTES
from gitops_rollout.reconcile.report.replica_counts import ComponentReplicas
from gitops_rollout.reconcile.report.revision_rows import RevisionRow
from gitops_rollout.reconcile.report.workload_view import StepState
from gitops_rollout.service.dashboard.live_data import LOADING, CheckSeries
from gitops_rollout.service.dashboard.rollout_detail import RolloutDetail
from gitops_rollout.service.dashboard.rows import Row
from gitops_rollout.service.dashboard.wording import ABORT, APPROVE, describe_next_action, list_commands
from gitops_rollout.service.history.events import Event
from gitops_rollout.service.history.latest_attempt import Attempt

ROLL_BACK = "Roll back"
_MIN_LABEL_DISTANCE = 16
_LARGEST = 1e300
"""Values are drawn within this bound, so that the arithmetic of the axis cannot overflow."""


# Lay out the chart of one check: its lines, axes and markers. No I/O. Coordinates are percentages of the plot
# area, measured from its top left corner, so that a chart fills any width while its text keeps its size.


@dataclass(frozen=True, slots=True)
class _Marker:
    """A vertical line at an event of the rollout. Its label is hidden if the next one is too close."""

    x: float
    label: str
    has_room: bool


@dataclass(frozen=True, slots=True)
class _CheckChart:
    """A plot with a vertical scale that includes zero, its values and its limits."""

    plot: Plot
    ticks: tuple[float, ...]
    events: Sequence[tuple[int, str]]

    def x(self, moment: float) -> float:
        first, last = self.plot.points[0].at, self.plot.points[-1].at
        return round(100 * (moment - first) / (last - first or 1), 2)

    def y(self, value: float) -> float:
        return round(100 * (self.ticks[-1] - _bounded(value)) / (self.ticks[-1] - self.ticks[0]), 2)

    def path(self, line: str) -> str:
        """Return the SVG path of one field of the points, with a gap wherever it has no value."""
        # The empty segment makes a point between two gaps visible as a dot.
        return " ".join(f"M{' L'.join(run)} h0" for run in self._runs(line))

    def beyond(self, limit: str) -> str:
        """Return the SVG path of the area that breaches the `maximum` or the `minimum`."""
        edge = 0 if limit == "maximum" else 100
        return " ".join(
            f"M{' L'.join(run)} V{edge} H{run[0].partition(',')[0]} Z" for run in self._runs(limit)
        )

    def _runs(self, line: str) -> Iterator[list[str]]:
        for has_value, points in groupby(self.plot.points, lambda point: getattr(point, line) is not None):
            if has_value:
                yield [f"{self.x(point.at)},{self.y(getattr(point, line))}" for point in points]

    def latest(self, line: str) -> str:
        """Return the last value of a line as text."""
        values = (getattr(point, line) for point in reversed(self.plot.points))
        return self.format(next((value for value in values if value is not None), None))

    def format(self, value: float | None) -> str:
        """Format a value with the plot's unit."""
        if value is None:
            return "no data"
        rounded = float(f"{value:.3g}")
        formats: dict[str, Callable[[float], str]] = {FRACTION: format_fraction, SECONDS: "{:g} s".format}
        return formats.get(self.plot.unit, "{:g}".format)(rounded)

    @property
    def has_data(self) -> bool:
        return any(point.candidate is not None or point.stable is not None for point in self.plot.points)

    @property
    def moments(self) -> list[int]:
        """Return the moments to label on the time axis."""
        first, last = self.plot.points[0].at, self.plot.points[-1].at
        return sorted({first + (last - first) * third // 3 for third in range(4)})

    @property
    def markers(self) -> list[_Marker]:
        """Return the events within the plotted time."""
        visible = [(self.x(at), label) for at, label in self.events if 0 <= self.x(at) <= 100]
        following = [x for x, _ in visible[1:]] + [float("inf")]
        return [
            _Marker(x, label, next_x - x >= _MIN_LABEL_DISTANCE)
            for (x, label), next_x in zip(visible, following, strict=False)
        ]


def build_check_chart(plot: Plot, events: Sequence[tuple[int, str]]) -> _CheckChart:
    """Choose the scale of a plot. `events` are times with labels, oldest first."""
    values = [0.0]
    for point in plot.points:
        lines = (point.candidate, point.stable, point.maximum, point.minimum)
        values += [_bounded(value) for value in lines if value is not None]
    # The headroom keeps a limit off the edge, so that the area beyond it shows.
    low, high = min(values) * 1.1, max(values) * 1.1
    if high - low < 1 / _LARGEST:
        high = 0.01 if plot.unit == FRACTION else 1
    if plot.unit == FRACTION:
        high = min(1, high)
    magnitude = 10.0 ** floor(log10((high - low) / 4))
    step = next(
        factor * magnitude for factor in (1, 2, 2.5, 5, 10, 20) if 4 * factor * magnitude >= high - low
    )
    return _CheckChart(
        plot, tuple(step * index for index in range(floor(low / step), ceil(high / step) + 1)), events
    )


def _bounded(value: float) -> float:
    return max(-_LARGEST, min(_LARGEST, value))


@dataclass(frozen=True, slots=True)
class ComponentPods:
    """The observed pods of one component, beside its published replicas if it has any."""

    name: str
    replicas: ComponentReplicas | None
    pods: Sequence[ObservedPod]
    """Those that are not ready come first."""

    @property
    def counts(self) -> Counter[PodState]:
        return Counter(pod.state for pod in self.pods)


@dataclass(frozen=True, slots=True)
class RevisionPods:
    """The pods of one revision. `published` is None for pods of revisions that are no longer published."""

    published: RevisionRow | None
    components: Sequence[ComponentPods]


@dataclass(frozen=True, slots=True)
class CheckPanel:
    """One metric check: its current or final result, if it has one, and its charts."""

    check: Check
    result: CheckResult | None
    detail: str
    series: CheckSeries | None
    charts: Sequence[_CheckChart]

    @property
    def is_loading(self) -> bool:
        return self.series is not None and self.series.error == LOADING

    @property
    def rule(self) -> str:
        """Describe the limits, and the consequence of breaching them."""
        check = self.check
        ratio = f"at most {check.max_ratio:g} times stable" if check.max_ratio else ""
        outcome = f"a failure {'holds' if check.on_failure is OnFailure.HOLD else 'aborts'} the rollout"
        return "; ".join(filter(None, (describe_bounds(check), ratio, outcome)))


@dataclass(frozen=True, slots=True)
class RolloutPage:
    """The content of one rollout's page. `detail` is None if nothing is published or readable."""

    row: Row
    detail: RolloutDetail | None = None
    series: Sequence[CheckSeries] = ()
    cli_options: str = ""
    pull_requests_url: str = ""
    """The forge's list of pull requests; empty without a forge."""

    @property
    def is_completed(self) -> bool:
        """Return whether the steps and checks are those of the rollout that made the stable revision."""
        return self.past_attempt is not None and self.past_attempt.is_completed

    @property
    def past_attempt(self) -> Attempt | None:
        """Return the attempt that the page shows, if nothing is proposed, running or rejected now."""
        return self.detail.attempt if self.detail is not None and self.row.change is None else None

    @property
    def stop(self) -> Event | None:
        """Return the latest stop of the revision whose steps the page shows."""
        attempt = self.detail.attempt if self.detail is not None else None
        if self.detail is None or attempt is None or self.stopped_at is None:
            return None
        events = self.detail.events.events
        return next((event for event in events if event.stop and event.revision == attempt.candidate), None)

    @property
    def events_command(self) -> str:
        return f"gitops-rollout history {self.row.typed}{self.cli_options} --limit 0"

    @property
    def stopped_at(self) -> int | None:
        """Return the number of the step at which the new revision failed, was aborted or was declined."""
        numbers = (number for number, (_, state) in enumerate(self.steps, 1) if state is StepState.STOPPED)
        return next(numbers, None)

    @property
    def steps(self) -> list[tuple[Step, StepState]]:
        """Return the steps of the current or latest rollout."""
        if self.detail is None:
            return []
        steps, attempt = self.detail.steps, self.detail.attempt
        if self.row.position is not None:
            states = {step.name: step.state for step in self.row.position.steps}
            return [(step, states[step.name]) for step in steps if step.name in states]
        if self.is_completed:
            return [(step, StepState.DONE) for step in steps]
        # After an abort, only the history knows how far the rollout had come.
        names = [step.name for step in steps]
        if attempt is None or not attempt.step_starts or attempt.step_starts[-1][1] not in names:
            return []
        done = names.index(attempt.step_starts[-1][1])
        reached = chain([StepState.DONE] * done, [StepState.STOPPED], repeat(StepState.UPCOMING))
        return list(zip(steps, reached, strict=False))

    @property
    def revisions(self) -> list[RevisionPods]:
        """Return the pods of each published revision, then all others. A shared pod is listed for both."""
        pods, published = self.row.pods or (), self.row.published
        groups = [
            RevisionPods(row, _by_component([pod for pod in pods if row.id in pod.revisions], row.components))
            for row in published
        ]
        others = [pod for pod in pods if not any(row.id in pod.revisions for row in published)]
        return [*groups, RevisionPods(None, _by_component(others, ()))] if others else groups

    @property
    def checks(self) -> list[CheckPanel]:
        """Return the metric checks of the latest attempt, failed ones first."""
        return sorted(self._check_panels(), key=lambda panel: panel.result is not CheckResult.FAILED)

    def _check_panels(self) -> Iterator[CheckPanel]:
        attempt = self.detail.attempt if self.detail is not None else None
        if attempt is None:
            return
        numbers = {step.name: index + 1 for index, step in enumerate(attempt.steps)}
        events = [(at, f"step {numbers.get(name, name)}") for at, name in attempt.step_starts]
        if attempt.ended is not None:
            ending = "postponed" if self.row.room and self.row.room.role == "candidate" else "aborted"
            events.append((attempt.ended, "completed" if self.is_completed else ending))
        results = {row.name: (row.result, row.detail) for row in self.row.checks}
        failed, _, measured = attempt.failed_check.partition(": ")
        results.setdefault(failed, (CheckResult.FAILED, measured))
        by_name = {series.name: series for series in self.series}
        for check in attempt.definitions:
            series = by_name.get(check.name)
            charts = [build_check_chart(plot, events) for plot in series.plots] if series else []
            result, detail = results.get(check.name, (None, ""))
            yield CheckPanel(check, result, detail, series, charts)

    @property
    def commands(self) -> list[tuple[str, str]]:
        """Return the commands that apply now, each with a label. Each works as it is pasted."""
        row, target = self.row, self.detail.rollback_target if self.detail is not None else ""
        # The branch's protection may refuse that command, even if this replica has no link to offer.
        commands = [pair for pair in list_commands(row) if pair[0] != APPROVE or not self.pull_requests_url]
        if row.due_rollback is not None:
            return commands
        has_failing_pods = any(pod.state is PodState.FAILING for pod in row.pods or ())
        if target and (row.waiting is None or (has_failing_pods and ABORT not in dict(commands))):
            commands.append(
                (ROLL_BACK, f"gitops-rollout rollback {row.typed}{self.cli_options} --to {target}")
            )
        return [
            (label, f'{command} --reason ""' if label in (ABORT, ROLL_BACK) else command)
            for label, command in commands
        ]

    @property
    def warnings(self) -> list[Problem]:
        return [
            note for note in self.row.warning_details if note.code not in ROUTINE_NOTES | {"WAITING_FOR_ROOM"}
        ]

    @property
    def notes(self) -> list[Problem]:
        """Return the notes that need no action. The history already shows a step that the cluster proved."""
        return [note for note in self.row.warning_details if note.code in ROUTINE_NOTES - {"PROVEN"}]

    @property
    def instruction(self) -> str:
        return describe_next_action(self.row)


def _by_component(pods: Sequence[ObservedPod], published: Sequence[ComponentReplicas]) -> list[ComponentPods]:
    replicas = {component.name: component for component in published}
    ordered = sorted(pods, key=lambda pod: (pod.state is not PodState.FAILING, pod.state is PodState.READY))
    return [
        ComponentPods(name, replicas.get(name), [pod for pod in ordered if pod.component == name])
        for name in sorted({*replicas, *(pod.component for pod in pods)})
    ]
