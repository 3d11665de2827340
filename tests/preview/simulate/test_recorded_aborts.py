"""An abort that a command only records is safe at any moment of a rollout."""

from dataclasses import replace

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.drawn import LONG
from tests.preview.simulate.support.abort_sweep import abort_at, moments_of_rollout, start_abort
from tests.preview.simulate.support.sweep import SHAPES, sweep_source

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _record_aborts(monkeypatch):
    monkeypatch.setattr(Command, "ABORT", replace(Command.ABORT, _may_wait=True))


def is_recorded(moment):
    return start_abort(moment).world.snapshot.state._has_recorded_abort


@pytest.mark.parametrize("shape", [shape for shape in SHAPES if shape.endswith("-routed")])
def test_the_service_finishes_a_recorded_abort(shape):
    recorded = [*filter(is_recorded, moments_of_rollout(sweep_source(shape, "bare", "Cluster")))]

    assert recorded
    assert not any(map(abort_at, recorded if LONG else recorded[::8]))


@pytest.mark.parametrize("shape", ["groups-routed", "roles-routed"])
def test_an_abort_as_stables_last_replica_stops_respects_max_unavailable(shape):
    (moment,) = (
        moment
        for moment in moments_of_rollout(sweep_source(shape, "bare", "Cluster"))
        if moment.snapshot.description == "is applied"
        and moment.snapshot.state.published.partition in (0, {"decode": 0})
        and is_recorded(moment)
    )

    assert abort_at(moment) == {}
