"""`status NAME` skips workloads at rest, and prints what it would without a cache."""

import shutil

import pytest

from gitops_rollout.reconcile.reconciler import Reconciler
from tests.cli.shell import create_team
from tests.reconcile.support.specs import policy, serving

pytestmark = pytest.mark.slow


def test_skipping_workloads_at_rest_changes_no_output(tmp_path, monkeypatch):
    team = create_team(tmp_path)
    team.commit({f"{name}.yaml": serving(name) for name in ("chat", "resting", "gated")})
    team.commit({"steps.yaml": policy(), "warned.yaml": serving("warned", replicas=1, policy="steps")})
    team.settle()
    team.commit({"gated.yaml": serving("gated", "engine:2")})
    team.settle()
    team.settle()
    planned, plan = set(), Reconciler.plan_workload

    def record(reconciler, snapshot, location, *rest):
        planned.add(location.key.name)
        return plan(reconciler, snapshot, location, *rest)

    monkeypatch.setattr(Reconciler, "plan_workload", record)
    warm = team.json("status", "chat")
    assert planned == {"chat"}
    assert (bool(warm["warnings"]), bool(team.json("status", "warned")["warnings"])) == (False, True)
    assert "ms/resting" in team("status", "ms/restin", "-n", "serving").err
    shutil.rmtree(tmp_path / "cache")
    assert team.json("status", "chat") == warm
