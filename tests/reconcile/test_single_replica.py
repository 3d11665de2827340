"""One replica behind its Service: model swaps, quick fixes, parking and waking. A load takes ten minutes."""

import pytest

from gitops_rollout.rollout.state.inputs import Command
from tests.reconcile.support.single_replica import DOWNTIME, open_owner

pytestmark = pytest.mark.slow


@pytest.fixture
def owner(tmp_path, monkeypatch):
    with open_owner(tmp_path, monkeypatch) as world:
        yield world


def test_automatic_model_swap_waits_for_one_merge_and_loads_once(owner):
    owner.adopt(capacity=DOWNTIME, gate="Automatic")
    owner.write("new", model="large")
    owner.wait(6)
    assert owner.answered == {"old"}
    assert "requests for the model chat will fail; clients must ask for large" in owner.gate_text()
    assert "Rollout-Gate: Automatic" not in owner.gate_text()

    owner.run_until(lambda: owner.served == "new")

    assert (owner.started, owner.merges) == (["new"], 1)


def test_merge_accepts_only_the_predicted_name(owner):
    owner.adopt(capacity=DOWNTIME)
    owner.write("renamed", model="large")
    owner.run_until(lambda: "old" in owner.started)
    assert "renamed" not in owner.answered


def crash(owner):
    owner.adopt(capacity=DOWNTIME)
    owner.write("crash")
    owner.run_until(lambda: owner.started)
    owner.turn()
    owner.turn(seconds=180)


def test_fix_of_a_crash_does_not_wait_for_stable_to_load(owner):
    crash(owner)
    owner.write("fix")
    assert owner.run_until(lambda: "fix" in owner.started) < 3
    owner.run_until(lambda: owner.served == "fix")
    assert owner.merges == 2


def test_unapproved_fix_does_not_delay_stable(owner):
    crash(owner)
    owner.write("fix")
    assert owner.run_until(lambda: owner.served == "old", merging=False) < 13
    assert owner.started == ["crash", "old"]


def test_bad_fix_is_compared_with_stable_and_ends_on_it(owner):
    crash(owner)
    owner.write("renamed")
    owner.run_until(lambda: "renamed" in owner.started)
    owner.run_until(lambda: owner.served)
    assert owner.served == "old"


@pytest.mark.parametrize(
    ("replicas", "capacity"), [(1, DOWNTIME), (4, {}), (4, DOWNTIME)], ids=["one", "four", "rounds"]
)
@pytest.mark.sampled(1)
def test_parked_workload_opens_no_gate_and_wakes_as_the_new_revision(owner, replicas, capacity):
    owner.adopt(0, capacity=capacity)
    owner.write("skipped", 0)
    owner.wait(3)
    assert not owner.gates()

    owner.write("new", replicas)
    owner.run_until(owner.gates)
    assert "nothing runs until you merge this" in owner.gate_text()
    assert "stops stable" not in owner.gate_text()
    owner.run_until(lambda: len(owner.cluster().deployments) == 1 and owner.served == "new")

    assert (owner.started, owner.merges) == (["new"] * replicas, 1)


@pytest.mark.parametrize("tag", ["garbage", "crash"])
@pytest.mark.sampled(1)
def test_bad_revision_gets_no_request_on_waking_and_stable_starts(owner, tag):
    owner.adopt(0, timeouts={"progress": "15m"})
    owner.write(tag)
    owner.run_until(lambda: owner.served)
    assert (owner.served, owner.started) == ("old", [tag, "old"])


@pytest.mark.parametrize("obstacle", ["abort", "decline", "suspend"])
@pytest.mark.sampled(1)
def test_stable_wakes_if_the_new_revision_may_not_start(owner, obstacle):
    owner.adopt(0)
    owner.write("new")
    owner.wait(3)
    assert not owner.started

    if obstacle == "suspend":
        owner.write_policy(suspend=True)
    owner.turn({"abort": Command.ABORT, "decline": Command.DECLINE}.get(obstacle))

    assert owner.started == ["old"]
    owner.run_until(lambda: owner.served == "old", merging=False)
