"""Steps within one object on the real Kthena: with a surge, scaling, and images changed in place."""

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.upstream.clients import constant_requests
from tests.upstream.model_routes import advance_to, deploy
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, in_place

SURGING = "ServingGroupRollingUpdate, rollingUpdateConfiguration: {maxSurge: 1, maxUnavailable: 0}"


@pytest.fixture(autouse=True)
def _steps(environment):
    environment.require_steps()


def test_surge_groups_prove_no_step_and_their_removal_is_no_failure(environment):
    stage, kubelet = environment.stage, environment.kubelet
    kubelet.clock = lambda: stage.now
    environment.deploy("steps: [1, 2, 3, 100%], proof: Cluster", strategy=SURGING)
    stable = set(kubelet.pods)
    stage.change("1.0.0", "2.0.0")
    for ordinal in (3, 2, 1):
        name = f"chat-{ordinal}-server-0-0"
        stage.until("WaitingForGate", merges=0)
        kubelet._can_be_ready = lambda pod, name=name: (
            pod.name != name or pod.manifest["metadata"]["uid"] in stable
        )
        stage.merge()
        for _ in range(3):
            report = stage.turn()
        assert (status_of(report).reason, stage.gates()) == ("WaitingForProof", [])
        del kubelet._can_be_ready

    stage.until("Stable")

    assert (stage.images(), environment.fewest_ready()) == ({"vllm:2.0.0": 4}, 4)


def test_canary_that_a_scale_down_removes_does_not_pass_its_step(environment):
    stage = environment.stage
    environment.deploy("steps: [1, 100%], proof: Cluster, gate: Automatic, timeouts: {progress: 5m}")
    stable = set(environment.kubelet.pods)
    environment.kubelet.never_ready.add("vllm:2.0.0")
    stage.change("1.0.0", "2.0.0")
    stage.until("WaitingForProof")
    environment.scale(4, 3)

    state = stage.until("Failed").state

    assert (state.rejected.step, stage.images()) == ("1", {"vllm:1.0.0": 3})
    assert len(stable & environment.kubelet.pods.keys()) >= 2


def test_groups_return_as_stable_after_a_scale_down_to_zero(environment):
    stage = environment.stage
    environment.deploy("steps: [1, 100%], proof: Cluster")
    stage.change("1.0.0", "2.0.0")
    stage.until("WaitingForGate", merges=1)
    environment.scale(4, 0)
    environment.scale(0, 4)
    assert stage.images() == {"vllm:1.0.0": 4}

    stage.until("Stable")

    assert stage.images() == {"vllm:2.0.0": 4}


def test_images_that_change_in_place_keep_their_pods_through_an_abort_and_a_rollout(environment):
    stage = environment.stage
    environment.deploy(
        "steps: [1, 100%], proof: Cluster", strategy="ServingGroupRollingUpdate, updateMethod: InPlace"
    )
    pods = set(environment.kubelet.pods)
    stage.change("1.0.0", "2.0.0")
    stage.until("WaitingForGate", merges=1)
    assert stage.images() == {"vllm:1.0.0": 3, "vllm:2.0.0": 1}

    stage.run_command("abort")
    stage.until("Aborted")
    assert stage.images() == {"vllm:1.0.0": 4}
    environment.roll_out("2.0.0", "3.0.0")

    assert (stage.images(), set(environment.kubelet.pods)) == ({"vllm:3.0.0": 4}, pods)
    assert environment.fewest_ready() >= 3


def test_adopted_workload_changes_from_parallel_to_in_place_in_one_commit(environment):
    stage = environment.stage
    deploy(environment, EXAMPLE)
    pods = set(environment.kubelet.pods)
    with constant_requests(environment.kthena) as answers:
        environment.commit(EXAMPLE)
        stage.until("Stable")
        environment.commit(in_place(EXAMPLE))
        stage.until("Stable")
        assert set(environment.kubelet.pods) == pods

        stage.change(OLD, NEW)
        advance_to(environment, [[50, 50]])
        stage.until("Stable")

    assert {answer for _, _, answer in answers} == {OLD, NEW}
    assert len(environment.kubelet.started) == 2 * len(pods)
