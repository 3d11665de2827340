"""Compare the lengths of answers, which is all that SGLang and Dynamo show of their endings."""

from random import Random

import pytest

from gitops_rollout.api.metrics.presets import CounterRole
from gitops_rollout.checks.metrics.answer_endings import judge_lengths
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.planner.state.facts import Answer


def counts(draw, per_slice=5, **roles):
    tokens = [sum(draw() for _ in range(per_slice)) for _ in range(40)]
    return Counts(
        [True] * 40, {CounterRole.GOOD: [per_slice] * 40, CounterRole.ANSWER_TOKENS: tokens, **roles}, {}
    )


@pytest.mark.parametrize(("mean", "answer"), [(1, "no"), (100, "yes"), (400, "yes"), (2000, "no")])
def test_only_a_gross_change_fails(mean, answer):
    random = Random(0)
    stable = counts(lambda: random.expovariate(1 / 200))
    assert judge_lengths(counts(lambda: random.expovariate(1 / mean)), stable, 3).answer == answer


def test_longer_answers_pass_if_the_engine_shows_that_they_end():
    assert judge_lengths(counts(lambda: 2000, bad=[0] * 40), counts(lambda: 200), 3).answer is Answer.YES


def test_rare_long_answers_fail_no_identical_candidate():
    random = Random(0)

    def draw():
        return 4000 if random.random() < 0.05 else 2

    assert Answer.NO not in {judge_lengths(counts(draw, 1), counts(draw, 9), 3).answer for _ in range(500)}
