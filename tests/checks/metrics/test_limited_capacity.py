"""Verdicts and aborts under `maxSurge`: the production checks and planner, on simulated pods and requests."""

from copy import replace

import pytest

from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import SUBJECT, parse_check
from tests.bench.traffic.__main__ import CANDIDATES
from tests.bench.traffic.budgets import BudgetRollout
from tests.bench.traffic.rollout import BEFORE, Candidate, Rollout, Service

pytestmark = pytest.mark.slow

BUSY = Service("chat", "random", 0.8, 2)
QUIET = replace(BUSY, utilisation=0.3)


def test_identical_revision_outlasts_the_overload_of_a_missing_replica():
    rollout = BudgetRollout(BUSY, Candidate(), seed=3)
    outcome = rollout.run_within("no spare GPU")
    assert rollout.new.p95("ttft") > 300
    assert outcome.verdict == "yes"
    assert "not judged" not in str(outcome.findings)


@pytest.mark.parametrize(("decode", "verdict"), [(1, "yes"), (3, "no")])
def test_after_downtime_a_fixed_limit_needs_no_baseline(decode, verdict):
    rollout = BudgetRollout(replace(QUIET, replicas=1), Candidate(decode=decode), seed=0)
    assert rollout.run_within("downtime", has_fixed_limits=True).verdict == verdict


def test_after_downtime_the_baseline_is_stable_before_it_stopped():
    outcome = BudgetRollout(replace(QUIET, replicas=1), Candidate(decode=3), seed=0).run_within("downtime")
    assert outcome.verdict == "no"
    assert "before this step" in outcome.findings[0]


@pytest.mark.parametrize("check", ["{preset: ttft, maxRatio: 1.5}", "{preset: ttft, max: 40s}"])
@pytest.mark.parametrize(
    ("candidate", "replicas", "changes", "answer"),
    [
        (Candidate(), 1, {"is_partial": True}, "yes"),
        (Candidate(prefill=2), 1, {"is_partial": True}, "no"),
        (Candidate(prefill=2), 2, {}, "no"),
        (Candidate(), 1, {}, "unknown"),
    ],
)
def test_a_queue_is_excused_only_while_the_pods_keep_up(check, candidate, replicas, changes, answer):
    rollout = Rollout(BUSY, candidate, seed=0)
    rollout._serve(2 * BEFORE)
    start = rollout.now
    rollout._grow(replicas)
    rollout.weight = 100
    rollout._serve(1200)
    soak = Soak(SUBJECT, (), 600, start, start + 300, rollout.now, weight=100, began=start, **changes)
    assert evaluate_check(parse_check(check), soak, rollout._query).answer == answer


class LateFault(BudgetRollout):
    def _draw_fault(self):
        return super()._draw_fault() if self.weight == 100 else None


@pytest.mark.parametrize(
    ("name", "weight"), [("all-5xx", 0), ("all-4xx", 0), ("all-hang", 0), ("some-5xx", 50)]
)
def test_first_commit_of_an_abort_takes_all_traffic_if_most_requests_fail(name, weight):
    rollout = LateFault(QUIET, CANDIDATES[name], seed=0)
    outcome = rollout.run_within("one spare replica")
    assert (outcome.verdict, outcome.step) == ("no", "all at 100 %")
    assert rollout.world.snapshot.state.published.traffic_percent == weight


@pytest.mark.parametrize(("name", "seed", "verdict"), [("identical", 3000, "yes"), ("slow-decode", 2, "no")])
def test_the_last_soak_waits_only_for_a_queue_that_shrinks(name, seed, verdict):
    rollout = BudgetRollout(Service("chat", "cache-aware", 0.8, 4), CANDIDATES[name], seed)
    outcome = rollout.run_within("one spare replica")
    assert (outcome.verdict, outcome.step) == (verdict, "all at 100 %")
