"""The phase that follows from a rollout's revisions."""

import pytest

from gitops_rollout.planner.state.phase import RolloutPhase


@pytest.mark.parametrize(
    ("candidate", "offered", "phase", "abandons"),
    [
        (None, None, RolloutPhase.IDLE, False),
        (None, "b", RolloutPhase.OFFERED, False),
        ("b", "b", RolloutPhase.ROLLING_OUT, False),
        ("b", None, RolloutPhase.ROLLING_BACK, True),
        ("b", "c", RolloutPhase.REPLACING, True),
    ],
)
def test_phase_follows_from_candidate_and_offer(candidate, offered, phase, abandons):
    assert RolloutPhase.of(candidate, offered) is phase
    assert phase.abandons_candidate is abandons
