"""The API server itself selects the pods without a node."""

import json
from contextlib import closing

from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.client.reader import KubernetesCluster
from gitops_rollout.cluster.client.unplaced_pods import list_unplaced_pods

PODS = "/api/v1/namespaces/default/pods"


def test_only_pods_without_a_node_are_listed_and_keep_their_owner(server, tmp_path):
    (tmp_path / "kubeconfig").write_text(json.dumps(server.kubeconfig()))
    settings = ClusterSettings(context="test", kubeconfig=str(tmp_path / "kubeconfig"))
    owners = [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "chat-1", "uid": "1"}]
    nodes = {"placed": "gpu", "unplaced": ""}
    for name, node in nodes.items():
        spec = {"nodeName": node, "containers": [{"name": "main", "image": "engine"}]}
        pod = {"metadata": {"name": name, "ownerReferences": owners}, "spec": spec}
        assert server.ask("POST", PODS, pod).status == 201
    with closing(BatchedCluster(KubernetesCluster(settings, tmp_path, 60))) as cluster:
        listed = {pod["metadata"]["name"]: pod for pod in list_unplaced_pods(cluster)}
    for name in nodes:
        server.ask("DELETE", f"{PODS}/{name}?gracePeriodSeconds=0")
    assert "placed" not in listed
    assert listed["unplaced"]["metadata"]["ownerReferences"] == owners
