"""How long capacity has been missing, and which part of that time has an excuse."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.preview.simulate.capacity_meter import CapacityMeter
from gitops_rollout.preview.simulate.controllers.protocol import DeathCause
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.snapshot import JudgedSnapshot


@dataclass(frozen=True, slots=True, kw_only=True)
class ShortfallClock:
    meter: CapacityMeter = field(default_factory=CapacityMeter)
    """The world's meter after the last step."""
    dropped_at: datetime | None = None
    """When the capacity last fell."""
    is_drop_forced: bool = False
    """Whether a fault or the removal of a failing revision has lowered it since it was last whole."""
    idle: timedelta = timedelta()
    """How long the present shortfall has lasted with no pod loading or stopping, and without an excuse."""
    excused: Mapping[Excuse, timedelta] = field(default_factory=dict)
    """The same time with an excuse, over the whole run."""
    spent: Mapping[Excuse, timedelta] = field(default_factory=dict)
    """The part of `excused` since the capacity was last whole, or a pod loaded or stopped."""

    def after_step(
        self, before: JudgedSnapshot, after: JudgedSnapshot, meter: CapacityMeter
    ) -> ShortfallClock:
        clock = replace(self, meter=meter)
        if meter.capacity < self.meter.capacity:
            has_died = any(death.cause is DeathCause.DIED for death in after.deaths)
            is_forced = has_died or bool(after.recovering_templates) or is_removing_failure(after)
            clock = replace(clock, dropped_at=after.now, is_drop_forced=self.is_drop_forced or is_forced)
        if (meter.capacity, meter.sizes) != (self.meter.capacity, self.meter.sizes):
            clock = replace(
                clock, idle=timedelta(), is_drop_forced=clock.is_drop_forced and meter.capacity < 1
            )
        return replace(clock, idle=timedelta()) if _reverses_drain(before, after) else clock


def _reverses_drain(before: JudgedSnapshot, after: JudgedSnapshot) -> bool:
    """Return whether an abandoned candidate returns all traffic, so that its drain follows stable's."""
    state = after.state
    if state is None or not state.phase.abandons_candidate:
        return False
    return ([*before.traffic_split.plain], [*after.traffic_split.plain]) == (
        [state.candidate],
        [state.stable],
    )


def is_removing_failure(snapshot: JudgedSnapshot) -> bool:
    """Return whether the candidate is being removed because it failed, or because a user said so."""
    state = snapshot.state
    if state is None or not state.phase.abandons_candidate:
        return False
    is_rejected = state.rejected is not None and state.rejected.revision == state.candidate
    return is_rejected or not (snapshot.ledger.superseded or state.postponed)
