"""Whether a successor would get the room that stable's pods free."""

import pytest

from gitops_rollout.cluster.observe.room.node_autoscalers import NodeAutoscalers
from gitops_rollout.planner.state.room import RoomForecast
from tests.cluster.observe.room import GPU, PaperCluster

TAINT = {"key": "dedicated", "effect": "NoSchedule"}
TOLERATION = {"key": "dedicated", "operator": "Exists"}
GETS_ROOM = RoomForecast()


@pytest.mark.parametrize("replicas", [1, 2, 100], ids=["one", "all", "percent"])
def test_successors_get_the_freed_gpus(replicas):
    assert PaperCluster().forecast(replicas) == GETS_ROOM


@pytest.mark.parametrize(
    ("successor", "words"),
    [
        ({"nodeSelector": {"pool": "gup"}}, "no node matches"),
        ({"gpus": 2}, f"needs 2 {GPU}"),
        ({"resource": "amd.com/gpu"}, "needs 1 amd.com/gpu"),
        ({"memory": "100Gi"}, "needs more memory"),
    ],
)
def test_successor_that_cannot_use_the_freed_node_is_a_misfit(successor, words):
    forecast = PaperCluster().forecast(**successor)
    assert words in forecast.misfit
    assert forecast.remedy
    assert forecast.shortage == ("NoMatchingNode" if "nodeSelector" in successor else "NodesFull")


def test_room_elsewhere_is_no_misfit_until_it_is_taken():
    cluster = PaperCluster()
    cluster.node("new", labels={"pool": "new"})
    assert cluster.forecast(nodeSelector={"pool": "new"}) == GETS_ROOM
    pod = cluster.pod("training", nodeName="new")
    assert "would free (gpu-1)" in cluster.forecast(nodeSelector={"pool": "new"}).misfit
    pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert cluster.forecast(nodeSelector={"pool": "new"}) == GETS_ROOM


@pytest.mark.parametrize(("cordoned", "is_misfit"), [(0, False), (1, True)])
def test_only_the_node_of_the_highest_ordinal_counts(cordoned, is_misfit):
    cluster = PaperCluster()
    cluster.nodes[cordoned]["spec"]["unschedulable"] = True
    assert bool(cluster.forecast().misfit) is is_misfit


def test_toleration_of_a_webhook_is_expected_again_but_a_removed_one_is_not():
    written = PaperCluster(1, tolerations=[TOLERATION])
    injected = PaperCluster(1)
    injected.stable[0]["spec"]["tolerations"] = [TOLERATION]
    for cluster in (written, injected):
        cluster.nodes[0]["spec"]["taints"] = [TAINT]
    assert "does not tolerate" in written.forecast().misfit
    assert injected.forecast() == GETS_ROOM


@pytest.mark.parametrize(("hard", "is_misfit"), [("2", False), ("1", True)])
def test_quota_counts_what_stable_frees(hard, is_misfit):
    cluster = PaperCluster()
    status = {"hard": {f"requests.{GPU}": hard}, "used": {f"requests.{GPU}": "2"}}
    cluster.add("ResourceQuota", "gpus", {}, "serving", status=status)
    assert ("ResourceQuota gpus" in cluster.forecast().misfit) is is_misfit


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
def test_uncontested_round_does_not_list_the_pods_of_the_whole_cluster(scheduler):
    cluster = PaperCluster(scheduler=scheduler)
    cluster.node("other")
    cluster.pod("training", nodeName="other", queue="default")
    cluster.pod("web", gpus=0, queue="default")
    assert cluster.forecast() == GETS_ROOM
    assert "Pod" not in cluster.listed


def test_freed_gpu_is_no_room_on_a_node_that_has_lost_one():
    cluster = PaperCluster(replicas=1)
    cluster.pod("training", nodeName="gpu-0")
    assert f"needs 1 {GPU}" in cluster.forecast().misfit


def test_workload_without_gpus_needs_only_a_matching_node():
    cluster = PaperCluster(gpus=0)
    cluster.pod("training")
    assert cluster.forecast(gpus=0) == GETS_ROOM
    assert cluster.forecast(gpus=0, nodeSelector={"pool": "gup"}).misfit
    assert "Pod" not in cluster.listed


@pytest.mark.parametrize("kind", ["Node", "Pod", "Queue", "PodGroup"])
def test_missing_permission_leaves_it_unchecked(kind):
    cluster = PaperCluster(scheduler="volcano")
    cluster.pod("training")
    cluster.forbidden.add(kind)
    assert cluster.forecast() == RoomForecast(
        unchecked=f"this account could not list the {kind.lower()}s of the whole cluster"
    )


def test_node_that_does_not_report_its_gpus_leaves_it_unchecked():
    cluster = PaperCluster()
    del cluster.nodes[0]["status"]["allocatable"][GPU]
    assert "does not report" in cluster.forecast().unchecked


def test_every_pending_pod_that_fits_is_ahead_including_our_other_workloads():
    cluster = PaperCluster()
    cluster.pod("training")
    cluster.own_pod("r0123456789-code", 0)
    cluster.own_pod("r0123456789-chat", 0)
    assert cluster.ahead() == ["training", "r0123456789-code-0-server-0-0"]


@pytest.mark.parametrize(
    "rival",
    [
        {"gpus": 0},
        {"gpus": 2},
        {"memory": "100Gi"},
        {"resource": "amd.com/gpu"},
        {"nodeSelector": {"pool": "other"}},
        {"schedulingGates": [{"name": "kueue.x-k8s.io/admission"}]},
        {"priority": -1},
        {"message": "0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims."},
    ],
    ids=str,
)
def test_pod_that_could_not_take_the_gpu_is_not_ahead(rival):
    cluster = PaperCluster()
    cluster.pod("training", **rival)
    assert cluster.ahead() == []


def test_pending_pods_are_ignored_while_there_is_room_for_all():
    cluster = PaperCluster()
    cluster.node("spare")
    cluster.pod("first")
    assert cluster.ahead() == []
    cluster.pod("second")
    assert cluster.ahead() == ["second"]


@pytest.mark.parametrize(("scheduler", "ahead"), [("default-scheduler", []), ("volcano", ["training"])])
def test_priority_helps_except_under_volcano(scheduler, ahead):
    cluster = PaperCluster(scheduler=scheduler)
    cluster.pod("training")
    cluster.add("PriorityClass", "serving", {}, value=10, preemptionPolicy="Never")
    assert ("priorityClassName" in cluster.forecast().remedy) is (not ahead)
    assert cluster.ahead(priorityClassName="serving") == ahead


@pytest.mark.parametrize(("policy", "ahead"), [("Never", ["training"]), ("PreemptLowerPriority", [])])
def test_only_preemption_helps_a_successor_that_is_created_later(policy, ahead):
    cluster = PaperCluster()
    cluster.pod("training")
    cluster.add("PriorityClass", "serving", {}, value=10, preemptionPolicy=policy)
    assert cluster.ahead(priorityClassName="serving", leaves_gap=True) == ahead


def test_guarantee_covers_a_gap_only_if_some_gpu_is_not_guaranteed():
    cluster = PaperCluster(scheduler="volcano", queue="serving")
    cluster.add("Queue", "serving", {"guarantee": {"resource": {GPU: 2}}, "priority": 1})
    cluster.pod("training")
    assert "While all GPUs are guaranteed" in cluster.forecast(leaves_gap=True).remedy
    cluster.node("theirs")
    cluster.pod("running", nodeName="theirs")
    assert cluster.ahead(leaves_gap=True) == []


def test_successor_that_may_preempt_has_room():
    cluster = PaperCluster()
    cluster.node("large", gpus=2)
    cluster.pod("training", gpus=2, nodeName="large")
    cluster.add("PriorityClass", "serving", {}, value=10)
    assert cluster.forecast(gpus=2).misfit
    assert cluster.forecast(gpus=2, priorityClassName="serving") == GETS_ROOM


def test_gang_is_ahead_only_if_all_of_it_fits():
    cluster = PaperCluster(scheduler="volcano")
    for name in ("first", "second"):
        cluster.pod(name, group="training", members=2)
    assert cluster.ahead() == []
    assert cluster.ahead(replicas=2) == ["first", "second"]


@pytest.mark.parametrize(("gpus", "ahead"), [(1, ["job"]), (2, [])])
def test_job_without_pods_is_ahead_if_it_would_be_admitted(gpus, ahead):
    cluster = PaperCluster(scheduler="volcano")
    cluster.add("PodGroup", "job", {"minResources": {GPU: gpus}}, "research", status={"phase": "Pending"})
    assert cluster.ahead() == ahead


def test_guarantee_with_priority_keeps_other_queues_away():
    cluster = PaperCluster(scheduler="volcano", queue="serving")
    queue = cluster.add("Queue", "serving", {})
    cluster.pod("training")
    assert f"queue serving a `guarantee.resource` of 2 {GPU} and a `priority`" in cluster.forecast().remedy
    guarantee = {"guarantee": {"resource": {GPU: 2}}}
    for half in (guarantee, {"priority": 1}):  # a guarantee of all GPUs limits no other queue
        queue["spec"] = half
        assert cluster.ahead() == ["training"]
    queue["spec"] = {**guarantee, "priority": 1}
    assert cluster.ahead() == []
    cluster.pod("same-queue", queue="serving")
    cluster.pod("other-scheduler", schedulerName="default-scheduler")
    assert cluster.ahead() == ["same-queue", "other-scheduler"]


def test_queue_that_has_its_share_is_not_ahead():
    cluster = PaperCluster(scheduler="volcano", queue="serving")
    cluster.add("Queue", "serving", {})
    cluster.node("theirs", gpus=2)
    cluster.pod("running", gpus=2, nodeName="theirs")
    cluster.pod("training")
    assert cluster.ahead() == []


def test_job_that_fits_no_node_still_takes_the_share_of_our_queue():
    cluster = PaperCluster(scheduler="volcano", queue="serving")
    cluster.add("Queue", "serving", {})
    cluster.pod("training", gpus=8)
    assert cluster.ahead() == ["training"]


@pytest.mark.parametrize(
    ("queue", "words"),
    [
        ({"spec": {"capability": {GPU: 2}}}, ""),
        ({"spec": {"capability": {GPU: 1}}}, f"may hold 1 {GPU}, and would need 2"),
        ({"spec": {}, "status": {"state": "Closing"}}, "is closed"),
        (None, "does not exist, or has child queues"),
    ],
)
def test_queue_counts_what_stable_frees(queue, words):
    cluster = PaperCluster(scheduler="volcano", queue="serving")
    if queue:
        cluster.add("Queue", "serving", **queue)
    assert cluster.forecast().misfit.removeprefix("the Volcano queue serving ") == words


@pytest.mark.parametrize(
    ("pool", "limit", "is_misfit"), [("new", 8, False), ("new", 0, True), ("nwe", 8, True)]
)
def test_karpenter_adds_a_node_within_its_limits(pool, limit, is_misfit):
    cluster = PaperCluster()
    cluster.add(
        "NodePool", "new", {"limits": {GPU: limit}, "template": {"metadata": {"labels": {"pool": "new"}}}}
    )
    forecast = cluster.forecast(nodeSelector={"pool": pool})
    assert forecast.misfit if is_misfit else forecast == GETS_ROOM


@pytest.mark.parametrize(
    "status",
    [
        "NodeGroups:\n  Name:  eks-new-1\n  Health: Healthy (cloudProviderTarget=0 (minSize=0, maxSize=4))",
        "nodeGroups:\n- name: eks-new-1\n  health:\n    cloudProviderTarget: 0\n    maxSize: 4\n",
    ],
    ids=["text", "yaml"],
)
def test_empty_node_group_of_cluster_autoscaler_leaves_it_unchecked(status):
    cluster = PaperCluster()
    cluster.add("ConfigMap", "cluster-autoscaler-status", {}, "kube-system", data={"status": status})
    assert "node group eks-new-1" in cluster.forecast(nodeSelector={"pool": "new"}).unchecked


@pytest.mark.parametrize(("limit", "gpus"), [(2, []), ("3", [4])])
def test_karpenter_adds_no_node_beyond_its_limit_of_nodes(limit, gpus):
    pool = {"spec": {"limits": {"nodes": limit, GPU: 12}}, "status": {"resources": {"nodes": "2", GPU: "8"}}}
    pod = {"spec": {"containers": [{"resources": {"limits": {GPU: 1}}}]}}
    assert [growth.gpus for growth in NodeAutoscalers([], [pool]).find_growth(pod)] == gpus


@pytest.mark.parametrize(
    ("created", "priority", "is_ahead"), [("09:00", 0, True), ("11:00", 0, False), ("11:00", 100, True)]
)
def test_successor_that_is_pending_already_keeps_its_place_in_the_queue(created, priority, is_ahead):
    cluster = PaperCluster()
    pod = cluster.pod("training", priority=priority)
    pod["metadata"]["creationTimestamp"] = f"2026-01-01T{created}:00Z"
    assert cluster.ahead() == ["training"]
    assert cluster.ahead(pending_since="2026-01-01T10:00:00Z") == ["training"] * is_ahead
