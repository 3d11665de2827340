"""A picture of a rollout that needs no place of its own: forges draw Mermaid. It holds numbers alone."""

from collections.abc import Sequence

from gitops_rollout.picture.rows import Row, Timeline

# The first colour of Mermaid's own can hardly be seen on white.
_COLOURS = """%%{init: {"themeVariables": {"xyChart": {"plotColorPalette": "#8c959f, #1f883d"}}}}%%"""
_MOST = 40
"""So many points are drawn."""


def chart(timeline: Timeline, since: int) -> str:
    """Draw how many replicas answer from a tick on: one line for what ran then, one for what comes."""
    baseline = [row for row in timeline.samples if row.tick < since][-1:]
    samples = [*baseline, *(row for row in timeline.samples if row.tick >= since)]
    before = set(samples[0].replicas) if samples else set()
    points = _thinned(
        [(_ready(row, before, inside=True), _ready(row, before, inside=False)) for row in samples]
    )
    if len(points) < 2:
        return ""
    old, new = zip(*points, strict=True)
    lines = [
        _COLOURS,
        "xychart-beta",
        '    title "Serving replicas of stable and candidate"',
        f'    x-axis "what happens, in order" 1 --> {len(points)}',
        f'    y-axis "replicas" 0 --> {max(1, *old, *new)}',
        f"    line {list(old)}",
        f"    line {list(new)}",
    ]
    return "\n".join(lines)


def _ready(row: Row, names: set[str], *, inside: bool) -> int:
    return sum(count.ready for name, count in row.replicas.items() if (name in names) is inside)


def _thinned(points: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Leave out points that say the same as the one before, and of very many some."""
    moved = [one for i, one in enumerate(points) if i == 0 or one != points[i - 1]]
    every = -(-len(moved) // _MOST)
    return [*moved[:-1:every], *moved[-1:]] if moved else []
