"""Test the watches that start a pass early when something changes in the cluster."""

import json
import secrets
import threading
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from queue import Queue
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.client.reader import KubernetesCluster
from gitops_rollout.cluster.client.watch import KubernetesWatch
from gitops_rollout.cluster.client.watched_versions import ALL_NAMESPACES, Watched
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.service.cluster_watches import ClusterWatch
from tests.servers.api_server import ApiServer, wait_until

LABEL = "modelserving.volcano.sh/name"


def write_kubeconfig(server: ApiServer, folder: Path) -> Path:
    kubeconfig = folder / "watching"
    kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    return kubeconfig


class ExpiredWatch(KubernetesWatch):
    """A watch whose first list returns a resourceVersion that the server has already discarded."""

    listed = 0

    def _newest(self, resource: Any, label: str) -> str:
        self.listed += 1
        return "1" if self.listed == 1 else super()._newest(resource, label)


def listen_in_background(changes: Iterator[str | None]) -> Queue[str]:
    """Consume a watch in a thread. The queue gets an entry for each change, and the error that ends it."""
    events: Queue[str] = Queue()

    def listen() -> None:
        try:
            for namespace in islice(changes, 1, None):
                if namespace is not None:
                    events.put("changed")
        except ClusterUnavailable as error:
            events.put(str(error))

    threading.Thread(target=listen, daemon=True).start()
    return events


def create_pod(server: ApiServer) -> None:
    """Create a pod with a ModelServing's label, in a new namespace."""
    name = f"watched-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
    body = {
        "metadata": {"name": "chat-0", "labels": {LABEL: "chat"}},
        "spec": {"containers": [{"name": "main", "image": "engine"}]},
    }
    assert server.ask("POST", f"/api/v1/namespaces/{name}/pods", body).status == 201


def test_a_watch_recovers_from_an_expired_version_and_ends_after_silence(
    server: ApiServer, tmp_path: Path
) -> None:
    create_pod(server)
    with server.away():
        settings = ClusterSettings(context="test", kubeconfig=str(write_kubeconfig(server, tmp_path)))
    events = listen_in_background(
        ExpiredWatch(settings, tmp_path, silence_timeout=8).changes("v1", "Pod", LABEL)
    )
    assert events.get(timeout=60) == "changed"  # an expired resourceVersion counts as a change
    create_pod(server)
    assert events.get(timeout=60) == "changed"
    assert events.get(timeout=60) == "it has sent no event for too long"


def test_a_pipeline_is_woken_only_while_it_waits_for_the_cluster(server: ApiServer, tmp_path: Path) -> None:
    woken, connected = Queue[str](), Queue[KubernetesWatch]()
    kubeconfig = ClusterSettings(context="test", kubeconfig=str(write_kubeconfig(server, tmp_path)))

    def connect() -> KubernetesWatch:
        connected.put(ExpiredWatch(kubeconfig, tmp_path))
        return ExpiredWatch(kubeconfig, tmp_path)

    watch = ClusterWatch("default", connect, woken.put)
    watch.start()
    assert connected.empty()
    create_pod(server)
    waits = WorkloadReport(WorkloadKey("serving", "ModelServing", "chat"), depends_on_cluster=True)
    watch.update_after_pass(Report("default", "", "", (waits,)))
    assert woken.get(timeout=60) == "default"
    watch.update_after_pass(Report("default", "", "", ()))
    assert not watch.waiting_for_cluster.is_set()
    watch.stop()


@pytest.mark.parametrize(
    ("kind", "namespace", "starts_pass"),
    [
        ("Service", "serving", True),
        ("Service", "other", False),
        ("Service", "", True),
        ("Ingress", "serving", False),
    ],
)
def test_only_a_change_beside_a_waiting_workload_starts_a_pass(kind, namespace, starts_pass) -> None:
    def changes(*_):
        yield ALL_NAMESPACES
        yield None
        assert not watch.change_seen.is_set()
        yield namespace

    watch = ClusterWatch("default", lambda: SimpleNamespace(changes=changes), lambda _: None)
    for each in ("serving", "default"):  # as urgent passes do, each report has only one of them
        waits = WorkloadReport(WorkloadKey(each, "ModelServing", "chat"), depends_on_cluster=True)
        watch.update_after_pass(Report("default", "", "", (waits,)))
    watch._follow(Watched("v1", kind))
    assert watch.change_seen.is_set() is starts_pass


def test_watches_answer_a_waiting_pass_until_an_object_changes(server: ApiServer, tmp_path: Path) -> None:
    settings = ClusterSettings(context="test", kubeconfig=str(write_kubeconfig(server, tmp_path)))
    namespace, version = f"waits-{secrets.token_hex(4)}", "networking.k8s.io/v1"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    key, log = WorkloadKey(namespace, "ModelServing", "chat"), []
    watch = ClusterWatch("default", lambda: KubernetesWatch(settings, tmp_path), lambda _: None)
    watch.start()
    watch.update_after_pass(Report("default", "", "", (WorkloadReport(key, depends_on_cluster=True),)))
    cluster = KubernetesCluster(settings, tmp_path, 10)
    versions = Mock(wraps=cluster.versions_only())

    def observe():
        return ClusterObserver(lambda: BatchedCluster(cluster, versions), watched_versions=watch.versions)

    def check():
        versions.reset_mock()
        return bool(observe().find_unchanged({key: log})), versions.listed.call_count

    with (observer := observe()).recording(log):
        observer.list_if_allowed(version, "NetworkPolicy", namespace)
        observer.list_if_allowed("v1", "Service", namespace)
        observer.list_if_allowed("monitoring.example.com/v1", "PodMonitor", namespace)
    assert check() == (True, 3)
    wait_until(lambda: check() == (True, 0))
    policy = {"metadata": {"name": "deny"}, "spec": {"podSelector": {}}}
    assert server.ask("POST", f"/apis/{version}/namespaces/{namespace}/networkpolicies", policy).status == 201
    assert observe().list_if_allowed(version, "NetworkPolicy", namespace)  # a plan never waits for the watch
    wait_until(lambda: not check()[0])
    watch.stop()
    cluster.close()


def test_a_broken_watch_answers_nothing() -> None:
    services, send = Watched("v1", "Service"), Mock()

    def changes(*_):
        yield ALL_NAMESPACES
        watch.versions.recall(services, "serving", (), "chat", send)
        raise ClusterUnavailable("it has sent no event for too long")

    watch = ClusterWatch("default", lambda: SimpleNamespace(changes=changes), lambda _: None)
    watch.waiting_for_cluster.set()
    with pytest.raises(ClusterUnavailable):
        watch._follow(services)
    watch.versions.recall(services, "serving", (), "chat", send)
    assert send.call_count == 2


def test_a_stopped_watch_leaves_no_thread(tmp_path: Path) -> None:
    before = set(threading.enumerate())
    watch = ClusterWatch("default", lambda: KubernetesWatch(ClusterSettings(), tmp_path), print)
    watch.start()
    threads = set(threading.enumerate()) - before
    watch.stop()
    wait_until(lambda: threads and not any(thread.is_alive() for thread in threads))
