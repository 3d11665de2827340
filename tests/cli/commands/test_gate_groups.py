"""Test listing a gate group, and approving or declining it with `--together`."""

import json

from tests.cli.shell import CommandResult, Team, run
from tests.reconcile.support.specs import policy, serving

WORKLOAD_A = ("ms/a", "-n", "serving")


def run_with_gate_groups(team: Team, *words: str) -> CommandResult:
    pipeline = {"source": {"url": str(team.source)}, "output": {"url": str(team.output)}, "kthena": "v1.1"}
    settings = {"cache": str(team.folder / "cache"), "pipelines": [{**pipeline, "gateGroup": True}]}
    (team.folder / "settings.yaml").write_text(json.dumps(settings), encoding="utf-8")
    return run(*words, "--config", team.folder / "settings.yaml")


def test_a_group_is_listed_approved_and_declined_at_once(team: Team) -> None:
    for image in ("engine:1", "engine:2"):
        files = {f"{name}.yaml": serving(name, image, policy="steps") for name in ("a", "b")}
        team.commit({"policy.yaml": policy(), **files})
        assert run_with_gate_groups(team, "once").code == 0
    assert (
        "2 of them at once, merge gitops-rollout/gate/_group/"
        in run_with_gate_groups(team, "gate", "list").out
    )
    assert run_with_gate_groups(team, "gate", "approve", *WORKLOAD_A, "--together").code == 0
    assert [gate.rpartition("/")[2][:7] for gate in team.gates()] == ["1-50pct", "1-50pct"]
    assert run_with_gate_groups(team, "gate", "decline", *WORKLOAD_A, "--together").code == 0
    assert team.gates() == []
    assert (
        "is in no gate group" in run_with_gate_groups(team, "gate", "decline", *WORKLOAD_A, "--together").err
    )
