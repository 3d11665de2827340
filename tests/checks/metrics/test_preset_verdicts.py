"""Test when a preset check passes, fails or keeps waiting, on synthetic traffic."""

from copy import replace

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.policy import Proof, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.planner.state.metric_window import Soak, soak_seconds
from tests.bench.checks import COMPARISON, RATES, SUBJECT, Scenario, parse_check
from tests.checks.metrics.support.synthetic_metrics import SyntheticMetrics, Traffic

pytestmark = pytest.mark.slow

START = 1_800_000_007
GOOD, BROKEN, SLOW = Traffic(), Traffic(bad=1), Traffic(slow=1)


def during(start, end, traffic, otherwise=GOOD):
    return lambda minute: traffic if start < minute <= end else otherwise


def judge(*arguments, **changes):
    return evaluate(*arguments, **changes).answer


def evaluate(minute, candidate, check="errors", stable=GOOD, **changes):
    def traffic(query, second):
        side = stable if '"old"' in query else candidate
        return side((second - START) / 60) if callable(side) else side

    soak = replace(Soak(SUBJECT, (), 1800, START, START, START + round(minute * 60)), **changes)
    return evaluate_check(parse_check(check), soak, SyntheticMetrics(traffic).at)


@pytest.mark.parametrize(
    ("minute", "traffic", "is_measuring"),
    [
        (1, GOOD, True),
        (30, Traffic(rate=0.005), True),
        (30, Traffic(rate=0), False),
        (35, during(20, 99, Traffic(rate=0)), False),
        (60, during(45, 99, Traffic(rate=0)), False),
    ],
)
def test_an_undecided_check_reports_whether_it_gets_data(minute, traffic, is_measuring):
    finding = evaluate(minute, traffic, "{preset: errors, warmup: 2m}")
    assert (finding.answer, finding.is_measuring) == ("unknown", is_measuring)


@pytest.mark.parametrize("rate", RATES)
@pytest.mark.parametrize(("share", "outcome"), [(0.003, "yes"), (0.05, "no")])
def test_the_defaults_promote_a_healthy_canary_and_stop_a_bad_one(rate, share, outcome):
    assert {Scenario("errors", share, rate, "bursts").play(seed)[0] for seed in range(5)} == {outcome}


@pytest.mark.parametrize("soak", [300, 1800, 86_400])
def test_total_failure_is_stopped_within_three_minutes_of_the_warmup(soak):
    for outcome, seconds in map(Scenario("{preset: errors, warmup: 2m}", 1, 1, soak=soak).play, range(20)):
        assert outcome == "no"
        assert 120 < seconds <= 300


@pytest.mark.parametrize("minute", [100, 200, 1200, 5000])
def test_a_late_failure_is_stopped_as_fast(minute):
    assert judge(minute + 2.5, during(minute, 9999, BROKEN), length=86_400) == "no"


def test_the_warmup_is_ignored_and_precedes_the_soak():
    check = "{preset: errors, warmup: 5m}"
    assert [judge(minute, during(0, 5, BROKEN), check) for minute in (4, 35)] == ["unknown", "yes"]
    assert (
        soak_seconds(
            Step(name="1", replicas=Share(1), soak=1800, checks=(parse_check(check),)), Proof.CLUSTER
        )
        == 2100
    )


def test_too_few_requests_extend_the_soak():
    quiet = Traffic(rate=0.02)
    assert [judge(minute, quiet) for minute in (30, 90)] == ["unknown", "yes"]
    assert judge(30, quiet, "{preset: errors, minRequests: 30}") == "yes"
    assert judge(5, BROKEN, "{preset: errors, minRequests: 9000}") == "unknown"


def test_a_short_outage_only_extends_the_soak():
    assert [judge(minute, during(10, 10.5, BROKEN)) for minute in (11, 30, 55)] == [
        "unknown",
        "unknown",
        "yes",
    ]


def test_a_share_just_above_the_limit_is_decided_in_the_end():
    assert [judge(minute, Traffic(rate=1, bad=0.011)) for minute in (30, 125)] == ["unknown", "no"]


def test_a_failed_check_recovers_after_a_good_soak():
    assert [judge(minute, during(5, 10, BROKEN)) for minute in (30, 41)] == ["no", "yes"]


@pytest.mark.parametrize("silence", [None, Traffic(rate=0)])
def test_a_candidate_that_falls_silent_does_not_pass(silence):
    assert judge(30, during(5, 99, silence)) == "unknown"


def test_an_open_gate_survives_noise_but_not_a_regression():
    assert judge(300, during(60, 90, Traffic(rate=1, bad=0.018), Traffic(rate=1))) == "yes"
    assert judge(90, during(60, 90, Traffic(rate=1, bad=0.018), Traffic(rate=1))) == "yes"
    assert judge(90, during(60, 90, Traffic(bad=0.04))) == "no"
    assert judge(5000, GOOD) == "yes"


def test_before_the_candidate_is_ready_a_check_can_only_fail():
    assert [judge(40, traffic, ready=None) for traffic in (GOOD, BROKEN)] == ["unknown", "no"]


def test_a_step_without_a_weight_needs_no_requests_unless_they_are_asked_for():
    fates = (None, Traffic(rate=0.001), BROKEN)
    assert [judge(30, traffic, weighted=False) for traffic in fates] == ["yes", "yes", "no"]
    assert judge(30, None, "{preset: errors, minRequests: 5}", weighted=False) == "unknown"


@pytest.mark.parametrize(("traffic", "answer"), [(Traffic(rate=2), "yes"), (Traffic(rate=2, slow=1), "no")])
def test_a_soak_of_seconds_is_decided_at_its_end(traffic, answer):
    check = "{preset: itl, maxRatio: 1.5, warmup: 5s, minRequests: 20}"
    assert judge(35 / 60, traffic, check, length=30) == answer


def test_a_slowdown_of_both_revisions_is_not_held_against_the_candidate():
    incident = during(10, 14, SLOW)
    assert [judge(30, incident, COMPARISON, stable) for stable in (incident, GOOD)] == ["yes", "no"]


def test_without_traffic_on_stable_its_past_is_the_baseline():
    assert [judge(30, traffic, COMPARISON, during(0, 99, None)) for traffic in (GOOD, SLOW)] == ["yes", "no"]


@pytest.mark.parametrize("stable", [None, Traffic(rate=0), BROKEN])
@pytest.mark.parametrize("check", [COMPARISON, "{preset: errors, maxRatio: 2}"])
def test_a_broken_stable_does_not_block_a_healthy_candidate(check, stable):
    assert judge(30, GOOD, check, stable) == "yes"


def test_a_broken_candidate_fails_without_a_baseline():
    assert judge(30, BROKEN, "{preset: errors, maxRatio: 2}", None) == "no"


def test_a_cold_prefix_cache_gets_time_to_warm_up():
    warm = Traffic(cached=0.8)
    answers = [judge(minute, during(0, 10, SLOW, warm), COMPARISON, warm) for minute in (5, 30, 45)]
    assert answers == ["unknown", "unknown", "yes"]
    never_warm = Traffic(slow=1, cached=0.05)
    assert [judge(minute, never_warm, COMPARISON, warm) for minute in (60, 95)] == ["unknown", "no"]


@pytest.mark.parametrize(("share", "answer"), [(0.009, "no"), (0, "yes")])
def test_a_failed_check_passes_only_after_a_clear_recovery(share, answer):
    assert judge(70, during(0, 30, Traffic(1, bad=0.03), Traffic(1, bad=share))) == answer


@pytest.mark.parametrize(("hangs_at", "minute"), [(17, 30), (31, 60), (31, 1200)])
def test_a_candidate_that_hangs_does_not_stay_good(hangs_at, minute):
    assert judge(minute, during(hangs_at, 9999, Traffic(rate=0))) == "unknown"


def test_a_serving_stable_without_metrics_holds_the_comparison():
    assert judge(30, SLOW, COMPARISON, None, stable_serves=True) == "unknown"


@pytest.mark.parametrize("share", [0.19, 0.21, 0.45])
def test_the_comparison_works_when_many_of_stables_requests_are_slow(share):
    stable = Traffic(slow=share)
    assert (judge(30, SLOW, COMPARISON, stable), judge(30, stable, COMPARISON, stable)) == ("no", "yes")


def test_the_tail_of_stables_drain_is_no_baseline():
    assert (
        judge(30, SLOW, COMPARISON, lambda minute: GOOD if minute <= 0 else SLOW if minute < 2 else None)
        == "no"
    )


class NoWorkers(Traffic):
    def shares(self):
        return {("outage", ""): 1, ("good", ""): 0}


@pytest.mark.parametrize(("interrupted", "answer"), [(True, "unknown"), (False, "no")])
def test_a_frontend_outage_is_forgiven_while_a_lost_worker_reloads(interrupted, answer):
    subject, outage = replace(SUBJECT, engine=Engine.DYNAMO), during(10, 15, NoWorkers(rate=1 / 15))
    assert judge(14, outage, subject=subject, interrupted=interrupted) == answer
