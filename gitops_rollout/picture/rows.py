"""What people see of a rollout: a row for everything that somebody did, and how things stood then."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from fractions import Fraction


@dataclass(frozen=True, slots=True)
class Count:
    """Replicas of one revision: how many exist, and how many of them answer."""

    existing: int = 0
    ready: int = 0


@dataclass(frozen=True, slots=True)
class Row:
    """One line: `plain` and `marked` are shares of requests by revision, empty where there is no route."""

    tick: int
    now: datetime
    actor: str
    did: str
    replicas: Mapping[str, Count]
    parts: Mapping[str, Mapping[str, Count]]
    """The same replicas by component."""
    plain: Mapping[str, Fraction]
    marked: Mapping[str, Fraction]

    @property
    def merges(self) -> str:
        """Name the gate that is merged here, empty where none is."""
        return self.did.partition("merges ")[2] if self.actor == "people" else ""


@dataclass(frozen=True, slots=True)
class Timeline:
    """The rows to tell, and every change of replicas or requests for the picture."""

    rows: tuple[Row, ...]
    samples: tuple[Row, ...]

    @property
    def revisions(self) -> tuple[str, ...]:
        """Name the revisions that ever ran or answered, in the order of their coming."""
        seen = (name for row in self.samples for name in (*row.replicas, *row.plain, *row.marked))
        return tuple(dict.fromkeys(seen))


def replicas_text(row: Row) -> str:
    """Say how many replicas of each revision there are, and of them how many do not answer yet; components
    are told apart where they have other replicas than the whole.
    """
    return ", ".join(f"{name} {_replica_words(row, name)}" for name in row.replicas)


def _replica_words(row: Row, revision: str) -> str:
    parts, whole = row.parts[revision], row.replicas[revision]
    if all(part == whole for part in parts.values()):
        return _count(whole)
    return f"({', '.join(f'{name} {_count(part)}' for name, part in parts.items())})"


def _count(count: Count) -> str:
    waiting = count.existing - count.ready
    return f"{count.existing} ({waiting} starting)" if waiting else str(count.existing)


def requests_text(row: Row) -> str:
    """Say who answers: shares of plain requests, and who gets marked ones where that differs."""
    plain = ", ".join(f"{name} {percent(share)}" for name, share in row.plain.items())
    if row.marked == row.plain:
        return plain
    marked = ", ".join(row.marked)
    return f"{plain}; marked {marked}" if marked else plain


def percent(share: Fraction) -> str:
    """Write a share for people."""
    return f"{round(float(share) * 100)} %"
