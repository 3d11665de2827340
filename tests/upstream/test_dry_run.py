"""Test the server-side dry run against Kthena's real webhook."""

from tests.journeys.cases import MODEL_SERVING


def test_gate_stays_closed_while_the_webhook_refuses_a_relaxed_spec(environment):
    stage = environment.stage
    stage.settings["pipelines"][0]["relaxedRules"] = ["NAME:spec.template.roles.name"]
    environment.commit({"chat.yaml": MODEL_SERVING % (2, "ServingGroupRollingUpdate", 1)})
    stage.until("Stable")
    pods = set(environment.kubelet.pods)

    stage.change("name: server", "name: 1server")
    (problem,) = stage.until("Closed").problems
    assert (problem.code, "denied the request" in problem.message) == ("DRY_RUN_REFUSED", True)
    assert (stage.gates(), set(environment.kubelet.pods)) == ([], pods)
    status = stage.typed("status")
    assert "DNS-1035" in status.out + status.err

    stage.change("name: 1server", "name: server")
    stage.change("vllm:1.0.0", "vllm:2.0.0")
    report = stage.until("WaitingForGate", merges=0)
    assert (report.problems, [note for note in report.notes if note.code == "DRY_RUN_SKIPPED"]) == ((), [])
