"""Draw a rollout's timeline as SVG: replicas and traffic by revision, over time.

The charts are stacked and share one horizontal axis of ticks, labelled with their times. Each merged gate is
a vertical line through all charts. Replicas that are not ready yet are drawn in a lighter shade. The colours
suit both light and dark backgrounds.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from xml.sax.saxutils import escape

from gitops_rollout.planner.timeline.rows import Timeline, TimelineRow

_WIDTH, _LEFT = 960, 64
_TOP, _GAP = 150, 30
_MAX_LABELS, _LABEL_SPACING = (
    40,
    18,
)  # the most gates that get labels, and the minimum distance between labels
_CHAR_WIDTH = 6.6  # the approximate width of one character
_COLOURS = ("#3b7dd8", "#e08a1e", "#2f9e6e", "#a05bc5", "#c2485d")
_NO_ROUTE = "no route: traffic is spread evenly over the ready replicas"
_STYLE = """
  .ink{fill:#24292f} .line{stroke:#d0d7de} .page{fill:#ffffff} .gate{stroke:#57606a}
  @media (prefers-color-scheme: dark){
    .ink{fill:#e6edf3} .line{stroke:#30363d} .page{fill:#0d1117} .gate{stroke:#9ea7b3}
  }
  text{font:12px system-ui,sans-serif} text:first-of-type{font-weight:600}
  .line,.gate{stroke-width:1;fill:none} .gate{stroke-dasharray:3 3}
"""
Amounts = Callable[[TimelineRow], Mapping[str, float]]


@dataclass(frozen=True, slots=True)
class Chart:
    """One stacked area chart: its vertical position, its scale, and how to get its values from a sample."""

    title: str
    top: int
    height: int
    marks: Sequence[int]
    """The values that are labelled on the vertical axis. The last one is at the top."""
    unit: str
    amounts: Amounts
    starting_amounts: Amounts | None = None
    """Values for replicas that are not ready, drawn in a lighter shade on top of `amounts`."""

    @property
    def bottom(self) -> int:
        return self.top + self.height

    def y(self, amount: float) -> float:
        """Return the y coordinate of a value."""
        return self.bottom - self.height * amount / (self.marks[-1] or 1)


@dataclass(frozen=True, slots=True)
class Axis:
    """The horizontal axis. Tick `last` is at x = `right`, which leaves room for the last gate's label."""

    last: int
    right: int

    def x(self, tick: int) -> float:
        """Return the x coordinate of a tick."""
        return _LEFT + (self.right - _LEFT) * tick / (self.last or 1)


def render_timeline_svg(title: str, timeline: Timeline, names: Mapping[str, str]) -> str:
    """Return the SVG of a timeline. `names` maps a revision to a description for the legend."""
    samples = timeline.samples
    charts, axis = _build_charts(samples), _build_axis(timeline)
    routed = any(row.plain_traffic for row in samples)
    colours = {name: _COLOURS[index % len(_COLOURS)] for index, name in enumerate(timeline.revisions)}
    height = charts[-1].bottom + 28
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {height}" role="img">',
        f"<title>{escape(title)}</title>",
        f"<style>{_STYLE}</style>",
        f'<rect class="page" width="{_WIDTH}" height="{height}"/>',
        _draw_text(_LEFT, 22, title if routed else f"{title} ({_NO_ROUTE})"),
        *_draw_legend(colours, names),
    ]
    for chart in charts:
        parts += _draw_frame(chart, axis)
        parts += _draw_areas(chart, samples, colours, axis)
    parts += _draw_gates(timeline.rows, charts, axis)
    return "\n".join([*parts, *_draw_tick_labels(charts[-1].bottom, samples, axis), "</svg>\n"])


def _build_charts(samples: Sequence[TimelineRow]) -> list[Chart]:
    max_replicas = max((sum(count.existing for count in row.replicas.values()) for row in samples), default=1)
    routed = any(row.plain_traffic for row in samples)
    replicas = Chart(
        "replicas", _TOP, 130, _axis_marks(max_replicas), "", _ready_replicas, _starting_replicas
    )
    requests = Chart(
        "traffic",
        replicas.bottom + _GAP,
        130,
        (0, 50, 100),
        " %",
        _plain_traffic if routed else _traffic_by_replicas,
    )
    canary = Chart("marked", requests.bottom + _GAP, 26, (0, 100), " %", _canary_traffic)
    # Requests with the canary header get a chart only if they are ever routed differently from the rest.
    return (
        [replicas, requests, canary] if any(_canary_differs(row) for row in samples) else [replicas, requests]
    )


def _build_axis(timeline: Timeline) -> Axis:
    last = max((row.tick for row in timeline.samples), default=1)
    longest = max((len(row.merged_gate) for row in timeline.rows), default=0)
    return Axis(last, _WIDTH - 16 - min(120, int(longest * _CHAR_WIDTH * 0.77)))


def _axis_marks(maximum: int) -> Sequence[int]:
    """Return at most five evenly spaced integers from 0 that reach `maximum`."""
    step = max(1, -(-maximum // 4))
    return range(0, step * max(1, -(-maximum // step)) + 1, step)


def _ready_replicas(row: TimelineRow) -> dict[str, float]:
    return {name: count.ready for name, count in row.replicas.items()}


def _starting_replicas(row: TimelineRow) -> dict[str, float]:
    return {name: count.existing - count.ready for name, count in row.replicas.items()}


def _plain_traffic(row: TimelineRow) -> dict[str, float]:
    return {name: float(share) * 100 for name, share in row.plain_traffic.items()}


def _canary_traffic(row: TimelineRow) -> dict[str, float]:
    return {name: float(share) * 100 for name, share in row.canary_traffic.items()}


def _canary_differs(row: TimelineRow) -> bool:
    return bool(row.canary_traffic) and row.canary_traffic != row.plain_traffic


def _traffic_by_replicas(row: TimelineRow) -> dict[str, float]:
    """Estimate the traffic percentages without a route, where all ready replicas get an equal share."""
    ready = {name: count.ready for name, count in row.replicas.items() if count.ready}
    total = sum(ready.values())
    return {name: 100 * count / total for name, count in ready.items()}


def _draw_areas(
    chart: Chart, samples: Sequence[TimelineRow], colours: Mapping[str, str], axis: Axis
) -> list[str]:
    """Draw the revisions as stacked step areas: for each, the ready replicas and then the starting ones."""
    layers = [
        (amounts, name, opacity)
        for name in colours
        for amounts, opacity in ((chart.amounts, 0.85), (chart.starting_amounts, 0.3))
        if amounts is not None
    ]
    below = [0.0] * len(samples)
    parts = []
    for amounts, name, opacity in layers:
        above = [base + amounts(row).get(name, 0) for base, row in zip(below, samples, strict=True)]
        if above != below:
            points = " ".join(f"{x:.1f},{y:.1f}" for x, y in _outline(chart, samples, (below, above), axis))
            parts.append(f'<polygon points="{points}" fill="{colours[name]}" fill-opacity="{opacity}"/>')
        below = above
    return parts


def _outline(
    chart: Chart,
    samples: Sequence[TimelineRow],
    lower_and_upper: tuple[Sequence[float], Sequence[float]],
    axis: Axis,
) -> list[tuple[float, float]]:
    """Return the corners of the polygon between a lower and an upper step line."""
    ends = [*(row.tick for row in samples[1:]), axis.last]
    edges = []
    for amounts in lower_and_upper:
        edge: list[tuple[float, float]] = []
        for row, end, amount in zip(samples, ends, amounts, strict=True):
            edge += [(axis.x(row.tick), chart.y(amount)), (axis.x(end), chart.y(amount))]
        edges.append(edge)
    lower, upper = edges
    return [*upper, *lower[::-1]]


def _draw_frame(chart: Chart, axis: Axis) -> list[str]:
    """Draw a chart's title, grid lines and axis labels."""
    marks = [(amount, chart.y(amount)) for amount in chart.marks]
    flat = chart.height < len(chart.title) * _CHAR_WIDTH
    title = (
        _draw_text(_LEFT, chart.top - 6, _CANARY_TITLE)
        if flat
        else _draw_text(16, chart.top + chart.height / 2, chart.title, "middle", -90)
    )
    return [
        title,
        *[f'<line class="line" x1="{_LEFT}" x2="{axis.right}" y1="{y:.1f}" y2="{y:.1f}"/>' for _, y in marks],
        *[_draw_text(_LEFT - 8, y + 4, f"{amount}{chart.unit}", "end") for amount, y in marks],
    ]


_CANARY_TITLE = "requests with the canary header"


def _draw_gates(rows: Sequence[TimelineRow], charts: Sequence[Chart], axis: Axis) -> list[str]:
    """Draw a line for each merged gate, with a slanted label. Labels that would overlap are moved apart."""
    merged = [row for row in rows if row.merged_gate]
    ticks = [axis.x(row.tick) for row in merged]
    labelled = len(merged) <= _MAX_LABELS
    label_positions = _spread_labels(ticks, axis.right) if labelled else ticks
    parts = []
    for row, x, label_x in zip(merged, ticks, label_positions, strict=True):
        points = f"{x:.1f},{_TOP} {x:.1f},{_TOP - 4} {label_x:.1f},{_TOP - 16}"
        parts.append(f'<polyline class="gate" points="{points}"/>')
        parts += [
            f'<line class="gate" x1="{x:.1f}" x2="{x:.1f}" y1="{chart.top}" y2="{chart.bottom}"/>'
            for chart in charts
        ]
        parts += [_draw_text(label_x + 3, _TOP - 18, row.merged_gate, angle=-40)] if labelled else []
    return parts


def _spread_labels(wanted: Sequence[float], limit: float) -> list[float]:
    """Space out label positions: push overlapping ones right, then back left to stay within `limit`."""
    positions: list[float] = []
    for x in wanted:
        positions.append(max(x, positions[-1] + _LABEL_SPACING) if positions else x)
    for index in range(len(positions) - 1, -1, -1):
        positions[index] = min(positions[index], limit)
        limit = positions[index] - _LABEL_SPACING
    return positions


_BOX = '<rect width="12" height="12"'


def _draw_legend(colours: Mapping[str, str], names: Mapping[str, str]) -> list[str]:
    rows = [
        (f"{name} ({names[name]})" if name in names else name, colour) for name, colour in colours.items()
    ]
    marks = [
        *(
            (label, f'<rect width="12" height="12" fill="{colour}" fill-opacity="0.85"/>')
            for label, colour in rows
        ),
        ("starting", f'{_BOX} class="ink" fill-opacity="0.3"/>'),
        ("a gate is merged", '<line class="gate" x1="6" x2="6" y1="-2" y2="14"/>'),
    ]
    parts, x, y = [], float(_LEFT), 34
    for label, mark in marks:
        width = 44 + len(label) * _CHAR_WIDTH
        if x > _LEFT and x + width > _WIDTH:
            x, y = float(_LEFT), y + 20
        parts += [f'<g transform="translate({x:.1f} {y})">{mark}</g>', _draw_text(x + 18, y + 11, label)]
        x += width
    return parts


def _draw_tick_labels(bottom: int, samples: Sequence[TimelineRow], axis: Axis) -> list[str]:
    """Label up to seven ticks with their time."""
    parts = []
    for tick in sorted({round(axis.last * part / 6) for part in range(7)}):
        x = axis.x(tick)
        anchor = "start" if tick == 0 else "end" if tick == axis.last else "middle"
        now = next((row.now for row in reversed(samples) if row.tick <= tick), None)
        parts += [_draw_text(x, bottom + 18, f"{now:%d %b %H:%M}", anchor)] if now is not None else []
    return parts


def _draw_text(x: float, y: float, content: str, anchor: str = "start", angle: int = 0) -> str:
    position = f'x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}"'
    transform = f' transform="rotate({angle} {x:.1f} {y:.1f})"' if angle else ""
    return f'<text class="ink" {position}{transform}>{escape(content)}</text>'
