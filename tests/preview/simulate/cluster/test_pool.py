"""The pool of GPUs, as the simulated API server shows it."""

from datetime import timedelta

from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.full_cluster import gpu_source


def test_cluster_wide_lists_show_siblings_and_other_teams_and_the_oldest_pod_goes_first():
    pool = GpuPool(1)
    fleet = Fleet([gpu_source("serving", replicas=2, name=name) for name in ("a", "b")], pool)
    pool.queue_foreign_pod(fleet.now, timedelta(hours=1))
    pool.queue_foreign_pod(fleet.now, timedelta(hours=1))
    fleet.run(hours=0.1)
    api = ApiView(fleet.members[0].world)
    (node,) = api.listed("v1", "Node", "", {})
    assert node["status"]["allocatable"]["nvidia.com/gpu"] == "5"

    def list_pending():
        pods = api.listed("v1", "Pod", "", {})
        return sorted(pod["metadata"]["namespace"] for pod in pods if "nodeName" not in pod["spec"])

    assert list_pending() == ["other-team", "serving", "serving"]
    fleet.run(hours=1)
    assert "other-team" not in list_pending()
    assert len(pool.foreign_pods) == 1
