"""The bounds on time and commits catch a planner that counts its own bookkeeping as progress."""

from dataclasses import replace

import pytest
from typer.testing import CliRunner

from gitops_rollout.cli.app import app
from gitops_rollout.planner import transitions
from gitops_rollout.planner.phases import timing
from gitops_rollout.planner.phases.observation import advance, health, soak
from gitops_rollout.planner.state import clocks
from tests.preview.simulate.judge.catalog import BOUNDED_COMMITS, BOUNDED_TIME
from tests.preview.simulate.judge.monitor import Judge
from tests.preview.simulate.judge.strict import judge_by_default
from tests.preview.simulate.support.sweep import run_with_faults, sweep_source
from tests.project.checkout import ROOT

pytestmark = pytest.mark.slow


@pytest.fixture
def single_clock(monkeypatch):
    """Inject a bug: every commit restarts the drain and the deadline, and a missing fact cancels the soak."""
    start_clocks, track_soak = clocks.start_clocks, soak.track_soak

    def use_last_commit(before, draft, now):
        draft = start_clocks(before, draft, now)
        return draft.with_state(since=replace(draft.state.since, traffic=None, progress=None))

    def cancel_soak(inputs, draft, gate):
        soaks = gate is not None and timing.required_soak_seconds(inputs, draft, gate)
        if soaks and inputs.observation.missing(transitions.required_facts(draft.state, gate)):
            return draft.with_state(since=replace(draft.state.since, proven=None))
        return track_soak(inputs, draft, gate)

    monkeypatch.setattr(clocks, "start_clocks", use_last_commit)
    monkeypatch.setattr(soak, "track_soak", cancel_soak)


def simulate_canary(folder, terms="soak: 30m"):
    """Simulate the graph example under Cluster proof; return the exit code and the broken invariants."""
    specs = ROOT / "examples/06-graph-by-requests/specs"
    before, after, policy = specs / "assist.yaml", folder / "after.yaml", folder / "policy.yaml"
    after.write_text(before.read_text().replace("image: ", "image: mirror."))
    policy.write_text(f"{(specs / 'rollout.yaml').read_text()}  proof: Cluster\n  {terms}\n")
    judge = Judge()
    with judge_by_default(lambda: judge):
        result = CliRunner().invoke(app, ["simulate", str(before), str(after), "--policy", str(policy)])
    assert judge.coverage.all_ticks
    return result.exit_code, {violation.invariant.sentence for violation in judge.violations}


@pytest.mark.parametrize(
    "terms",
    [
        "soak: 30m",
        "soak: 72h",
        "timeouts: {drain: 5h}",
        "timeouts: {drain: 1s}",
    ],
)
def test_waits_that_the_policy_asks_for_are_within_bounds(tmp_path, terms):
    assert simulate_canary(tmp_path, terms) == (0, set())


@pytest.mark.usefixtures("single_clock")
def test_single_clock_breaks_both_bounds(tmp_path):
    code, broken = simulate_canary(tmp_path)
    assert code == 1
    assert {BOUNDED_TIME.sentence, BOUNDED_COMMITS.sentence} <= broken


@pytest.mark.usefixtures("single_clock")
def test_ignored_crash_loop_breaks_the_time_bound(monkeypatch):
    monkeypatch.setattr(health, "reject_unhealthy", lambda *_: None)
    simulation, _ = run_with_faults(sweep_source("groups", "soak"), crash_loop=1)
    assert [finding.invariant for finding in simulation.world.monitor.violations] == [BOUNDED_TIME]


def test_stall_that_is_never_reported_breaks_the_time_bound(monkeypatch):
    monkeypatch.setattr(advance, "describe_stuck", lambda *_: "")
    simulation, _ = run_with_faults(sweep_source("groups", "soak"), unknown_facts=1)
    assert [finding.invariant for finding in simulation.world.monitor.violations] == [BOUNDED_TIME]
