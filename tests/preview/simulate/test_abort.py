"""An abort is safe at every moment of a rollout, also while capacity or traffic does not sync."""

from copy import replace
from datetime import timedelta
from functools import cache

import pytest

from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.cli.printing.details import _revision_cells
from gitops_rollout.cluster.observe import facts as cluster_facts
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.abort import stable_capacity
from gitops_rollout.planner.plan import plan
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.inputs import Command, CommandKind, PlanInput
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.repository import MAIN
from gitops_rollout.preview.simulate.source import AFTER, THIRD
from gitops_rollout.reconcile.planning import add_observations
from gitops_rollout.reconcile.report.revision_rows import build_revision_rows
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense, status_of
from tests.drawn import LONG
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.abort_sweep import (
    abort_at,
    abort_everywhere,
    moments_of_rollout,
    start_abort,
)
from tests.preview.simulate.support.state_explorer import fork
from tests.preview.simulate.support.sweep import SHAPES, run_with_faults, sweep_source

pytestmark = pytest.mark.slow

ROUTED = [shape for shape in SHAPES if shape.endswith(("-routed", "-managed"))]
MANUAL = [shape for shape in SHAPES if not shape.startswith(("in-place", "new-graph-managed"))]
SWEEPS = [
    *((shape, "Cluster", None) for shape in SHAPES),
    *((shape, "Cluster", "capacity") for shape in (*ROUTED, "parallel")),
    *((shape, "Cluster", "traffic") for shape in ROUTED),
    *((shape, "Manual", None) for shape in MANUAL),
    ("parallel-routed", "Manual", "traffic"),
    ("parallel-routed", "Manual", "capacity"),
]
LAST_PARTITION = "partition Decode 0, Frontend 0, Prefill 0"
WORKERS_FOUND = "chosen-workers-are-found"


@pytest.mark.parametrize(("shape", "proof", "stalled_folder"), SWEEPS)
def test_abort_at_every_moment_breaks_no_invariant(shape, proof, stalled_folder):
    # The short suite takes every eighth moment, starting at another one in each sweep.
    first = SWEEPS.index((shape, proof, stalled_folder)) % 8
    sample = slice(None) if LONG else slice(first, None, 8)
    # Only the cluster shows a stalled sync, or a group that is still starting behind a route.
    needs_cluster = stalled_folder is not None or shape in ("groups-routed", "roles-routed")
    source, has_cluster = sweep_source(shape, "bare", proof), proof == "Manual" and needs_cluster
    found = abort_everywhere(source, stalled_folder, sample, has_cluster=has_cluster)
    assert found == []


@cache
def abort_before_the_last_partition_syncs():
    moments = moments_of_rollout(sweep_source("in-place-routed", "bare", "Cluster"))
    (moment,) = (moment for moment in moments if moment.snapshot.description.endswith(LAST_PARTITION))
    return abort_at(moment, "capacity")


def test_abort_before_the_last_partition_syncs_ends_and_loses_no_request():
    assert abort_before_the_last_partition_syncs().keys() <= {WORKERS_FOUND}


def test_abort_before_the_last_partition_syncs_keeps_the_workers_of_stable():
    assert WORKERS_FOUND not in abort_before_the_last_partition_syncs()


@cache
def at_half(shape, stable_pods=2, proof="Cluster"):
    """Return the first moment at which the candidate has half of the traffic and stable this many pods."""
    return next(
        moment
        for moment in moments_of_rollout(sweep_source(shape, "bare", proof))
        if (snapshot := moment.snapshot).traffic_split.plain.get(snapshot.state.candidate) == 0.5
        and snapshot.routed_count(snapshot.state.stable).existing == stable_pods
    )


def poll_after(simulation, minutes):
    """Advance the clock, and let the service run until it has nothing to push."""
    world = simulation.world
    world.now += timedelta(minutes=minutes)
    while description := simulation.actors.run_service(world.services[0]):
        world.step("service", description)
    return world.services[0].report


@pytest.mark.parametrize(
    ("safeguard", "moment", "stalled_folder", "invariant"),
    [
        ((cluster_facts, "combine_live_traffic"), ("parallel-routed", 2), "traffic", "requests-find-pods"),
        (
            (cluster_facts, "is_unapplied"),
            ("parallel-routed", 2),
            "capacity",
            "components-cover-traffic-share",
        ),
        (
            (stable_capacity, "_may_be_replacing"),
            ("groups-routed", 1),
            None,
            "update-respects-max-unavailable",
        ),
    ],
    ids=["the live route is ignored", "a proof precedes the sync", "a starting group is not waited for"],
)
def test_invariants_catch_an_abort_without_its_safeguard(
    monkeypatch, safeguard, moment, stalled_folder, invariant
):
    def broken_invariants():
        simulation = start_abort(at_half(*moment), stalled_folder)
        list(simulation._calm())
        return {violation.invariant.id for violation in simulation.world.monitor.violations}

    assert broken_invariants() == set()
    monkeypatch.setattr(*safeguard, lambda *_: None)
    assert invariant in broken_invariants()


def test_stalled_route_keeps_the_candidates_pods_and_is_reported():
    simulation = start_abort(at_half("parallel-routed", stable_pods=4), "traffic")
    report = poll_after(simulation, 11)
    assert report.state.graph(report.state.candidate).replicas == {"*": 2}
    (warning,) = [note.message for note in report.notes if note.code == "ROLLBACK_STUCK"]
    assert "still sends the candidate 50 % of the traffic" in warning
    assert status_of(report).waiting.who == "the cluster's operator"
    assert (
        "keep its pods until its route is synced"
        in simulation.world.branch.commits[simulation.world.branch.head].subject
    )
    cause = StatusFormatter(Tense.DID).view(report).cause
    assert cause == "stuck waiting for the route to sync: the candidate still gets 50%"
    cells = [_revision_cells(row)["TRAFFIC"] for row in build_revision_rows(report, report.state)]
    assert cells == ["50% live, 100% published", "50% live, 0% published"]


def test_unreadable_cluster_does_not_lift_the_hold_of_a_stalled_route():
    simulation = start_abort(at_half("parallel-routed", stable_pods=4), "traffic")
    poll_after(simulation, 11)
    simulation.actors.observer.always_hidden = frozenset(FactType)
    state = poll_after(simulation, 11).state
    assert state.graph(state.candidate).replicas == {"*": 2}


def test_deadline_ends_the_drain_if_the_route_was_never_seen():
    simulation = start_abort(at_half("parallel-routed", stable_pods=4), "traffic")
    simulation.actors.observer.always_hidden = frozenset(FactType)
    state = poll_after(simulation, 11).state
    assert state.graph(state.candidate).replicas == {"*": 0}


@pytest.mark.parametrize("late_minutes", [8, 20])
def test_drain_counts_from_the_sync_of_the_route(late_minutes):
    simulation = start_abort(at_half("parallel-routed", stable_pods=4))
    synced_at = simulation.world.now + timedelta(minutes=late_minutes)
    simulation.world.sync_agents[1].stall(synced_at)
    stopped_at = next(moment.now for moment in simulation._calm() if moment.deaths)
    assert timedelta(minutes=10) <= stopped_at - synced_at < timedelta(minutes=15)


def test_manual_proof_consults_a_configured_cluster_at_the_deadline():
    world = start_abort(at_half("parallel-routed", stable_pods=4, proof="Manual"), "traffic").world
    location, now = world.location, world.now + timedelta(minutes=11)
    published = location.published_state(world.branch.head)
    inputs = PlanInput(location.key, location.kind, world.source_state.desired, now, "c0ffee", "test")

    def candidate_replicas(observer):
        state = plan(
            add_observations(inputs, published, location, observer, MetricsObserver())[0], published
        ).state
        return state.graph(state.candidate).replicas

    assert candidate_replicas(ClusterObserver(lambda: ApiView(world))) == {"*": 2}
    assert candidate_replicas(None) == {"*": 0}


def test_deadline_returns_traffic_to_a_small_stable_but_not_to_one_without_ready_pods():
    moment = at_half("parallel-routed")
    assert poll_after(start_abort(moment, "capacity"), 11).state.published.weight is None

    simulation = start_abort(moment, "capacity")
    world = simulation.world
    for pod in world.snapshot.pods:
        if world.snapshot.revision_of(pod) == world.snapshot.state.stable:
            world.pods_down |= {pod.uid}
            world.controller.set_ready(pod.uid, ready=False)
    world.step("pods", "turn unready")
    report = poll_after(simulation, 11)
    assert report.state.published.weight == 50
    assert {"STABLE_EMPTY", "ROLLBACK_STUCK"} <= {note.code for note in report.notes}


def test_abort_does_not_wait_for_a_group_that_has_failed():
    world = fork(at_half("groups-routed", stable_pods=1))
    simulation = Simulation(world)
    starting = next(pod for moment in simulation._calm() for pod in moment.pods if not pod.ready)
    world.pods_down = frozenset({starting.uid})
    world.controller.set_ready(starting.uid, ready=False)
    world.step("pods", "turns unready")
    status = world.pod_statuses[starting.uid]
    world.pod_statuses = {**world.pod_statuses, starting.uid: replace(status, restarts=1)}
    simulation = start_abort(world)
    began = simulation.world.now
    moved = next(moment for moment in simulation._calm() if not moment.state.published.has_traffic)
    assert moved.now - began < timedelta(minutes=5)
    assert moved.routed_count(moved.state.stable).ready >= 2


@pytest.mark.parametrize("proof", ["Manual", "Cluster"])
@pytest.mark.parametrize(
    "shape", ["parallel-routed", "groups-routed", "parallel-no-room", "new-graph-routed"]
)
def test_immediate_rollback_moves_all_traffic_without_a_merge(monkeypatch, shape, proof):
    simulation, good = run_with_faults(sweep_source(shape, "bare", proof))
    world = simulation.world
    # Without room the serving pods must stop first, which no blind deadline may decide.
    if (shape, proof) != ("parallel-no-room", "Manual"):
        monkeypatch.setattr(simulation.actors, "merge", lambda: "")
    assert simulation.actors._ordered(Command(CommandKind.ROLLBACK, immediate=True))
    world.monitor.ledger = replace(
        world.monitor.ledger, approved_revisions=world.monitor.ledger.approved_revisions | {good}
    )
    world.step("command", "rollback")
    list(simulation._calm())
    snapshot = world.snapshot
    serving = snapshot.traffic_split.revisions or {snapshot.revision_of(pod) for pod in snapshot.pods}
    assert serving == {good}
    assert snapshot.count(good).ready >= 3
    assert [v for v in world.monitor.violations if v.invariant.step_check is not None] == []


def test_rollback_through_its_gate_moves_no_traffic_at_a_deadline(monkeypatch):
    simulation, good = run_with_faults(sweep_source("parallel-routed", "bare", "Manual"))
    simulation.actors._ordered(Command(CommandKind.ROLLBACK))
    next(moment for moment in simulation._calm() if moment.state.candidate == good)
    assert not poll_after(simulation, 60).state.published.has_traffic


def test_pool_that_a_force_push_brings_back_is_unprotected_before_it_is_removed():
    source = sweep_source("parallel-routed", "bare")
    simulation = prepare_simulation(source, Faults())
    world = simulation.world
    list(simulation._calm())
    first_head, (first_pool,) = world.branch.head, world.snapshot.head.pools
    for name in (AFTER, THIRD):
        world.source_state = source.state(name)
        list(simulation._calm())
    assert first_pool not in world.snapshot.live
    world.branch.ref_targets[MAIN], world.cluster.ignores_older_seq = first_head, False
    world.step("people", "rewinds the output branch")
    world.sync_agents[1].sync(Faults(), world.rng)
    world.step("traffic", "is applied")
    assert first_pool in world.snapshot.live
    world.source_state = source.state(AFTER)
    list(simulation._calm())
    assert (world.monitor.violations, simulation._unfinished()) == ([], "")
    assert first_pool not in world.snapshot.live


def test_abort_keeps_pods_that_only_the_live_route_still_uses():
    world = fork(at_half("parallel-routed", stable_pods=4))
    location = world.location
    published = location.published_state(world.branch.head)
    seen = ClusterObserver(lambda: ApiView(world)).observation(location, published, world.now)
    state = replace(published.file.state, published=replace(published.file.state.published, weight=None))
    file = replace(published.file, state=state)
    desired = world.source_state.desired
    inputs = PlanInput(location.key, location.kind, desired, world.now, "c0ffee", "test", Command.ABORT, seen)
    after = plan(inputs, replace(published, file=file, last_written=file)).state
    assert after.graph(after.candidate).replicas == {"*": 2}
