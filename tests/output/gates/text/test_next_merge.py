"""A gate says whether the next one needs a merge, and the rollout then does as it said."""

from copy import replace

import pytest

from gitops_rollout.api.policy.policy import Deletion, GateMode, Proof
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.title_and_summary import summary_items
from tests.planner.support.gpu_pool import STEPS, Pool
from tests.planner.support.graphs import policy
from tests.planner.support.observed import attached


def summary(stage):
    plan = stage.last.plan
    context = GateContext(
        plan.state, None, "", "", stage.kind.under(plan.state.strategy), plan.pruned_history
    )
    return summary_items(stage.key, context, stage.gate)


@pytest.mark.parametrize("deletion", [Deletion.GATE, Deletion.AUTOMATIC])
def test_the_first_deletion_gate_says_whether_it_is_the_last(deletion):
    stage = attached(policy(proof=Proof.CLUSTER, deletion=deletion)).source(None).settle()
    said = summary(stage)
    stage.merge(settle=False).run_pass()
    is_deleted = stage.later(minutes=1).run_pass().plan.deletes_folder
    assert is_deleted == (deletion is Deletion.AUTOMATIC)
    assert ("without another gate" in said["Next"], said["Pods"] != "no pod stops yet") == (is_deleted,) * 2


def test_detaching_a_route_takes_its_second_merge():
    stage = attached()
    stage.policy = replace(stage.policy, gateway=None, steps=(replace(STEPS[-1], traffic=None),))
    assert summary(stage.run())["Next"] == "a second gate deletes it"
    assert stage.through("detach").run().gate.step == "unprotected"
    assert stage.state.has_route


@pytest.mark.slow
@pytest.mark.parametrize("gate", [GateMode.MERGE, GateMode.ONCE])
def test_each_step_announces_the_merge_that_follows_it(gate):
    pool = Pool(8)
    chat = pool.add(gate=gate)
    pool.run(1, lambda: chat.gate, merges=False)
    while not chat.is_updated:
        announces_gate = "gets its own gate" in summary(chat)["Next"]
        chat.merge(settle=False).run_pass()
        pool.run(9, lambda: chat.is_updated or chat.gate, merges=False)
        assert announces_gate != chat.is_updated


@pytest.mark.slow
def test_a_step_announces_the_pods_of_stable_that_stop_after_its_soak():
    pool = Pool(8)
    chat = pool.add(gate=GateMode.MERGE)
    pool.run(9, lambda: chat.gate and chat.gate.step == "canary", merges=False)
    assert "stable keeps its pods" in summary(chat)["To abort"]
    chat.merge(settle=False).run_pass()
    pool.run(9, lambda: chat.gate, merges=False)
    said = summary(chat)
    chat.merge(settle=False).run_pass()
    pool.run(9, lambda: chat.gate, merges=False)
    assert chat.split == (2, 2, 50)
    assert "later it stops 2 pods with 2 GPUs of stable, without another gate" in said["Pods"]
    assert "gets 50% of traffic; stable keeps Decode 2 of 4" in said["Result"]
    assert "an abort must load the old version again on 2 pods with 2 GPUs" in said["To abort"]
