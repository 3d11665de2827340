"""Ordinary mistakes and slow models, at every moment of a rollout under the policies that `init` writes."""

import pytest

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.mistakes import Mistake
from gitops_rollout.preview.simulate.source import AFTER
from tests.drawn import LONG
from tests.preview.simulate.support import mistake_sweep as sweep
from tests.preview.simulate.support.init_runs import INIT_REQUESTS
from tests.preview.simulate.support.runs import SCENARIOS, prepare_simulation, run_findings

pytestmark = pytest.mark.slow

under_init = pytest.mark.parametrize("scenario", INIT_REQUESTS)


def sample(scenario, stride):
    """Return all moments in the long suite, or else some, including the last."""
    return sweep.moments(scenario)[:: -1 if LONG else -stride]


def running(world):
    return {world.snapshot.revision_of(pod) for pod in world.snapshot.pods}


@under_init
@pytest.mark.parametrize("mistake", Mistake, ids=lambda mistake: mistake.name)
def test_only_a_mistake_that_concerns_the_workload_holds_it(scenario, mistake):
    for moment in sweep.moments(scenario)[::-4] if LONG else sweep.with_traffic(scenario, 50)[:1]:
        offered = moment.snapshot.state.offered
        world = sweep.commit_mistake(moment, mistake)
        assert (world.snapshot.state.stable != offered) == mistake.must_hold, moment.tick
        world.source_state = world.source.state(AFTER)
        assert running(sweep.finish(world)) == {offered}, moment.tick
        assert sweep.violations(world) == {}, moment.tick


@pytest.mark.parametrize(("scenario", "load_minutes", "stride"), [("init", 120, 10), ("init-once", 15, 20)])
def test_next_version_may_be_committed_at_any_moment(scenario, load_minutes, stride):
    for moment in sample(scenario, stride):
        world = sweep.commit_next_version(moment, load_minutes)
        stable = world.snapshot.state.stable
        assert sweep.violations(world) == {}, moment.tick
        assert running(world) == {stable}, moment.tick
        assert "0.10.2-third" in str(world.monitor.revision_specs[stable]), moment.tick


@pytest.mark.parametrize("scenario", ["init", "observed"])
def test_a_rollout_finishes_while_the_next_version_waits_for_staging(scenario):
    for moment in sample(scenario, 20):
        if revision := moment.snapshot.state.offered:
            world = sweep.commit_held_version(moment, HoldKind.ENVIRONMENT)
            assert sweep.violations(world) == {}, moment.tick
            assert running(world) == {revision}, moment.tick


def test_next_version_may_meet_a_merge_that_replaces_replicas_in_place():
    moments = [world for world in sweep.moments("observed") if LONG or world.snapshot.head.has_merged_gate]
    assert moments
    for moment in moments:
        world = sweep.commit_next_version(moment, 5)
        assert sweep.violations(world) == {}, moment.tick
        assert running(world) == {world.snapshot.state.stable} != {moment.snapshot.state.stable}, moment.tick


def test_restored_backup_does_not_resume_an_aborted_rollout():
    for moment in sample("init-once", 16):
        if moment.snapshot.head.has_merged_gate:
            continue  # see the next test
        world = sweep.restore_backup_after_abort(moment)
        before = moment.snapshot.state
        assert sweep.violations(world) == {}, moment.tick
        assert world.snapshot.state.stable == before.stable, moment.tick
        assert world.snapshot.state.published.traffic_percent <= before.published.traffic_percent, moment.tick


def test_backup_of_the_approving_merge_does_not_resume_an_aborted_rollout():
    moment = next(world for world in sweep.moments("init-once") if world.snapshot.head.has_merged_gate)
    stable = moment.snapshot.state.stable
    assert running(sweep.restore_backup_after_abort(moment)) >= {stable}


def test_lost_branch_starts_no_unapproved_pod():
    finished = sweep.finish(sweep.fork(sweep.moments("init-once")[-1]))
    for moment in (finished, *sample("init-once", 8)):
        world = sweep.lose_branch(moment)
        assert sweep.violations(world) == {}, moment.tick
        assert running(world) <= moment.monitor.ledger.approved_revisions, moment.tick
        assert all(map(world.snapshot.can_serve, world.snapshot.traffic_split.revisions)), moment.tick


def test_blind_rollback_keeps_the_pods_that_served():
    world = sweep.roll_back_now("init", 120)
    # The command approves these changes in place of a merge.
    assert sweep.violations(world).keys() <= {"candidate-grows-by-merge", "share-rises-by-merge"}
    assert world.snapshot.count(world.snapshot.state.stable).ready == 4


@under_init
@pytest.mark.parametrize("seed", range(20 if LONG else 1))
def test_random_mistakes_break_no_invariant(scenario, seed):
    faults = "stray-files,suspends,typos,restored-backup,lost-branch,slow-load,changes,orders,late-people"
    assert run_findings(scenario, faults, seed) == []


@pytest.mark.parametrize("seed", [126, 138])
def test_frequent_commits_and_holds_cut_no_request(seed):
    faults = Faults(changes=0.5, obstacles=0.15, orders=0.1, scaling=0.1)
    simulation = prepare_simulation(SCENARIOS["init"], faults, seed)
    simulation.chaos_steps = 250
    for _ in simulation.snapshots():
        pass
    assert simulation.world.monitor.violations == []
