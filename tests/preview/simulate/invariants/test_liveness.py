"""Liveness: rollbacks move traffic in time even when facts are unknown, and every rollout ends in stable."""

from datetime import timedelta

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD
from tests.drawn import drawn
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.graph_runs import ADOPTED
from tests.preview.simulate.support.runs import BASE_SCENARIO_NAMES, SCENARIOS, simulate_until_traffic

pytestmark = pytest.mark.slow

ROUTED = ("routed", "observed", "new-graph", "new-graph-observed")
DEADLINE = timedelta(minutes=10)  # the default rollback deadline
LIVE = timedelta(minutes=3)  # time for a commit to be synced and reach the gateway
BLIND = st.frozensets(st.sampled_from(FactType))


@pytest.mark.parametrize("policy", ROUTED)
@given(blind=BLIND, more=st.integers(0, 50))
@drawn(4, derandomize=True)
def test_rollback_moves_traffic_in_time_despite_unknown_facts(
    policy: str, blind: frozenset[FactType], more: int
) -> None:
    simulation = simulate_until_traffic(policy, more)
    world, state = simulation.world, simulation.world.snapshot.state
    assume(state is not None and state.candidate is not None)
    assert state is not None
    simulation.actors.observer.always_hidden, began = blind, world.now
    world.source_state = world.source.state(BEFORE)
    for moment in simulation._calm():
        if state.candidate not in moment.traffic_split.revisions:
            break
    assert state.candidate not in world.snapshot.traffic_split.revisions
    assert (world.now - began <= DEADLINE + LIVE, world.monitor.violations) == (True, [])


@pytest.mark.parametrize("policy", BASE_SCENARIO_NAMES)
@given(changes=st.lists(st.tuples(st.sampled_from((BEFORE, AFTER, THIRD)), st.integers(1, 40)), max_size=4))
@drawn(3, derandomize=True)
def test_without_faults_every_rollout_ends_in_stable(policy: str, changes: list[tuple[str, int]]) -> None:
    simulation = prepare_simulation(SCENARIOS[policy], Faults())
    first = [(BEFORE, -1)] if policy in ADOPTED else []
    for wanted, moments in [*first, *changes, (AFTER, -1)]:
        simulation.world.source_state = simulation.world.source.state(wanted)
        for left, _ in enumerate(simulation._calm(), 1):
            if left == moments:
                break
    assert (simulation._unfinished(), simulation.world.monitor.violations) == ("", [])
    stable = simulation.world.snapshot.state.stable if simulation.world.snapshot.state is not None else None
    assert {simulation.world.snapshot.revision_of(pod) for pod in simulation.world.snapshot.pods} == {stable}
