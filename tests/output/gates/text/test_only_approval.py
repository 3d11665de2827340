"""A gate that approves a whole rollout says so, in the words of `status`."""

from copy import replace

import pytest

from gitops_rollout.api.policy.checks import Check, OnFailure
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import render_gate_message
from gitops_rollout.reconcile.rendered_plan import offered_impact
from gitops_rollout.reconcile.report.workload_view import view_of
from tests import gitrepo
from tests.planner.support.gpu_pool import STEPS, Pool
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World

PARALLEL = "strategy: Parallel, renames: Accepted"


def offer(folder, fields):
    """Return the cause that `status` shows, and the gate's text without its details."""
    world = World(folder)
    for image in ("vllm-openai:v0.10.1", "vllm-openai:v0.10.2"):
        spec = serving(image=image, replicas=1, policy="steps")
        world.commit({"specs/chat.yaml": spec, "specs/policy.yaml": policy(spec=f"{{{fields}}}")})
        (report,) = world.poll().workloads
    text = gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate())
    return view_of(report, world.now).cause, text.partition("Details:")[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "pods", "effect"),
    [("", "restarts 1 pod", "update all pods"), (PARALLEL, "adds 1 pod next to stable", "replace all pods")],
)
def test_status_and_gate_agree_on_one_replica(tmp_path, fields, pods, effect):
    cause, text = offer(tmp_path, fields)
    assert cause == f"needs approval: {effect}"
    assert f"- Pods: {pods}, to {effect}" in text
    assert "On failure" not in text  # nothing watches the pods


@pytest.mark.parametrize("name", ["chat", "llama-3-70b-instruct"])
def test_a_single_approval_names_the_version_the_outcome_and_the_checks(name):
    checks = (
        Check(name="errors", external=True, on_failure=OnFailure.ROLLBACK),
        Check(name="eval", external=True),
    )
    workload = Pool(8).add(steps=(*STEPS[:-1], replace(STEPS[-1], checks=checks))).settle()
    plan = workload.last.plan
    key = replace(workload.key, name=name)
    kind = workload.kind.under(plan.state.strategy)
    context = GateContext(plan.state, offered_impact(kind, key, plan), "", "", kind, plan.pruned_history)
    title, _, text = render_gate_message(key, context, plan.gate, "main:rollouts").partition("\n")
    summary = text.partition("Details:")[0]
    assert (len(title) <= 72, "2 more steps → " in title, plan.gate.revision in title) == (True, True, False)
    assert "next to stable, and later steps replace all pods" in summary
    assert "- On failure: the service rolls back if" in summary
    assert "or if check `errors` fails; it only holds the rollout if check `eval` fails" in summary
