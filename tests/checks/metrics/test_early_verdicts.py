"""Under `soak: Auto`, a check decides once its evidence suffices."""

from copy import replace

import pytest

from gitops_rollout.api.policy.checks import LowTraffic
from gitops_rollout.checks.metrics.significance import Judge, Limit, Rules, Tally
from gitops_rollout.planner.state.facts import Answer
from tests.bench.error_rates import CHECK, START, Traffic
from tests.checks.metrics.support.client_traffic import CanaryStep, Fates


def flawless(**options):
    return Traffic(lambda *_: 0, **options)


def test_flawless_candidate_is_clear_early_but_never_under_a_written_soak():
    assert flawless().roll_out().minutes < 14
    assert flawless().roll_out(is_sequential=False)[:2] == (False, 36)


@pytest.mark.parametrize(("share", "is_stopped"), [(0.003, False), (0.05, True)])
def test_only_a_share_above_the_limit_is_stopped(share, is_stopped):
    assert {Traffic(lambda *_: share, seed).roll_out().is_stopped for seed in range(6)} == {is_stopped}


@pytest.mark.parametrize("rate", [2, 30])
def test_earlier_successes_do_not_hide_a_fault_under_full_load(rate):
    assert Traffic(lambda weight, _: 0.03 * (weight == 100), rate=rate).roll_out(test_requests=300).is_stopped


@pytest.mark.parametrize("rate", [1, 30])
def test_one_incident_does_not_fail_early(rate):
    traffic = Traffic(lambda _, seconds: 60 <= seconds < 120, rate=rate)
    soak = traffic.begin_step(50)
    findings = [traffic.evaluate_after(30, soak) for _ in range(12)]
    assert not any(found.answer is Answer.NO or found.is_clear for found in findings)


@pytest.mark.parametrize(
    ("changes", "answer"),
    [
        ({}, Answer.NO),
        ({"is_sequential": False}, Answer.UNKNOWN),
        ({"check": replace(CHECK, warmup=60)}, Answer.UNKNOWN),
        ({"check": replace(CHECK, min_requests=500)}, Answer.UNKNOWN),
    ],
)
def test_failures_of_two_steps_add_up(changes, answer):
    traffic = flawless(rate=0.2)
    traffic.serve(300, 10)
    soak = traffic.begin_step(50, **changes)
    traffic.serve(120, 50)
    for index in (-20, -12, -1):
        traffic.counts["bad"][index] = 1
    assert traffic.evaluate_after(0, soak).answer is answer


def test_idle_service_finishes_on_the_load_test_and_says_so():
    outcome = flawless(rate=0).roll_out(test_requests=300)
    assert outcome[:2] == (False, 6)
    assert "0 requests" in outcome.description
    assert "it passed 300 test requests" in outcome.description


@pytest.mark.parametrize(
    "changes",
    [{"test_requests": 40}, {"is_sequential": False}, {"check": replace(CHECK, low_traffic=LowTraffic.HOLD)}],
)
def test_idle_service_waits_without_a_load_test_or_the_consent_to_use_it(changes):
    traffic = flawless(rate=0)
    soak = traffic.begin_step(10, **{"test_requests": 300, **changes})
    assert traffic.evaluate_after(900, soak).answer is Answer.UNKNOWN


@pytest.mark.slow
def test_load_test_does_not_excuse_a_quiet_candidate_that_fails_its_users():
    traffics = (Traffic(lambda *_: 0.5, seed, rate=1 / 60) for seed in range(6))
    assert all(traffic.roll_out(test_requests=300).is_stopped for traffic in traffics)


@pytest.mark.parametrize("rate", [0.1, 1 / 60])
def test_load_test_does_not_end_the_last_step_of_a_service_with_traffic(rate):
    traffic = flawless(rate=rate)
    assert not traffic.evaluate_after(840, traffic.begin_step(100, test_requests=300)).is_clear


def test_load_test_is_not_counted_as_users_requests():
    traffic = flawless(rate=0)
    soak = traffic.begin_step(10, replace(CHECK, warmup=0))
    traffic.serve(120, 10)
    traffic.counts["good"][-7] = 300  # a late scrape
    assert traffic.evaluate_after(0, soak).requests == 300
    assert traffic.evaluate_after(0, replace(soak, probe_spans=((START - 60, START + 60),))).requests == 0


def test_early_pass_outlasts_one_failure_but_not_a_fault():
    traffic = flawless()
    soak = traffic.begin_step(10)
    while not traffic.evaluate_after(30, soak).is_clear:
        assert traffic.now < START + 600
    traffic.counts["bad"][-1] = 1
    ended = replace(soak, has_ended_early=True)
    assert traffic.evaluate_after(0, soak).answer is Answer.UNKNOWN
    assert {traffic.evaluate_after(60, ended).answer for _ in range(10)} == {Answer.YES}
    traffic.failing = lambda *_: 0.5
    assert traffic.evaluate_after(300, ended).answer is Answer.NO


@pytest.mark.parametrize(
    "fates", [Fates(refused=0.07), Fates(hung=0.05, patience=9000), Fates(unreachable=1)]
)
def test_candidate_that_loses_requests_is_never_clear(fates):
    step = CanaryStep(fates, rate=4, weight=50, minutes=9)
    assert not any(found.is_clear for _, found in step.findings(0, is_sequential=True, test_requests=300))


def test_refusals_fail_while_a_later_round_loads():
    step = CanaryStep(Fates(refused=0.9), rate=2, weight=25, minutes=6)
    assert step.play(0, ready=None, began=0, first_soak=0)[0] is Answer.NO


@pytest.mark.parametrize(
    ("slow", "slices", "is_clear"), [(4, 10, False), (4, 20, True), (0, 5, False), (0, 10, True)]
)
def test_short_baseline_delays_an_early_pass_only_while_the_limit_depends_on_it(slow, slices, is_clear):
    limit = Limit(0.01, 1.5, Tally([slow], [120]), is_tail=True)
    rules = Rules(40, 8, may_be_clear=True, is_last=True)
    assert Judge(Tally([0] * slices, [30] * slices), [True] * slices, limit, rules).is_clear() is is_clear
