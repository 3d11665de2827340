"""Test the server-side dry run against Kthena's real webhook."""

from tests.journeys.cases import MODEL_SERVING

UNCHECKED = "securityContext: {runAsUser: -1}, "
"""Breaks one of Kubernetes' rules for pods that `validate` does not copy."""


def test_gate_stays_closed_while_the_webhook_refuses_the_spec(environment):
    stage = environment.stage
    environment.commit({"chat.yaml": MODEL_SERVING % (2, "ServingGroupRollingUpdate", 1)})
    stage.until("Stable")
    pods = set(environment.kubelet.pods)

    stage.change("{name: main, ", f"{{name: main, {UNCHECKED}")
    (problem,) = stage.until("Closed").problems
    assert (problem.code, "denied the request" in problem.message) == ("DRY_RUN_REFUSED", True)
    assert (stage.gates(), set(environment.kubelet.pods)) == ([], pods)
    status = stage.typed("status")
    assert "runAsUser" in status.out + status.err

    stage.change(UNCHECKED, "")
    stage.change("vllm:1.0.0", "vllm:2.0.0")
    report = stage.until("WaitingForGate", merges=0)
    assert (report.problems, [note for note in report.notes if note.code == "DRY_RUN_SKIPPED"]) == ((), [])
