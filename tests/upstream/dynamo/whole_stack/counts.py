"""Record every change of a worker count, and who made it, from watches on the graphs and their adapters."""

import json
import math
import threading
import time
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPException, HTTPSConnection
from socket import SHUT_RDWR

from gitops_rollout.api.json_values import at
from tests.e2e.cluster import GRAPHS
from tests.e2e.stack import report
from tests.servers.api_server import TOKEN, wait_until
from tests.upstream.pod_process import path_from

WORKERS = ("Prefill", "Decode")
PLANNER, PIN, SYNC, DEFAULT = "OpenAPI-Generator", "kube-controller-manager", "argocd-controller", "a default"
"""The field managers. A count that the webhook has filled in has none."""
_ADAPTERS = GRAPHS.replace("deployments", "deploymentscalingadapters")


@dataclass(frozen=True)
class Change:
    time: float
    graph: str
    component: str
    old: int | None
    new: int
    author: str


class Counts:
    def __init__(self):
        self.changes = []
        self._counts, self._scaled_by = {}, {}
        self._operator = path_from("DYNAMO_OPERATOR").name  # a Go client's field manager is its file name

    def of(self, graph, at_time=math.inf):
        counts = {(each.graph, each.component): each.new for each in self.changes if each.time <= at_time}
        return tuple(counts[graph, component] for component in WORKERS)

    def see_adapter(self, adapter):
        key = adapter["metadata"]["name"], adapter["spec"]["replicas"]
        self._scaled_by[key] = _owner(adapter, "f:spec", "f:replicas")

    def see_graph(self, graph):
        name = graph["metadata"]["name"]
        for component in graph["spec"]["components"]:
            key, new = (name, component["name"]), component["replicas"]
            if (old := self._counts.get(key)) == new:
                continue
            author = _owner(graph, "f:spec", "f:components", f'k:{{"name":"{key[1]}"}}', "f:replicas")
            if author == self._operator:  # it copies the adapter's count
                scaled = f"{name}-{key[1].lower()}", new
                wait_until(lambda scaled=scaled: scaled in self._scaled_by)  # the other watch may lag
                author = self._scaled_by[scaled]
            self._counts[key] = new
            self.changes.append(Change(time.time(), *key, old, new, author))
            report(f"    {name} {key[1]}: {old} -> {new} by {author}")


def _owner(value, *path):
    entries = value["metadata"]["managedFields"]
    return "+".join(each["manager"] for each in entries if at(each["fieldsV1"], *path) is not None) or DEFAULT


@contextmanager
def recording_counts(server):
    counts = Counts()
    with _watching(server, _ADAPTERS, counts.see_adapter), _watching(server, GRAPHS, counts.see_graph):
        yield counts


@contextmanager
def _watching(server, path, see):
    def read():
        with suppress(OSError, HTTPException):
            for line in response:
                see(json.loads(line)["object"])

    with closing(HTTPSConnection("127.0.0.1", server.port, context=server.trusted)) as connection:
        query = "watch=true&resourceVersion=0&timeoutSeconds=86400"
        connection.request("GET", f"{path}?{query}", headers={"Authorization": f"Bearer {TOKEN}"})
        response, thread = connection.getresponse(), threading.Thread(target=read, daemon=True)
        thread.start()
        try:
            yield
            assert thread.is_alive(), f"the watch of {path} ended early"
        finally:
            connection.sock.shutdown(SHUT_RDWR)
            thread.join()
