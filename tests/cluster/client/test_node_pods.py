"""The API server itself selects the pods of a node, and those without one."""

import json
from contextlib import closing

from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.client.node_pods import NO_NODE, list_pods_on
from gitops_rollout.cluster.client.reader import KubernetesCluster

PODS = "/api/v1/namespaces/default/pods"


def test_pods_are_listed_by_node_and_keep_their_owner(server, tmp_path):
    (tmp_path / "kubeconfig").write_text(json.dumps(server.kubeconfig()))
    settings = ClusterSettings(context="test", kubeconfig=str(tmp_path / "kubeconfig"))
    owners = [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "chat-1", "uid": "1"}]
    nodes = {"placed": "gpu", "unplaced": ""}
    for name, node in nodes.items():
        spec = {"nodeName": node, "containers": [{"name": "main", "image": "engine"}]}
        pod = {"metadata": {"name": name, "ownerReferences": owners}, "spec": spec}
        assert server.ask("POST", PODS, pod).status == 201
    with closing(BatchedCluster(KubernetesCluster(settings, tmp_path, 60))) as cluster:
        listed = {pod["metadata"]["name"]: pod for pod in list_pods_on(cluster, NO_NODE)}
        placed = [pod["metadata"]["name"] for pod in list_pods_on(cluster, "gpu")]
    for name in nodes:
        server.ask("DELETE", f"{PODS}/{name}?gracePeriodSeconds=0")
    assert placed == ["placed"]
    assert "placed" not in listed
    assert listed["unplaced"]["metadata"]["ownerReferences"] == owners
