"""Example 05 in the simulator, with an endpoint picker that fails for good while its pool has traffic."""

import pytest

from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.pickers import STRATEGIES, example

pytestmark = pytest.mark.slow


def fail_picker(monkeypatch, strategy, weight, gateway):
    """Return the violations, and for how long the candidate kept traffic after its picker had failed."""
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
    return [violation.invariant.id for violation in simulation.world.monitor.violations], seconds_with_traffic


@STRATEGIES
@pytest.mark.parametrize(
    ("weight", "gateway"), [(10, "istio"), (50, "agentgateway"), (100, "istio"), (100, "agentgateway")]
)
def test_the_rollout_returns_to_stable(monkeypatch, strategy, weight, gateway):
    violated, seconds_with_traffic = fail_picker(monkeypatch, strategy, weight, gateway)
    assert seconds_with_traffic < 180
    if "Parallel" in strategy:
        # Stable has shrunk by then. Overloading it is better than failing every request.
        assert violated in ([], ["components-cover-traffic-share"] * (weight == 100))
    else:
        assert violated in ([], ["capacity-is-kept"] * (weight == 10))  # see the next test


@pytest.mark.xfail(strict=True, reason="the replica is idle until the progress deadline rejects it")
def test_a_replica_in_place_does_not_idle_behind_a_broken_picker(monkeypatch):
    violated, _ = fail_picker(monkeypatch, "InPlace", 10, "istio")
    assert violated == []
