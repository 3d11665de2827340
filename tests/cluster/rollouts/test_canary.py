"""Test the canary of example 05 on a real API server. Users only merge the gates of its four steps."""

import yaml

from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.cluster.support.stage import Stage
from tests.servers.kthena import HASH


def test_the_canary_takes_exactly_four_merges(canary: Stage) -> None:
    adopted = canary.until("Stable").state
    assert (canary.merged, canary.routes()) == ([], ["chat-rollout"])
    assert adopted is not None
    assert [baseline.source for baseline in adopted.baselines] == [f"chat-{HASH}"]
    canary.change("0.10.1", "0.10.2")
    canary.until("Stable")
    assert canary.merged == ["canary", "tenth-traffic", "half", "all"]
    assert canary.images() == {"registry.example.com/vllm:0.10.2": 4}


def test_a_pool_that_selects_no_ready_pod_gets_no_traffic(canary: Stage) -> None:
    canary.change(HASH, "5c4b7d9f8", "rollout.yaml")
    for _ in range(3):
        report = canary.turn()
    assert report is not None
    assert "selects no Ready pod: none has " in status_of(report).message
    assert canary.routes() == ["chat"]
    canary.change("5c4b7d9f8", HASH, "rollout.yaml")
    canary.until("Stable")
    assert canary.routes() == ["chat-rollout"]


def test_a_route_that_would_take_the_traffic_is_named_in_the_gate_attach(canary: Stage) -> None:
    unused = yaml.safe_load(gitrepo.read(canary.team.source, "main", "specs/route.yaml"))
    unused["metadata"]["name"] = "unused"
    unused["spec"]["rules"][0]["backendRefs"][0]["name"] = "other"
    assert canary.server.apply(unused, "httproutes", manager="kubectl").status == 201
    branch = canary.until("Attaching", merges=0).gate_branch
    assert canary.routes() == ["chat", "unused"]
    message = gitrepo.git(canary.team.output, "log", "-1", "--format=%B", branch)
    assert "/unused also matches chat.example.com/v1/chat" in message


def test_the_shipped_observe_role_is_enough_to_advance(canary: Stage) -> None:
    canary.as_shipped("gitops-rollout-observe")
    canary.until("Stable")
    assert canary.routes() == ["chat-rollout"]
    canary.change("0.10.1", "0.10.2")
    canary.until("WaitingForGate", merges=1)
    path = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
    assert canary.server.ask("DELETE", f"{path}/gitops-rollout-observe-{canary.namespace}").status == 200


def test_a_gate_states_that_merging_also_approves_the_traffic_shift(canary: Stage) -> None:
    canary.until("Stable")
    canary.change("0.10.1", "0.10.2")
    branch = canary.until("WaitingForGate", merges=2).gate_branch
    message = gitrepo.git(canary.team.output, "log", "-1", "--format=%B", branch)
    assert "3/4: 2 of 4 groups, 50% of traffic → " in message
    assert "the candidate gets 50% of traffic without another gate" in message
    assert "- Checks: the cluster was checked automatically before this gate opened" in message


def test_status_waits_for_the_sync_right_after_a_commit(canary: Stage) -> None:
    canary.until("Stable")
    canary.change("0.10.1", "0.10.2")
    (chat,) = canary.once().workloads
    assert "waits for the cluster to sync; " in status_of(chat).message
