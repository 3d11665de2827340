"""Decide when a rollout resizes the workers of a Dynamo planner, and when it stops the planner meanwhile.

The usual arithmetic computes `Graph.replicas`. Each change of it is carried out once, and then the planner
has the count again. The planner is stopped until then, and for as long as it would undo the change: it
removes workers that wait for their traffic within seconds, and asks again for those that stable has given up
to make room.

`planned_counts` turns the decision into published objects.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.allocation.describe import describe
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Answer
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Graph, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.planned_counts import LiveCount, PlannedCount
from gitops_rollout.planner.strategies import planned_counts
from gitops_rollout.planner.strategies.parallel import next_gate, no_surge, sizing
from gitops_rollout.workloads.autoscalers.counts import (
    observed_counts,
    with_observed_counts,
    with_own_observed_counts,
)
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS


def update_planned_counts(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Bring the record of every planned component in line with the rest of the state."""
    state = builder.state
    is_inherited = state.inherited.lacks_planned_counts and state.phase is not RolloutPhase.IDLE
    if is_inherited and not state.planned and inputs.observation.answer_to(LIVE) is not Answer.NO:
        return builder  # a commit would replace the gate that an earlier release has opened
    if state.planned and state.phase is RolloutPhase.IDLE and state.autoscaling is None:
        controls = with_observed_counts(state.accepted.controls, {})
        builder = builder.with_state(accepted=replace(state.accepted, controls=controls))
    planned = {}
    for graph in state.graphs or state.published_graphs(inputs.key.name):
        if records := _GraphSizer(inputs, builder, graph).update():
            planned[graph.name] = records
    return builder if planned == state.planned else builder.with_state(planned=planned)


@dataclass(frozen=True)
class _GraphSizer:
    """Updates the records of one object."""

    inputs: PlanInput
    builder: PlanBuilder
    graph: Graph

    @property
    def state(self) -> State:
        return self.builder.state

    def update(self) -> dict[str, PlannedCount]:
        kind = self.inputs.kind
        state = self.state
        controls = state.accepted.controls
        recorded = {} if self.graph.stage == "named" else state.planned.get(self.graph.name, {})
        revisions = [self.graph.revision] if state.graphs else [state.stable, state.candidate]
        texts = [revision.text for revision in map(self.builder.history.get, revisions) if revision]
        if not texts:
            return dict(recorded)
        planned = {name for text in texts for name in kind.planned_components(text, controls)}
        if not planned and not state.planned:
            return {}
        present = {name for text in texts for name in kind.components(text)}
        adapted = kind.adapter_components(controls)
        records = {}
        for name in sorted((planned | recorded.keys() | self._totals.keys()) & present):
            record = recorded.get(name) or self._create(name)
            if name in recorded and self._is_traffic_moving and self._size(name) in (None, record.size):
                records[name] = record  # one commit moves pods or traffic
                continue
            if name in planned or name in adapted:
                records[name] = self._publish(name, self._choose_target(name, record))
                continue
            # No planner scales it in this revision, so its count returns to the output.
            count = (self.graph.replicas or {}).get(name, self._full_size(name))
            record = self._publish(name, replace(record, target=count, held=False), may_pin=False)
            if name in self._totals or record.count != count:
                records[name] = record
        return self._withdraw_pending(records, planned)

    def _withdraw_pending(
        self, records: dict[str, PlannedCount], planned: Collection[str]
    ) -> dict[str, PlannedCount]:
        """Remove the workers that a planner wants but has no room for, while a round moves another role.

        They would take the GPUs that the round frees. The planner is stopped for that round anyway.
        """
        budgets = no_surge.find_budgets(self.inputs.kind, self.state)
        is_in_round = any(record.held for name, record in records.items() if name in budgets)
        ready = self.inputs.observation.serving_replicas.get(self.graph.revision)
        if not is_in_round or ready is None or not self.builder.rolling_out:
            return records
        for name in records.keys() & budgets.keys() & set(planned):
            record, live, size = records[name], self._live(name), self._size(name)
            if record.target is None and live is not None and size is not None:
                kept = max(size, ready.get(name, 0))
                if live.replicas > kept:
                    records[name] = self._publish(name, replace(record, target=kept, held=True))
        return records

    @cached_property
    def _totals(self) -> Mapping[str, int]:
        """The counts that the steps divide, without those that an autoscaler of the user's carries."""
        totals = observed_counts(self.state.accepted.controls)
        return {name: count for name, count in totals.items() if not self.state.is_autoscaled(name)}

    @cached_property
    def _is_traffic_moving(self) -> bool:
        """Return whether this pass changes the weight of a rollout that advances."""
        previous = self.builder.previous
        weight = self.state.published.weight
        return self.builder.rolling_out and previous is not None and previous.published.weight != weight

    def _size(self, name: str) -> int | None:
        return (self.graph.replicas or {}).get(name)

    def _live(self, name: str) -> LiveCount | None:
        return self.inputs.observation.planned_counts.get(self.graph.name, {}).get(name)

    def _create(self, name: str) -> PlannedCount:
        """Return the first record, with the count that creating or adopting the object needs."""
        kind = self.inputs.kind
        controls = self.state.accepted.controls
        running = self.inputs.live_workload.spec if self.inputs.live_workload else None
        count = kind.written_counts(running.controls if running else controls).get(name, DEFAULT_REPLICAS)
        if self.graph.stage != "named":
            is_published = count != DEFAULT_REPLICAS and name not in self.graph.released
            return PlannedCount(count if is_published else None)
        if name in observed_counts(controls) or not self.graph.stopsStable:
            count = kind.guarantees(controls).min_replicas.get(name, DEFAULT_REPLICAS)
        return PlannedCount(None if count == DEFAULT_REPLICAS else count, size=count, seen=count)

    def _choose_target(self, name: str, record: PlannedCount) -> PlannedCount:
        """Set `target` if the component's size has changed, and clear it once it has served its purpose."""
        if self.graph.stage == "named" or self.state.is_autoscaled(name):
            return record
        size = self._size(name)
        if size is None:
            return self._choose_undivided(name, record)
        live = self._live(name)
        previous = self._full_size(name) if record.size is None else record.size
        current = live.replicas if live is not None else (record.seen or previous)
        target = record.target
        if size > previous:
            target = self._grow(name, size, current if previous else 0)
        elif size < previous or not size:
            target = self._shrink(name, record, size, current)
        is_held = not size or self._must_hold(name, record, size, current)
        if is_held and target is None:
            target = (
                min(size, current) if self._is_short(name, record, size) else self._grow(name, size, current)
            )
        record_now = replace(record, size=size)
        if target is None or (target == current and record.target is None and not is_held):
            return record_now
        if target != record.target or not self._has_reached(name, record, target):
            return replace(record_now, target=target, held=True)
        if is_held or (record.held and not self._is_loaded(name, target)):
            return replace(record_now, held=True)
        return replace(record_now, target=None, held=False, seen=target)

    def _choose_undivided(self, name: str, record: PlannedCount) -> PlannedCount:
        """Choose the target of a component that no step divides, as outside a rollout."""
        full_size = self._full_size(name)
        if self._starts_in_full(record, full_size):
            return replace(record, target=full_size, held=True)
        if record.held and record.target and self._awaits_returning_traffic():
            return record
        # An abort may end before stable has been given its workers.
        is_stopped = record.target == 0 or (record.count == 0 and full_size > 0)
        target = full_size if is_stopped else record.target
        if target is not None and self._has_reached(name, record, target):
            target = None
        return PlannedCount(record.count, record.adapter, target, atLeast=record.atLeast and bool(target))

    def _awaits_returning_traffic(self) -> bool:
        """Return whether this is stable in an abort, and the route may not give it all traffic yet."""
        state = self.state
        if not self.builder.rolling_back or self.graph.revision != state.stable:
            return False
        live = self.inputs.observation.live_traffic
        return state.published.has_traffic or (live is not None and state.candidate in live.weights)

    def _full_size(self, name: str) -> int:
        controls = with_own_observed_counts(self.state.accepted.controls, self.graph.revision)
        return self.inputs.kind.counts(controls).get(name, 0)

    def _starts_in_full(self, record: PlannedCount, full_size: int) -> bool:
        """Return whether this is a candidate that no step divides, and that does not have all traffic yet."""
        state = self.state
        is_waiting = self.builder.rolling_out and state.published.traffic_percent < 100
        is_candidate = bool(state.graphs) and self.graph.revision == state.candidate
        is_new = record.held or record.size is not None
        return (
            is_waiting and is_candidate and is_new and record.count is None and full_size > DEFAULT_REPLICAS
        )

    def _has_reached(self, name: str, record: PlannedCount, target: int) -> bool:
        live = self._live(name)
        if live is None:
            return self.builder.policy.proof is not Proof.CLUSTER and target in (record.count, record.pin)
        return self._is_confirmed(name, record) and replace(record, target=target).is_met_by(live.replicas)

    def _is_loaded(self, name: str, target: int) -> bool:
        """Return whether the workers are ready, and the route that gives them their traffic is in effect."""
        observation = self.inputs.observation
        ready = observation.serving_replicas.get(self.graph.revision, {}).get(name, 0)
        is_routed = observation.live_traffic is None or observation.live_traffic.is_current
        return self.builder.policy.proof is not Proof.CLUSTER or (ready >= target and is_routed)

    def _grow(self, name: str, size: int, current: int) -> int:
        """Return the larger count. Workers that the planner wants but has no room for would take a step's."""
        observation = self.inputs.observation
        revision = self.graph.revision
        if revision in observation.capacity_waits or name in no_surge.find_budgets(
            self.inputs.kind, self.state
        ):
            current = min(current, observation.serving_replicas.get(revision, {}).get(name, 0))
        return max(size, current)

    def _shrink(self, name: str, record: PlannedCount, size: int, current: int) -> int:
        """Return the smaller count. Stable keeps what its planner has asked for, less the traffic since."""
        state = self.state
        makes_room = name in no_surge.find_budgets(self.inputs.kind, state)
        if not size or makes_room or self.graph.revision != state.stable:
            return min(size, max(1, current))
        needed = self.inputs.kind.planned_minimums(self.builder.history[state.stable].text).get(name, 1)
        if record.raisedAt is not None and record.raisedAt < 100:
            share = 100 - state.published.traffic_percent
            needed = max(needed, -(-current * share // (100 - record.raisedAt)))
        return min(max(1, current), max(size, needed))

    def _must_hold(self, name: str, record: PlannedCount, size: int, current: int) -> bool:
        state = self.state
        is_stable = self.graph.revision == state.stable
        if name not in self._totals:
            return False
        if self.builder.rolling_back:
            if not is_stable:  # what it gives up is for stable
                return record.target is not None or size < (record.size or 0)
            return state.published.has_traffic and (record.held or current < size)
        if is_stable:
            return self._is_short(name, record, size)
        return size > DEFAULT_REPLICAS and self._awaits_traffic(name, record, size, current)

    def _is_short(self, name: str, record: PlannedCount, size: int) -> bool:
        """Return whether this is stable, and has given up workers that its traffic still needs."""
        state = self.state
        if self.graph.revision != state.stable or not self.builder.rolling_out:
            return False
        needed = limits.stable_need(describe(self.inputs.kind, self.builder.history, state), may_lack=False)
        has_given_up = record.held or record.size is None or size < record.size
        return has_given_up and size < needed.get(name, 0)

    def _awaits_traffic(self, name: str, record: PlannedCount, size: int, current: int) -> bool:
        state = self.state
        weight = state.published.traffic_percent
        if not state.has_route:
            return False
        if not weight:
            return True
        kind = self.inputs.kind
        bounds = sizing.parallel_bounds(kind, self.builder.history, state, state.candidate)
        gate = next_gate.next_parallel_gate(kind, self.builder.history, state, bounds)
        if gate is None or gate.weight is None or gate.weight <= weight:
            return False
        needed = min(size, -(-self._totals[name] * gate.weight // 100))
        return record.held or size > (record.size or 0) or current < needed

    def _is_confirmed(self, name: str, record: PlannedCount) -> bool:
        """Return whether the cluster has applied this record, and not only the one before this pass."""
        live = self._live(name)
        previous = self.builder.previous.planned if self.builder.previous else {}
        published = previous.get(self.graph.name, {}).get(name)
        if live is None or published is None or not live.is_applied:
            return False
        return (published.count, published.adapter) == (record.count, record.adapter)

    def _publish(self, name: str, record: PlannedCount, *, may_pin: bool = True) -> PlannedCount:
        is_observed = self.builder.policy.proof is Proof.CLUSTER
        known = planned_counts.Circumstances(
            live=self._live(name),
            is_confirmed=self._is_confirmed(name, record),
            has_source_adapter=name in self.inputs.kind.adapter_components(self.state.accepted.controls),
            may_pin=may_pin and (is_observed or not self.state.stops_stable_first),
            is_observed=is_observed,
            is_self_healing=not self.inputs.applies_to_cluster,
        )
        return planned_counts.publish(record, known)
