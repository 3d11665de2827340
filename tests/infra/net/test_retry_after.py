"""The API server client obeys Retry-After, against a local HTTP server and with an injected clock."""

import json
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import pytest

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client import connection
from gitops_rollout.cluster.client.applier import KubernetesApplier
from gitops_rollout.cluster.client.reader import KubernetesCluster
from gitops_rollout.infra.net.retry_after import Pauses

POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "chat", "namespace": "serving"}}
POD_PATH = "/api/v1/namespaces/serving/pods/chat"
PODS = {"name": "pods", "kind": "Pod", "namespaced": True, "verbs": ["get", "patch"]}
DISCOVERY = {
    "/apis": {"kind": "APIGroupList", "groups": []},
    "/api/v1": {"kind": "APIResourceList", "resources": [PODS]},
}


class Handler(BaseHTTPRequestHandler):
    def answer(self):
        path, body = self.path.partition("?")[0], self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.server.now, self.path, body))
        status, wait = (self.server.refusals.get(path) or [(200, "")]).pop(0)
        self.send_response(status)
        if wait:
            self.send_header("retry-after", wait)
        self.end_headers()
        self.wfile.write(json.dumps(DISCOVERY.get(path, POD)).encode() if status == 200 else b"busy")

    do_GET = do_PATCH = answer  # noqa: N815

    def log_message(self, *_):
        pass


class BusyServer(ThreadingHTTPServer):
    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Handler)
        self.folder, self.now, self.requests, self.refusals = folder, 0, [], {}
        config = {
            "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{self.server_port}"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test"}}],
            "current-context": "test",
        }
        (folder / "kubeconfig").write_text(json.dumps(config))
        self.settings = ClusterSettings(context="test", kubeconfig=str(folder / "kubeconfig"))

    def sleep(self, seconds):
        self.now += seconds

    def read(self):
        with closing(KubernetesCluster(self.settings, self.folder, 10)) as cluster:
            return cluster.live("v1", "Pod", "serving", "chat")

    def apply(self):
        with closing(KubernetesApplier(self.settings, "test", self.folder, 10)) as applier:
            return applier.apply(POD)


@pytest.fixture
def busy(tmp_path, monkeypatch):
    with BusyServer(tmp_path) as busy:
        monkeypatch.setattr(connection, "PAUSES", Pauses(lambda: busy.now, busy.sleep))
        Thread(target=busy.serve_forever, args=(0.01,), daemon=True).start()
        yield busy
        busy.shutdown()


@pytest.mark.parametrize("status", [429, 503])
@pytest.mark.parametrize("call", [BusyServer.read, BusyServer.apply])
def test_the_same_request_is_repeated_after_a_short_wait(busy, status, call):
    busy.refusals[POD_PATH] = [(status, "2")]
    assert call(busy) == POD
    first, second = busy.requests[-2:]
    assert (first[0], second[0], first[1:]) == (0, 2, second[1:])


@pytest.mark.parametrize("path", [POD_PATH, "/api/v1"])
def test_no_connection_sends_a_request_during_a_long_wait(busy, path):
    busy.refusals[path] = [(503, "60")]
    for call in (busy.read, busy.apply):
        with pytest.raises(ClusterUnavailable, match="Retry-After"):
            call()
        busy.sleep(30)
    assert busy.read() == POD
    assert {request[0] for request in busy.requests} == {0, 60}


@pytest.mark.parametrize(("wait", "times"), [("0", [0] * 4), ("4", [0, 4, 8]), ("", [0]), ("soon", [0])])
def test_retries_are_bounded_by_count_and_deadline(busy, wait, times):
    busy.refusals[POD_PATH] = [(429, wait)] * 10
    with pytest.raises(ClusterUnavailable, match="429"):
        busy.read()
    assert [now for now, path, _ in busy.requests if path == POD_PATH] == times


def test_a_busy_pod_does_not_pause_the_api_server(busy):
    busy.refusals[f"{POD_PATH}:8000/proxy/health"] = [(429, "600")]
    with closing(KubernetesCluster(busy.settings, busy.folder, 10)) as cluster, pytest.raises(NotReadable):
        cluster.said(POD, 8000, "/health")
    assert (busy.read(), busy.now) == (POD, 0)
