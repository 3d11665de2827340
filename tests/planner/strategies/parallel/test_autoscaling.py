"""Parallel rollouts of an autoscaled ModelServing, in a cluster that follows each commit at once."""

from copy import replace

import pytest

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Proof, ReplicasFrom
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.autoscaling import LiveScale
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.planner.state.inputs import Command, PublishedState
from gitops_rollout.planner.strategies import autoscaling
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.reconcile.report.workload_view import view_of
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from tests.planner.support.graphs import graph
from tests.planner.support.observed import CLUSTER, ObservedStage
from tests.planner.support.parallel_serving import NEW, OLD, PARALLEL, ParallelStage
from tests.planner.support.stage import groups, steps

pytestmark = pytest.mark.slow

AUTOSCALED = replace(PARALLEL, replicas_from=ReplicasFrom.CLUSTER, proof=Proof.CLUSTER)


def uncounted(image):
    value = groups(image)
    del value["spec"]["replicas"]
    return value


class AutoscaledStage(ParallelStage):
    """The load needs `demand` groups. `live` holds the groups of each revision."""

    demand, maximum, readable, has_autoscaler = 8, 20, True, True
    scales_down = True
    per_pod = True
    """Whether the autoscaler measures its target's pods, or the whole service."""

    def __init__(self, policy=AUTOSCALED):
        super().__init__(uncounted(OLD), policy)
        self.live, self.totals = {}, []

    def plan_input(self, command=None):
        head = self.head()
        if not isinstance(head, PublishedState) or not self.readable:
            return super().plan_input(command)
        self._follow(head.file.state)
        revisions = [revision.id for revision in head.history]
        facts = [Fact(about, subject) for about in FactType for subject in ("", *revisions)]
        answers = {
            fact: Answer.NO if fact.type is FactType.GONE and self.live.get(fact.subject) else Answer.YES
            for fact in facts
        }
        count = self.live[autoscaling.scaled_revision(head.file.state)]
        scale = LiveScale(count, self.has_autoscaler, 0, self.maximum)
        return replace(super().plan_input(command), observation=Observation(answers, scales={WHOLE: scale}))

    def _follow(self, state):
        written = {at(value, "metadata", "name"): at(value, "spec", "replicas") for value in self.objects}
        assert set(written.values()) <= {None, 0}
        live = {
            graph.revision: self.live.get(graph.revision, 1) if written[graph.name] is None else 0
            for graph in state.published_graphs("chat")
        }
        sizes = list(autoscaling.required_sizes(state))
        live |= {size.revision: size.replicas for size in sizes if size.pinned}
        scaled = autoscaling.scaled_revision(state)
        assert scaled not in {size.revision for size in sizes if size.pinned}
        others = sum(live.values()) - live[scaled] if self.per_pod else 0
        floor = max((size.replicas for size in sizes if not size.pinned), default=0)
        floor = floor if self.scales_down else max(floor, live[scaled])
        live[scaled] = min(max(self.demand - others, floor), self.maximum)
        self.live = live
        self.totals.append(sum(live.values()))

    def run(self, passes=8):
        for _ in range(passes):
            self.later(minutes=1).run_pass()
        return self

    def advance(self):
        """Merge the open gate, or else run one pass."""
        return self.merge(settle=False).run(1) if self.gate else self.run(1)

    @property
    def counts(self):
        """The live groups of stable and the candidate, and the total that is planned."""
        state = self.state
        return (
            self.live[state.stable],
            self.live.get(state.candidate),
            *observed_counts(state.accepted.controls).values(),
        )


def offered(**options):
    stage = AutoscaledStage(options.pop("policy", AUTOSCALED))
    vars(stage).update(options)
    return stage.run(2).source(uncounted(NEW)).run(2)


def test_steps_divide_the_observed_count_and_leave_no_trace():
    stage = offered()
    seen = [stage.merge().run(3).counts for _ in range(2)]
    assert seen == [(8, 1, 8), (8, 4, 8)]
    stage.advance().run(12)
    assert (stage.counts, stage.state.autoscaling, stage.sizes) == ((8, None), None, {NEW: None})


@pytest.mark.parametrize("passes", range(1, 10))
def test_abort_at_any_point_returns_the_autoscaler_without_losing_capacity(passes):
    stage = offered()
    old = stage.state.stable
    for _ in range(passes):
        stage.advance()
    assert stage.state.stable == old
    stage.run_pass(Command.ABORT)
    assert autoscaling.scaled_revision(stage.state) == old
    stage.run(4)
    assert (stage.live, stage.state.autoscaling, min(stage.totals)) == ({old: 8}, None, 8)


@pytest.mark.parametrize("per_pod", [True, False])
def test_candidate_grows_with_the_load_whatever_the_autoscaler_measures(per_pod):
    policy = replace(AUTOSCALED, steps=steps("25%", "50%", "100%").steps)
    stage = offered(per_pod=per_pod, policy=policy).merge().run(2).merge().run(2)
    stage.demand = 16
    assert stage.run(6).counts[1:] == (8, 16)


def test_candidate_grows_with_the_load_although_the_floor_had_kept_stable_large():
    stage = offered(policy=replace(AUTOSCALED, steps=steps("25%", "75%", "100%").steps))
    assert stage.merge().run(2).merge().run(2).counts == (6, 6, 8)
    stage.demand = 16
    assert stage.run(6).counts[1:] == (12, 16)


@pytest.mark.parametrize("demand", [4, 8])
def test_autoscaler_that_is_slow_to_scale_down_does_not_enlarge_the_candidate(demand):
    policy = replace(AUTOSCALED, steps=steps("25%", "50%", "100%").steps)
    stage = offered(demand=demand, policy=policy).merge().run(2).merge().run(2)
    stage.scales_down = False
    assert stage.advance().run(12).counts == (demand, None)


def test_total_follows_a_lowered_maximum():
    stage = offered().merge().run(2).merge().run(2)
    stage.maximum = 4
    assert stage.run(2).counts[1:] == (2, 4)


@pytest.mark.parametrize(("demand", "total"), [(9, 9), (5, 8), (4, 4)])
def test_open_first_gate_survives_a_moderate_fall_of_the_load(demand, total):
    stage = offered()
    stage.demand = demand
    assert stage.run(2).gate.counts == {WHOLE: total}


def test_workload_at_zero_rolls_out_one_replica_and_stable_is_not_woken():
    stage = offered(demand=0)
    assert stage.advance().run(1).counts[:2] == (0, 1)
    assert stage.run(12).live == {stage.state.stable: 0}
    assert stage.sizes == {NEW: None}


def test_no_gate_opens_until_the_count_is_known():
    stage = offered(readable=False)
    assert (stage.gate, "AUTOSCALER_UNREAD" in stage.codes) == (None, True)
    report = WorkloadReport(stage.key, state=stage.state, notes=stage.notes)
    assert view_of(report, stage.now).cause == "waiting for the replica counts in the cluster"
    assert "waits for the replica counts" in status_of(report).message
    stage.readable = True
    assert stage.run(2).gate.counts == {WHOLE: 8}


def test_max_surge_gets_no_warning_because_it_binds_the_autoscaler():
    stage = offered(policy=replace(AUTOSCALED, capacity=Capacity(max_surge=Amount(1))))
    assert (stage.state.autoscaling.mayCap, "AUTOSCALER_SURGE" in stage.codes) == (True, False)


def test_max_surge_takes_no_replica_from_a_candidate_that_the_autoscaler_has_grown():
    stage = offered(policy=replace(AUTOSCALED, capacity=Capacity(max_surge=Amount(2))))
    for _ in range(20):
        if autoscaling.scaled_revision(stage.advance().state) == stage.state.candidate:
            break
    stage.demand = 20
    assert [stage.run(1).counts for _ in range(2)] == [(2, 18, 18)] * 2
    assert stage.run(6).live == {stage.state.stable: 20}


@pytest.mark.parametrize("has_autoscaler", [True, False])
def test_rollout_says_so_if_no_autoscaler_names_the_workload(has_autoscaler):
    assert ("AUTOSCALER_MISSING" in offered(has_autoscaler=has_autoscaler).codes) != has_autoscaler


class AdaptedStage(ObservedStage):
    """The adapter of Decode has 6 replicas, where the source writes 4."""

    def plan_input(self, command=None):
        inputs = super().plan_input(command)
        return replace(inputs, observation=replace(inputs.observation, scales={"Decode": LiveScale(6, True)}))


def test_count_of_the_source_never_returns_beside_a_scaling_adapter():
    old, new = (graph(f"engine:{n}.0.0", changed={"Decode": {"scalingAdapter": {}}}) for n in (1, 2))
    stage = AdaptedStage(old, CLUSTER).settle().through("attach", "replicas").source(new).run(times=2)
    assert stage.gate.counts["Decode"] == 6
    for _ in range(3):
        stage.merge(settle=False).run(times=8)
        assert {sizes["Decode"] for sizes in stage.sizes.values()} == {None}
    assert (list(stage.sizes), stage.gate) == (["engine:2.0.0"], None)
