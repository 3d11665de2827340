"""Compare the table of strategies with the policies that are accepted."""

import re

import pytest

from tests.manual.rollout_pages import code_spans, example, problem_codes, revision_rollout, table
from tests.reconcile.support.deployments import deployment, dump

PAGE = "start/strategies.md"
GRACEFUL = {
    "readinessProbe": {"tcpSocket": {"port": 8000}},
    "lifecycle": {"preStop": {"sleep": {"seconds": 20}}},
}
CASES = [
    pytest.param(row, kthena, id=f"{number}-{kthena}")
    for number, row in enumerate(table(PAGE, "Choose a strategy"))
    if "experimental" not in row[0]
    for kthena in re.findall(r"v\d\.\d", row[0]) or ("v0.4", "v1.0", "v1.1")
]


@pytest.mark.parametrize(("row", "kthena"), CASES)
def test_row_matches_validation(row, kthena, tmp_path):
    workload, strategy, steps, traffic, *_ = row
    name, spec = ("dgd/assist", "06/assist.yaml") if "graph" in workload else ("ms/chat", "05/chat.yaml")

    manifest = example(spec)
    if workload == "Deployment":
        name = "deploy/chat"
        manifest = dump(deployment(**GRACEFUL))

    def validate(**fields):
        rollout = revision_rollout(name, **{"steps": ["50%", "100%"], **fields})
        return problem_codes(tmp_path, {"spec.yaml": manifest, "rollout.yaml": rollout}, "--kthena", kthena)

    chosen = {"strategy": code_spans(strategy)[0]}
    gateway = {"parentRefs": [{"name": "edge"}], "backend": "Service", "targetPort": 8000}
    refusal = "POLICY_INVALID" if chosen["strategy"] == "Whole" else "STEPS_NOT_KEPT"
    assert validate(**chosen) == ([refusal] if steps == "one" else [])
    if "your own" in traffic:
        assert validate(**chosen, route=[]) == ["LAST_PODS_SELECTED"]
    assert ("POLICY_INVALID" in validate(**chosen, gateway=gateway)) == (traffic == "no")


def test_steps_without_a_strategy_are_kept_on_the_default_kthena(tmp_path):
    files = {
        "chat.yaml": example("05/chat.yaml"),
        "rollout.yaml": revision_rollout("ms/chat", steps=[1, "50%", "100%"]),
    }
    assert problem_codes(tmp_path, files) == []
