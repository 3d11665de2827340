"""Test parking and steps against what really runs: Kthena's recorded revisions and the groups' ordinals."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import at
from gitops_rollout.planner import plan
from gitops_rollout.planner.state import migrations
from gitops_rollout.planner.state.inherited import Inherited
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.cluster.support.stage import KthenaPlayers
from tests.servers.kthena import KthenaPlayer

OLD, NEW = "0.10.1", "0.10.2"
IMAGE = "registry.example.com/vllm:{}"


def park(stage):
    stage.change("\nspec:\n", "\nspec:\n  parking: true\n", "policy.yaml")


def partition(stage):
    live = stage.live("ModelServing", "chat")
    return at(live, "spec", "rolloutStrategy", "rollingUpdateConfiguration", "partition")


def scale(stage, old, new):
    stage.change(f"\n  replicas: {old}", f"\n  replicas: {new}")
    stage.once()
    stage.sync()
    stage.player.settle()


def test_new_workload_is_parked_once_its_revision_is_recorded(groups):
    park(groups)
    groups.once()
    groups.sync()
    (report,) = groups.once().workloads
    assert (partition(groups), [note.code for note in report.notes]) == (None, ["NOT_PARKED"])

    groups.until("Stable")
    assert (partition(groups), groups.said[-1]) == ("100%", "park it")

    groups.change(OLD, NEW)
    groups.until("Stable")
    assert (groups.images(), partition(groups)) == ({IMAGE.format(NEW): 4}, "100%")


def test_first_gate_waits_until_the_revision_that_v1_0_has_not_recorded_exists(groups):
    groups.players = [KthenaPlayer(groups.server, groups.namespace, "chat", Kthena.V1_0)]
    groups.change(
        "  replicas: 4\n",
        "  replicas: 4\n  rolloutStrategy: {rollingUpdateConfiguration: {partition: 100%}}\n",
    )
    groups.until("Stable")
    groups.change("{partition: 100%}", "{}")
    groups.change(OLD, NEW)
    groups.until("WaitingForProof", merges=0)
    assert "is not recorded" in status_of(groups.turn()).message
    assert not groups.gates()

    scale(groups, 4, 5)
    groups.until("WaitingForGate", merges=0)


def test_object_renamed_by_a_parallel_rollout_can_take_a_step_in_place(groups):
    parallel = "\nspec:\n  strategy: Parallel\n  renames: Accepted\n"
    groups.players = [KthenaPlayers(groups)]
    groups.change("[1, 50%, 100%]", "[100%]", "policy.yaml")
    groups.change("\nspec:\n", parallel, "policy.yaml")
    groups.until("Stable")
    groups.change(OLD, NEW)
    groups.until("Stable")
    groups.change(parallel, "\nspec:\n", "policy.yaml")
    groups.change("[100%]", "[1, 100%]", "policy.yaml")
    groups.until("Stable")

    groups.change(NEW, "0.10.3")

    assert groups.until("WaitingForGate", merges=0).gate.step == "1"


def test_parked_rollback_uncovers_a_lost_group_that_returned_as_the_candidate(groups):
    park(groups)
    groups.until("Stable")
    groups.change(OLD, NEW)
    groups.until("WaitingForGate", merges=2)
    controller = groups.player.controller
    candidate = controller.groups[3].revision
    groups.run_command("abort")
    groups.sync()
    groups.player.tick()
    controller.current = candidate  # as after a scale-down that left only the candidate's groups
    controller.die(controller.groups[1].uid)
    groups.player.settle()
    assert groups.protected() == {IMAGE.format(OLD), IMAGE.format(NEW)}
    untouched = controller.groups[0].uid

    groups.until("Aborted")

    assert groups.images() == {IMAGE.format(OLD): 4}
    assert controller.groups[0].uid == untouched


def leave_gap(groups):
    groups.change("steps: [1, ", "proof: Cluster\n  steps: [{replicas: 1, gate: Automatic}, ", "policy.yaml")
    groups.until("Stable")
    groups.change("\n  replicas: 4", "\n  replicas: 3")
    groups.once()
    groups.sync()
    controller = groups.player.controller
    controller.set_ready(controller.groups[1].uid, ready=False)  # so the scale-down removes group 1
    groups.player.settle()
    return controller


def test_step_waits_for_gaps_until_a_promotion_overrides_them(groups):
    controller = leave_gap(groups)
    before = dict(controller.groups)
    groups.change(OLD, NEW)

    groups.until("Closed", merges=0)

    assert "raise the replicas by 1" in status_of(groups.turn()).message
    assert groups.typed("promote", "chat", "--to", "1").code != 0
    assert not groups.gates()
    assert controller.groups == before
    assert groups.typed("promote", "chat", "--to", "1", "--override", "--reason", "quiet hour").code == 0
    groups.until("Stable")


@pytest.mark.parametrize("closed", [False, True])
def test_step_counts_restarts_from_the_live_ordinals(groups, closed, monkeypatch):
    controller = leave_gap(groups)
    if closed:
        scale(groups, 3, 4)
        scale(groups, 4, 3)
    else:  # as if an earlier release had offered the revision
        inherited = Inherited(ignores_ordinal_gaps=True)
        monkeypatch.setattr(migrations, "_list_inherited_rules", lambda _: inherited)
        monkeypatch.setattr(plan, "NOTHING_INHERITED", inherited)
    before = {group.uid for group in controller.groups.values()}
    groups.change(OLD, NEW)

    report = groups.until("WaitingForGate", merges=0)

    assert report.gate.step == ("50pct" if closed else "1")
    if not closed:
        text = gitrepo.git(groups.team.output, "log", "-1", "--format=%B", *groups.gates())
        assert "restarts 2 pods with 2 GPUs (whole rollout: 3 pods" in text
        assert "WARN ORDINAL_GAPS" in text
        assert "Rollout-Gate: Automatic" not in text
        groups.until("WaitingForGate", merges=1)
    assert len(before - {group.uid for group in controller.groups.values()}) == (1 if closed else 2)
