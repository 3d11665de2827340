"""Lay out a rollout's timeline as stacked columns, one for each change of the published pods or traffic."""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import groupby

from gitops_rollout.history.rollout_timeline import IDLE
from gitops_rollout.timeline.rows import Timeline, TimelineRow

_MAX_COLUMNS = 24


@dataclass(frozen=True, slots=True)
class Column:
    """The pods and the traffic percentage that one commit published, by revision."""

    label: str
    at: int
    pods: Mapping[str, int]
    traffic: Mapping[str, int]


@dataclass(frozen=True, slots=True)
class TimelineChart:
    """The columns of a rollout, oldest first."""

    columns: tuple[Column, ...]
    roles: Mapping[str, str]
    """Revision → `stable` for the one that ran before, `candidate` for the newest, otherwise `other`."""

    @property
    def most_pods(self) -> int:
        return max(sum(column.pods.values()) for column in self.columns)


def build_timeline_chart(timeline: Timeline) -> TimelineChart | None:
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
    return TimelineChart(tuple(changes[-_MAX_COLUMNS:]), roles)


def _column(row: TimelineRow) -> Column:
    return Column(
        row.action,
        int(row.now.timestamp()),
        {name: count.existing for name, count in row.replicas.items() if count.existing},
        {name: round(100 * share) for name, share in row.plain_traffic.items()},
    )
