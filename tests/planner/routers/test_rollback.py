"""A rollback with a router policy moves traffic, unbinds the candidate, awaits the routers, then
scales down.
"""

from copy import deepcopy, replace
from functools import cache

import pytest

from gitops_rollout.api.json_values import Object, sequence
from gitops_rollout.api.json_values import at as value_at
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.managed_routers import MANAGED_POLICY, ManagedStage, attached, mid_rollout
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.router_invariants import assert_router_invariants
from tests.planner.support.stage import HOME

pytestmark = pytest.mark.slow

NEXT = "engine:3.0.0"
POINTS = 15


@cache
def points() -> list[ManagedStage]:
    """Return a copy of the stage after every commit and merge of a rollout, until just before completion."""
    stage = attached().source(graph(NEW)).settle()
    snapshots, head = [deepcopy(stage)], stage.line.head
    for _ in range(60):
        if stage.gate is not None and stage.gate.step != "attach":
            stage.merge(settle=False)
            snapshots.append(deepcopy(stage))
        stage.later(minutes=1).run_pass()
        if stage.state.stable == stage.revision_of(NEW):
            return snapshots
        if stage.line.head != head:
            snapshots, head = [*snapshots, deepcopy(stage)], stage.line.head
    raise AssertionError("the rollout comes to no end")


def stage_at(point: int) -> ManagedStage:
    return deepcopy(points()[point])


def test_number_of_rollout_points_is_up_to_date() -> None:
    assert len(points()) == POINTS


@pytest.mark.parametrize("point", range(POINTS))
def test_rollback_from_every_point_restores_stable(point: int) -> None:
    stage = stage_at(point).source(graph(OLD)).run(times=14)
    assert (stage.sizes, stage.traffic, stage.bound) == ({OLD: SIZES}, ([], [(OLD, 100)]), (OLD, []))
    assert_router_invariants(stage)


@pytest.mark.parametrize("point", range(POINTS))
def test_traffic_returns_to_stable_without_acknowledgements(point: int) -> None:
    stage = stage_at(point)
    stage.unknown = frozenset({FactType.ACKNOWLEDGED})
    stage.deaf = {stage.revision_of(NEW)}
    stage.source(graph(OLD)).run(times=12)
    assert stage.traffic == ([], [(OLD, 100)])


@pytest.mark.parametrize("point", [3, 6, 9])
def test_rollback_completes_without_acknowledgements(point: int) -> None:
    stage = stage_at(point)
    stage.unknown = frozenset({FactType.ACKNOWLEDGED, FactType.ACCEPTED, FactType.DRAINED})
    stage.source(graph(OLD)).run(minutes=5, times=12)
    assert (stage.sizes, stage.bound) == ({OLD: SIZES}, (OLD, []))
    assert "DRAIN_DEADLINE" in stage.all_codes
    assert_router_invariants(stage, late=True)


def test_candidate_is_unbound_once_the_reverted_route_is_accepted() -> None:
    stage = mid_rollout("canary", "half").source(graph(OLD))
    stage.unknown = frozenset({FactType.ACCEPTED})
    stage.run(times=3)
    assert (stage.traffic, stage.bound) == (([], [(OLD, 100)]), (OLD, [NEW]))
    stage.unknown = frozenset()
    assert stage.run(times=1).bound == (OLD, [])


def test_candidate_is_scaled_down_after_routers_acknowledge() -> None:
    stage = mid_rollout("canary", "half").source(graph(OLD))
    stage.unknown = frozenset({FactType.ACKNOWLEDGED})
    assert stage.run(times=4).bound == (OLD, [])
    assert stage.sizes[NEW] == {"Frontend": 1, "Decode": 2, "Prefill": 2}
    stage.unknown = frozenset()
    assert NEW not in stage.run().sizes
    assert_router_invariants(stage)


def test_stable_is_restored_in_the_policy_before_it_gets_traffic() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    stage.source(graph(OLD)).run(times=1)
    assert (stage.bound, stage.traffic) == ((NEW, []), ([], [(NEW, 100)]))
    stage.run(times=1)
    assert (stage.bound, stage.traffic) == ((OLD, [NEW]), ([], [(NEW, 100)]))
    assert stage.run(times=1).traffic == ([], [(OLD, 100)])
    assert_router_invariants(stage)


def test_stable_that_never_shrank_is_also_restored_in_the_policy_first() -> None:
    short = replace(MANAGED_POLICY, steps=(MANAGED_POLICY.steps[0], MANAGED_POLICY.steps[-1]))
    stage = mid_rollout("canary", terms=short).through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    assert stage.sizes[OLD] == SIZES
    stage.source(graph(OLD)).run(times=2)
    assert (stage.bound, stage.traffic) == ((OLD, [NEW]), ([], [(NEW, 100)]))
    assert stage.run().traffic == ([], [(OLD, 100)])
    assert_router_invariants(stage)


def test_stable_gets_its_traffic_back_at_the_deadline() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    stage.deaf = {stage.revision_of(OLD)}
    stage.source(graph(OLD)).run(times=10)
    assert (stage.bound, stage.traffic) == ((OLD, [NEW]), ([], [(NEW, 100)]))
    assert stage.run(times=3).traffic == ([], [(OLD, 100)])


def test_traffic_leaves_a_broken_candidate_as_soon_as_stable_is_in_the_policy() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    stage.no = frozenset({Fact(FactType.ROUTABLE, stage.revision_of(NEW))})
    stage.source(graph(OLD)).run(times=2)
    assert (stage.bound, stage.traffic) == ((OLD, [NEW]), ([], [(NEW, 100)]))
    stage.deaf = {stage.revision_of(OLD)}
    assert stage.run(times=1).traffic == ([], [(OLD, 100)])
    assert_router_invariants(stage)


def test_reverting_the_first_approval_unbinds_the_candidate() -> None:
    stage = mid_rollout("canary")
    stage.revert("canary")
    stage.run()
    assert (stage.traffic, stage.bound) == (([], [(OLD, 100)]), (OLD, []))
    assert_router_invariants(stage)


def test_reverting_the_last_approval_restores_stable_in_the_policy() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    stage.revert("all")
    stage.run(times=3)
    assert stage.bound == (OLD, [NEW])
    stage.run()
    assert stage.traffic[1] in ([(OLD, 100)], [(OLD, 50), (NEW, 50)])
    assert_router_invariants(stage)


def test_retried_revision_is_bound_with_a_new_version() -> None:
    stage = mid_rollout("canary", "half").source(graph(OLD)).run()
    version = stage.version
    stage.source(graph(NEW)).run(times=2).through("canary").run(times=2)
    assert (stage.bound, stage.version) == ((OLD, [NEW]), version + 1)


def test_scaling_sends_no_traffic_to_an_unbound_stable() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    stage.deaf = {stage.revision_of(OLD)}
    bigger = {name: 3 * count for name, count in SIZES.items()}
    paused: Object = {"components": [{"name": "Decode", "paused": True}]}
    stage.source(graph(NEW, bigger, paused)).run(times=3)
    assert stage.traffic == ([], [(NEW, 100)])
    assert_router_invariants(stage)


def test_abort_unbinds_the_candidate() -> None:
    stage = mid_rollout("canary").run_command(Command.ABORT).run()
    assert (stage.sizes, stage.bound) == ({OLD: SIZES}, (OLD, []))
    assert_router_invariants(stage)


def test_a_third_revision_waits_until_the_second_is_unbound() -> None:
    stage = mid_rollout("canary", "half").source(graph(NEXT)).run()
    assert (stage.sizes, stage.bound) == ({OLD: SIZES}, (OLD, []))
    stage.through("canary").run(times=2)
    assert stage.bound == (OLD, [NEXT])
    assert_router_invariants(stage)


def corrupt_revision(stage: ManagedStage, image: str) -> ManagedStage:
    """Corrupt a recorded revision in every commit of the branch."""
    path = f"{HOME}/capacity/revisions/chat-{stage.revision_of(image)}.yaml"
    for version in stage.line.versions:
        version.update({path: b"- 1\n"} if path in version else {})
    stage.forget()
    stage.known = None
    return stage


def test_rollback_unbinds_a_candidate_whose_revision_is_unreadable() -> None:
    stage = corrupt_revision(mid_rollout("canary", "half"), NEW)
    stage.source(graph(OLD)).run(minutes=5, times=8)
    assert (stage.state.published.has_traffic, stage.bound) == (False, (OLD, []))
    assert_router_invariants(stage)


def test_stable_is_restored_in_the_policy_despite_an_unreadable_revision() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    corrupt_revision(stage, NEW).source(graph(OLD)).run(times=2)
    default, (binding,) = stage.body["default"], sequence(stage.body["routerRevisionBindings"])
    assert default == {"workerRevision": stage.revision_of(OLD)}
    assert value_at(binding, "routerRevision") == stage.state.candidate
    stage.run(minutes=5, times=8)
    assert (stage.state.published.has_traffic, stage.bound) == (False, (OLD, []))
