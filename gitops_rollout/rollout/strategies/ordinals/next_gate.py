"""Which gate is due where both revisions are in one object: its replicas, then its requests, step by step."""

from dataclasses import dataclass

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.capacity import Ground, Stage, lower, lowest, reaches, stages
from gitops_rollout.rollout.state.gate import COMPLETE, Gate, of_step, plain, remaining, returning, steps_of
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.traffic import route_gates


@dataclass(frozen=True, slots=True)
class OrdinalGates:
    """The gates of a rollout as it stands. `by_counts`: a partition is a count of replicas, component by
    component, and not an ordinal: raised, it gives replicas back.
    """

    kind: Kind
    history: History
    state: State
    land: Ground
    by_counts: bool = False

    def due(self) -> Gate | None:
        """Give the gate that is due on the way up."""
        kind, state = self.kind, self.state
        if state.published.step is None or state.offered != state.candidate:
            held = kind.promises(state.accepted.controls).held and not returning(state)
            return None if held else self._first()
        return route_gates.traffic_due(kind, self.history, state) or self._next()

    def after(self, first: Gate) -> list[Gate]:
        """Give the gates of all steps after one, each as if it were asked now."""
        names = [step.name for step in steps_of(self.kind, self.state)]
        found = [first]
        for stage in stages(steps_of(self.kind, self.state), self.land.counts):
            partition = lowest(first.partition, self.land.floored(stage.partition))
            later = names.index(stage.step.name) > names.index(first.step)
            if later and lower(partition, found[-1].partition or {}):
                found.append(self._of(stage, partition))
        return found[1:]

    def _of(self, stage: Stage, partition: Thresholds) -> Gate:
        return of_step(self.history, self.state, stage.step, partition, self.land)

    def _first(self) -> Gate | None:
        """The first gate of an attempt: from stable, or from where a candidate stands (DESIGN 5).

        Another candidate takes over exactly what the one before it holds; the same one, taken back or
        offered again, goes on from the partition in force.
        """
        state, land = self.state, self.land
        again = state.candidate == state.offered
        current = (state.partition or {}) if again else self._held()
        for stage in stages(steps_of(self.kind, state), land.counts):
            if not reaches(stage.partition, current):
                continue
            floored = land.floored(stage.partition)
            partition = lowest(current, floored) if again else {**floored, **current}
            if current or lower(partition, land.counts) or not any(land.counts.values()):
                return self._of(stage, partition)
        return None

    def _held(self) -> Thresholds:
        """Give from where on the candidate may hold replicas, of each component of which it holds any."""
        counts, shown = self.land.counts, self.state.partition if self.by_counts else self.state.lowest
        return {name: low for name, low in (shown or {}).items() if low < counts.get(name, low + 1)}

    def _next(self) -> Gate | None:
        """The gate after the step in force; `complete` when everything has moved."""
        land, now = self.land, self.state.partition or self.land.protecting_all()
        for stage in self._ahead():
            partition = lowest(now, land.floored(stage.partition))
            if lower(partition, now):
                return self._of(stage, partition)
            requests = route_gates.of_traffic(self.kind, self.history, self.state, stage.step)
            if requests is not None:
                return requests
        last = route_gates.last_ones(self.history, self.state, land)
        if last is not None:
            return last
        if any(now.get(name, 0) for name in land.counts) or land.empty:
            return None
        return plain(self.kind, self.history, self.state, COMPLETE)

    def _ahead(self) -> tuple[Stage, ...]:
        """Give the stages after the step in force, and that one where a part of it may have been left out."""
        after = remaining(self.kind, self.state, self.land.counts)
        if not self.by_counts:
            return after
        now, every = self.state.published.step, stages(steps_of(self.kind, self.state), self.land.counts)
        return (*(one for one in every if one.step.name == now), *after)
