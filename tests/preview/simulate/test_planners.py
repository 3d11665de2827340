"""Graphs whose workers a Dynamo planner scales, and parallel rollouts with other autoscalers."""

from datetime import timedelta
from itertools import product

import pytest

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.strategies import planned_counts
from gitops_rollout.preview.simulate.actors.observer import observe_world
from gitops_rollout.preview.simulate.cluster.controller_counts import list_adapted, read_applied
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from tests.cli.shell import run
from tests.drawn import LONG
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.abort_sweep import start_abort
from tests.preview.simulate.support.full_cluster import (
    DOWNTIME,
    NO_SURGE,
    SURGE_ONE,
    assert_ends_on,
    gpu_source,
)
from tests.preview.simulate.support.graph_runs import CLUSTER
from tests.preview.simulate.support.mistake_sweep import lose_branch
from tests.preview.simulate.support.overrides import override_hold
from tests.preview.simulate.support.planners import (
    PARALLEL,
    WORKERS,
    count_workers,
    planned_source,
    run_until,
    settle_at,
)
from tests.preview.simulate.support.polling import poll_rarely

pytestmark = pytest.mark.slow

FROM_CLUSTER = f"{CLUSTER}  replicasFrom: Cluster\n"


@pytest.fixture(autouse=True)
def _poll_rarely(monkeypatch):
    poll_rarely(monkeypatch, timedelta(minutes=5))


def limited(capacity):
    return f"{PARALLEL}{CLUSTER}  capacity: {capacity}\n"


def begin(source, load=0, spare_gpus=None, faults="none", seed=0):
    simulation = prepare_simulation(source, Faults.parse(faults), seed, spare_gpus=spare_gpus)
    if load:
        settle_at(simulation, load)
    list(simulation.begin())
    return simulation


def assert_planner_has_its_counts(simulation, replicas, adapted=()):
    snapshot = simulation.world.snapshot
    (graph,) = snapshot.head.workloads
    assert read_applied(graph.value).keys().isdisjoint(WORKERS)
    assert list_adapted(graph.value) == set(adapted)
    assert any(pod.is_planner and pod.ready for pod in snapshot.pods)
    assert count_workers(snapshot, snapshot.state.stable) == replicas


@pytest.mark.parametrize("has_adapter", [False, True])
@pytest.mark.parametrize("written", [1, 2])
def test_steps_divide_the_running_workers_and_traffic_follows_them(written, has_adapter):
    simulation = begin(planned_source(written, has_adapter=has_adapter), load=4)
    workers_at = {}
    for snapshot in simulation._calm():
        candidate = snapshot.state.candidate
        if share := snapshot.traffic_split.plain.get(candidate):
            workers_at.setdefault(100 * share, count_workers(snapshot, candidate))
    assert workers_at == {25: 1, 50: 2, 100: 4}
    assert_ends_on(simulation, simulation.world.snapshot.state.stable)
    assert_planner_has_its_counts(simulation, 4, WORKERS if has_adapter else ())


@pytest.mark.parametrize(("gpus", "workers"), [((2, 1), 8), ((3, 2), 6), ((1, 2), 4)])
def test_candidate_gets_all_traffic_with_no_fewer_gpus_or_workers(gpus, workers):
    simulation = begin(planned_source(1, gpus=gpus), load=4)
    snapshot = run_until(simulation, lambda state: state.published.weight == 100)
    assert count_workers(snapshot, snapshot.state.candidate) == workers
    list(simulation._calm())
    assert_ends_on(simulation, snapshot.state.candidate)


def test_abort_gives_stable_the_grown_total_in_its_own_size():
    simulation = begin(planned_source(1, gpus=(2, 1)), load=4)
    stable = run_until(
        simulation, lambda state: state.published.weight == 50 and state.since.proven
    ).state.stable
    simulation.world.set_load(8)
    snapshot = run_until(simulation, lambda state: state.graph(stable).stage == "leaving")
    assert count_workers(snapshot, snapshot.state.candidate) == 16
    abort = start_abort(simulation.world)
    snapshot = run_until(abort, lambda state: not state.published.has_traffic)
    assert count_workers(snapshot, stable) == 8
    list(abort._calm())
    assert_ends_on(abort, stable)


def test_smaller_workers_replace_stable_on_a_full_cluster():
    simulation = begin(planned_source(4, limited(NO_SURGE), gpus=(2, 1)), spare_gpus=0)
    candidate = run_until(simulation, lambda state: state.candidate).state.candidate
    list(simulation._calm())
    assert_ends_on(simulation, candidate)
    assert count_workers(simulation.world.snapshot, candidate) == 8


def test_smaller_workers_in_the_same_object_wait_for_a_decision():
    simulation = begin(planned_source(1, CLUSTER, gpus=(2, 1)), load=4)
    world = simulation.world
    assert {count_workers(each, each.state.stable) for each in simulation._calm()} == {4}
    plan = world.services[0].last_rendered.plan
    assert (plan.hold.kind, plan.state.candidate, world.users.open_gates()) == (HoldKind.ROOM, None, [])
    override_hold(simulation)
    list(simulation._calm())
    assert_ends_on(simulation, plan.state.offered)


@pytest.mark.parametrize(("policy", "warns"), [(CLUSTER, True), (PARALLEL + CLUSTER, False)])
def test_diff_warns_of_smaller_workers_in_the_same_object(tmp_path, policy, warns):
    source = planned_source(1, policy, gpus=(2, 1))
    for side in (BEFORE, AFTER):
        (tmp_path / side).mkdir()
        (tmp_path / side / "workload.yaml").write_bytes(source.manifests[side])
        (tmp_path / side / "policy.yaml").write_bytes(source.attachments["policy.yaml"])
    result = run("diff", str(tmp_path / BEFORE), str(tmp_path / AFTER))
    assert ("keep their number with fewer GPUs" in " ".join((result.out + result.err).split())) == warns


def test_status_says_that_a_planner_is_stopped():
    simulation = begin(planned_source(1), load=4)
    key = simulation.world.location.key
    messages = (status_of(WorkloadReport(key, state=each.state)).message for each in simulation._calm())
    assert any(message.endswith("-chat is stopped meanwhile") for message in messages)


def test_single_worker_needs_no_adapter_and_no_stop_of_the_planner():
    simulation = begin(planned_source(1))
    for snapshot in simulation._calm():
        for graph in snapshot.head.workloads:
            assert not list_adapted(graph.value)
            if snapshot.traffic_split.plain.get(simulation.world.revision_of(graph)):
                assert read_applied(graph.value)["Planner"] == 1
    assert_planner_has_its_counts(simulation, 1)


def test_both_planners_scale_in_mid_rollout_and_the_last_step_has_their_sum():
    simulation = begin(planned_source(1), load=4)
    run_until(simulation, lambda state: state.published.weight == 50 and state.since.proven)
    simulation.world.set_load(8)
    snapshot = run_until(simulation, lambda state: state.published.step == "all")
    assert [count_workers(snapshot, name) for name in (snapshot.state.stable, snapshot.state.candidate)] == [
        4,
        4,
    ]
    snapshot = run_until(simulation, lambda state: state.published.weight == 100)
    assert count_workers(snapshot, snapshot.state.candidate) == 8


@pytest.mark.parametrize("has_adapter", [False, True])
def test_abort_after_stable_has_stopped_restores_what_it_last_needed(has_adapter):
    simulation = begin(planned_source(1, has_adapter=has_adapter), load=3)
    stable = simulation.world.snapshot.state.stable
    run_until(simulation, lambda state: state.published.weight == 25)
    simulation.world.set_load(6)
    run_until(simulation, lambda state: state.graph(stable).stage == "leaving")
    abort = start_abort(simulation.world)
    snapshot = run_until(abort, lambda state: not state.published.has_traffic)
    assert count_workers(snapshot, stable) >= 6
    list(abort._calm())
    assert_ends_on(abort, stable)
    assert count_workers(abort.world.snapshot, stable) == 6


def test_abort_under_manual_proof_waits_for_the_workers_that_stable_has_lost():
    simulation = begin(planned_source(2, PARALLEL))
    stable = simulation.world.snapshot.state.stable
    halved = (each for each in simulation._calm() if each.state.published.weight == 50)
    if not any(count_workers(each, stable) == 1 for each in halved):
        pytest.fail("the planner has not shrunk stable")
    abort = start_abort(simulation.world)
    list(abort._calm())
    assert_ends_on(abort, stable)


def test_unobserved_abort_keeps_the_workers_that_exceed_the_count_in_the_source():
    simulation = begin(planned_source(2, PARALLEL))
    stable = run_until(simulation, lambda state: state.published.weight == 50).state.stable
    simulation.world.set_load(8)
    next(each for each in simulation._calm() if count_workers(each, stable) >= 4)
    abort = start_abort(simulation.world)
    assert min(count_workers(each, stable) for each in abort._calm()) >= 4
    assert abort.world.snapshot.state.candidate is None


@pytest.mark.parametrize(
    ("workers", "weight", "left", "stalled_folder"),
    [(2, 50, 1, None), (4, 25, 3, "capacity"), (4, 50, 2, "traffic"), (4, 100, 1, None)],
)
def test_observed_abort_under_manual_proof_restores_the_workers_of_stable(
    workers, weight, left, stalled_folder
):
    simulation = begin(planned_source(workers, PARALLEL))
    stable = run_until(simulation, lambda state: state.published.weight == weight).state.stable
    next(each for each in simulation._calm() if count_workers(each, stable) == left)
    abort = start_abort(simulation.world, stalled_folder, has_cluster=True)
    counts = [count_workers(each, stable) for each in abort._calm()]
    assert_ends_on(abort, stable)
    assert (counts, counts[-1]) == (sorted(counts), workers)
    assert any(pod.is_planner for pod in abort.world.pods)


def test_workers_that_a_planner_wants_on_a_full_cluster_do_not_stop_the_rounds():
    simulation = begin(planned_source(4, limited(NO_SURGE)), spare_gpus=0)
    candidate = run_until(simulation, lambda state: state.published.weight == 50).state.candidate
    simulation.world.set_load(8)
    snapshot = run_until(simulation, lambda state: state.stable == candidate)
    assert count_workers(snapshot, candidate) == 4
    assert not simulation.world.monitor.violations


def test_stable_is_not_shrunk_below_the_minimum_of_its_planner():
    simulation = begin(planned_source(4, arguments=["--config", '{"min_endpoint": 3}']))
    snapshot = run_until(simulation, lambda state: state.published.step == "all")
    assert count_workers(snapshot, snapshot.state.stable) == 3
    assert set(observed_counts(snapshot.state.accepted.controls).values()) == {4}


def test_stable_is_healthy_while_its_planner_restarts():
    simulation = begin(planned_source(4))
    world = simulation.world
    state = run_until(simulation, lambda state: state.published.weight == 25).state
    for pod in world.pods:
        if pod.is_planner:
            world.controller.set_ready(pod.uid, ready=False)
    world.step("pods", "both planners restart")
    observation = observe_world(world)
    answers = [
        observation.answer_to(Fact(FactType.ROUTABLE, name)) for name in (state.stable, state.candidate)
    ]
    assert answers == [Answer.YES, Answer.NO]


def test_first_count_is_kept_under_a_self_healing_sync():
    simulation = prepare_simulation(planned_source(3, CLUSTER), Faults())
    settle_at(simulation, 5)
    assert not simulation.world.monitor.violations
    assert_planner_has_its_counts(simulation, 5)


def test_simulator_notices_a_count_that_is_not_guarded(monkeypatch):
    monkeypatch.setattr(planned_counts, "publish", lambda record, _known: record)
    simulation = prepare_simulation(planned_source(3, CLUSTER), Faults())
    list(simulation._calm())
    simulation.world.set_load(5)
    run_until(simulation, lambda _state: simulation.world.monitor.violations)
    assert "from 5 to 3" in simulation.world.monitor.violations[0].description


def test_removing_the_planner_returns_the_counts_to_the_source():
    simulation = begin(planned_source(2, planners=(BEFORE,)), load=3)
    list(simulation._calm())
    snapshot = simulation.world.snapshot
    assert_ends_on(simulation, snapshot.state.stable)
    assert read_applied(snapshot.head.workloads[0].value) == {"Frontend": 1, "Prefill": 2, "Decode": 2}
    assert not snapshot.state.planned


def test_source_that_stops_the_planner_in_mid_rollout_sets_the_counts():
    source = planned_source(4)
    simulation = begin(source)
    run_until(simulation, lambda state: state.published.weight == 50)
    simulation.world.source_state = source.state(AFTER, 0)
    list(simulation._calm())
    assert not simulation.world.pods


@pytest.mark.parametrize("load", [0, 5])
def test_lost_output_branch_resets_no_count(load):
    simulation = prepare_simulation(planned_source(3), Faults())
    settle_at(simulation, load or 3)
    world = lose_branch(simulation.world)
    assert not world.monitor.violations
    assert count_workers(world.snapshot, world.snapshot.state.stable) == (load or 3)


SOURCES = {
    "planner": lambda: (planned_source(4), None),
    "smaller": lambda: (planned_source(4, gpus=(2, 1)), None),
    "adapter": lambda: (planned_source(2, has_adapter=True), None),
    "no-surge": lambda: (planned_source(4, limited(NO_SURGE)), 0),
    "surge-one": lambda: (planned_source(4, limited(SURGE_ONE)), 2),
    "downtime": lambda: (planned_source(1, limited(DOWNTIME)), 0),
    "manual": lambda: (planned_source(1, PARALLEL), None),
    "whole": lambda: (planned_source(3, CLUSTER), None),
    "new-planner": lambda: (planned_source(4, planners=(AFTER,)), None),
    "graph-hpa": lambda: (planned_source(4, PARALLEL + FROM_CLUSTER, has_adapter=True, planners=()), None),
    "serving-hpa": lambda: (gpu_source("serving", more_policy=FROM_CLUSTER), None),
}
SEEDS = range(4 if LONG else 1)
LOAD_FALLS = {("planner", 3), ("graph-hpa", 1)}
"""Runs in which a scaler rightly shrinks a revision below the size that the service has recorded."""
OVERLOADED = ("surge-one", 2)


def run_under_changing_load(name, seed):
    source, spare_gpus = SOURCES[name]()
    faults = Faults.parse("scaler,orders,lag,skip")
    simulation = prepare_simulation(source, faults, seed, spare_gpus=spare_gpus)
    list(simulation.snapshots())
    return simulation


@pytest.mark.parametrize(("name", "seed"), sorted({*product(SOURCES, SEEDS), *LOAD_FALLS} - {OVERLOADED}))
def test_invariants_hold_while_the_load_changes(name, seed):
    violations = run_under_changing_load(name, seed).world.monitor.violations
    assert [(found.invariant.id, found.description) for found in violations] == []


def wait_through_a_peak():
    """Return a run in which the planners want more workers than the cluster has GPUs, which is five."""
    source, spare_gpus = SOURCES[OVERLOADED[0]]()
    faults = Faults.parse("scaler,orders,lag,skip")
    simulation = prepare_simulation(source, faults, OVERLOADED[1], spare_gpus=spare_gpus)
    simulation.conclude = lambda: None  # the run goes on
    list(simulation.snapshots())
    world = simulation.world
    assert (world.monitor.ledger.load > 5, world.snapshot.state.lacks_room, world.monitor.violations) == (
        True,
        True,
        [],
    )
    return simulation


@pytest.mark.parametrize("load", [3, 4])
def test_a_rollout_that_waited_through_a_peak_finishes_after_it(load):
    simulation = wait_through_a_peak()
    candidate = simulation.world.snapshot.state.candidate
    simulation.world.set_load(load)
    list(simulation._calm())
    assert_ends_on(simulation, candidate)


def test_rounding_the_total_down_takes_no_worker_that_stable_needs():
    simulation = wait_through_a_peak()
    world = simulation.world
    stable = world.snapshot.state.stable
    world.set_load(5)
    list(simulation._calm())
    assert (count_workers(world.snapshot, stable), world.snapshot.state.published.weight) == (4, 25)

    world.set_load(4)
    states = [snapshot.state for snapshot in simulation._calm() if snapshot.state.candidate]
    assert {total for state in states for total in observed_counts(state.accepted.controls).values()} == {4}
    assert_ends_on(simulation, states[0].candidate)
