"""One replica behind its Service: model swaps, quick fixes, parking and waking. A load takes ten minutes."""

from datetime import timedelta
from threading import Event

import pytest

from gitops_rollout.checks.probe.form_comparison import FormComparer
from gitops_rollout.checks.probe.prober import Prober
from gitops_rollout.output.attempts import follow_attempt
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.registry import kind_named
from tests import gitrepo
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.single_replica import DOWNTIME, open_owner

pytestmark = pytest.mark.slow

OTHER_POLICY = """
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: other, namespace: serving}
spec: {workload: Deployment/other, strategy: Recreate}
"""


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


def start(owner, tag="crash", **policy):
    owner.adopt(capacity=DOWNTIME, **policy)
    owner.write(tag)
    owner.run_until(lambda: owner.started)
    owner.turn()
    owner.turn(seconds=180)


def test_fix_of_a_crash_does_not_wait_for_stable_to_load(owner):
    start(owner)
    owner.write("fix")
    assert owner.run_until(lambda: "fix" in owner.started) < 1
    owner.run_until(lambda: owner.served == "fix")
    assert (owner.started, owner.merges) == (["crash", "fix"], 2)


@pytest.mark.parametrize(("gate", "model"), [("Merge", "chat"), ("Automatic", "large")])
def test_unapproved_fix_does_not_delay_stable(owner, gate, model):
    start(owner, gate=gate)
    owner.write("fix", model=model)
    owner.wait(2)
    assert "this merge stops the start of" in owner.gate_text()
    owner.turn(seconds=120)  # the third restart
    assert owner.started == ["crash", "old"]
    owner.run_until(lambda: owner.served == "old", merging=False)
    assert owner.gates()


def test_automatic_fix_comes_before_the_rollback(owner):
    start(owner, gate="Automatic")
    owner.write("fix")
    owner.turn(seconds=150)
    owner.turn(seconds=60)  # the third restart
    assert owner.started == ["crash", "fix"]


@pytest.mark.parametrize("command", [None, Command.DECLINE], ids=["open", "declined"])
def test_unapproved_commit_lets_a_load_finish(owner, command):
    start(owner, "new")
    owner.write("next")
    owner.wait(2)
    owner.turn(command)
    owner.turn(seconds=330)
    assert owner.run_until(lambda: owner.served == "new", merging=False) < 1
    owner.run_until(lambda: len(owner.cluster().deployments) == 1, merging=False)
    owner.wait(3)
    assert (owner.started, bool(owner.gates())) == (["new"], command is None)

    with owner.open() as runner:
        location = WorkloadLocation(runner.output, "rollouts", owner.workload, kind_named("Deployment"))
        last = follow_attempt(Lineage(location, owner.head()), 1)[-1]
    assert last.after.stable == last.revision


def roll_back(owner, strategy, fix="fix"):
    owner.adopt(
        strategy=strategy, gate="Automatic", **({"capacity": DOWNTIME} if strategy == "Parallel" else {})
    )
    owner.write("bad")
    owner.run_until(lambda: owner.served == "bad")
    owner.run_until(lambda: owner.turn().state.offered is None)
    owner.turn(Command(CommandKind.ROLLBACK, immediate=True))
    owner.wait(2)
    owner.answered.clear()
    owner.write(fix)
    owner.wait(3)


@pytest.mark.parametrize("strategy", ["Parallel", "Recreate"])
def test_automatic_fix_waits_for_the_load_of_a_rollback(owner, strategy):
    roll_back(owner, strategy)
    owner.run_until(lambda: owner.served == "old", merging=False)
    assert owner.started == ["bad", "old"]
    owner.run_until(lambda: owner.served == "fix", merging=False)
    assert "bad" not in owner.answered


@pytest.mark.parametrize("strategy", ["Parallel", "Recreate"])
def test_merged_fix_does_not_wait_for_the_load_of_a_rollback(owner, strategy):
    roll_back(owner, strategy)
    assert "merge its gate only if it will serve sooner" in owner.gate_text()
    assert owner.run_until(lambda: owner.served == "fix") < 12
    assert (owner.started, owner.answered) == (["bad", "old", "fix"], {"", "fix"})


@pytest.mark.parametrize("strategy", ["Parallel", "Recreate"])
@pytest.mark.parametrize("fix", ["crash", "aborted"])
def test_bad_fix_in_place_of_a_rollback_ends_on_the_restored_revision(owner, strategy, fix):
    roll_back(owner, strategy, fix)
    owner.run_until(lambda: fix in owner.started)
    if fix == "aborted":
        owner.turn(Command.ABORT)
    owner.run_until(lambda: owner.served == "old", merging=False)
    owner.wait(3)
    assert (owner.started, owner.answered) == (["bad", "old", fix, "old"], {"", "old"})
    assert len(owner.cluster().deployments) == 1
    assert "complete" not in gitrepo.git(owner.output, "log", "-6", "--format=%s", "main")


def test_parking_before_the_rollout_ends_leaves_stable_stopped(owner):
    start(owner, "new")
    owner.turn(seconds=420)
    owner.run_until(lambda: owner.served)
    for replicas in (0, 1):
        owner.write("new", replicas)
        owner.turn()
    assert owner.started == ["new", "new"]


def test_fixes_replace_a_waking_revision_and_may_return_to_it(owner):
    owner.adopt(0, gate="Automatic")
    for tag, replicas in (("new", 1), ("crash", 1), ("new", 2)):
        owner.write(tag, replicas)
        owner.wait(3)
    owner.run_until(lambda: len(owner.cluster().deployments) == 1)
    assert (owner.served, owner.started) == ("new", ["new", "crash", "new", "new"])


def test_automatic_fix_may_affect_clients_if_stable_cannot_start(owner):
    owner.adopt(tag="flag", capacity=DOWNTIME, gate="Automatic")
    for tag in ("crash", "fix"):
        owner.write(tag, model="small")
        owner.wait(3)
    assert owner.started == ["crash", "fix"]


@pytest.mark.parametrize(
    ("tag", "seconds", "threshold", "returns"),
    [("flag", 20, 3, True), ("flag", 20, 4, False), ("crash", 120, 3, False)],
)
def test_second_quick_exit_ends_a_downtime(owner, tag, seconds, threshold, returns):
    owner.adopt(capacity=DOWNTIME, failureThreshold=threshold, gate="Automatic")
    owner.write(tag)
    owner.run_until(lambda: owner.started)
    owner.turn(seconds=seconds)
    assert owner.started == [tag]
    owner.turn(seconds=seconds)
    assert ("old" in owner.started) is returns


@pytest.mark.parametrize("strategy", ["Parallel", "Recreate"])
def test_crash_at_the_end_of_a_load_gets_no_second_try(owner, strategy):
    owner.adopt(strategy=strategy, **({"capacity": DOWNTIME} if strategy == "Parallel" else {}))
    owner.write("late")
    owner.run_until(lambda: owner.started)
    assert 10 <= owner.run_until(lambda: "old" in owner.started) < 13


@pytest.mark.parametrize("result", [None, Finding(Answer.NO, "no tool call")], ids=["passes", "fails"])
def test_candidate_serves_while_its_probe_finishes(owner, monkeypatch, result):
    start(owner, "new", on_failure="Hold")
    sound = Event()
    released = Event()
    monkeypatch.setattr(FormComparer, "compare", lambda *_: released.wait(60) and result)
    prober = Prober(sound.set)

    def run_passes(count):
        for _ in range(count):
            owner.later(minutes=10)
            with owner.open() as runner:
                runner.prober = prober
                runner.run_pass(owner.now)

    run_passes(1)
    assert sound.wait(60)
    run_passes(6)
    assert (owner.served, len(owner.cluster().deployments)) == ("new", 2)

    released.set()
    prober.finish()
    run_passes(4)
    assert (owner.served, len(owner.cluster().deployments)) == ("old" if result else "new", 1)


def test_bad_fix_is_compared_with_stable_and_ends_on_it(owner):
    start(owner)
    owner.write("renamed")
    owner.run_until(lambda: "renamed" in owner.started)
    owner.run_until(lambda: owner.served)
    assert (owner.served, owner.started) == ("old", ["crash", "renamed", "old"])


@pytest.mark.parametrize(
    ("replicas", "capacity"), [(1, DOWNTIME), (4, {}), (4, DOWNTIME)], ids=["one", "four", "rounds"]
)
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
def test_bad_revision_gets_no_request_on_waking_and_stable_starts(owner, tag):
    owner.adopt(0, timeouts={"progress": "15m"})
    owner.write(tag)
    owner.run_until(lambda: owner.served)
    assert (owner.served, owner.started) == ("old", [tag, "old"])


def test_stable_wakes_if_nobody_merges_and_a_late_merge_does_not_wait_for_its_load(owner):
    owner.adopt(0, capacity=DOWNTIME)
    owner.write("new")
    report = owner.wait(3)
    assert "Stable starts instead if you decline it, or after 10m" in owner.gate_text()
    assert f"stable starts instead at {format_timestamp(report.look_again)}" in status_of(report).message

    owner.now = report.look_again - timedelta(seconds=2)
    owner.turn(seconds=1)
    assert not owner.started
    owner.turn(seconds=1)
    assert owner.started == ["old"]

    assert owner.run_until(lambda: "new" in owner.started) < 2
    owner.run_until(lambda: owner.served == "new")
    assert (owner.started, owner.merges) == (["old", "new"], 1)


def test_stable_wakes_under_manual_proof_although_no_input_changes(owner):
    owner.adopt(0, proof="Manual")
    owner.write("new")
    owner.wait(3)
    owner.turn(seconds=600)
    assert owner.started == ["old"]


def test_a_merge_that_is_noticed_after_the_deadline_starts_only_the_new_revision(owner):
    owner.adopt(0)
    owner.write("new")
    owner.wait(3)
    owner.merge()
    owner.turn(seconds=3600)
    assert owner.started == ["new"]


@pytest.mark.parametrize(
    ("gate", "parks", "started"),
    [("Merge", True, ["old"]), ("Merge", False, []), ("Automatic", True, ["new"])],
)
def test_a_model_that_replaces_another_waits_for_no_person(owner, gate, parks, started):
    def write_other(replicas):
        owner.commit({"specs/other.yaml": dump(deployment("vllm:other", "other", replicas, args=["other"]))})

    write_other(int(parks))
    owner.commit({"specs/other-rollout.yaml": OTHER_POLICY})
    owner.adopt(0, gate=gate)
    owner.write("new", 0)
    owner.wait(2)

    write_other(0)
    owner.write("new", 1)
    owner.wait(3)

    assert owner.started == started


@pytest.mark.parametrize("obstacle", ["abort", "decline", "suspend"])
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
