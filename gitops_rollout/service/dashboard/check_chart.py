"""Lay out the chart of one check: its lines, axes and markers. No I/O.

Coordinates are percentages of the plot area, measured from its top left corner, so that a chart fills any
width while its text keeps its size.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from math import ceil, floor, log10

from gitops_rollout.analysis.check_series import FRACTION, SECONDS, Plot
from gitops_rollout.analysis.wording import format_fraction

_MIN_LABEL_DISTANCE = 16
_LARGEST = 1e300
"""Values are drawn within this bound, so that the arithmetic of the axis cannot overflow."""


@dataclass(frozen=True, slots=True)
class Marker:
    """A vertical line at an event of the rollout. Its label is hidden if the next one is too close."""

    x: float
    label: str
    has_room: bool


@dataclass(frozen=True, slots=True)
class CheckChart:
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
    def markers(self) -> list[Marker]:
        """Return the events within the plotted time."""
        visible = [(self.x(at), label) for at, label in self.events if 0 <= self.x(at) <= 100]
        following = [x for x, _ in visible[1:]] + [float("inf")]
        return [
            Marker(x, label, next_x - x >= _MIN_LABEL_DISTANCE)
            for (x, label), next_x in zip(visible, following, strict=False)
        ]


def build_check_chart(plot: Plot, events: Sequence[tuple[int, str]]) -> CheckChart:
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
    return CheckChart(
        plot, tuple(step * index for index in range(floor(low / step), ceil(high / step) + 1)), events
    )


def _bounded(value: float) -> float:
    return max(-_LARGEST, min(_LARGEST, value))
