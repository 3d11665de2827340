"""A command that cannot count stable's ready replicas only records an abort, and the next pass begins it."""

from copy import replace

import pytest

from gitops_rollout.api.policy.checks import Check, OnFailure
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.phase import RolloutPhase
from tests.planner.support import observed
from tests.planner.support.graphs import SIZES, policy
from tests.planner.support.routed import step

ABORT = replace(Command.ABORT, _may_wait=True)
EVAL = Check(name="eval", external=True, on_failure=OnFailure.ROLLBACK)
STEPS = (step("25%", weight=10, name="tenth"), step("100%", weight=100, name="all"))


def serving(*checks, proof=Proof.CLUSTER):
    first, last = STEPS
    stage = observed.mid_rollout("tenth", terms=policy(replace(first, checks=checks), last, proof=proof))
    while not stage.state.published.weight:
        stage.merge()
    return stage


@pytest.mark.parametrize("why", ["aborted", "failed"])
def test_the_next_pass_begins_a_recorded_abort(why):
    stage = serving(EVAL)
    before = stage.state
    verdict = CheckVerdict("eval", before.offered, before.attempt, passed=False)
    command = ABORT if why == "aborted" else Command(CommandKind.CHECK, verdict=verdict, _may_wait=True)

    recorded = stage.run_pass(command)
    assert ([*recorded.main_changes], recorded.plan.gate) == (["rollout.yaml"], None)
    assert stage.run_pass(ABORT).state.veto_of(before.candidate)  # also after a failed check
    assert not stage.wrote(stage.run_pass(ABORT))
    assert "an abort is recorded" in stage.refusal(Command.RETRY)

    state = stage.run_pass().state
    assert (state.phase, state.rejected) == (RolloutPhase.ROLLING_BACK, recorded.state.rejected)
    assert state.rejected.why == why


@pytest.mark.parametrize("reason", ["counted", "forced", "manual proof", "just merged"])
def test_an_abort_begins_at_once(reason):
    stage = serving(proof=Proof.MANUAL if reason == "manual proof" else Proof.CLUSTER)
    if reason == "counted":
        stage.counted = {stage.state.stable: SIZES}
    if reason == "just merged":
        stage.merge(settle=False)

    state = stage.run_pass(replace(ABORT, force=reason == "forced")).state

    assert state.phase is RolloutPhase.ROLLING_BACK
