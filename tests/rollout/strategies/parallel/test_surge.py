"""A rollout within `capacity.maxSurge` ends at every replica count, and its gates say how far they go."""

from dataclasses import replace

import pytest

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.gates.text.context import GateContext
from gitops_rollout.gates.text.title_and_summary import gate_title, summary_lines
from tests.rollout.strategies.parallel.test_modelserving import NEW, NO_SURGE, OLD, PARALLEL, rolling
from tests.rollout.support import graphs
from tests.rollout.support.stage import KEY, groups

ONE_MORE = replace(PARALLEL, capacity=Capacity(Amount(1)))


def merge_gates(stage):
    """Merge gates until none is open, and yield the sizes after each."""
    while stage.gate is not None:
        yield stage.merge().sizes


@pytest.mark.parametrize("replicas", [3, 7])
@pytest.mark.parametrize(("policy", "surge"), [(ONE_MORE, 1), (NO_SURGE, 0)])
def test_rollout_ends_when_a_group_is_no_whole_percentage(policy, surge, replicas):
    sizes = list(merge_gates(rolling(policy=policy, replicas=replicas)))
    assert sizes[-1] == {NEW: replicas}
    # Stable's last group stays until all new ones serve.
    assert {sum(size.values()) for size in sizes if size[NEW] < replicas} == {replicas + surge}


def test_scaling_in_the_first_step_leaves_a_gate():
    stage = rolling("1", policy=ONE_MORE).source(groups(NEW, 6)).settle()
    assert stage.merge().sizes == {OLD: 5, NEW: 2}


def test_routed_rollout_ends_when_a_replica_is_no_whole_percentage():
    counts = {"Frontend": 3, "Decode": 6}
    stage = graphs.GraphStage(graphs.graph(OLD, counts), graphs.policy(capacity=Capacity(Amount(1)))).settle()
    list(merge_gates(stage))
    sizes = list(merge_gates(stage.source(graphs.graph(NEW, counts)).settle()))
    assert sizes[-1] == {NEW: counts}
    assert max(sum(graph["Decode"] for graph in size.values()) for size in sizes) == 7


@pytest.mark.parametrize(
    ("proof", "title", "merge"),
    [
        (Proof.MANUAL, "3 of 4 groups", "on 3 of 4 groups (so far: 2 of 4 groups)"),
        (Proof.CLUSTER, "all replicas", "on all replicas (so far: 2 of 4 groups): first 3 of 4 groups, then"),
    ],
)
def test_gate_names_all_groups_that_its_merge_approves(proof, title, merge):
    stage = rolling("1", "50pct", policy=ONE_MORE)
    state = replace(
        stage.state, accepted=replace(stage.state.accepted, policy=replace(ONE_MORE, proof=proof).to_json())
    )
    context = GateContext(state, None, "", "", stage.kind.under(state.strategy), stage.last.plan.history)
    assert f"3/3: {title} →" in gate_title("chat", stage.gate, context)
    assert merge in summary_lines(KEY, context, stage.gate)[0]
