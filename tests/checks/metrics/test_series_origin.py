"""Which arrangements of scraped pods count as several clusters."""

from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics import observer
from gitops_rollout.checks.metrics.deleted_pods import DeletedPods
from gitops_rollout.checks.metrics.series_origin import find_doubt, keep_proven
from gitops_rollout.cluster.observe.pod_identifiers import identify_pods
from gitops_rollout.infra.ports import Series
from tests.checks.metrics.support.vllm_history import NOON

PODS = identify_pods(
    [
        {
            "metadata": {"name": "chat-0", "uid": "u1"},
            "spec": {"nodeName": "n1"},
            "status": {"podIP": "10.0.0.1", "podIPs": [{"ip": "10.0.0.1"}, {"ip": "fd00::1"}]},
        },
        {"metadata": {"name": "chat-6d5f-x2x4z", "ownerReferences": [{"kind": "ReplicaSet"}]}},
    ]
)
OURS, OTHER, NAMED = "10.0.0.1:8000", "10.9.0.1:8000", "chat-0:metrics"


def target(instance=OURS, minutes=range(-9, 1), **labels):
    samples = tuple((NOON.timestamp() + 60 * minute, 1.0) for minute in minutes)
    return Series({"pod": "chat-0", "job": "vllm", "instance": instance, **labels}, samples)


def judge(targets, pods, rival=""):
    return find_doubt(targets, pods, NOON, lambda: rival)


ONE_CLUSTER = {
    "replicas of Prometheus": [target(prometheus_replica=name, replica=name, cluster="eu") for name in "ab"],
    "two servers": [target(prometheus="a"), target(prometheus="b")],
    "two jobs": [target(cluster="eu"), target(NAMED, job="chart"), target("10.0.0.1:9090", job="sidecar")],
    "recreated": [target(OTHER, range(-9, -3), uid="u0"), target(minutes=range(-4, 1), uid="u1")],
    "deleted": [target(), target(OTHER, range(-9, -1), pod="chat-1")],
    "both IP versions": [target(), target("[fd00::1]:8000")],
    "renamed cluster": [
        target(minutes=range(-9, -3), cluster="a"),
        target(minutes=range(-4, 1), cluster="b"),
    ],
    "known by node": [target(NAMED, node="n1")],
    "random name": [target("name:metrics", pod="chat-6d5f-x2x4z")],
}


@pytest.mark.parametrize("case", ONE_CLUSTER)
def test_one_cluster_raises_no_doubt(case):
    assert judge(ONE_CLUSTER[case], {}) is None
    assert judge(ONE_CLUSTER[case], PODS, "staging") is None


@pytest.mark.parametrize(
    ("targets", "remedy"),
    [
        ([target(cluster="eu"), target(OTHER, cluster="us")], '{cluster: "eu"}'),
        ([target(cluster="eu"), target(cluster="us")], "{cluster: <value>}"),
        ([target(region="eu"), target(OTHER, pod="chat-1", job="b", region="us")], '{region: "eu"}'),
        ([target(), target(OTHER, cluster="us")], '{cluster: ""}'),
        ([target(NAMED, prometheus="a"), target(NAMED, prometheus="b")], "{prometheus: <value>}"),
        ([target(hall="a"), target(OTHER, hall="b")], "{<label>: <value>}"),
        ([target(NAMED, node="n1"), target(NAMED, node="n2")], "{<label>: <value>}"),
    ],
)
def test_pooled_clusters_are_named_with_the_setting(targets, remedy):
    assert judge(targets, {}) is not None
    assert f"metrics.matchLabels: {remedy}" in str(judge(targets, PODS))


def test_a_pod_that_the_cluster_lacks_and_that_has_another_origin_is_foreign():
    assert judge([target(), target(OTHER, pod="chat-1", env="staging")], PODS).label == "env"


@pytest.mark.parametrize("targets", [[], [target(OTHER)], [target(NAMED)]])
def test_only_beside_a_rival_series_need_proof(targets):
    assert judge(targets, PODS) is None
    assert "pipeline staging has the same workload" in str(judge(targets, PODS, "staging"))


def test_a_drain_keeps_no_series_if_two_clusters_share_an_address():
    assert keep_proven([target(cluster="eu"), target(OTHER, cluster="us")], PODS) == [target(cluster="eu")]
    assert keep_proven([target(cluster="eu"), target(cluster="us")], PODS) == []


@pytest.mark.parametrize("label", ["tenant_id", "__tenant_id__", "vm_account_id", "site", "hall"])
def test_a_scraped_pod_that_the_cluster_does_not_show_is_doubted(label):
    doubt = judge([target(**{label: "a"}), target(OTHER, pod="chat-7", **{label: "b"})], PODS)
    assert ('"a"' if label != "hall" else "chat-7, which this cluster does not show") in str(doubt)


class Scraped:
    """A Prometheus that has scraped our pod and `chat-7` within the last minute."""

    def at(self, _query, moments):
        samples = ((moments[-1].timestamp(), 1.0),)
        return [replace(each, samples=samples) for each in (target(), target(OTHER, pod="chat-7"))]


@pytest.mark.parametrize(
    ("was_ours", "minutes", "is_doubted"), [(True, 1, False), (True, 4, True), (False, 1, True)]
)
def test_a_pod_that_this_cluster_has_just_deleted_is_not_doubted(monkeypatch, was_ours, minutes, is_doubted):
    monkeypatch.setattr(observer, "read_targets", lambda _subject, _since, now, query: query("", [now]))
    key, deleted = WorkloadKey("serving", "ModelServing", "chat"), DeletedPods()
    deleted.record(key, PODS | ({"chat-7": ("10.9.0.1",)} if was_ours else {}), NOON - timedelta(hours=1))
    deleted.record(key, PODS, NOON)
    now = NOON + timedelta(minutes=minutes)
    doubt = observer.MetricsObserver(Scraped(), deleted_pods=deleted).find_doubt(key, None, PODS, now, now)
    assert (doubt is not None) == is_doubted
