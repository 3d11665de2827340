"""Repeating the reads of an earlier pass tells which workloads' objects have changed."""

import json
import secrets
from contextlib import closing
from unittest.mock import Mock

import pytest

from gitops_rollout.api.errors import NotReadable, NotServed
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.batching import MAX_SINGLE_REQUESTS, BatchedCluster
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.service.pipeline.connections import open_cluster


@pytest.mark.parametrize("count", [4, MAX_SINGLE_REQUESTS + 1], ids=["singly", "listed"])
def test_changed_deleted_and_added_objects_are_found_on_a_real_server(server, tmp_path, count):
    namespace = f"reads-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    kubeconfig, pods = tmp_path / "kubeconfig", f"/api/v1/namespaces/{namespace}/pods"
    kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")

    def observe():
        settings = ClusterSettings(context="test", kubeconfig=str(kubeconfig))
        return closing(ClusterObserver(lambda: open_cluster(settings, tmp_path, 10)))

    def create_pod(name, owner):
        metadata, spec = (
            {"name": name, "labels": {"owner": owner}},
            {"containers": [{"name": "a", "image": "a"}]},
        )
        assert server.ask("POST", pods, {"metadata": metadata, "spec": spec}).status == 201

    logs = {f"w{number}": [] for number in range(count)}
    for name in logs:
        create_pod(name, name)
    with observe() as observer:
        for name, log in logs.items():
            with observer.recording(log):
                observer.live(
                    {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": namespace, "name": name}}
                )
                observer.pods(namespace, {"owner": name})
    server.ask("PATCH", f"{pods}/w0/status", {"status": {"phase": "Failed"}}, "application/merge-patch+json")
    server.ask("DELETE", f"{pods}/w1", {"gracePeriodSeconds": 0})
    create_pod("another", "w2")
    with observe() as observer:
        assert logs.keys() - observer.find_unchanged(logs) == {"w0", "w1", "w2"}


@pytest.mark.parametrize(
    ("answer", "is_unchanged"),
    [({"ready": True}, True), ({"ready": False}, False), (NotReadable("silent"), False)],
)
def test_pods_are_probed_again(answer, is_unchanged):
    cluster, log = Mock(**{"said.side_effect": [{"ready": True}, answer]}), []
    observer = ClusterObserver(lambda: cluster)
    with observer.recording(log):
        observer.said({"metadata": {"namespace": "serving", "name": "frontend"}}, 8000, "/health")
    assert bool(observer.find_unchanged({"assist": log})) == is_unchanged
    first, second = cluster.said.call_args_list
    assert first == second


def test_a_kind_that_is_not_installed_is_not_requested_for_each_workload():
    server = Mock(**{"listed.side_effect": NotServed("install the CRD")})
    cluster = BatchedCluster(server)
    for number in range(100):
        with pytest.raises(NotServed):
            cluster.listed("example.com/v1", "Pool", "serving", {"owner": str(number)})
    assert server.listed.call_count <= 2


@pytest.mark.parametrize("may_list", [True, False])
def test_versions_of_one_kind_in_a_namespace_take_one_request(may_list):
    items = tuple({"metadata": {"name": name, "labels": {"owner": name}}} for name in "ab")
    cluster = Mock(live=Mock(return_value=items[0]))
    cluster.listed.side_effect = [items] if may_list else [NotReadable("forbidden"), items[1:]]
    scope = ("v1", "Service", "serving")
    view = BatchedCluster(cluster).versions_only([(scope, ()), (scope, ("owner",))])
    assert view.live(*scope, "a") == items[0]
    assert view.listed(*scope, {"owner": "b"}) == items[1:]
    assert len(cluster.mock_calls) == (1 if may_list else 3)
