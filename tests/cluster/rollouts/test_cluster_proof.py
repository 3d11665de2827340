"""Test that `proof: Cluster` advances a rollout by counting pods, and does not trust the workload's
status.
"""

import socket

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.support.first_step import NEW, OLD, run_first_step
from tests.cluster.support.stage import Stage


def test_a_new_workload_needs_no_gate_and_a_rollout_one_per_step(groups: Stage) -> None:
    groups.until("Stable")
    assert (groups.merged, groups.images()) == ([], {OLD: 4})
    groups.change("0.10.1", "0.10.2")
    groups.until("Stable")
    assert (groups.merged, groups.images()) == (["1", "50pct", "100pct"], {NEW: 4})


def test_a_crashing_candidate_gets_no_further_gate(groups: Stage) -> None:
    groups.until("Stable")
    groups.player.stuck.add(NEW)
    groups.change("0.10.1", "0.10.2")
    report = groups.until("WaitingForProof", merges=1)
    status = status_of(report)
    assert "0 of 1 replicas of decode are serving" in status.message
    assert groups.gates() == []
    assert "CrashLoopBackOff" in status.message
    assert status.waiting is not None
    assert status.waiting.how.startswith(
        f"kubectl get pods -n {groups.namespace} -l modelserving.volcano.sh/name=chat"
    )


def test_a_candidate_whose_pods_are_replaced_at_each_crash_is_aborted(groups: Stage) -> None:
    groups.until("Stable")
    groups.player.crashing.add(NEW)
    groups.change("0.10.1", "0.10.2")
    groups.until("WaitingForGate", merges=0)
    groups.merge()
    for expected in (
        "exited with code 3 (Error)",
        "3 times without becoming Ready; its container main exited",
    ):
        for _ in range(3):
            groups.turn()
        status = groups.typed("status", "chat")
        assert expected in " ".join((status.out + status.err).split())
    groups.until("Failed")
    assert groups.images() == {OLD: 4}
    assert "your log store" in " ".join(groups.typed("status", "chat").out.split())
    events = groups.typed("history", "chat", "-o", "json").json["events"]
    assert [event["who"] for event in events if "is unhealthy" in event["what"]] == ["gitops-rollout"]
    # Only the first publication and the new image came from the source.
    assert [event for event in events if event["who"].endswith("(source)")] == events[-2:]


def test_abort_works_while_the_cluster_is_unreachable(groups: Stage) -> None:
    run_first_step(groups).unplug()
    assert groups.run_command("abort").change_summary != ""
    groups.sync()
    groups.player.settle()
    assert groups.images() == {OLD: 4}


def test_abort_works_while_the_cluster_hangs(groups: Stage) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        run_first_step(groups).unplug(silent.getsockname()[1])
        assert groups.run_command("abort").change_summary != ""


def test_a_rollout_does_not_advance_while_the_cluster_is_unreachable(groups: Stage) -> None:
    before = run_first_step(groups).images()
    groups.unplug()
    report = groups.until("WaitingForProof", merges=0)
    assert "does not answer" in status_of(report).message
    assert (groups.gates(), groups.images()) == ([], before)


def test_a_status_that_says_stable_while_pods_run_the_candidate_is_not_believed(groups: Stage) -> None:
    run_first_step(groups).player.lies = True
    groups.run_command("abort")
    for _ in range(3):
        report = groups.turn()
    assert report is not None
    status = status_of(report)
    assert (status.reason, groups.images()) == ("RollingBack", {OLD: 3, NEW: 1})
    groups.player.lies = False
    groups.until("Aborted")
    assert (groups.merged, groups.images()) == (["1"], {OLD: 4})
