"""An abort that a command only records is safe at any moment of a rollout."""

from dataclasses import replace

import pytest

from gitops_rollout.rollout.state.inputs import Command
from tests.drawn import LONG
from tests.simulate.support.abort_sweep import abort_at, moments_of_rollout, start_abort
from tests.simulate.support.sweep import SHAPES, sweep_source

pytestmark = pytest.mark.slow

PARTITIONED = ("groups-routed", "roles-routed")


@pytest.fixture(autouse=True)
def _record_aborts(monkeypatch):
    monkeypatch.setattr(Command, "ABORT", replace(Command.ABORT, _may_wait=True))


def split_moments(shape):
    """Split the moments that record an abort: the arrival of a partition of 0, and all others."""
    moments = moments_of_rollout(sweep_source(shape, "bare", "Cluster"))
    recorded = [moment for moment in moments if start_abort(moment).world.snapshot.state._has_recorded_abort]
    last = [
        moment
        for moment in recorded
        if shape in PARTITIONED
        and moment.snapshot.description == "is applied"
        and moment.snapshot.state.published.partition in (0, {"decode": 0})
    ]
    assert len(last) == (shape in PARTITIONED)
    return last, [moment for moment in recorded if moment not in last]


@pytest.mark.parametrize("shape", [shape for shape in SHAPES if shape.endswith("-routed")])
def test_the_service_finishes_a_recorded_abort(shape):
    _, moments = split_moments(shape)

    assert moments
    assert not any(map(abort_at, moments if LONG else moments[::8]))


@pytest.mark.xfail(
    strict=True,
    raises=AssertionError,
    reason="Kthena stops the replica after the pass has counted it, and then a second one for the return",
)
@pytest.mark.parametrize("shape", PARTITIONED)
def test_an_abort_as_stables_last_replica_stops_respects_max_unavailable(shape):
    (moment,), _ = split_moments(shape)

    assert abort_at(moment) == {}
