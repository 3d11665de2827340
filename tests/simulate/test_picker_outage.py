"""Example 05 in the simulator, with an endpoint picker that fails for good while its pool has traffic."""

import pytest

from gitops_rollout.simulate.cluster.api_view import ApiView
from gitops_rollout.simulate.faults import Faults
from gitops_rollout.simulate.run import prepare_simulation
from tests.simulate.support.pickers import STRATEGIES, example

pytestmark = pytest.mark.slow


@STRATEGIES
@pytest.mark.parametrize(
    ("weight", "gateway"), [(10, "istio"), (50, "agentgateway"), (100, "istio"), (100, "agentgateway")]
)
def test_the_rollout_returns_to_stable(monkeypatch, strategy, weight, gateway):
    simulation = prepare_simulation(example(strategy, gateway), Faults.parse("none"))
    failed, running = {}, ApiView._render_picker_slices

    def without_failed(view):
        return (found for found in running(view) if not any(revision in str(found) for revision in failed))

    monkeypatch.setattr(ApiView, "_render_picker_slices", without_failed)
    seconds_with_traffic = 0
    for snapshot in simulation.snapshots():
        state = snapshot.state
        if state is not None and state.published.weight == weight:
            failed.setdefault(state.candidate, snapshot.now)
        for revision in failed.keys() & snapshot.traffic_split.revisions:
            seconds_with_traffic = (snapshot.now - failed[revision]).total_seconds()
        if failed and state.candidate is None:
            break
    assert [state.rejected.revision] == [*failed]
    assert snapshot.traffic_split.revisions == {state.stable}
    # Stable has shrunk by then. Overloading it is better than failing every request.
    overload = ["components-cover-traffic-share"] if "Parallel" in strategy and weight == 100 else []
    # In place, the replica behind the broken picker is idle until the progress deadline rejects it.
    idle = ["capacity-is-kept"] if "Parallel" not in strategy and weight == 10 else []
    assert [violation.invariant.id for violation in simulation.world.violations] == overload + idle
    assert seconds_with_traffic < 180
