"""Without a route, new pods serve at once. The probe still keeps a bad revision from becoming stable."""

from datetime import timedelta

import pytest

from gitops_rollout.checks.probe import client
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.checks.probe.support import MARKS
from tests.cluster.conftest import groups as groups  # noqa: PLC0414  # a fixture
from tests.reconcile.support.single_replica import open_owner
from tests.servers.engine import Engine, Engines

pytestmark = pytest.mark.slow
OLD, NEW = "registry.example.com/vllm:0.10.1", "registry.example.com/vllm:0.10.2"


@pytest.fixture
def owner(tmp_path, monkeypatch):
    with open_owner(tmp_path, monkeypatch) as world:
        yield world


@pytest.mark.parametrize(
    ("replicas", "policy"),
    [(1, {"strategy": "Recreate"}), (2, {}), (4, {"capacity": {"maxSurge": 1}})],
    ids=["Recreate", "Parallel", "rounds"],
)
def test_garbled_deployment_is_rolled_back_and_its_fix_completes(owner, replicas, policy):
    owner.adopt(replicas, route=None, gate="Once", **policy)
    stable = owner.current.state.stable
    owner.write("garbage", replicas)
    owner.run_until(lambda: "garbage" in owner.started)
    owner.run_until(lambda: owner.served == "old" and owner.current.state.candidate is None, merging=False)
    state = owner.current.state
    assert (state.stable, state.rejected.why, owner.started.count("garbage")) == (stable, "failed", 1)

    owner.write("fix", replicas)
    owner.run_until(lambda: owner.served == "fix")
    owner.run_until(lambda: owner.current.state.stable != stable)
    assert (owner.served, owner.merges) == ("fix", 2)


@pytest.mark.parametrize(("replicas", "steps"), [(4, "[1, 50%, 100%]"), (4, "[100%]"), (1, "[1, 100%]")])
def test_garbled_groups_are_rolled_back_in_place(groups, monkeypatch, replicas, steps):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)
    fields = "proof: Cluster\n  gate: Once\n  checks: [{preset: probe, onFailure: Rollback}]"
    groups.change("[1, 50%, 100%]", f"{steps}\n  {fields}", "policy.yaml")
    groups.change("replicas: 4", f"replicas: {replicas}")
    candidate = Engine(**MARKS)
    groups.engines = Engines(groups.server, groups.namespace, {OLD: Engine(), NEW: candidate}.get)
    groups.now -= timedelta(minutes=30)
    groups.pace = 60
    groups.until("Stable")
    groups.change(OLD, NEW)
    assert "gives repeating answers" in status_of(groups.until("Failed", merges=1)).message
    assert groups.images() == {OLD: replicas}

    candidate.deltas = Engine().deltas
    groups.run_command("retry")
    groups.until("Stable", merges=1)
    assert groups.images() == {NEW: replicas}
