"""Test on the real Kthena that a gate counts its restarts from the live ordinals."""

from tests import gitrepo
from tests.servers.kthena import MERGE


def leave_gap(scene, policy):
    """Deploy four groups and scale down to groups 0, 2 and 3. Offer a new revision."""
    scene.require_steps()
    stage = scene.stage
    scene.deploy(policy)
    cheap = {"metadata": {"annotations": {"controller.kubernetes.io/pod-deletion-cost": "-100"}}}
    stage.server.ask("PATCH", f"/api/v1/namespaces/{stage.namespace}/pods/chat-1-server-0-0", cheap, MERGE)
    scene.scale(4, 3)
    assert sorted(scene.images()) == ["chat-0", "chat-2", "chat-3"]
    stage.change("1.0.0", "2.0.0")
    stage.until("WaitingForGate", merges=0)


def gate_text(stage):
    (gate,) = stage.gates()
    return gitrepo.git(stage.team.output, "log", "-1", "--format=%B", gate)


def test_gate_counts_the_groups_that_restart_to_fill_a_gap(scene):
    leave_gap(scene, "proof: Cluster, steps: [{replicas: 1, gate: Automatic}, 100%]")
    before = set(scene.kubelet.pods)
    assert "restarts 2 pods (whole rollout: 3 pods)" in gate_text(scene.stage)

    scene.stage.until("WaitingForGate", merges=1)

    assert len(before - scene.kubelet.pods.keys()) == 2


def test_scaling_up_and_down_closes_the_gap(scene):
    leave_gap(scene, "steps: [1, 100%]")
    scene.scale(3, 4)
    scene.scale(4, 3)
    scene.stage.until("WaitingForGate", merges=0)
    before = set(scene.kubelet.pods)
    assert "ORDINAL_GAPS" not in gate_text(scene.stage)

    scene.stage.until("WaitingForGate", merges=1)

    assert len(before - scene.kubelet.pods.keys()) == 1
    assert scene.fewest_ready() == 2
