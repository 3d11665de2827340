"""Example 05 on a real API server: traffic goes only to a pool whose endpoint picker works."""

from datetime import timedelta

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of


def turn(stage, count=3):
    return [stage.turn() for _ in range(count)][-1]


def routed_pools(stage):
    rules = stage.live("HTTPRoute", "chat-rollout")["spec"]["rules"]
    return {backend["name"] for rule in rules for backend in rule["backendRefs"]}


def names(stage, kind):
    return {item["metadata"]["name"] for item in stage.live(kind, "")["items"]}


def offer(stage):
    """Offer a revision, and return the names of both pools."""
    stage.until("Stable")
    stage.change("0.10.1", "0.10.2")
    state = stage.until("WaitingForGate", merges=0).state
    return f"chat-{state.stable}", f"chat-{state.offered}"


def test_traffic_waits_for_the_picker_and_leaves_a_broken_backend(canary):
    gateway, (stable, candidate) = canary.players[-1], offer(canary)
    gateway.unready = {candidate}
    canary.merge()
    assert f"picker {candidate}-epp has no ready endpoint" in status_of(turn(canary, 5)).message
    assert routed_pools(canary) == {stable}

    gateway.unready = set()
    canary.until("WaitingForGate", merges=1)
    gateway.unresolved = {candidate}
    assert f"cannot resolve InferencePool {candidate}" in status_of(turn(canary)).message
    assert routed_pools(canary) == {stable}
    gateway.unresolved = set()
    published = canary.until("WaitingForGate", merges=0).state.published
    assert (published.header, published.weight, canary.merged) == (True, 10, ["canary", "tenth-traffic"])

    gateway.unready = {candidate}
    turn(canary, 2)
    assert routed_pools(canary) == {stable}
    canary.pace = 900
    for _ in range(20):
        report = canary.turn()
        if candidate not in names(canary, "InferencePool"):
            break
    assert "has no ready endpoint" in report.state.rejected.unhealthy
    assert f"{candidate}-epp" in names(canary, "Deployment")
    turn(canary, 2)
    assert names(canary, "Deployment") == {"chat-picker", f"{stable}-epp"}

    picker = canary.live("Deployment", f"{stable}-epp")["spec"]
    canary.lose_output()
    canary.until("WaitingForGate", merges=0)
    assert (canary.live("Deployment", f"{stable}-epp")["spec"], routed_pools(canary)) == (picker, {stable})


@pytest.mark.slow
def test_an_abort_waits_for_the_picker_of_stable(canary):
    gateway, (stable, candidate) = canary.players[-1], offer(canary)
    canary.until("WaitingForGate", merges=3)
    canary.merge()
    for _ in range(20):
        if canary.turn().state.published.weight == 100:
            break
    gateway.unready = {stable}
    canary.turn()
    canary.run_command("abort")
    canary.now += timedelta(hours=1)
    turn(canary, 4)
    assert routed_pools(canary) == {candidate}
    gateway.unready = set()
    turn(canary, 4)
    assert routed_pools(canary) == {stable}


def test_a_pending_revision_does_not_attach_a_pool_without_a_picker(canary):
    canary.players[-1].unready = {f"chat-{canary.turn().state.stable}"}
    canary.change("0.10.1", "0.10.2")
    canary.pace = 3600
    turn(canary)
    assert (canary.routes(), canary.gates()) == (["chat"], [])
