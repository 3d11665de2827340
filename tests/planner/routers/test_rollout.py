"""A rollout with a router policy adds capacity, binds the candidate, awaits the routers, then moves
traffic.
"""

import json
from copy import replace
from datetime import UTC, datetime

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import at, sequence
from gitops_rollout.api.policy.strategy import ReleaseGroup
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.transitions import NEEDS_APPROVAL, REQUIRED_FACTS, Transition
from gitops_rollout.reconcile.cluster_status.mirror import build_rollout_status, stamp_status
from gitops_rollout.reconcile.report.conditions import detailed_conditions
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.managed_routers import (
    MANAGED_POLICY,
    POLICY_FILE,
    ManagedStage,
    attached,
    mid_rollout,
)
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.observed import attached as isolated
from tests.planner.support.router_invariants import assert_router_invariants
from tests.planner.support.stage import FILE
from tests.planner.support.traffic_simulation import parse_yaml

pytestmark = pytest.mark.slow

AGGREGATED = {"Frontend": 2, "Decode": 4}


def test_full_rollout_publishes_three_policy_versions() -> None:
    stage = mid_rollout("canary", "half", "all")
    assert stage.sizes == {NEW: SIZES}
    assert stage.steps_asked == ["attach", "canary", "half", "all"]
    assert [len(sequence(body["routerRevisionBindings"])) for body in stage.bodies()] == [0, 1, 0]
    assert (stage.bound, stage.version) == ((NEW, []), 3)
    assert_router_invariants(stage)


def test_first_policy_lists_only_stable() -> None:
    stage = ManagedStage(graph(OLD), MANAGED_POLICY)
    stage.run_pass()
    assert POLICY_FILE not in stage.line.files
    stage.settle()
    assert (stage.bound, stage.version) == ((OLD, []), 1)


def test_policy_body_has_the_management_api_format() -> None:
    stage = mid_rollout("canary")
    stable, candidate = stage.revision_of(OLD), stage.revision_of(NEW)
    binding = {"routerRevision": candidate, "prefillRevision": candidate, "decodeRevision": candidate}
    assert json.loads(stage.line.files[POLICY_FILE]) == {
        "policyVersion": "2",
        "releaseGroup": "serving",
        "default": {"workerRevision": stable},
        "routerRevisionBindings": [binding],
    }


def test_an_aggregated_graph_names_its_workers() -> None:
    stage = ManagedStage(graph(OLD, AGGREGATED), MANAGED_POLICY)
    stage.run(times=3).through("attach").run(times=1).source(graph(NEW, AGGREGATED)).settle()
    stage.through("canary").run(times=2)
    (binding,) = sequence(stage.body["routerRevisionBindings"])
    candidate = stage.revision_of(NEW)
    assert binding == {"routerRevision": candidate, "workerRevision": candidate}


def test_the_record_holds_version_and_digest() -> None:
    policy = at(parse_yaml(mid_rollout("canary").line.files[FILE]), "state", "routerPolicy")
    assert isinstance(policy, dict)
    assert (set(policy), policy["version"]) == ({"version", "digest"}, 2)


def test_isolation_mode_publishes_no_router_policy() -> None:
    stage = isolated()
    state = parse_yaml(stage.line.files[FILE])["state"]
    assert isinstance(state, dict)
    assert (state.get("routerPolicy"), "bindings" in state, POLICY_FILE in stage.line.files) == (
        None,
        False,
        False,
    )


def test_the_policy_names_the_release_group_of_the_route() -> None:
    groups = (ReleaseGroup(name="chat", components=("Frontend", "Prefill", "Decode")),)
    stage = attached(replace(MANAGED_POLICY, release_groups=groups))
    assert stage.body["releaseGroup"] == "chat"


def test_renaming_the_release_group_raises_the_version() -> None:
    stage = attached()
    groups = (ReleaseGroup(name="chat", components=("Frontend", "Prefill", "Decode")),)
    stage.policy = replace(MANAGED_POLICY, release_groups=groups)
    stage.run(times=2)
    assert (stage.body["releaseGroup"], stage.version) == ("chat", 2)
    assert_router_invariants(stage)


def test_a_binding_waits_for_workers_that_are_registered() -> None:
    stage = attached().source(graph(NEW)).settle()
    stage.unknown = frozenset({FactType.REGISTERED})
    stage.through("canary").run(times=3)
    assert stage.bound == (OLD, [])
    stage.unknown = frozenset()
    assert stage.run(times=2).bound == (OLD, [NEW])


def test_no_request_reaches_routers_that_have_not_acknowledged() -> None:
    stage = attached().source(graph(NEW)).settle()
    stage.deaf = {stage.revision_of(NEW)}
    stage.through("canary").run(times=3)
    assert stage.bound == (OLD, [])  # the candidate's routers have not even acknowledged stable's policy
    assert stage.traffic == ([], [(OLD, 100)])


def test_missing_acknowledgement_is_reported_and_never_skipped() -> None:
    stage = attached().source(graph(NEW)).settle().through("canary").run(times=1)
    stage.unknown = frozenset({FactType.ACKNOWLEDGED})
    stage.run(minutes=30, times=4)
    assert stage.last is not None
    assert "Acknowledged 2" in stage.last.plan.stuck
    assert (stage.bound, stage.traffic, stage.gate) == ((OLD, [NEW]), ([], [(OLD, 100)]), None)


def test_candidate_with_unreachable_routers_is_rolled_back_at_its_deadline() -> None:
    stage = attached().source(graph(NEW)).settle()
    stage.deaf = {stage.revision_of(NEW)}
    stage.through("canary").run(minutes=20, times=9)
    assert (stage.sizes, stage.bound) == ({OLD: SIZES}, (OLD, []))
    assert_router_invariants(stage)


def test_restarted_router_holds_the_rollout_until_it_acknowledges() -> None:
    stage = mid_rollout("canary").through("half")
    before = stage.traffic
    stage.deaf = {stage.revision_of(NEW)}
    next(router for router in stage.routers.values() if router.revision in stage.deaf).restart()
    assert stage.run(times=4).traffic == before
    stage.deaf = set()
    assert stage.run(times=4).traffic == ([], [(OLD, 50), (NEW, 50)])


def test_added_router_holds_the_rollout_until_it_acknowledges() -> None:
    stage = mid_rollout("canary", "half").through("all")
    stage.deaf = {stage.revision_of(NEW)}
    assert stage.run(times=3).traffic == ([], [(OLD, 50), (NEW, 50)])


def test_stable_shrinks_only_after_routers_acknowledge_its_removal() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.bound != (NEW, []):
        stage.run(times=1)
    stage.deaf = {stage.revision_of(OLD)}
    before = stage.run(times=3).sizes[OLD]
    assert (before["Frontend"], stage.traffic) == (1, ([], [(NEW, 100)]))
    stage.deaf = set()
    assert OLD not in stage.run().sizes
    assert_router_invariants(stage)


def test_stable_stays_in_the_policy_during_the_retire_delay() -> None:
    stage = mid_rollout("canary", "half", terms=replace(MANAGED_POLICY, retire_delay=1800)).through("all")
    stage.run(minutes=5, times=3)
    assert (stage.traffic, stage.bound) == (([], [(NEW, 100)]), (OLD, [NEW]))
    stage.run(minutes=10, times=8)
    assert stage.sizes == {NEW: SIZES}
    assert_router_invariants(stage)


def test_scaling_does_not_change_the_policy() -> None:
    stage = mid_rollout("canary", "half")
    version = stage.version
    bigger = {name: 2 * count for name, count in SIZES.items()}
    stage.source(graph(NEW, bigger)).run(times=6)
    assert (stage.version, stage.bound) == (version, (OLD, [NEW]))
    stage.through("all").run()
    assert stage.sizes == {NEW: bigger}
    assert_router_invariants(stage)


def test_an_idle_pass_writes_nothing() -> None:
    stage = mid_rollout("canary")
    head = stage.line.head
    assert stage.run(times=3).line.head == head


def test_edited_policy_file_is_restored() -> None:
    stage = mid_rollout("canary")
    raw = stage.line.files[POLICY_FILE]
    stage.line.commit({POLICY_FILE: raw.replace(b'"2"', b'"9"')})
    assert stage.run(times=1).line.files[POLICY_FILE] == raw


def test_forged_approval_cannot_change_the_policy() -> None:
    stage = attached().source(graph(NEW)).settle()
    stage.unknown = frozenset({FactType.REGISTERED})
    stage.through("canary").run(times=1)
    assert stage.last is not None
    due = stage.last.plan.gate
    assert due is not None
    value = parse_yaml(stage.line.files[FILE])
    forged = due.approval(str(value["fence"]))
    written = {name: getattr(forged, name) for name in forged.__slots__}
    fence = f"{int(str(value['fence']).partition('-')[0]) + 1}-0123456789"
    stage.line.commit({FILE: emit({**value, "approved": written, "fence": fence}, sort=False).encode()})
    stage.run(times=2)
    assert stage.bound == (OLD, [])
    assert "GATE_STALE" in stage.all_codes


def test_cluster_status_keeps_the_last_acknowledged_version() -> None:
    stage = attached().source(graph(NEW)).settle().through("canary").run(times=1)
    state = stage.run_pass().plan.state
    status = {"acknowledgedPolicyVersion": 1}
    for answer, expected in ((Answer.NO, 1), (Answer.YES, 2), (Answer.UNKNOWN, 2)):
        seen = Observation({}, findings={Fact(FactType.ACKNOWLEDGED, "2"): Finding(answer, "")})
        wanted = build_rollout_status(WorkloadReport(stage.key, state=state, seen=seen))
        status = stamp_status(wanted, {"status": status}, datetime.now(UTC))
        assert (status["policyVersion"], status["acknowledgedPolicyVersion"]) == (2, expected)


def test_a_condition_says_whether_routers_have_acknowledged() -> None:
    stage = attached().source(graph(NEW)).settle().through("canary").run(times=1)
    stage.unknown = frozenset({FactType.ACKNOWLEDGED})
    plan = stage.run_pass().plan
    report = WorkloadReport(stage.key, state=plan.state, gate=plan.gate, unproven=plan.unproven)
    conditions = {
        condition.type: (condition.status, condition.message) for condition in detailed_conditions(report)
    }
    awaited = "waiting for routers to accept version 2 of their policy: not observed yet"
    assert conditions["PolicyAcknowledged"] == ("False", awaited)
    assert status_of(report).reason == "WaitingForProof"


@pytest.mark.parametrize("transition", [Transition.BIND_STABLE, Transition.BIND, Transition.PROMOTE])
def test_policy_transitions_require_facts_but_no_approval(transition: Transition) -> None:
    assert transition not in NEEDS_APPROVAL
    assert REQUIRED_FACTS[transition]
