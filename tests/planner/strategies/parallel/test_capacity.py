"""The sizes and weights of a routed rollout, and of its abort, under each `capacity`."""

from copy import replace
from dataclasses import dataclass, field

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Proof, Timeouts
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.api.targets import TargetUse
from gitops_rollout.planner.state.facts import (
    EMPTY_OBSERVATION,
    Answer,
    CapacityWait,
    Fact,
    FactType,
    Finding,
    LiveTraffic,
    Observation,
)
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.graphs import GraphStage, graph, policy
from tests.planner.support.routed import step

pytestmark = pytest.mark.slow

OLD = "engine:1.0.0"
NEW = "engine:2.0.0"
NO_SURGE = Capacity(max_surge=Amount(0), max_unavailable=Amount(1))
SURGE_ONE = Capacity(max_surge=Amount(1))
DOWNTIME = replace(NO_SURGE, accepts_downtime=True)
STEPS = (step(1, name="canary"), step("50%", name="half"), step("100%", name="all"))
NEEDED = Hold(HoldKind.STABLE_NEEDED, "a change of a route", ("HTTPRoute/chat",))
FORCE = Command(CommandKind.ABORT, force=True)


@dataclass
class Rollout(GraphStage):
    observation: Observation = EMPTY_OBSERVATION
    desired: dict = field(default_factory=dict)

    def plan_input(self, command=None):
        inputs = super().plan_input(command)
        return replace(inputs, observation=self.observation, desired=replace(inputs.desired, **self.desired))

    @property
    def split(self):
        """Stable's decode workers, the candidate's, and the candidate's weight."""
        sizes = self.sizes
        workers = [sizes.get(image, {}).get("Decode", 0) for image in (OLD, NEW)]
        return (*workers, self.state.published.traffic_percent)

    def merges(self):
        """Merge every gate up to `complete`, and yield after each."""
        while self.gate.step != "complete":
            yield self.merge().split

    def until(self, *split):
        assert split in self.merges()
        return self

    def sees(self, ready, *, is_current=True, has_room=True):
        """Let the cluster show this many ready decode workers of stable."""
        stable = self.state.stable
        self.observation = Observation(
            {Fact(FactType.ROUTABLE, stable): Answer.NO},
            {stable: {"Frontend": 1, "Decode": ready}},
            live_traffic=LiveTraffic({}, is_current=is_current),
            capacity_waits={} if has_room else {stable: CapacityWait(1)},
        )
        return self

    def limit(self, capacity):
        self.policy = replace(self.policy, capacity=capacity)
        return self.settle()


def offered(capacity=None, steps=STEPS, **sizes):
    sizes = {"Frontend": 1, "Decode": 4, **sizes}
    stage = Rollout(graph(OLD, sizes), policy(*steps, capacity=capacity))
    return stage.settle().through("attach").source(graph(NEW, sizes)).settle()


def test_without_surge_stable_gives_up_each_replica_first():
    assert list(offered(NO_SURGE).merges()) == [
        (3, 1, 0),
        (3, 1, 25),
        (2, 2, 33),
        (2, 2, 50),
        (1, 3, 66),
        (1, 3, 100),
        (0, 3, 100),
        (0, 4, 100),
    ]


@pytest.mark.parametrize(("capacity", "count"), [(NO_SURGE, 4), (DOWNTIME, 1)])
def test_the_merge_itself_stays_within_the_limit(capacity, count):
    assert offered(capacity, Decode=count).merge(settle=False).split == (count - 1, 1, 0)


@settings(max_examples=8, deadline=None)
@given(
    st.fixed_dictionaries({name: st.integers(2, 9) for name in ("Frontend", "Prefill", "Decode")}),
    st.sampled_from([1, 2, "10%", "50%", "100%"]),
    st.sampled_from([0, 1]),
    st.sampled_from([1, 10, 50, None]),
)
@example({"Frontend": 2, "Prefill": 2, "Decode": 7}, 1, 0, 10)
def test_any_graph_finishes_within_its_limits(sizes, unavailable, surge, weight):
    steps = (step(1, weight=1, name="canary"), step("75%", weight=weight, name="most"), STEPS[-1])
    stage = offered(
        Capacity(max_surge=Amount(surge), max_unavailable=Amount.parse(unavailable)), steps, **sizes
    )
    for *_, percent in stage.merges():
        published = stage.sizes
        for name, count in sizes.items():
            assert published[OLD][name] + published[NEW][name] <= count + surge
            assert published[OLD][name] or percent == 100
    assert stage.merge().sizes == {NEW: sizes}


@pytest.mark.parametrize("capacity", [NO_SURGE, SURGE_ONE])
def test_a_renamed_worker_finishes_within_the_limit(capacity):
    stage = offered(capacity)
    renamed = graph(NEW, {"Frontend": 1, "Decode": 4}, changed={"Decode": {"name": "Worker"}})
    for old, *_ in stage.source(renamed).settle().merges():
        assert old + stage.sizes[NEW]["Worker"] <= 4 + capacity.max_surge.number
    assert stage.merge().sizes == {NEW: {"Frontend": 1, "Worker": 4}}


@pytest.mark.parametrize("count", [2, 3, 8])
@pytest.mark.parametrize("split", [(3, 1, 0), (2, 2, 50), (1, 3, 100), (0, 3, 100)])
def test_scaling_without_surge_keeps_the_limit(split, count):
    stage = offered(NO_SURGE).until(*split)
    stage.source(graph(NEW, {"Frontend": 1, "Decode": count})).settle()
    for old, new, weight in (stage.split, *stage.merges()):
        assert old + new <= count
        assert old or weight == 100
    assert stage.split == (0, count, 100)


def test_a_reverted_step_gives_stable_its_replica_back():
    assert offered(NO_SURGE).until(2, 2, 33).revert("half").settle().through("drained").split == (3, 1, 25)


def test_only_a_single_worker_with_accepted_downtime_stops_first():
    assert offered(NO_SURGE, Decode=1).merge().split == (1, 1, 0)
    assert offered(DOWNTIME).merge().split == (3, 1, 0)
    stage = offered(DOWNTIME, Prefill=1).through("all")
    assert set(stage.sizes[OLD].values()) == {0}
    assert list(stage.merges()) == [(0, 4, 100), (0, 4, 100)]


@pytest.mark.parametrize("weight", [0, 100])
def test_one_commit_swaps_a_single_replica_back(weight):
    stage = offered(DOWNTIME, Decode=1, Prefill=1).until(0, 1, weight)
    stage.run_pass(Command.ABORT)
    assert stage.split == (1, 0, 0)
    assert stage.sizes[NEW]["Prefill"] == 0


def test_a_kept_stable_takes_all_traffic_in_the_first_commit():
    stage = offered(Capacity(keep_stable=True)).until(4, 4, 100)
    stage.run_pass(Command.ABORT)
    assert stage.split == (4, 4, 0)


@pytest.mark.parametrize(
    ("before", "capacity", "after"),
    [
        ((2, 4, 50), SURGE_ONE, (2, 3, 50)),
        ((2, 4, 50), NO_SURGE, (1, 3, 50)),
        ((4, 1, 0), NO_SURGE, (3, 1, 0)),
        ((2, 2, 50), Capacity(keep_stable=True), (4, 2, 50)),
    ],
)
def test_a_changed_capacity_applies_in_mid_step(before, capacity, after):
    stage = offered().until(*before).limit(capacity)
    assert stage.split == after
    assert list(stage.merges())[-1] == (0, 4, 100)


def test_downtime_accepted_in_mid_step_gets_a_new_gate():
    stage = offered(Decode=1).merge().limit(DOWNTIME)
    assert stage.split == (1, 0, 0)
    assert stage.through("complete", "all").split == (0, 1, 0)


def test_an_abort_follows_the_ready_pods_however_slow_they_are():
    stage = offered(SURGE_ONE).until(1, 4, 100)
    stage.run_pass(Command.ABORT)
    assert stage.split == (4, 4, 75)
    assert stage.sees(1, is_current=False).settle().split == (4, 4, 75)
    assert stage.sees(1).settle().split == (4, 3, 75)
    assert stage.later(minutes=40).settle().split == (4, 3, 75)
    assert stage.sees(2).settle().later(minutes=40).settle().split == (4, 2, 50)
    assert "ROLLBACK_STUCK" not in stage.all_codes
    assert stage.sees(4).settle().split == (4, 2, 0)


def test_an_unreadable_cluster_does_not_overload_a_loading_stable():
    stage = offered().until(2, 4, 100).sees(2).run_command(Command.ABORT)
    stage.observation = EMPTY_OBSERVATION
    assert stage.later(minutes=30).settle().split == (4, 2, 50)
    assert stage.later(hours=3).settle().split == (4, 2, 0)


def test_a_rollback_timeout_in_the_policy_is_kept():
    stage = offered().until(2, 4, 100)
    stage.policy = replace(stage.policy, timeouts=Timeouts(rollback=300))
    stage.settle().sees(2).run_command(Command.ABORT)
    assert stage.later(minutes=6).settle().split == (4, 2, 0)


def test_a_candidate_that_fails_most_requests_is_not_capacity():
    stage = offered(SURGE_ONE).until(1, 4, 100)
    failed = Finding(Answer.NO, fails_most_requests=True)
    stage.observation = Observation(findings={Fact(FactType.PASSED, "errors"): failed})
    stage.run_pass(Command.ABORT)
    assert stage.split == (4, 4, 0)


def test_checks_that_answer_after_an_abort_still_take_all_traffic_from_a_failing_candidate():
    stage = offered(SURGE_ONE).until(1, 4, 100).run_command(Command.ABORT)
    assert stage.split == (4, 4, 75)
    failed = Finding(Answer.NO, fails_most_requests=True)
    stage.observation = Observation(findings={Fact(FactType.PASSED, "errors"): failed})
    stage.run_pass()
    assert stage.split == (4, 4, 0)


def test_force_hurries_an_abort():
    stage = offered(SURGE_ONE).until(1, 4, 100).run_command(Command.ABORT)
    assert stage.run_command(Command.ABORT).split == (4, 4, 75)
    assert stage.run_command(FORCE).split == (4, 4, 0)


def test_the_candidate_makes_room_but_keeps_the_last_replica_that_serves():
    stage = offered().until(0, 4, 100).sees(0, has_room=False).run_command(Command.ABORT)
    splits = [stage.later(minutes=11).settle().split for _ in range(4)]
    assert splits == [(4, 3, 100), (4, 2, 100), (4, 1, 100), (4, 1, 100)]
    assert "ROLLBACK_STUCK" in stage.codes
    assert stage.run_command(FORCE).split == (4, 1, 0)


def test_rollback_now_takes_no_second_replica_without_confirmation():
    stage = offered(NO_SURGE).until(0, 4, 100).merge()
    stage.run_command(Command(CommandKind.ROLLBACK, immediate=True))
    for _ in range(6):
        stage.later(minutes=11).settle()
    assert (stage.sizes[NEW]["Decode"], "ROLLBACK_UNCONFIRMED" in stage.codes) == (3, True)


def test_a_routine_commit_does_not_stop_the_only_replica():
    stage = offered(DOWNTIME, Decode=1).merge()
    assert stage.limit(SURGE_ONE).split == (0, 1, 0)
    assert stage.source(graph("engine:3.0.0", {"Frontend": 1, "Decode": 1})).settle().split == (0, 1, 0)
    assert {"POLICY_FROZEN", "WAITING_FOR_ROLLOUT"} <= set(stage.codes)


def test_a_route_that_names_only_stable_holds_the_downtime():
    stage = offered(DOWNTIME, Decode=1)
    stage.desired = {"target_uses": (TargetUse(stage.state.stable, 100, NEEDED),)}
    assert stage.settle().gate is None
    assert "HTTPRoute/chat" in stage.last.plan.closed


def test_a_merge_that_waits_for_a_fix_is_withheld():
    stage = offered(NO_SURGE)
    while stage.gate.stable_replicas is None:
        stage.merge()
    before = stage.split
    stage.desired = {"holds": (NEEDED,)}
    stage.merge(settle=False).run_pass()
    assert (stage.split, stage.codes) == (before, {"MERGE_WITHHELD"})


def test_an_unreachable_backend_loses_its_traffic():
    stage = offered(SURGE_ONE)
    while not stage.split[2]:
        stage.merge()
    stage.policy = replace(stage.policy, proof=Proof.CLUSTER)
    stage.settle().observation = Observation(unreachable=frozenset({stage.state.candidate}))
    stage.run_pass()
    assert (stage.split[2], "BACKEND_UNREACHABLE" in stage.codes) == (0, True)


def test_a_rollback_does_not_stop_a_stable_that_is_needed():
    stage = offered(DOWNTIME, Decode=1)
    list(stage.merges())
    stage.merge().desired = {"holds": (NEEDED,)}
    assert stage.run_command(Command(CommandKind.ROLLBACK)).gate is None
