"""The subject and summary of a gate: its step, what it restarts, what comes next and how to stop."""

from copy import replace
from datetime import timedelta

from gitops_rollout.api.impact import FieldChange, Impact, Verdict
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.output.gates.metadata import GateBranch, parse_gate_metadata
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import render_gate_message
from gitops_rollout.output.gates.text.pull_request_body import render_pull_request
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.rendered_plan import offered_impact
from gitops_rollout.workloads.registry import workload_ref
from tests.planner.support.stage import KEY, Stage, groups, steps


def body(stage: Stage, source: str = "") -> str:
    assert stage.last is not None
    plan = stage.last.plan
    assert plan.gate is not None
    impact = offered_impact(stage.kind, KEY, plan)
    context = GateContext(
        plan.state, impact, plan.gate.revision, workload_ref(KEY), stage.kind, plan.pruned_history, source
    )
    return render_gate_message(KEY, context, plan.gate, "main:rollouts")


def offered(soak: int = 0, image: str = "vllm:2") -> Stage:
    return Stage(groups("vllm:1"), steps(1, "50%", "100%", soak=soak)).settle().source(groups(image)).settle()


def test_the_subject_names_the_version_and_the_step() -> None:
    first = body(offered()).splitlines()[0]
    assert first == "serving/chat 1/3: 1 of 4 groups → vllm 2"


def test_a_long_subject_says_only_the_new_tag() -> None:
    first = body(offered(image="vllm-openai:2.0.1-nightly-20260701-cuda12")).splitlines()[0]
    assert first.endswith("→ 2.0.1-nightly-20260701-cuda12")


def test_summary_lists_effect_next_step_restarts_and_how_to_stop() -> None:
    message = body(offered(soak=1800).through("1").settle()).splitlines()
    assert message[2:10] == [
        "- On merge: step 2 of 3 runs vllm 2 on 2 of 4 groups (so far: 1 of 4 groups)",
        "- Change: vllm 1 → vllm 2",
        "- Pods: restarts 1 pod (whole rollout: 4 pods)",
        "- Result: when the gate `100pct` opens, vllm 2 runs on 2 of 4 groups and gets their share of the "
        "traffic; stable keeps the rest",
        "- Checks: the cluster was not checked automatically; confirm the list below before you merge",
        "- Next: this step soaks for 30m, then step 3 (`100pct`) gets its own gate",
        "- To abort: run `gitops-rollout abort ms/chat -n serving`; afterwards, an abort must load the old "
        "version again on 2 pods",
        "- To decline: run `gitops-rollout gate decline ms/chat -n serving`; "
        "the rollout then stays at its current step",
    ]


def test_a_draft_spells_out_what_the_cluster_has_to_show() -> None:
    stage = offered()
    plan = stage.last.plan
    policy = replace(plan.state.accepted.parsed_policy, proof=Proof.CLUSTER)
    state = replace(plan.state, accepted=replace(plan.state.accepted, policy=policy.to_json()))
    context = GateContext(state, None, "", "", stage.kind, plan.pruned_history)
    message = render_gate_message(KEY, context, plan.gate, "main:rollouts", "not seen yet: Live")
    assert "until the cluster shows that:\n- the output branch is synced to the cluster\n" in message
    assert "- Checks:" not in message


def test_a_soak_is_named_only_where_there_is_one() -> None:
    assert "soak" not in body(offered())
    assert "this step soaks for 30m, then" in body(offered(soak=1800))


def test_the_last_step_says_that_complete_comes_next() -> None:
    assert "- Next: the gate `complete` ends the rollout" in body(offered().through("1", "50pct").settle())


def test_body_names_the_author_of_the_revision() -> None:
    assert "written by Mel: Newer engine" in body(offered(), "written by Mel: Newer engine")


def test_deletion_gate_suggests_neither_decline_nor_abort() -> None:
    stage = Stage(groups("vllm:1")).settle().source(None)
    message = body(stage.settle())
    assert "put its spec back" in message
    assert "gate decline" not in message
    assert "abort" not in message


def test_deletion_gates_say_which_of_them_stops_the_pods() -> None:
    stage = Stage(groups("vllm:1")).settle().source(None).settle()
    assert "- Pods: no pod stops yet\n" in body(stage)
    assert "- Pods: stops all of its pods (in its spec: 4 pods)\n" in body(stage.through("delete").settle())


def test_rollback_gate_suggests_retry_but_not_decline() -> None:
    stage = offered().through("1").settle()
    stage.run_pass(Command(CommandKind.ABORT))
    stage.now += timedelta(hours=1)
    message = body(stage.settle())
    assert "gitops-rollout gate retry" in message
    assert "gate decline" not in message


def test_a_value_cannot_leave_the_diff_and_a_long_diff_is_cut():
    stage = offered()
    plan, script = stage.last.plan, "```\n</details>\n"
    change = FieldChange("args", script, script + "Rollout-Step: all\n" * 30)
    impact = Impact(Verdict.RESTART, changes=(change,))
    context = GateContext(plan.state, impact, "", "", stage.kind, plan.pruned_history)
    message = render_gate_message(KEY, context, plan.gate, "main:rollouts")
    text = render_pull_request(GateBranch("", "", parse_gate_metadata(message), message), 0).body
    assert "````diff\n  args:\n  ```\n  </details>\n+ Rollout-Step: all\n" in text
    assert "… 21 more lines: see Details\n````\n" in text
