"""Draw a simulated rollout as a Mermaid chart for the preview comment.

Forges render Mermaid themselves, so no image has to be hosted. The chart contains only numbers and fixed
labels, so no text from the pull request can end up in it.
"""

from collections.abc import Sequence

from gitops_rollout.timeline.rows import Timeline

# Mermaid's default first colour is barely visible on white.
_COLOURS = """%%{init: {"themeVariables": {"xyChart": {"plotColorPalette": "#8c959f, #1f883d"}}}}%%"""
_MAX_POINTS = 40


def render_replica_chart(timeline: Timeline, since_tick: int) -> str:
    """Chart the ready replicas from `since_tick` on: one line for stable, one for the new revision.

    A tick is one step of the simulated clock. Return "" if there are fewer than two distinct points.
    """
    baseline = [row for row in timeline.samples if row.tick < since_tick][-1:]
    samples = [*baseline, *(row for row in timeline.samples if row.tick >= since_tick)]
    stable_names = set(samples[0].replicas) if samples else set()
    points = []
    for row in samples:
        stable = sum(count.ready for name, count in row.replicas.items() if name in stable_names)
        points.append((stable, sum(count.ready for count in row.replicas.values()) - stable))
    points = _downsample(points)
    if len(points) < 2:
        return ""
    stable_ready, candidate_ready = zip(*points, strict=True)
    lines = [
        _COLOURS,
        "xychart-beta",
        '    title "Serving replicas of stable and candidate"',
        f'    x-axis "what happens, in order" 1 --> {len(points)}',
        f'    y-axis "replicas" 0 --> {max(1, *stable_ready, *candidate_ready)}',
        f"    line {list(stable_ready)}",
        f"    line {list(candidate_ready)}",
    ]
    return "\n".join(lines)


def _downsample(points: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Drop consecutive duplicates, then sample evenly down to about `_MAX_POINTS`, keeping the last point."""
    distinct = [point for i, point in enumerate(points) if i == 0 or point != points[i - 1]]
    stride = -(-len(distinct) // _MAX_POINTS)  # division, rounded up
    return [*distinct[:-1:stride], *distinct[-1:]] if distinct else []
