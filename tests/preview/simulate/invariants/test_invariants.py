"""No fault may break an invariant: property tests for each group of faults, and regression seeds."""

import time
from collections.abc import Callable
from dataclasses import replace

import pytest
from hypothesis import Phase, assume, given
from hypothesis import strategies as st

from gitops_rollout.preview.simulate.faults import Faults, fault_descriptions
from gitops_rollout.preview.simulate.source import AFTER
from tests.drawn import LONG, SEED, drawn
from tests.preview.simulate.judge.catalog import INVARIANTS, PASS_AND_RUN_INVARIANTS
from tests.preview.simulate.support.fault_groups import FAULT_GROUPS
from tests.preview.simulate.support.mistake_sweep import finish, moments
from tests.preview.simulate.support.runs import ALL_SCENARIO_NAMES, run, run_findings, run_seeds
from tests.preview.simulate.support.state_explorer import fork

pytestmark = pytest.mark.slow

REGRESSION_FAULTS = ",".join(
    words
    for group, words in FAULT_GROUPS.items()
    if group not in ("pods", "stalls", "mistakes", "holds", "nodes")
)
REGRESSION_FAULTS = REGRESSION_FAULTS.replace(",obstacles", "")
"""The fault set under which the regression seeds reproduce their bugs."""
SEEDS = st.integers(0, 2**32)
BOTH_BROKEN = ("pods", "new-graph-observed", 862)
type Record = Callable[[str, object], None]


def test_every_fault_is_in_a_group() -> None:
    assert {name for words in FAULT_GROUPS.values() for name in words.split(",")} == set(fault_descriptions())


@pytest.mark.parametrize("group", FAULT_GROUPS)
@given(policy=st.sampled_from(ALL_SCENARIO_NAMES), seed=SEEDS)
@drawn(6, phases=[Phase.generate])
def test_no_fault_of_one_group_breaks_an_invariant(group: str, policy: str, seed: int) -> None:
    # test_no_router_idles_while_the_traffic_sync_is_stalled has this case as an expected failure.
    assume((group, policy, seed) != ("stalls", "in-place-routers", 0))
    assume((group, policy, seed) != BOTH_BROKEN)
    assert run_findings(policy, FAULT_GROUPS[group], seed) == []


@pytest.mark.xfail(strict=True, reason="beside a broken stable, a rollback shrinks a candidate with traffic")
def test_a_failing_candidate_keeps_its_replicas_until_a_broken_stable_takes_its_traffic():
    group, policy, seed = BOTH_BROKEN
    assert run_findings(policy, FAULT_GROUPS[group], seed) == []


@given(
    policy=st.sampled_from(ALL_SCENARIO_NAMES),
    faults=st.lists(st.sampled_from([*fault_descriptions()]), min_size=1, unique=True),
    seed=SEEDS,
)
@drawn(20, phases=[Phase.generate])
def test_no_mixture_of_faults_breaks_an_invariant(policy: str, faults: list[str], seed: int) -> None:
    assert run_findings(policy, ",".join(faults), seed) == []


def test_rollout_settles_when_scaled_up_during_prompt_merges() -> None:
    assert run_findings("routed", "scaling", 2) == []


def test_users_do_not_confirm_a_candidate_before_its_pods_exist() -> None:
    assert run_findings("routed", "unknown-facts,stale-facts,flapping,pod-deaths,changes", 8610) == []


def test_step_waits_until_the_gap_of_a_scale_down_is_closed() -> None:
    assert run_findings("observed", "some", 24) == []


def test_new_ordinals_may_run_the_controllers_current_revision() -> None:
    assert run_findings("plain", "skip,scaling,clock-jumps,crash,changes", 3861799258) == []


def test_stale_sync_restoring_a_retired_object_is_not_blamed_on_the_service() -> None:
    assert run_findings("parallel-v1.1", FAULT_GROUPS["consumers"], 2296815230) == []


def test_controller_upgrade_restarting_draining_pods_is_not_a_violation() -> None:
    assert (
        run_findings(
            "parallel-routed-v1.0", "late-people,flapping,orders,two-services,controller-upgrade", 567087
        )
        == []
    )


@pytest.mark.parametrize("seed", [140, 148, 208])
def test_pods_follow_a_scaling_that_came_with_the_end_of_a_rollout(seed: int) -> None:
    assert run_findings("new-graph", "some", seed) == []


@pytest.mark.parametrize(("policy", "seed"), [("plain", 142825452), ("parallel-v1.1", 1204774529)])
def test_seq_of_a_merged_and_reverted_gate_is_not_reused(policy: str, seed: int) -> None:
    assert run_findings(policy, REGRESSION_FAULTS, seed) == []


@pytest.mark.parametrize(
    ("policy", "seed"),
    [("in-place", 2020), ("in-place-routers", 2014), ("parallel-v1.1", 2017), ("roles-v1.0", 1004)],
)
def test_a_scaling_in_mid_rollout_adds_nothing_to_a_candidate(policy: str, seed: int) -> None:
    assert run_findings(policy, "some", seed) == []


@pytest.mark.parametrize("policy", ["routers-told", "no-room-v1.0"])
def test_a_run_ends_although_a_rollout_window_keeps_waking_the_service(policy: str) -> None:
    assert run_findings(policy, "all", 4) == []


QUICK_SCENARIOS = ("plain", "routed", "parallel-v1.1", "in-place-routers")


@pytest.mark.law
@pytest.mark.parametrize("policy", QUICK_SCENARIOS)
def test_a_few_random_steps_find_nothing(policy: str, record_property: Record) -> None:
    began = time.monotonic()
    steps = run_seeds(policy, "all", range(SEED, SEED + 100), 650 if LONG else 1)
    record_property("explored", f"{steps} steps from seed {SEED} on in {time.monotonic() - began:.0f} s")


@pytest.mark.parametrize("part", range(2 if LONG else 1))
@pytest.mark.parametrize("faults", ["all", "some"])
@pytest.mark.parametrize("policy", ALL_SCENARIO_NAMES)
def test_many_random_steps_find_nothing(policy: str, faults: str, part: int, record_property: Record) -> None:
    steps_per_part = 100_000 if LONG else 20_000
    began = time.monotonic()
    first = SEED + 1_000_000 * part
    share = steps_per_part // (2 * len(ALL_SCENARIO_NAMES))
    steps = run_seeds(policy, faults, range(first, first + 1_000), share)
    record_property("explored", f"{steps} steps from seed {first} on in {time.monotonic() - began:.0f} s")
    assert steps >= share


@pytest.mark.xfail(strict=True, reason="a slow replica publishes that stable is lost after it has recovered")
def test_an_outdated_decision_does_not_give_up_stable() -> None:
    assert run_findings("observed", "some", 34) == []


def test_the_death_of_a_group_beyond_a_gap_is_not_blamed_on_the_service() -> None:
    violated = {found.invariant.id for found in run_findings("observed", "some", 34)}
    assert violated <= {"only-faults-lose-stable"}  # the test above pins that one


def test_a_command_that_only_an_unreadable_source_refuses_does_not_end_the_run() -> None:
    assert run_findings("whole", "all", 1000001) == []


def test_the_repair_of_a_lost_stable_need_not_wait_for_a_check() -> None:
    assert run_findings("checked", "all", 1000002) == []


def test_equal_seeds_give_equal_runs() -> None:
    first, again = (run("routed", "all", 7).world for _ in range(2))
    assert (first.tick, first.branch.head, first.now) == (again.tick, again.branch.head, again.now)


def test_every_invariant_has_a_name_and_a_number_of_its_own() -> None:
    sentences = [invariant.sentence for invariant in (*INVARIANTS, *PASS_AND_RUN_INVARIANTS)]
    assert len(set(sentences)) == len(sentences)
    assert all(invariant.id for invariant in (*INVARIANTS, *PASS_AND_RUN_INVARIANTS))


def test_a_group_of_faults_can_be_combined_with_single_ones():
    assert Faults.parse("some,careless") == replace(
        Faults.parse("some"), careless=Faults.parse("all").careless
    )
    assert Faults.parse("lag, all") == Faults.parse("all")
    assert Faults.parse("none,lag") == Faults.parse("lag")


@pytest.mark.parametrize("words", ["lag,typo", "", "none,lag,x"])
def test_unknown_fault_name_is_refused(words: str) -> None:
    with pytest.raises(ValueError, match="is not a fault"):
        Faults.parse(words)


def test_stable_may_shrink_while_the_next_step_of_the_candidate_starts() -> None:
    assert run_findings("routers", "controller-upgrade", 2138) == []


def test_a_graph_of_an_outdated_gate_holds_up_no_later_rollout() -> None:
    assert run_findings("routers-observed", REGRESSION_FAULTS, 1548607054) == []


def test_gate_merged_after_a_lost_service_commit_leaves_no_orphan() -> None:
    assert run_findings("parallel-v1.1", REGRESSION_FAULTS, 29) == []


def test_an_abort_under_an_unknown_history_leaves_no_orphan() -> None:
    assert run_findings("new-graph", REGRESSION_FAULTS, 7) == []


def test_rollback_may_end_while_stable_scales_up_from_zero() -> None:
    assert run_findings("in-place-routers", "crash-loop,broken-stable,orders,changes,scaling", 784) == []


def test_scaling_up_after_stable_has_stopped_does_not_block_the_rollout() -> None:
    assert run_findings("no-room-v1.0", "some", 322) == []


@pytest.mark.xfail(
    strict=True, reason="Kthena deletes unready groups first, and then takes the candidate as current"
)
def test_scaling_down_a_broken_stable_gives_the_candidate_no_protected_ordinal() -> None:
    started = (
        world for world in moments("plain") if world.snapshot.count(world.snapshot.state.candidate).ready
    )
    world = fork(next(started))
    world.faults = Faults(broken_stable=1)
    for replicas in (6, 1, 4):
        world.source_state = world.source.state(AFTER, replicas)
        finish(world, merges=False)
    assert world.monitor.violations == []
    assert world.snapshot.count(world.snapshot.state.stable).existing >= 3


@pytest.mark.timeout(300)  # the fault is a run without an end
def test_a_run_ends_although_windows_keep_waking_a_stalled_rollout():
    """A force-push has left a protected route in the cluster, which only a person can delete."""
    assert run_findings("in-place-told", "all", 4) == []


@pytest.mark.timeout(120)
def test_a_stalled_run_ends_at_the_limit_of_idle_waits(monkeypatch):
    """The same run, at a fraction of the cost."""
    monkeypatch.setattr("gitops_rollout.preview.simulate.engine._STALLED_WAITS", 30)
    assert run_findings("in-place-told", "all", 4) == []


def test_traffic_gate_that_was_merged_before_its_file_was_damaged_counts_as_approved():
    faults = "careless,force-push,edits,git-outage,bad-answers,orders,retry-old,scaler"
    assert run_findings("observed", faults, 0) == []
