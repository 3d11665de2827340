"""Test on the real Kthena that a gate counts its restarts from the live ordinals."""

from tests import gitrepo
from tests.servers.kthena import MERGE


def leave_gap(environment, policy):
    """Deploy four groups and scale down to groups 0, 2 and 3. Offer a new revision."""
    environment.require_steps()
    stage = environment.stage
    environment.deploy(policy)
    cheap = {"metadata": {"annotations": {"controller.kubernetes.io/pod-deletion-cost": "-100"}}}
    stage.server.ask("PATCH", f"/api/v1/namespaces/{stage.namespace}/pods/chat-1-server-0-0", cheap, MERGE)
    environment.scale(4, 3)
    assert sorted(environment.images()) == ["chat-0", "chat-2", "chat-3"]
    stage.change("1.0.0", "2.0.0")
    return stage.until("Closed", merges=0)


def gate_text(stage):
    (gate,) = stage.gates()
    return gitrepo.git(stage.team.output, "log", "-1", "--format=%B", gate)


def test_gate_counts_the_groups_that_restart_to_fill_a_gap(environment):
    report = leave_gap(environment, "proof: Cluster, steps: [{replicas: 1, gate: Automatic}, 100%]")
    before = set(environment.kubelet.pods)
    assert sum(report.gate.renumbered.values()) == 1

    environment.stage.typed("promote", "chat", "--to", "1", "--override", "--reason", "quiet hour")
    environment.stage.until("WaitingForGate", merges=0)

    assert len(before - environment.kubelet.pods.keys()) == 2


def test_scaling_up_and_down_closes_the_gap(environment):
    leave_gap(environment, "steps: [1, 100%]")
    environment.scale(3, 4)
    environment.scale(4, 3)
    environment.stage.until("WaitingForGate", merges=0)
    before = set(environment.kubelet.pods)
    assert "ORDINAL_GAPS" not in gate_text(environment.stage)

    environment.stage.until("WaitingForGate", merges=1)

    assert len(before - environment.kubelet.pods.keys()) == 1
    assert environment.fewest_ready() == 2
