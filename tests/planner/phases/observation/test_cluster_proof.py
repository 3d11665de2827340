"""Under Cluster proof, transitions wait for observed facts.

Some then open a gate, and the rest are automatic.
"""

from copy import replace

import pytest

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Deletion, GateMode, Proof
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.facts import UNCONTESTED, Fact, FactType
from gitops_rollout.planner.state.inputs import Presence
from gitops_rollout.planner.transitions import NEEDS_APPROVAL, REQUIRED_FACTS, Transition
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from tests.planner.support.graphs import SIZES, STEPS, graph, policy
from tests.planner.support.observed import CLUSTER, NEW, OLD, ObservedStage, attached, mid_rollout
from tests.planner.support.routed import step


@pytest.mark.slow
def test_only_attach_and_steps_need_approval() -> None:
    stage = mid_rollout("canary", "half", "all")
    assert stage.steps_asked == ["attach", "canary", "half", "all"]
    assert (stage.sizes, stage.gate) == ({NEW: SIZES}, None)


def test_uncontested_first_route_is_attached_automatically() -> None:
    stage = ObservedStage(graph(OLD), CLUSTER)
    stage.yes = frozenset({UNCONTESTED})
    stage.settle().run()
    assert (stage.is_routed, stage.steps_asked) == (True, [])


def test_an_automatic_step_is_taken_when_it_is_proven() -> None:
    steps = (replace(step("100%", weight=100, name="all"), gate=GateMode.AUTOMATIC),)
    stage = mid_rollout(terms=policy(*steps, proof=Proof.CLUSTER)).run()
    assert stage.sizes == {NEW: SIZES}


def test_automatic_step_opens_a_gate_when_gates_are_pull_requests() -> None:
    steps = (replace(step("100%", weight=100, name="all"), gate=GateMode.AUTOMATIC),)
    stage = attached(policy(*steps, proof=Proof.CLUSTER))
    stage.reviewed = True
    stage.source(graph(NEW)).run()
    assert (stage.gate is not None and stage.gate.step, list(stage.sizes)) == ("all", [OLD])
    assert stage.through("all").run().sizes == {NEW: SIZES}


def test_collapsed_steps_need_approval_if_any_of_them_does() -> None:
    steps = (
        step(1, weight=100, name="one"),
        replace(step("100%", weight=100, name="all"), gate=GateMode.AUTOMATIC),
    )
    single = dict.fromkeys(SIZES, 1)
    stage = attached(policy(*steps, proof=Proof.CLUSTER), single).source(graph(NEW, single)).run()
    assert (stage.gate is not None and stage.gate.step, list(stage.sizes)) == ("all", [OLD])


@pytest.mark.slow
@pytest.mark.parametrize("about", [FactType.LIVE, FactType.ROUTABLE, FactType.ACCEPTED])
def test_unknown_fact_blocks_progress(about: FactType) -> None:
    stage = mid_rollout("canary")
    stage.unknown = frozenset({about})
    before = stage.run().sizes
    assert (stage.gate, before) == (None, stage.run().sizes)


def test_gate_opens_once_its_facts_are_observed() -> None:
    stage = attached()
    stage.unknown = frozenset({FactType.ROUTABLE})
    assert stage.source(graph(NEW)).settle().gate is None
    stage.unknown = frozenset()
    assert stage.settle().gate is not None


def test_traffic_moves_automatically_once_replicas_serve() -> None:
    stage = mid_rollout("canary")
    assert stage.traffic == ([(NEW, 1)], [(OLD, 100)])


def test_traffic_only_step_needs_approval() -> None:
    steps = (step("26%", header=True, name="half"), step("50%", weight=50, name="shift"))
    stage = mid_rollout(
        "half", terms=policy(*steps, step("100%", weight=100, name="all"), proof=Proof.CLUSTER)
    )
    assert (stage.gate is not None and stage.gate.step, stage.traffic) == (
        "shift-traffic",
        ([(NEW, 1)], [(OLD, 100)]),
    )
    assert stage.through("shift-traffic").run().traffic == ([], [(OLD, 50), (NEW, 50)])


def test_automatic_traffic_only_step_needs_no_approval() -> None:
    shift = replace(step("50%", weight=50, name="shift"), gate=GateMode.AUTOMATIC)
    steps = (step("26%", header=True, name="half"), shift, step("100%", weight=100, name="all"))
    assert mid_rollout("half", terms=policy(*steps, proof=Proof.CLUSTER)).traffic == (
        [],
        [(OLD, 50), (NEW, 50)],
    )


def test_no_gate_opens_on_facts_about_an_earlier_commit() -> None:
    stage = mid_rollout("canary")
    stage.unknown = frozenset(FactType)
    stage.run(times=1)
    stage.unknown = frozenset()
    stage.source(graph(NEW, {**SIZES, "Decode": 6})).run_pass()
    assert stage.gate is None
    assert stage.settle().gate is not None


@pytest.mark.slow
def test_traffic_needs_approval_when_a_step_moves_no_replicas() -> None:
    shares = (step(f"{share}%", weight=share, name=f"to-{share}") for share in (25, 50, 100))
    stage = attached(policy(*shares, proof=Proof.CLUSTER), dict.fromkeys(SIZES, 1))
    stage.source(graph(NEW, dict.fromkeys(SIZES, 1))).settle()
    stage.through("to-25").run()
    assert (stage.gate is not None, stage.traffic) == (True, ([], [(OLD, 75), (NEW, 25)]))
    stage.through("to-50-traffic").run().through("to-100-traffic").run()
    assert stage.sizes == {NEW: dict.fromkeys(SIZES, 1)}


def test_no_commit_changes_both_route_and_capacity() -> None:
    stage = mid_rollout("canary", "half", "all")
    for before, after in zip(stage.line.versions, stage.line.versions[1:], strict=False):
        changed = {path for path in {*before, *after} if before.get(path) != after.get(path)}
        route = any(path.endswith("httproute.yaml") for path in changed)
        assert not (route and any("/capacity/dgd" in path for path in changed))


def test_weight_falls_with_the_serving_replicas() -> None:
    stage = mid_rollout("canary", "half")
    revision = stage.revision_of(NEW)
    stage.counted = {revision: {"Frontend": 1, "Decode": 1, "Prefill": 2}}
    stage.no = frozenset({Fact(FactType.ROUTABLE, revision)})
    assert stage.run(times=2).traffic == ([], [(OLD, 75), (NEW, 25)])


def test_traffic_does_not_fall_back_to_a_retired_stable() -> None:
    stage = mid_rollout("canary", "half").through("all")
    while stage.sizes[OLD]["Frontend"]:
        stage.run(times=1)
    revision = stage.revision_of(NEW)
    stage.counted = {revision: {"Frontend": 1, "Decode": 2, "Prefill": 4}}
    stage.no = frozenset({Fact(FactType.ROUTABLE, revision)})
    assert stage.run(times=2).traffic == ([], [(NEW, 100)])


def test_candidate_that_never_serves_is_rolled_back_at_its_deadline() -> None:
    stage = mid_rollout("canary")
    stage.no = frozenset({Fact(FactType.ROUTABLE, stage.revision_of(NEW))})
    stage.run(minutes=10, times=20)
    assert (stage.sizes, stage.traffic) == ({OLD: SIZES}, ([], [(OLD, 100)]))
    assert stage.state.rejected is not None
    assert stage.state.rejected.why == "failed"


def test_fact_that_stays_unknown_is_reported_and_never_skipped() -> None:
    stage = mid_rollout("canary")
    stage.unknown = frozenset({FactType.ACCEPTED})
    stage.run(minutes=30, times=4)
    assert stage.last is not None
    assert "Accepted" in stage.last.plan.stuck
    assert stage.traffic == ([(NEW, 1)], [(OLD, 100)])


@pytest.mark.parametrize(
    "unknown", [frozenset(), *(frozenset({about}) for about in FactType), frozenset(FactType)]
)
def test_rollback_moves_traffic_by_the_deadline_despite_unknown_facts(unknown: frozenset[FactType]) -> None:
    stage = mid_rollout("canary", "half")
    stage.unknown = unknown
    stage.source(graph(OLD)).run(minutes=1, times=13)
    assert stage.traffic == ([], [(OLD, 100)])


def test_rollback_keeps_traffic_on_the_candidate_while_stable_has_no_pods() -> None:
    stage = mid_rollout("canary", "half").source(graph(OLD))
    stage.run_pass()
    stable = stage.revision_of(OLD)
    stage.yes = frozenset({Fact(FactType.GONE, stable)})
    stage.no = frozenset({Fact(FactType.ROUTABLE, stable)})
    assert stage.run(minutes=10, times=3).traffic == ([], [(OLD, 50), (NEW, 50)])


def test_a_rollback_ends_by_itself_when_everything_is_seen() -> None:
    stage = mid_rollout("canary", "half").source(graph(OLD)).run()
    assert (stage.sizes, stage.state.candidate) == ({OLD: SIZES}, None)


def leaving(deletion: Deletion) -> ObservedStage:
    """Return a graph whose spec was removed from the source."""
    stage = attached(policy(proof=Proof.CLUSTER, deletion=deletion))
    return stage.source(None).settle()


def test_automatic_deletion_proceeds_once_the_spec_is_absent_in_two_commits() -> None:
    stage = leaving(Deletion.AUTOMATIC)
    stage.commit = "c0ffee2"
    stage.run(minutes=4, times=2)
    assert stage.state.withdraw is not None
    assert (stage.state.withdraw.stage, stage.gate is not None) == ("delete", True)
    stage.run(minutes=4, times=2)
    assert stage.last is not None
    assert stage.last.plan.deletes_folder


def test_one_source_commit_never_triggers_automatic_deletion() -> None:
    stage = leaving(Deletion.AUTOMATIC).run(minutes=60)
    assert stage.gate is not None
    assert stage.gate.step == "delete"


def test_workload_being_deleted_is_never_skipped_as_unchanged() -> None:
    stage = leaving(Deletion.AUTOMATIC)
    report = WorkloadReport(stage.key, stage.state, gate=stage.gate, gate_branch="asked")
    assert not report.is_skippable
    assert replace(report, state=replace(stage.state, withdraw=None)).is_skippable


@pytest.mark.parametrize("unknown", [frozenset({FactType.LIVE}), frozenset(FactType)])
def test_removal_waits_until_the_protection_is_observed_to_be_off(unknown: frozenset[FactType]) -> None:
    stage = leaving(Deletion.AUTOMATIC)
    stage.commit, stage.unknown = "c0ffee2", unknown
    stage.run(minutes=10, times=4)
    assert stage.state.withdraw is not None
    assert stage.state.withdraw.stage == "unprotected"


@pytest.mark.parametrize("deletion", Deletion)
def test_held_deletion_never_proceeds(deletion: Deletion) -> None:
    stage = leaving(deletion)
    stage.commit, stage.presence = "c0ffee2", Presence.HELD
    before = stage.graphs
    assert stage.run(minutes=30).graphs == before


def test_non_automatic_deletion_needs_approval() -> None:
    stage = leaving(Deletion.GATE)
    stage.commit = "c0ffee2"
    assert stage.run(minutes=30).gate is not None
    assert stage.through("delete").run().gate.step == "unprotected"
    assert stage.merge(settle=False).run_pass().plan.deletes_folder


def test_conflicting_route_blocks_automatic_transitions_too() -> None:
    stage = mid_rollout()
    stage.obstructed = True
    stage.run()
    assert stage.gate is None
    stage.obstructed = False
    stage.run().through("canary")
    stage.obstructed = True
    assert stage.run().traffic == ([], [(OLD, 100)])


def test_every_transition_lists_its_required_facts() -> None:
    assert set(REQUIRED_FACTS) == set(Transition)
    free = {transition for transition, facts in REQUIRED_FACTS.items() if not facts}
    assert free == {Transition.DETACH, Transition.DELETE, Transition.RESTORE}
    assert (
        free - {Transition.RESTORE} <= NEEDS_APPROVAL
    )  # restoring stable in the router policy waits for nothing


def test_clock_set_back_does_not_block_the_rollout() -> None:
    stage = mid_rollout().merge().later(days=-1)
    assert stage.run(times=3).traffic == ([(NEW, 1)], [(OLD, 100)])


def test_scaling_stable_down_does_not_repeat_the_soak() -> None:
    half = replace(step("50%", weight=50, name="half"), soak=1800)
    stage = mid_rollout("half", terms=policy(half, step("100%", weight=100, name="all"), proof=Proof.CLUSTER))
    assert stage.sizes[OLD] == SIZES
    stage.run(minutes=5, times=4).run(minutes=0.5, times=2)
    assert stage.sizes[OLD] == {name: count // 2 for name, count in SIZES.items()}
    assert stage.gate is not None


@pytest.mark.slow
def test_capacity_limited_step_finishes_without_another_gate() -> None:
    terms = policy(proof=Proof.CLUSTER, capacity=Capacity(max_surge=Amount(25, percent=True)))
    stage = mid_rollout("canary", "half-traffic", "all", terms=terms)
    assert (stage.gate, stage.sizes) == (None, {NEW: SIZES})


def test_policy_edit_cannot_raise_the_weight_of_an_approved_step() -> None:
    stage = mid_rollout("canary", "half")
    more = replace(STEPS[1], traffic=STEPS[2].traffic)
    stage.policy = policy(STEPS[0], more, STEPS[2], proof=Proof.CLUSTER)
    assert stage.run().traffic == ([], [(OLD, 50), (NEW, 50)])
    assert "POLICY_FROZEN" in stage.all_codes
