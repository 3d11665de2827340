"""Test rollouts when the cluster is not as expected: lost history, a re-created workload, another controller
version, or objects newer than the output branch.
"""

import shutil
from pathlib import Path

from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.first_step import NEW, OLD, run_first_step
from tests.cluster.support.stage import Stage
from tests.servers.api_server import ApiServer
from tests.servers.kthena import REVISIONS


def test_a_step_waits_while_a_protected_group_would_come_back_on_the_candidate(groups: Stage) -> None:
    run_first_step(groups)
    named = groups.live("ModelServing", "chat")["status"]["currentRevision"]
    gone = groups.server.ask("DELETE", f"{REVISIONS.format(groups.namespace)}/chat-{named}")
    assert gone.status == 200
    message = status_of(groups.until("Closed", merges=0)).message
    assert ("whose ControllerRevision is missing" in message, groups.gates()) == (True, [])
    assert groups.run_command("abort").change_summary != ""


def test_a_recreated_workload_is_detected_and_can_be_aborted(groups: Stage) -> None:
    run_first_step(groups)
    assert groups.server.ask("DELETE", groups.player.path).status == 200
    groups.player.tick()
    groups.sync_all()
    message = status_of(groups.until("WaitingForProof", merges=0)).message
    assert "its object was re-created" in groups.said
    # Kthena's history of stable is gone, so all four groups run the candidate although one was approved.
    assert ("would come back on the candidate" in message, groups.images()) == (True, {NEW: 4})
    groups.run_command("abort")
    groups.until("Aborted")
    assert groups.images() == {OLD: 4}


def test_the_observed_controller_version_overrides_the_settings(server: ApiServer, tmp_path: Path) -> None:
    stage = stage_example(server, tmp_path, "14-in-place", kthena="v1.0")
    stage.until("Stable")
    stage.change("0.10.1", "0.10.2")
    stage.until("WaitingForGate", merges=1)
    shutil.rmtree(stage.team.folder / "cache")
    assert stage.once().had_nothing_to_push
    stage.until("Stable")
    assert stage.merged == ["1", "50pct", "100pct"]


def test_a_rewound_branch_continues_above_the_live_change_number(groups: Stage) -> None:
    groups.until("Stable")
    before = gitrepo.head(groups.team.output) or ""
    for count in (5, 6):
        groups.change(f"replicas: {count - 1}", f"replicas: {count}")
        groups.until("Stable")
    live = change_number_of(groups.live("ModelServing", "chat")) or 0
    gitrepo.git(groups.team.output, "update-ref", "refs/heads/main", before)
    shutil.rmtree(groups.team.folder / "cache")  # the cache remembers the old head
    groups.once()
    groups.until("Stable")
    assert (change_number_of(groups.live("ModelServing", "chat")) or 0) > live > 1
