"""The timeline of a rollout: one row per action, with the replicas and traffic at that moment.

The simulator and the dashboard build a `Timeline`. The functions here format its rows as text, and
`render_timeline_svg` draws a simulation's.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from fractions import Fraction


@dataclass(frozen=True, slots=True)
class ReplicaCount:
    """How many replicas of one revision exist, and how many of them are ready."""

    existing: int = 0
    ready: int = 0


@dataclass(frozen=True, slots=True)
class TimelineRow:
    """The state of a rollout at one moment."""

    tick: int
    """The position of this moment in the run."""
    now: datetime
    actor: str
    """Who acted, such as "service", or "people" for the users."""
    action: str
    """A description of the action that `actor` took."""
    replicas: Mapping[str, ReplicaCount]
    """Replica counts by revision."""
    component_replicas: Mapping[str, Mapping[str, ReplicaCount]]
    """Replica counts by revision and component."""
    plain_traffic: Mapping[str, Fraction]
    """Each revision's share of the requests without the canary header; empty without a route."""
    canary_traffic: Mapping[str, Fraction]
    """Each revision's share of the requests with the canary header; empty without a route."""

    @property
    def merged_gate(self) -> str:
        """Return the name of the gate (a step's pull request) that is merged in this row; empty if
        none is.
        """
        return self.action.partition("merges ")[2] if self.actor == "people" else ""


@dataclass(frozen=True, slots=True)
class Timeline:
    """The history of one rollout."""

    rows: tuple[TimelineRow, ...]
    """The actions to list."""
    samples: tuple[TimelineRow, ...]
    """A row for every change of replicas or traffic, for drawing."""

    @property
    def revisions(self) -> tuple[str, ...]:
        """Return the revisions that ever had replicas or traffic, in order of first appearance."""
        seen = (
            name for row in self.samples for name in (*row.replicas, *row.plain_traffic, *row.canary_traffic)
        )
        return tuple(dict.fromkeys(seen))


def format_replicas(row: TimelineRow) -> str:
    """Format each revision's replica count, and how many of them are still starting.

    Components are listed separately if their counts differ from the revision's.
    """
    return ", ".join(f"{name} {_format_revision(row, name)}" for name in row.replicas)


def _format_revision(row: TimelineRow, revision: str) -> str:
    components, total = row.component_replicas[revision], row.replicas[revision]
    if all(count == total for count in components.values()):
        return _format_count(total)
    return f"({', '.join(f'{name} {_format_count(count)}' for name, count in components.items())})"


def _format_count(count: ReplicaCount) -> str:
    waiting = count.existing - count.ready
    return f"{count.existing} ({waiting} starting)" if waiting else str(count.existing)


def format_traffic(row: TimelineRow) -> str:
    """Format each revision's share of the traffic, and the target of canary requests if that differs."""
    plain = ", ".join(f"{name} {format_percent(share)}" for name, share in row.plain_traffic.items())
    if row.canary_traffic == row.plain_traffic:
        return plain
    marked = ", ".join(row.canary_traffic)
    return f"{plain}; marked {marked}" if marked else plain


def format_percent(share: Fraction) -> str:
    """Format a fraction as a rounded percentage: `25 %`."""
    return f"{round(float(share) * 100)} %"
