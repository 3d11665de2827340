"""Test that `status` reports the desired and routable replicas of each revision and component."""

NEW = "registry.example.com/vllm:0.10.2"


def counts(stage):
    (workload,) = stage.typed("status", "-o", "json").json["workloads"]
    return {
        (revision["role"], part["name"]): (part["routableReplicas"], part["desiredReplicas"])
        for revision in workload["revisions"]
        for part in revision["components"]
        if part["name"] == "decode"
    }


def test_counts_follow_the_pods_at_rest_and_in_a_rollout(groups):
    groups.once()
    groups.sync()
    assert counts(groups) == {("stable", "decode"): (0, 4)}
    groups.until("Stable")
    assert counts(groups) == {("stable", "decode"): (4, 4)}

    groups.player.stuck.add(NEW)
    groups.change("0.10.1", "0.10.2")
    state = groups.until("WaitingForProof", merges=1).state
    assert counts(groups) == {("stable", "decode"): (3, 3), ("candidate", "decode"): (0, 1)}
    shown = " ".join(groups.typed("status", "chat").out.split())
    assert f"stable {state.stable} chat 3/3 3 candidate {state.candidate} chat 0/1 1" in shown


def test_an_unreachable_cluster_gives_no_counts_rather_than_zeros(groups):
    groups.until("Stable")
    groups.unplug()
    assert counts(groups) == {}


def test_a_routed_revision_names_its_backend(canary):
    state = canary.until("Stable").state
    (workload,) = canary.typed("status", "-o", "json").json["workloads"]
    assert [revision["backend"] for revision in workload["revisions"]] == [
        f"InferencePool/{pool.name}" for pool in state.routed.pools
    ]
    assert workload["revisions"]
