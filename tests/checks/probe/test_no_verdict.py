"""A probe that cannot test a Deployment asks a person, and neither passes nor prolongs an outage."""

import pytest

from gitops_rollout.checks.probe import rate_limit
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.reconcile.support.single_replica import DOWNTIME, open_owner, tag_of
from tests.servers.engine import PORT, Engine, serve_engine

pytestmark = pytest.mark.slow


@pytest.fixture
def owner(tmp_path, monkeypatch):
    with open_owner(tmp_path, monkeypatch) as world:
        yield world


def require_key(owner, *tags):
    owner.serve = lambda pod, address: serve_engine(
        Engine(key="s3cret" * (tag_of(pod) in tags)), address, PORT
    )


def finish(owner):
    owner.run_until(lambda: owner.served == "new")
    owner.run_until(lambda: status_of(owner.current).reason == "Stable")


@pytest.mark.parametrize(
    "policy", [{}, {"capacity": DOWNTIME}, {"strategy": "Recreate", "route": None}], ids=str
)
def test_api_key_costs_one_merge_that_comes_before_any_client(owner, policy):
    require_key(owner, "old", "new")
    owner.adopt(gate="Automatic", **policy)
    owner.write("new")
    owner.run_until(owner.gates, merging=False)
    assert "this merge goes on regardless" in owner.gate_text()
    assert "cluster.probeKeys" in owner.turn(seconds=86400).doubts[0].message
    assert owner.answered == {"old"}
    finish(owner)
    assert (owner.started, owner.merges) == (["new"], 1)


def test_candidate_without_a_verdict_ends_the_downtime_but_needs_a_merge_to_become_stable(owner, monkeypatch):
    owner.adopt(gate="Automatic", capacity=DOWNTIME)
    owner.serve = lambda _pod, address: serve_engine(Engine(fault=429), address, PORT)
    monkeypatch.setattr(rate_limit, "_MAX_TRIES", 0)
    owner.write("new")
    owner.run_until(lambda: owner.started)
    assert owner.run_until(lambda: owner.served == "new", merging=False) < 14
    owner.run_until(owner.gates, merging=False)
    assert owner.turn(seconds=86400).gate.step == "complete"
    finish(owner)


def test_server_with_another_api_wakes_and_is_not_rejected(owner):
    owner.serve = lambda _pod, address: serve_engine(Engine(prefix="/other"), address, PORT)
    owner.adopt(0, gate="Automatic")
    owner.write("new")
    owner.run_until(lambda: owner.served == "new", merging=False)
    owner.run_until(owner.gates, merging=False)
    assert owner.turn().gate.step == "complete"


def test_round_without_a_verdict_returns_stable_its_replicas_and_rejects_nothing(owner):
    require_key(owner, "old", "new")
    owner.adopt(4, gate="Automatic", capacity={"maxSurge": 0, "maxUnavailable": 1})
    owner.write("new", 4)
    owner.run_until(owner.gates, merging=False)
    report = owner.turn(seconds=7200)
    assert (report.change_summary.endswith("no verdict"), status_of(report).reason) == (True, "RollingBack")
    owner.run_until(lambda: owner.current.state.candidate is None and owner.gates(), merging=False)
    assert "the last try could not be judged" in owner.gate_text()
    assert (owner.answered, owner.current.state.rejected) == ({"old"}, None)
    owner.run_until(lambda: "new" in owner.served)
    assert owner.merges == 1
