"""Test `errors` on Dynamo runtimes that count the clients' mistakes, here 3 %, as failures."""

import pytest

from tests.bench.checks import parse_check
from tests.checks.metrics.support.dynamo_traffic import Rollout, Runtime
from tests.drawn import LONG

CHANGES = [("1.3", "1.3"), ("1.5", "1.5"), ("1.3", "1.6"), ("1.5", "1.6"), ("1.6", "1.3"), ("1.6", "1.5")]


def play(stable, candidate, rate=2, **options):
    seeds = range(10 if LONG else 1)
    return {Rollout(stable, candidate, rate, seed, **options).play(every=600).answer for seed in seeds}


@pytest.mark.parametrize(("old", "new"), CHANGES)
def test_mistakes_pass_and_five_percent_of_failures_do_not(old, new):
    assert play(Runtime(old), Runtime(new)) == {"yes"}
    assert play(Runtime(old), Runtime(new, failing=0.05)) == {"no"}


def test_a_relative_limit_follows_the_change_of_labels():
    check = parse_check("{preset: errors, maxRatio: 2}")
    assert play(Runtime("1.6"), Runtime("1.3"), check=check) == {"yes"}


@pytest.mark.parametrize(
    ("stable", "candidate"),
    [
        (Runtime("1.6", failing=0.05), Runtime("1.6", failing=0.05)),
        (Runtime("1.3", failing=0.05), Runtime("1.6", failing=0.05)),
        (Runtime("1.3", failing=0.3), Runtime("1.3", failing=0.3)),
        (Runtime("1.3", mistakes=0), Runtime("1.3", failing=0.02, mistakes=0)),
        (Runtime("1.3"), Runtime("1.6", mistakes=0.1)),
    ],
)
def test_what_mistakes_cannot_explain_still_fails(stable, candidate):
    assert play(stable, candidate, rate=5) == {"no"}
