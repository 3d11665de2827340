"""External checks in the planner: which gates they hold, and what a verdict is bound to."""

from copy import replace

import pytest

from gitops_rollout.api.policy.checks import Check, OnFailure
from gitops_rollout.api.policy.policy import GateMode, Proof
from gitops_rollout.planner.state.check_verdict import CheckVerdict, parse_link
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support import observed, routed
from tests.planner.support.graphs import SIZES, policy
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.routed import routed_policy, step
from tests.planner.support.stage import groups, rolling, steps

PLAIN = Check(name="eval", external=True)
FIRST = replace(PLAIN, before_traffic=True)
FINAL = replace(FIRST, on_failure=OnFailure.ROLLBACK)


def verdict(stage, passed=True, name="eval"):
    return Command(
        CommandKind.CHECK, verdict=CheckVerdict(name, stage.state.offered, stage.state.attempt, passed)
    )


def checked(terms, *checks, at=0):
    changed = list(terms.steps)
    changed[at] = replace(changed[at], checks=checks)
    return replace(terms, steps=tuple(changed))


def canary(*checks, header=False):
    first = replace(step("25%", header, weight=10, name="tenth"), checks=checks)
    return first, step("50%", weight=50, name="half"), step("100%", weight=100, name="all")


def evaluating(*checks):
    return routed.mid_rollout("tenth", "tenth-traffic", policy=routed_policy(*canary(*checks)))


def test_only_the_header_reaches_the_candidate_until_every_check_passes():
    stage = evaluating(FIRST, replace(FIRST, name="safety"))
    assert stage.traffic == ([("engine:b", 1)], [("engine:a", 100)])
    assert stage.run_command(verdict(stage)).gate is None
    assert stage.run_command(verdict(stage, name="safety")).gate.weight == 10
    stage.through("tenth-traffic", "half", "half-traffic", "all", "all-traffic", "drained", "complete")
    assert (stage.image, stage.state.verdicts) == ("engine:b", ())


def test_a_plain_check_allows_the_weight_and_holds_the_next_step():
    stage = evaluating(PLAIN)
    assert (stage.state.published.weight, stage.gate) == (10, None)
    assert stage.run_command(verdict(stage)).gate.step == "half"


def test_a_verdict_is_refused_until_the_header_is_published():
    stage = routed.mid_rollout(policy=routed_policy(*canary(FIRST)))
    assert "not due yet" in stage.refusal(verdict(stage))
    assert "not due yet" in stage.merge().refusal(verdict(stage))
    assert "not due yet" in stage.merge(settle=False).refusal(verdict(stage))
    assert not stage.settle().refusal(verdict(stage))


def test_the_latest_verdict_counts_and_a_repeated_one_writes_nothing():
    stage = evaluating(FIRST)
    opened = [
        stage.run_command(verdict(stage, passed)).gate is not None for passed in (False, True, False, True)
    ]
    assert opened == [False, True, False, True]
    assert not stage.wrote(stage.later(minutes=1).run_pass(verdict(stage)))


def test_failed_verdict_overrides_an_unprocessed_merge():
    for check in (FIRST, FINAL):
        stage = evaluating(check)
        stage.run_command(verdict(stage)).merge(settle=False).run_command(verdict(stage, passed=False))
        assert stage.state.published.weight is None


def test_a_retry_needs_a_new_verdict():
    stage = evaluating(FINAL)
    earlier = verdict(stage)
    stage.run_command(earlier).run_command(Command.ABORT).through("drained", "complete")
    stage.run_command(Command.RETRY).through("tenth", "tenth-traffic")
    assert stage.gate is None
    assert "attempt 1 is not recorded" in stage.refusal(earlier)


@pytest.mark.parametrize("check", [FIRST, PLAIN])
def test_a_revision_that_takes_over_halfway_is_evaluated_before_any_weight(check):
    stage = routed.mid_rollout("tenth", "tenth-traffic", policy=routed_policy(*canary(check, header=True)))
    earlier = verdict(stage)
    stage.run_command(earlier).through("tenth-traffic", "half", "half-traffic").source(
        groups("engine:c")
    ).settle()
    while stage.gate is not None:
        stage.merge()
    assert stage.traffic == ([("engine:c", 1)], [("engine:a", 100)])
    assert "is not recorded" in stage.refusal(earlier)
    assert stage.run_command(verdict(stage)).gate.weight == 50


def test_a_check_survives_when_its_step_collapses_into_the_next():
    stage = rolling("25pct", policy=checked(steps(1, "25%", "100%"), PLAIN))
    assert stage.gate is None
    assert stage.run_command(verdict(stage)).gate.step == "100pct"


def test_a_check_of_the_last_step_holds_completion_but_no_rollback():
    stage = rolling("1", "100pct", policy=checked(steps(1, "100%"), PLAIN, at=1))
    assert stage.gate is None
    stage.run_command(verdict(stage)).through("complete")
    stage.source(groups("engine:a")).settle().through("all", "complete")
    assert stage.image == "engine:a"


@pytest.mark.parametrize("merged", [(), ("1",)])
def test_promote_skips_a_check_only_with_a_reason(merged):
    stage = rolling(*merged, policy=checked(steps(1, "50%", "100%"), PLAIN))
    promote = Command(CommandKind.PROMOTE, step="50pct")
    assert "eval has not passed" in stage.refusal(promote)
    stage.run_command(replace(promote, skip_soak=True, reason="a drill"))
    assert (stage.gate.step, stage.state.verdicts[0].result) == ("100pct", "skipped")


@pytest.mark.parametrize(("passed", "survivor"), [(True, NEW), (False, OLD)])
def test_automatic_gates_wait_without_commits_and_then_follow_the_verdict(passed, survivor):
    automatic = (replace(written, gate=GateMode.AUTOMATIC) for written in canary(FINAL))
    stage = observed.mid_rollout(terms=policy(*automatic, proof=Proof.CLUSTER)).run(times=5)
    head = stage.line.head
    stage.run(minutes=600, times=2)
    assert (stage.traffic, stage.line.head, stage.last.plan.stuck) == (([(NEW, 1)], [(OLD, 100)]), head, "")
    assert stage.run_command(verdict(stage, passed)).run(times=20).sizes == {survivor: SIZES}


@pytest.mark.parametrize(
    "link",
    [
        "javascript:x()",
        "https://",
        "https://[",
        "https://a:b@ci.test",
        "https://ci.test/\nA: b",
        "http://" + "a" * 999,
    ],
    ids=range(6),
)
def test_an_unsafe_link_is_refused(link):
    with pytest.raises(ValueError, match=r"URL|password"):
        parse_link(link)


def test_markup_in_a_link_is_encoded():
    assert parse_link("HTTPS://ci.test/a b/`<i>?x=%20&y#z") == "https://ci.test/a%20b/%60%3Ci%3E?x=%20&y#z"
