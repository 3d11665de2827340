"""The judge sees every simulation of the tests, and changes none."""

from dataclasses import fields

import pytest

from gitops_rollout.preview.simulate import run
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.monitor import Monitor
from tests.cli import shell
from tests.preview.simulate.judge.runs import run_simulation
from tests.preview.simulate.judge.strict import InvariantViolated, judge_by_default
from tests.preview.simulate.support.full_cluster import CLUSTER, LOAD_TIME, NO_SURGE, gpu_source
from tests.preview.simulate.support.role_runs import PAIR, role_source
from tests.preview.simulate.support.runs import SCENARIOS


def test_command_that_breaks_an_invariant_fails_its_test(tmp_path):
    for name, manifest in role_source(PAIR, ("decode",)).manifests.items():
        (tmp_path / f"{name}.yaml").write_bytes(manifest)
    files = tmp_path / "before.yaml", tmp_path / "after.yaml"
    with pytest.raises(InvariantViolated, match="published-workload-is-admitted"):
        shell.run("simulate", *files, "--kthena", "v1.1", "--controller", "v1.0")


def assert_judge_changes_nothing(*arguments, **options):
    judged = run_simulation(*arguments, **options)
    with judge_by_default(Monitor):
        shipped = run.run_simulation(*arguments, **options)
    assert judged.violations == ()
    for field in fields(shipped):
        assert getattr(shipped, field.name) == getattr(judged, field.name), field.name


def test_simulator_runs_without_the_judge():
    assert_judge_changes_nothing(SCENARIOS["plain"], Faults())


@pytest.mark.slow
@pytest.mark.parametrize("scenario", ["checked", "routers-told"])
def test_faults_have_the_same_effect_without_the_judge(scenario):
    assert_judge_changes_nothing(SCENARIOS[scenario], Faults.parse("all"), 1)


@pytest.mark.slow
def test_long_drain_costs_the_same_minutes_without_the_judge():
    source = gpu_source("serving", NO_SURGE, 2, CLUSTER + "  timeouts: {drain: 3h}\n")
    assert_judge_changes_nothing(source, Faults(), spare_gpus=0, load_time=LOAD_TIME)


@pytest.mark.slow
def test_coverage_counts_only_the_invariants_and_ticks_that_were_due():
    result = run_simulation(SCENARIOS["plain"], Faults.parse("edits"), 1)
    counts = result.coverage.all_ticks["protected-ordinals-stay"]
    assert counts.by_excuse == {"careless-user": counts.excused}
    assert counts.judged + counts.excused == result.steps
    absent = {"every-component-serves", "partitions-fit", "policy-is-coherent"}
    assert (result.coverage.all_ticks.keys() & absent, result.violations) == (set(), ())
