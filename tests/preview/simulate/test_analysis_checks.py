"""Analysis checks in a simulation: a failing candidate is rolled back, and a later attempt completes."""

from dataclasses import replace

import pytest

from gitops_rollout.planner.state.facts import Answer, FactType, Finding
from gitops_rollout.preview.simulate.actors.observer import SimulatedObserver
from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.runs import SCENARIOS, run


def test_failing_candidate_is_rolled_back_and_retried_once_fixed() -> None:
    simulation = prepare_simulation(SCENARIOS["checked"], Faults(bad_answers=1), 1)
    tries = {
        (moment.state.candidate, moment.state.attempt) for moment in simulation.snapshots() if moment.state
    }
    assert len({attempt for candidate, attempt in tries if candidate}) > 1
    assert simulation.world.monitor.violations == []


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 5))
def test_a_candidate_without_verdicts_needs_a_second_merge_and_is_never_rejected(seed, monkeypatch) -> None:
    monkeypatch.setattr(SimulatedObserver, "lacks_verdicts", lambda *_: True)
    simulation = prepare_simulation(SCENARIOS["checked"], Faults(), seed)
    states = [moment.state for moment in simulation.snapshots() if moment.state]
    assert simulation.world.monitor.violations == []
    assert (states[-1].stable != states[0].stable, any(state.rejected for state in states)) == (True, False)
    assert any(record.accepted for state in states for record in state.inconclusive)


@pytest.mark.slow
def test_without_faults_only_the_first_step_needs_a_merge() -> None:
    subjects = [gate.step_name for gate in run("checked").world.users.seen_gates.values()]
    assert len(subjects) == 1


@pytest.mark.slow
def test_a_candidate_that_serves_nothing_is_rolled_back_at_the_progress_deadline(monkeypatch) -> None:
    observe = SimulatedObserver.observe

    def observe_starved_checks(self):
        seen, finding = observe(self), Finding(Answer.UNKNOWN, "it has served no request", has_timed_out=True)
        starved = {fact: finding for fact in seen.answers if fact.type is FactType.PASSED}
        answers = {**seen.answers, **dict.fromkeys(starved, Answer.UNKNOWN)}
        return replace(seen, answers=answers, findings={**seen.findings, **starved})

    monkeypatch.setattr(SimulatedObserver, "observe", observe_starved_checks)
    simulation = prepare_simulation(SCENARIOS["checked"], Faults(), 1)
    *_, last = simulation.snapshots()
    assert "undecided at the progress deadline" in last.state.rejected.said
    assert (last.state.candidate, simulation.world.monitor.violations) == (None, [])
