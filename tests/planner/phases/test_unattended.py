"""A rollout moves without a merge only on accepted inputs, a valid approval and confirmed pods."""

from copy import replace

import pytest

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Cleanup, GateMode, Proof
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.api.problems import Problem
from gitops_rollout.output.published_state import catch_up_with_cluster
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.state.gate import is_automatic
from gitops_rollout.planner.state.inputs import Command, CommandKind, Presence
from tests.planner.support import graphs, observed
from tests.planner.support.graphs import SIZES, graph, policy
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.routed import step

pytestmark = pytest.mark.slow

THIRD = "engine:3.0.0"
STEPS = step("50%", weight=50, name="half"), step("100%", name="all")
DEADLINE = policy(*STEPS, cleanup=Cleanup.DEADLINE)
BROKEN = (Problem(file="broken.yaml", code="YAML_SYNTAX", message="it does not parse"),)
DOUBTS = {
    HoldKind.POLICY_UNREADABLE: {"policy": None, "problems": BROKEN},
    HoldKind.SPEC_REFUSED: {"presence": Presence.REFUSED, "spec": None, "policy": None, "problems": BROKEN},
    HoldKind.SOURCE_UNREADABLE: {"presence": Presence.UNSEEN, "spec": None, "policy": None},
}
NOW = Command(CommandKind.ROLLBACK, immediate=True)


def running(stage):
    """Return the sizes without the empty object that `cleanup: Deadline` keeps until the next merge."""
    return {
        image: sizes for image, sizes in stage.sizes.items() if any(sizes.values()) or not stage.state.orphans
    }


def started(mode):
    """Return a rollout that needs no more merges."""
    if mode == "Deadline":
        stage = graphs.mid_rollout("half", "half-traffic", terms=DEADLINE)
        stage.is_seen_synced = True
        return wait(stage).through("all", "all-traffic")
    terms = policy(*(replace(part, gate=GateMode(mode)) for part in STEPS), proof=Proof.CLUSTER)
    stage = observed.mid_rollout(terms=terms)
    if mode == "Merge":
        return stage.run_command(Command(CommandKind.PROMOTE, step="complete"))
    return stage.through("half") if mode == "Once" else stage.run(times=1)


def tick(stage):
    return stage.wrote(stage.later(minutes=11).run_pass())


def wait(stage):
    assert not all(tick(stage) for _ in range(30))
    return stage


def override(stage, **fields):
    def plan_input(command=None):
        inputs = type(stage).plan_input(stage, command)
        return replace(inputs, desired=replace(inputs.desired, **fields))

    stage.plan_input = plan_input
    return stage


def position(stage):
    """Leave out prefill, which stops after the workers that use it whatever happens meanwhile."""
    return stage.state.published.weight, {image: size["Decode"] for image, size in stage.sizes.items()}


def lose_commits(stage):
    head = stage.head()
    stage.known = (stage.line.head, stage.place, catch_up_with_cluster(head, head.file.state.seq + 5))
    stage.run_pass()
    return stage


@pytest.mark.parametrize("doubt", DOUBTS)
@pytest.mark.parametrize("mode", ["Once", "Automatic", "Merge", "Deadline"])
def test_every_transition_waits_for_accepted_inputs_and_then_continues(mode, doubt):
    stage = started(mode)
    while stage.state.candidate:
        before = position(stage)
        wait(override(stage, **DOUBTS[doubt]))
        assert (position(stage), stage.last.plan.hold.kind, stage.gate) == (before, doubt, None)
        assert tick(override(stage))
    assert running(stage) == {NEW: SIZES}


@pytest.mark.parametrize("doubt", DOUBTS)
@pytest.mark.parametrize("mode", ["Once", "Deadline"])
def test_abort_ends_without_accepted_inputs(mode, doubt):
    stage = override(started(mode), **DOUBTS[doubt]).run_command(Command.ABORT)
    assert (running(wait(stage)), stage.state.candidate) == ({OLD: SIZES}, None)


@pytest.mark.parametrize("doubt", DOUBTS)
def test_automatic_pull_request_is_withdrawn(doubt):
    stage = started("Automatic")
    stage.reviewed = True
    assert wait(stage).gate.step == "all"
    assert override(stage, **DOUBTS[doubt]).settle().gate is None


@pytest.mark.parametrize("doubt", [HoldKind.POLICY_UNREADABLE, HoldKind.SPEC_REFUSED])
def test_readable_suspend_closes_the_gate_until_an_accepted_policy_lifts_it(doubt):
    stage = graphs.mid_rollout("canary")
    assert override(stage, **DOUBTS[doubt]).settle().gate is not None
    assert override(stage, **DOUBTS[doubt], suspended=True).settle().gate is None
    assert override(stage, **DOUBTS[doubt]).settle().gate is None
    assert override(stage).settle().gate.step == "canary-traffic"


@pytest.mark.parametrize("mode", ["Once", "Automatic", "Merge", "Deadline"])
def test_lost_commits_need_a_merge_at_every_transition(mode):
    stage = started(mode)
    while stage.state.candidate:
        before = position(stage)
        assert position(wait(lose_commits(stage))) == before
        assert "APPROVAL_LOST" in stage.codes
        assert not is_automatic(stage.kind.under(stage.state.strategy), stage.state, stage.gate)
        stage.merge(settle=False).run_pass()
    assert stage.sizes == {NEW: SIZES}


def test_one_merge_after_lost_commits_approves_the_rest():
    stage = wait(lose_commits(started("Once"))).merge()
    assert wait(stage).sizes == {NEW: SIZES}


@pytest.mark.parametrize("capacity", [Capacity(), Capacity(max_surge=Amount(1))])
def test_deadline_of_a_rollback_stops_no_pod(capacity):
    stage = wait(started("Deadline"))
    stage.policy = replace(DEADLINE, capacity=capacity)
    wait(stage.settle().run_command(NOW))
    assert stage.state.published.weight
    assert (stage.sizes[NEW], stage.gate.step, stage.last.plan.cleanup_held) == (SIZES, "drained", True)
    assert "ROLLBACK_UNCONFIRMED" in stage.codes
    assert stage.merge().sizes[NEW] != SIZES


def test_merged_traffic_lets_a_rollback_clean_up():
    stage = wait(started("Deadline")).run_command(NOW).through("all-traffic")
    assert running(wait(stage)) == {OLD: SIZES}


def test_without_a_cluster_a_rollback_stops_the_replaced_pods_only_after_a_merge():
    stage = wait(started("Deadline"))
    stage.is_seen_synced = False
    wait(stage.run_command(NOW).through("all-traffic"))
    assert (stage.sizes[NEW], stage.gate.step) == (SIZES, "drained")
    assert running(wait(stage.merge())) == {OLD: SIZES}


@pytest.mark.parametrize("mode", ["Once", "Deadline"])
def test_newer_revision_follows_a_rollout_that_has_released_stable(mode):
    stage = started(mode)
    while stage.sizes[OLD]["Decode"]:
        assert tick(stage)
    stage.source(graph(THIRD))
    while tick(stage):
        assert stage.sizes[NEW] == SIZES
    assert (running(stage), stage.gate.revision) == ({NEW: SIZES}, stage.revision_of(THIRD))


def superseded():
    stage = started("Deadline").source(graph(THIRD)).settle()
    wait(stage.later(hours=3))
    assert (position(stage), stage.gate.step) == ((100, {OLD: 4, NEW: 4}), "stable-traffic")
    return stage


@pytest.mark.parametrize(
    "hurry",
    [
        lambda stage: stage.merge(),
        lambda stage: stage.run_command(Command.ABORT),
        lambda stage: stage.run_command(Command(CommandKind.ROLLBACK)),
        lambda stage: stage.source(graph(OLD)),
    ],
    ids=["merge", "abort", "rollback", "revert"],
)
def test_only_a_person_returns_traffic_to_an_unobserved_stable(hurry):
    assert running(wait(hurry(superseded()))) == {OLD: SIZES}


def test_newer_revision_waits_while_stable_loads():
    stage = started("Once")
    while stage.sizes[OLD] == SIZES:
        assert tick(stage)
    stage.no = frozenset({Fact(FactType.ROUTABLE, stage.state.stable)})
    stage.source(graph(THIRD)).run(minutes=10, times=5)
    assert (stage.state.published.weight, "ROLLBACK_STUCK" in stage.codes) == (50, False)
    stage.run(minutes=120, times=1)
    assert (stage.state.published.weight, "ROLLBACK_STUCK" in stage.codes) == (50, True)
    stage.no = frozenset()
    assert wait(stage).gate.revision == stage.revision_of(THIRD)


def test_newer_revision_leaves_the_traffic_off_a_stable_that_is_down():
    stage = observed.mid_rollout("canary")
    stage.no = frozenset({Fact(FactType.ROUTABLE, stage.state.stable)})
    stage.yes = frozenset({Fact(FactType.GONE, stage.state.stable)})
    wait(stage.source(graph(THIRD)))
    assert (stage.state.published.header, "WAITING_FOR_ROLLOUT" in stage.codes) == (True, True)


@pytest.mark.parametrize("ending", ["merge", "silence"])
@pytest.mark.parametrize("leaving", [OLD, NEW], ids=["rollout", "abort"])
@pytest.mark.parametrize("mode", ["Once", "Deadline"])
def test_pods_that_still_get_requests_outlast_the_deadline(mode, leaving, ending):
    stage = started(mode)
    while stage.state.published.weight != 100:
        assert tick(stage)
    fact = Fact(FactType.DRAINED, stage.revision_of(leaving))
    arriving = Finding(Answer.NO, has_arrivals=True)

    def plan_input(command=None):
        inputs = type(stage).plan_input(stage, command)
        answers = {**inputs.observation.answers, fact: Answer.NO}
        return replace(inputs, observation=Observation(answers, findings={fact: arriving}))

    stage.plan_input = plan_input
    if leaving == NEW:
        stage.run_command(Command.ABORT)
    assert wait(stage).sizes[leaving]["Decode"]
    assert (stage.gate.step, "DRAIN_BYPASSED" in stage.codes) == ("drained", True)
    if ending == "merge":
        assert stage.merge().sizes[leaving]["Decode"] == 0
    assert leaving not in running(wait(override(stage)))


def test_pending_pods_do_not_keep_a_reviewer_from_confirming_that_stable_is_ready():
    stage = superseded()
    plan_input = stage.plan_input
    stage.plan_input = lambda command: plan_input(command).with_holds(Hold(HoldKind.ROOM, "room for stable"))
    assert stage.run_pass().plan.gate_to_open.step == "stable-traffic"
