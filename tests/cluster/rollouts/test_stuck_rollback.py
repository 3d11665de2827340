"""Test that a stuck rollback reports its cause and does not block a corrected revision."""

import pytest

from gitops_rollout.api.errors import Refused
from gitops_rollout.reconcile.report.workload_status import status_of

GOOD, BAD, FIXED = "vllm:0.10.1", "vllm:bad", "vllm:fixed"


@pytest.fixture
def aborted(groups):
    """One of four groups crashes on a bad image, and the rollout has just been aborted."""
    groups.until("Stable")
    groups.player.settle()
    groups.player.stuck.add(f"registry.example.com/{BAD}")
    groups.change(GOOD, BAD)
    groups.until("WaitingForProof", merges=1)
    groups.turn()
    groups.player.settle()
    assert groups.images()[f"registry.example.com/{BAD}"] == 1
    groups.run_command("abort")
    groups.pace = 240
    return groups


def run_passes(stage, count, *, sync=True):
    """Run passes while the controller replaces no pod; return the last report and all warnings by code."""
    warnings = {}
    for _ in range(count):
        if sync:
            stage.sync()
            stage.player._write_status(stage.live("ModelServing", "chat"))
        (report,) = stage.once().workloads
        warnings |= {note.code: note.message for note in report.notes}
    return report, warnings


def finish(stage):
    stage.player.stuck.clear()
    stage.until("Stable")
    return stage.images()


def test_leftover_pods_are_named_and_a_corrected_revision_passes_them(aborted):
    report, warnings = run_passes(aborted, 2)
    assert "chat-3-decode-0-0 (CrashLoopBackOff)" in status_of(report).message
    assert (report.stuck, "ROLLBACK_STUCK" in warnings) == ("", False)

    report, warnings = run_passes(aborted, 3)
    assert f"`kubectl delete pod -n {aborted.namespace} chat-3-decode-0-0`" in warnings["ROLLBACK_STUCK"]
    assert (status_of(report).reason, status_of(report).waiting.who) == (
        "RollingBack",
        "the cluster's operator",
    )

    aborted.change(BAD, FIXED)
    report, warnings = run_passes(aborted, 4)
    assert "chat-3-decode-0-0" in warnings["ROLLBACK_UNFINISHED"]
    assert (report.gate.step, len(aborted.gates())) == ("1", 1)
    assert finish(aborted) == {f"registry.example.com/{FIXED}": 4}


def test_a_rollback_whose_pods_are_still_starting_gets_the_progress_deadline(aborted):
    aborted.player._say("chat-0-decode-0-0", aborted.player._made["chat-0-decode-0-0"][1], ready=False)
    aborted.change(BAD, FIXED)
    report, warnings = run_passes(aborted, 6)
    assert (report.state.offered, warnings.keys() & {"ROLLBACK_STUCK", "ROLLBACK_UNFINISHED"}) == (
        None,
        set(),
    )
    aborted.pace = 1800
    assert run_passes(aborted, 4)[0].state.offered is not None


def test_a_rollback_that_is_never_applied_ends_only_by_command(aborted):
    with pytest.raises(Refused, match="nothing to resume"):
        aborted.run_command("resume")
    aborted.change(BAD, FIXED)
    aborted.pace = 1800
    report, warnings = run_passes(aborted, 4, sync=False)
    assert (status_of(report).reason, aborted.gates()) == ("RollingBack", [])
    assert f"gitops-rollout resume ms/chat -n {aborted.namespace}" in warnings["ROLLBACK_STUCK"]

    assert "ROLLBACK_UNFINISHED" in {note.code for note in aborted.run_command("resume").notes}
    aborted.pace = 15
    run_passes(aborted, 1, sync=False)
    assert aborted.merge() == "1"
    assert finish(aborted) == {f"registry.example.com/{FIXED}": 4}
