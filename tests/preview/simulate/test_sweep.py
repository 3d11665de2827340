"""Good revisions finish and bad ones roll back, for every kind and strategy under Cluster proof."""

from dataclasses import replace
from datetime import timedelta
from itertools import cycle

import pytest

from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.drawn import LONG
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.sweep import (
    POLICY_VARIANTS,
    SHAPES,
    outcome,
    run_with_faults,
    sweep_source,
)

pytestmark = pytest.mark.slow


def healthy_cases():
    """The short suite gives each shape the policy with every feature, and one of the others in turn."""
    others = [terms for terms in POLICY_VARIANTS if terms != "unattended"]
    for shape, other in zip(SHAPES, cycle(others)):
        yield shape, "unattended"
        for terms in others if LONG else [other]:
            yield shape, terms


@pytest.mark.parametrize(("shape", "terms"), list(healthy_cases()))
def test_healthy_candidate_is_promoted(shape, terms):
    assert outcome(sweep_source(shape, terms)) == "promoted"


@pytest.mark.parametrize(
    ("fault", "terms", "expected"),
    [
        ("crash_loop", "soak", "rolled back"),
        ("bad_answers", "unattended", "rolled back"),
        ("readiness_blip", "unattended", "promoted"),
        ("broken_stable", "bare", "promoted"),
    ],
)
@pytest.mark.parametrize("shape", SHAPES)
def test_candidates_own_health_decides_the_outcome(shape, fault, terms, expected):
    assert outcome(sweep_source(shape, terms), **{fault: 1}) == expected


@pytest.mark.parametrize("proof", ["Manual", "Cluster"])
@pytest.mark.parametrize(("bad_answers", "expected"), [(0, "promoted"), (1, "rolled back")])
def test_users_report_external_checks(proof, bad_answers, expected):
    assert outcome(sweep_source("groups", "external", proof), bad_answers=bad_answers) == expected


@pytest.mark.parametrize("shape", SHAPES if LONG else ["groups-routed"])
@pytest.mark.parametrize(("bad_answers", "expected"), [(0, "promoted"), (1, "rolled back")])
def test_checks_decide_a_rollout_that_is_approved_once(shape, bad_answers, expected):
    assert outcome(sweep_source(shape, "once"), bad_answers=bad_answers) == expected


@pytest.mark.parametrize("shape", ["parallel-routed", *(["parallel", "new-graph-routed"] if LONG else [])])
def test_cleanup_at_the_deadline_keeps_the_invariants(shape):
    assert outcome(sweep_source(shape, "cleanup", "Manual")) == "promoted"


@pytest.mark.parametrize(
    ("shape", "faults", "seed"),
    [("parallel-routed", "some,reverts,obstacles", 2), ("parallel", "some", 1)],
    ids=["unreadable source", "skipped sync without a route"],
)
def test_cleanup_under_faults(shape, faults, seed):
    simulation = prepare_simulation(sweep_source(shape, "cleanup", "Manual"), Faults.parse(faults), seed)
    list(simulation.snapshots())
    assert (simulation.world.monitor.violations, simulation.unfinished_reason) == ([], "")


def test_rollback_to_a_broken_stable_names_the_operator():
    simulation, _ = run_with_faults(sweep_source("groups", "soak"), crash_loop=1, broken_stable=1)
    assert simulation.world.monitor.violations == []
    assert status_of(simulation.world.services[0].report).waiting.who == "the cluster's operator"


def test_rollout_completes_once_users_delete_leftover_lws_workers():
    assert outcome(replace(sweep_source("whole", "bare"), controller_version="lws")) == "promoted"


def test_rollback_without_a_route_keeps_serving_pods_until_stable_is_back():
    simulation = prepare_simulation(sweep_source("parallel", "soak"), Faults())
    world = simulation.world
    list(simulation._calm())
    world.source_state = world.source.state(AFTER)
    moment = next(moment for moment in simulation._calm() if moment.count(moment.state.candidate).ready == 4)
    failing = next(pod for pod in moment.pods if moment.revision_of(pod) == moment.state.candidate)
    world.controller.set_ready(failing.uid, ready=False)
    world.controller._each["chat"].startup_ticks = 20  # stable takes a while to load its model
    world.source_state = world.source.state(BEFORE)
    assert min(sum(pod.ready for pod in moment.pods) for moment in simulation._calm()) >= 4
    assert world.snapshot.state.candidate is None


@pytest.mark.parametrize("shape", ["new-graph-routed", "roles-routed", "parallel-routed", "groups-routed"])
def test_rollback_drains_a_candidate_whose_weight_has_just_fallen_to_zero(shape):
    simulation = prepare_simulation(sweep_source(shape, "bare"), Faults())
    world = simulation.world
    list(simulation._calm())
    world.source_state = world.source.state(AFTER)
    moment = next(
        moment
        for moment in simulation._calm()
        if moment.traffic_split.plain.get(moment.state.candidate) == 0.5
    )
    world.pods_down = frozenset(
        pod.uid for pod in moment.pods if moment.revision_of(pod) == moment.state.candidate
    )
    for uid in world.pods_down:
        world.controller.set_ready(uid, ready=False)
    world.step("pods", "turn unready")
    while world.snapshot.state.published.has_traffic:
        did = simulation.actors.run_service(world.services[0])
        assert did
        world.step("service", did)
    world.source_state, began = world.source.state(BEFORE), world.now
    removed = [moment.now for moment in simulation._calm() if moment.deaths]
    assert removed[0] - began >= timedelta(minutes=10)
    assert (world.monitor.violations, world.snapshot.state.candidate) == ([], None)
