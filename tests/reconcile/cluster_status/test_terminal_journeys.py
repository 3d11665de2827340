"""Test what an operator sees in `status` when rollouts go wrong, on a real API server.

The controllers are stand-ins, which create pods and set their status.
"""

from datetime import UTC, datetime, timedelta

import pytest

from tests.checks.metrics.support.vllm_history import Minutes, Pod, after_noon
from tests.cluster.conftest import stage_example
from tests.cluster.support.graphs import graphs, operator  # noqa: F401  # a fixture
from tests.cluster.support.stage import KthenaPlayers
from tests.servers.prometheus import serve

pytestmark = pytest.mark.slow
OLD, NEW = "registry.example.com/vllm:0.10.1", "registry.example.com/vllm:0.10.2"


def shown(stage, *words):
    """Return a command's output with single spaces, after checking that only commands exceed 80 columns."""
    result = stage.typed(*words)
    print(result.out, result.err)
    assert result.code == 0
    long_lines = [line for line in result.out.splitlines() if len(line) > 80]
    assert [line for line in long_lines if " -n " not in line and " --config " not in line] == []
    return " ".join(result.out.split())


def health(stage):
    (workload,) = stage.typed("status", "-o", "json").json["workloads"]
    return workload["health"]


def test_a_crash_looping_candidate_is_failed_and_the_printed_abort_works(groups):
    groups.until("Stable")
    assert "✔ ms/chat stable; 4/4 ready; vllm 0.10.1" in shown(groups, "status")
    groups.player.stuck.add(NEW)
    groups.change("0.10.1", "0.10.2")
    state = groups.until("WaitingForProof", merges=1).state
    assert "✖ ms/chat 1/3 CrashLoopBackOff: 0/1 ready for " in shown(groups, "status")
    details = shown(groups, "status", "chat")
    assert "Change: vllm 0.10.1 → 0.10.2" in details
    assert f"stable {state.stable} chat 3/3 " in details
    assert f"candidate {state.candidate} chat 0/1 " in details
    assert "abort or commit a fix. To investigate: kubectl get pods" in details
    assert "Status: ✖ Failed. CrashLoopBackOff: 0/1 ready" in details
    pod = details.partition("Pods: ✖ ")[2].split()[0]
    assert f"{pod} (candidate): CrashLoopBackOff kubectl logs {pod} -n {groups.namespace} -c main" in details

    abort = details.partition("To abort: gitops-rollout ")[2].partition(" --config")[0].split()
    assert shown(groups, *abort).startswith(f"Aborted ms/chat -n {groups.namespace}.")
    assert f"stable {state.stable} chat 3/4 " in shown(groups, "status", "chat")
    groups.until("Aborted")
    assert "! ms/chat aborted" in shown(groups, "status")


def test_a_crash_loop_outside_a_rollout_is_failed(groups):
    groups.player.stuck.add(OLD)
    groups.until("Stable")
    groups.turn()
    assert "✖ ms/chat nothing serves; CrashLoopBackOff: 0/4 ready" in shown(groups, "status")


def test_a_crash_loop_is_failed_although_manual_proof_opens_the_next_gate(groups):
    groups.change("[1, 50%, 100%]", "[1, 50%, 100%]\n  proof: Manual", "policy.yaml")
    groups.until("Stable")
    groups.player.stuck.add(NEW)
    groups.change("0.10.1", "0.10.2")
    groups.until("WaitingForGate", merges=1)
    groups.turn()
    assert health(groups) == "failed"


def test_an_unreadable_cluster_is_a_warning(groups):
    groups.until("Stable")
    groups.unplug()
    assert "! ms/chat the cluster cannot be read" in shown(groups, "status")
    assert " chat ?/4 " in shown(groups, "status", "chat")


def test_a_check_without_data_and_a_failed_check_never_look_fine(groups, tmp_path):
    groups.now, groups.pace = after_noon(0), 120
    checks = "[1, 50%, 100%]\n  soak: 20m\n  checks: [{preset: errors, onFailure: Rollback}]"
    groups.change("[1, 50%, 100%]", checks, "policy.yaml")
    groups.until("Stable")
    groups.change("0.10.1", "0.10.2")
    offered = groups.until("WaitingForGate", merges=0).state.offered
    (tmp_path / "prometheus").mkdir()
    pod = Pod(offered, groups.namespace, "chat-3-decode-0-0", failing=Minutes(50, 180))
    with serve(tmp_path / "prometheus", pod.history(180)) as url:
        groups.settings["pipelines"][0]["metrics"] = {"url": url}
        groups.until("Soaking", merges=1)
        # The command reads the real clock: the deadline has passed, and Prometheus has no such late sample.
        assert "! ms/chat 1/3 check errors has no data from vllm:" in shown(groups, "status")
        details = shown(groups, "status", "chat")
        assert "Checks: ! errors no data" in details
        assert "vllm:request_success_total or http_requests_total is missing" in details
        groups.until("Failed")
        assert "✖ ms/chat 2/3 rolled back: failed check errors" in shown(groups, "status")
        assert "Steps: ✔ 1 replica ✖ 50% ○ 100%" in shown(groups, "status", "chat")


def test_a_routed_canary_shows_its_traffic(canary):
    canary.now = datetime.now(UTC) - timedelta(hours=1)
    canary.until("Stable")
    canary.change("0.10.1", "0.10.2")
    canary.until("WaitingForGate", merges=2)
    (workload,) = canary.typed("status", "-o", "json").json["workloads"]
    weight = workload["requests"]["weight"]
    assert [row["weight"] for row in workload["capacity"]] == [100 - weight, weight]
    assert weight > 0
    assert f" {100 - weight}% candidate " in shown(canary, "status", "chat")


def test_a_parallel_candidate_is_found_by_the_name_of_its_object(server, tmp_path):
    stage = stage_example(server, tmp_path, "07-parallel")
    stage.players = [KthenaPlayers(stage)]
    stage.until("Stable")
    stage.change("0.10.1", "0.10.2")
    state = stage.until("WaitingForGate", merges=1).state
    name = state.graph(state.candidate).name
    assert f"candidate {state.candidate} {name} 1/1 " in shown(stage, "status", name)
    assert shown(stage, "abort", f"ms/{name}", "-n", stage.namespace).startswith("Aborted ms/chat ")


def test_a_stuck_graph_is_failed(graphs):  # noqa: F811
    graphs.now = datetime.now(UTC) - timedelta(hours=10)
    graphs.until("Stable")
    operator(graphs).lonely.add("registry.example.com/dynamo:1.2.0")
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    graphs.until("WaitingForProof", merges=1)
    operator(graphs).silent = True
    graphs.now += timedelta(hours=9)
    graphs.until("ProgressDeadlineExceeded", merges=0)
    assert "✖ dgd/assist 1/3 stuck waiting for pods" in shown(graphs, "status")
    assert "candidate replicas: Decode 1, Frontend 1, Prefill 1" in shown(graphs, "status", "assist")
