"""Kthena v1.1's updates in place under Cluster proof, where only their images tell the revisions apart."""

import pytest

from gitops_rollout.api.controllers import Kthena
from tests.cluster.conftest import stage_example
from tests.reconcile.support.specs import policy, serving
from tests.servers.kthena import KthenaPlayer


@pytest.fixture
def stage(server, tmp_path):
    stage = stage_example(server, tmp_path, "14-in-place", kthena="v1.1")
    stage.players = [KthenaPlayer(server, stage.namespace, "chat", Kthena.V1_1)]
    manifest = serving(replicas=2, policy="steps", extra="  rolloutStrategy: {updateMethod: InPlace}\n")
    stage.team.commit(
        {
            "chat.yaml": manifest.replace("namespace: serving", f"namespace: {stage.namespace}"),
            "policy.yaml": policy(spec="{steps: [1, 100%], proof: Cluster}"),
        }
    )
    return stage


def test_two_rollouts_end_and_a_bad_third_is_aborted_under_one_label(stage):
    first = stage.until("Stable").state.stable
    for old, new in (("engine:1", "engine:2"), ("engine:2", "engine:3")):
        stage.change(old, new)
        stage.until("WaitingForGate", merges=1)
        assert stage.images() == {old: 1, new: 1}
        stage.until("Stable")
        assert stage.images() == {new: 2}

    stage.player.stuck.add("engine:4")
    stage.change("engine:3", "engine:4")
    stage.until("WaitingForGate", merges=0)
    stage.merge()
    for _ in range(4):
        stage.turn()
    assert (stage.images(), stage.gates()) == ({"engine:3": 1, "engine:4": 1}, [])
    (role,) = stage.live("ModelServing", "chat")["spec"]["template"]["roles"]
    assert role["entryTemplate"]["metadata"]["labels"] == {"gitops-rollout.io/revision": first}

    stage.run_command("abort")
    stage.until("Aborted")
    assert stage.images() == {"engine:3": 2}
