"""Test rollouts and aborts on the real Kthena, following the pods by UID."""

import pytest

IN_PLACE = "steps: [50%, 100%]"
PARALLEL = f"{IN_PLACE}, strategy: Parallel, renames: Accepted"
both_strategies = pytest.mark.parametrize(
    ("policy", "fewest_ready"), [(IN_PLACE, 3), (PARALLEL, 4)], ids=["in-place", "Parallel"]
)


@both_strategies
def test_two_rollouts_in_a_row_replace_each_pod_once(environment, policy, fewest_ready):
    environment.deploy(policy)
    for old, new in (("1.0.0", "2.0.0"), ("2.0.0", "3.0.0")):
        environment.roll_out(old, new)
        assert environment.stage.images() == {f"vllm:{new}": 4}

    assert len(environment.kubelet.started) == 12
    assert environment.fewest_ready() >= fewest_ready


@both_strategies
def test_abort_replaces_only_the_candidate_that_is_never_ready(environment, policy, fewest_ready):
    stage = environment.stage
    environment.deploy(policy)
    stable = set(environment.kubelet.pods)
    environment.kubelet.never_ready.add("vllm:2.0.0")
    stage.change("1.0.0", "2.0.0")
    stage.until("WaitingForProof", merges=1)
    environment.settle()
    assert "vllm:2.0.0" in stage.images()

    stage.run_command("abort")
    stage.until("Aborted")
    environment.settle()

    assert stage.images() == {"vllm:1.0.0": 4}
    assert len(stable & environment.kubelet.pods.keys()) >= fewest_ready
    assert environment.fewest_ready() >= fewest_ready
