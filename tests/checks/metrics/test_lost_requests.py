"""Test `errors` on requests that are refused, hang or never arrive, beside clients that make mistakes."""

from math import inf

import pytest

from tests.bench.checks import parse_check
from tests.checks.metrics.support.client_traffic import CanaryStep, Fates

UNREACHABLE = Fates(unreachable=1)


def last_finding(step, seed=0, **changes):
    ((_, finding),) = step.findings(seed, every=step.minutes * 60, **changes)
    return finding


@pytest.mark.parametrize(
    "fates",
    [Fates(), Fates(refused=0.3, cancelled=0.3), Fates(seconds=200), Fates(batched=0.01), Fates(batched=0.3)],
)
def test_what_clients_do_to_both_revisions_fails_nothing(fates):
    step = CanaryStep(fates, fates, weight=50, minutes=60)
    assert {step.play(seed, every=120)[0] for seed in range(4)} == {"yes"}


def test_a_slower_candidate_is_left_to_the_latency_checks():
    assert CanaryStep(Fates(seconds=60), Fates(seconds=30), rate=2, weight=50).play(0)[0] == "yes"


def test_clients_that_are_all_mistaken_fail_nothing():
    assert last_finding(CanaryStep(Fates(refused=1), Fates(refused=1))).answer == "unknown"


@pytest.mark.parametrize(
    "fates",
    [Fates(refused=0.07), Fates(hung=0.05), Fates(broken=0.05), Fates(hung=0.05, patience=inf)],
)
def test_five_points_more_lost_requests_fail(fates):
    step = CanaryStep(fates, rate=2, weight=50, minutes=80)
    assert {step.play(seed, every=600)[0] for seed in range(3)} == {"no"}


def test_a_check_does_not_pass_while_an_excess_is_plausible():
    finding = last_finding(CanaryStep(Fates(refused=0.05, cancelled=0), minutes=25))
    assert (finding.answer, finding.is_measuring) == ("unknown", True)
    assert "too few to rule out an excess" in finding.description


@pytest.mark.parametrize(
    "fates",
    [
        Fates(refused=1),
        Fates(hung=1),
        Fates(hung=1, patience=inf),
        Fates(broken=1, patience=inf),
        UNREACHABLE,
    ],
)
def test_a_candidate_that_completes_nothing_fails_within_three_minutes_of_the_warmup(fates):
    assert {CanaryStep(fates, minutes=4).play(seed)[0] for seed in range(10)} == {"no"}


def test_without_a_route_requests_in_flight_show_that_the_candidate_has_traffic():
    step = CanaryStep(Fates(hung=1, patience=inf), minutes=5)
    assert last_finding(step, weight=0).answer == "no"


@pytest.mark.parametrize(
    ("step", "changes"),
    [
        (CanaryStep(UNREACHABLE), {"weight": 0}),
        (CanaryStep(UNREACHABLE), {"weight_since": 1750}),
        (CanaryStep(UNREACHABLE), {"interrupted": True}),
        (CanaryStep(UNREACHABLE), {"check": parse_check("{preset: errors, minRequests: 1000}")}),
        (CanaryStep(UNREACHABLE, rate=0.02), {}),
        (CanaryStep(UNREACHABLE, UNREACHABLE), {}),
        (CanaryStep(Fates(seconds=900), Fates(seconds=900), minutes=4), {}),
    ],
)
def test_silence_with_another_explanation_is_undecided(step, changes):
    assert last_finding(step, **changes).answer == "unknown"


def test_the_mistakes_of_testers_fail_no_step_without_a_weight():
    assert last_finding(CanaryStep(Fates(refused=0.3)), weighted=False, weight=0).answer == "yes"
