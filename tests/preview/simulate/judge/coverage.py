"""Count the ticks in which each invariant was judged, and those in which an excuse suspended it."""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, field

from tests.preview.simulate.judge.definition import Invariant
from tests.preview.simulate.judge.excuses import Excuse


@dataclass(slots=True)
class TickCounts:
    """The ticks in which one invariant was due. That of a commit or a pass is due only when there is one."""

    judged: int = 0
    excused: int = 0
    by_excuse: Counter[Excuse] = field(default_factory=Counter)
    """Several excuses can apply to one tick."""


@dataclass
class Coverage:
    """The counts of a run, by the ID of the invariant. Invariants that were never due are absent."""

    all_ticks: dict[str, TickCounts] = field(default_factory=dict)
    with_candidate: dict[str, TickCounts] = field(default_factory=dict)

    def record(self, invariant: Invariant, excuses: Collection[Excuse] = (), *, has_candidate: bool) -> None:
        for table in (self.all_ticks, self.with_candidate) if has_candidate else (self.all_ticks,):
            counts = table.get(invariant.id) or table.setdefault(invariant.id, TickCounts())
            if excuses:
                counts.excused += 1
                counts.by_excuse.update(excuses)
            else:
                counts.judged += 1
