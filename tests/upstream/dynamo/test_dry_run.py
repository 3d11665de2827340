"""Test the server-side dry run against the webhook of Dynamo's real operator."""

import pytest

from tests.upstream.dynamo.rollouts import edit, use_whole

SIDECAR = "\n    frontendSidecar: missing"


@pytest.mark.parametrize("strategy", ["Whole", "NewGraph"])
def test_gate_stays_closed_while_the_webhook_refuses_a_relaxed_spec(graphs, strategy):
    if strategy == "Whole":
        edit(graphs, "rollout.yaml", use_whole)
    graphs.settings["pipelines"][0]["relaxedRules"] = ["REQUIRED:spec.components.frontendSidecar"]
    graphs.until("Stable")

    graphs.change("type: decode", f"type: decode{SIDECAR}", "assist.yaml")
    (problem,) = graphs.until("Closed", merges=0).problems
    assert (problem.code, "denied the request" in problem.message) == ("DRY_RUN_REFUSED", True)
    assert graphs.gates() == []

    graphs.change(SIDECAR, "", "assist.yaml")
    graphs.change("dynamo:1.1.0", "dynamo:1.1.1", "assist.yaml")
    report = graphs.until("WaitingForGate", merges=0)
    assert [found for found in (*report.problems, *report.notes) if "DRY_RUN" in found.code] == []
