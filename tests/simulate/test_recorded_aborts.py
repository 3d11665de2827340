"""An abort that a command only records is safe at any moment of a rollout."""

from dataclasses import replace

import pytest

from gitops_rollout.rollout.state.inputs import Command
from tests.drawn import LONG
from tests.simulate.support.abort_sweep import abort_at, moments_of_rollout, start_abort
from tests.simulate.support.sweep import SHAPES, sweep_source

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("shape", [shape for shape in SHAPES if shape.endswith("-routed")])
def test_the_service_finishes_a_recorded_abort(shape, monkeypatch):
    monkeypatch.setattr(Command, "ABORT", replace(Command.ABORT, _may_wait=True))
    moments = moments_of_rollout(sweep_source(shape, "bare", "Cluster"))
    recorded = [moment for moment in moments if start_abort(moment).world.snapshot.state._has_recorded_abort]

    assert recorded
    assert not any(map(abort_at, recorded if LONG else recorded[::8]))
