"""The probe, the drain and the reviewer ask for the due gate before anything checks the history."""

from dataclasses import replace

import pytest

from gitops_rollout.planner.phases.due_gate import next_gate_due
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.runs import SCENARIOS

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("scenario", ["routed", "init", "in-place-told"])
def test_no_step_is_due_without_the_record_of_a_revision(scenario):
    simulation = prepare_simulation(SCENARIOS[scenario], Faults.parse("none"), 0)
    world = simulation.world
    checked = 0
    for head in {world.branch.head for _ in simulation.snapshots()}:
        published = world.location.published_state(head)
        if not isinstance(published, PublishedState) or published.file.state.phase is RolloutPhase.IDLE:
            continue
        state = published.file.state
        kind = world.location.kind.under(state.strategy)
        for lost in (state.stable, state.offered):
            kept = tuple(revision for revision in published.history if revision.id != lost)
            assert next_gate_due(kind, replace(published.history, revisions=kept), state) is None
            checked += 1
    assert checked > 6
