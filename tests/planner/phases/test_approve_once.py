"""`gate: Once`: one merge approves the steps of one attempt under one policy."""

from copy import replace

import pytest

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import GateMode, Policy, Proof
from gitops_rollout.api.policy.weakening import find_weakenings
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.inputs import Command, CommandKind, Presence
from tests.planner.support.graphs import graph, policy
from tests.planner.support.observed import mid_rollout
from tests.planner.support.routed import step
from tests.planner.support.waiting import freeze, is_promoted, wait

pytestmark = pytest.mark.slow

STEPS = step(1, weight=10, name="canary"), step("50%", weight=50, name="half"), step("100%", name="all")


def with_modes(*modes, **fields):
    pairs = zip(STEPS, map(GateMode, modes), strict=True)
    return policy(
        *(replace(step, gate=mode, soak=1200, **fields) for step, mode in pairs), proof=Proof.CLUSTER
    )


ONCE = with_modes("Once", "Once", "Once")


def approved(terms=ONCE):
    """Return a rollout with pull requests, soaking at its first step."""
    stage = mid_rollout("canary", terms=terms)
    stage.reviewed = True
    return stage


def test_nothing_starts_without_the_merge():
    stage = wait(mid_rollout(terms=ONCE))
    assert (stage.state.candidate, stage.gate.step, stage.gate.approves_rest) == (None, "canary", True)


def test_policy_edit_needs_one_new_approval():
    stage = approved()
    stage.policy = replace(ONCE, failure_threshold=9)
    assert (wait(stage).state.published.weight, stage.codes) == (10, {"APPROVAL_OUTDATED"})
    assert is_promoted(stage.through("half"))


def test_policy_edit_replaces_the_open_gate():
    stage = mid_rollout(terms=ONCE)
    reviewed = stage.gate
    stage.policy = replace(ONCE, failure_threshold=9)
    assert stage.settle().gate.effect != reviewed.effect


def test_merge_does_not_approve_a_policy_that_arrives_with_it():
    stage = mid_rollout(terms=ONCE).merge(settle=False)
    stage.policy = replace(ONCE, failure_threshold=9)
    assert wait(stage).gate.step == "half"


@pytest.mark.parametrize(
    ("mode", "proof"), [("Once", "Cluster"), ("Once", "Manual"), ("Automatic", "Manual")]
)
def test_removed_policy_leaves_the_steps_with_a_merge_each(mode, proof):
    stage = approved(with_modes("Once", mode, mode))
    stage.policy = Policy(proof=Proof(proof))
    assert (wait(stage).state.published.weight, stage.gate.approves_rest) == (10, False)


def test_new_revision_needs_its_own_approval():
    stage = wait(approved().source(graph("engine:3.0.0")))
    assert (stage.state.candidate, stage.gate.approves_rest) == (None, True)


@pytest.mark.parametrize("command", [Command.ABORT, Command.DECLINE])
def test_retry_needs_a_new_approval(command):
    stage = wait(approved().run_command(command)).run_command(Command.RETRY)
    assert wait(stage).gate.approves_rest


def test_promote_approves_nothing_beyond_its_target():
    stage = mid_rollout(terms=ONCE).run_command(Command(CommandKind.PROMOTE, step="canary"))
    assert wait(stage).gate.step == "half"


def test_automatic_merge_approves_no_other_step():
    stage = mid_rollout(terms=ONCE)
    stage.policy, stage.reviewed = with_modes("Automatic", "Once", "Once"), True
    assert wait(stage.settle().through("canary")).gate.step == "half"


def test_step_with_its_own_merge_still_stops():
    assert wait(approved(with_modes("Once", "Once", "Merge"))).gate.step == "all"


def test_external_check_holds_the_next_step():
    stage = wait(approved(with_modes("Once", "Once", "Once", checks=(Check(name="evals", external=True),))))
    assert stage.state.published.step == "canary"
    assert [fact.type for fact in stage.last.plan.unproven] == [FactType.VERDICT]


def test_approval_outlasts_a_freeze_an_unreadable_source_and_a_suspension():
    stage = approved()
    freeze(stage)
    assert wait(stage).last.plan.hold.kind is HoldKind.FREEZE
    del stage.plan_input
    wanted, stage.wanted, stage.presence = stage.wanted, None, Presence.UNSEEN
    assert wait(stage).last.plan.hold.kind is HoldKind.SOURCE_UNREADABLE
    stage.source(wanted).policy = replace(ONCE, suspend=True)
    assert wait(stage).state.published.weight == 10
    stage.policy = ONCE
    assert is_promoted(stage)


@pytest.mark.parametrize(("strict", "lax"), [("Merge", "Once"), ("Once", "Automatic")])
def test_fewer_merges_weaken_a_policy(strict, lax):
    before, after = with_modes(*[strict] * 3), with_modes(*[lax] * 3)
    assert find_weakenings([before], after, {}) == (f"gate {strict} → {lax}",)
    assert find_weakenings([after], before, {}) == ()
