"""Start the whole stack, and act on it as a team does: push, merge, and type commands."""

import json
import os
import re
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import requests

from tests.e2e import monitoring
from tests.e2e.cluster import GRAPHS, HTTP_ROUTES, NAMESPACE, NODE, PODS, list_objects
from tests.e2e.stack import Split, report
from tests.forge.support.gitea_testbed import populate
from tests.forge.support.testbed import MEL
from tests.manual.clusters import connect, define_monitoring
from tests.manual.production import Production
from tests.servers import traefik
from tests.servers.autoscaling import running_hpa_controller
from tests.servers.gateways import create_gateway
from tests.servers.gitea import serve as serve_gitea
from tests.servers.sync_tools import repeating, run_sync_tool
from tests.upstream.dynamo.installation import install_pod_monitors, serve_dynamo
from tests.upstream.dynamo.pods import TYPE_LABEL
from tests.upstream.dynamo.processes import ProcessKubelet
from tests.upstream.dynamo.whole_stack import pod_monitors
from tests.upstream.dynamo.whole_stack.clients import HEADER, Clients
from tests.upstream.dynamo.whole_stack.counts import recording_counts
from tests.upstream.kubelet import running

GRAPH_LABEL = "nvidia.com/dynamo-graph-deployment-name"
_DASHBOARD = "127.0.0.1:9092"
_WORKERS = f"/apis/nvidia.com/v1alpha1/namespaces/{NAMESPACE}/dynamoworkermetadatas"


class Stack(Production):
    def __init__(self, guide, gitea, tool, *, kubelet, clients, counts):
        super().__init__(guide, gitea, tool, None, f"http://{monitoring.ADDRESS}")
        self.kubelet, self.clients, self.counts, self.folder = kubelet, clients, counts, kubelet.folder
        self.status, self.splits = {}, [Split(0, {})]
        self.graphs = {}
        """The name of each model's graph. Each revision has a model of its own."""
        self._pod_of_worker, self._service = {}, None

    def observe(self):
        pod_monitors.update_targets(self.server, list_objects(self.server, PODS), self.folder / "prometheus")
        for worker in list_objects(self.server, _WORKERS):
            for instance in re.findall(r'"instance_id": (\d+)', json.dumps(worker["spec"])):
                self._pod_of_worker[instance] = worker["metadata"]["ownerReferences"][0]["name"]
        for graph in list_objects(self.server, GRAPHS):
            self.graphs[re.findall(r"/models/([\w-]+)", json.dumps(graph["spec"]))[0]] = graph["metadata"][
                "name"
            ]
        self._observe_route()
        with suppress(requests.ConnectionError):  # the service does not run all the time
            for status in requests.get(f"http://{_DASHBOARD}/api/v1/rollouts", timeout=60).json()["rollouts"]:
                if _gist(status) != _gist(self.status):
                    report(f"  {status['state']}: {status['cause']}")
                self.status = status

    def _observe_route(self):
        services = {each["metadata"]["name"]: each for each in self.list("/api/v1", "services")}
        for route in list_objects(self.server, HTTP_ROUTES)[-1:]:  # the generated one, if any
            backends = [each for each in route["spec"]["rules"][-1]["backendRefs"] if each["weight"]]
            total = sum(each["weight"] for each in backends)
            weights = {
                self._graph_behind(services.get(each["name"])): 100 * each["weight"] // total
                for each in backends
            }
            if weights != self.splits[-1].weights:
                self.splits.append(Split(time.time(), weights))
                report(f"    route: {weights}")

    def _graph_behind(self, service):
        labels = (pod.manifest["metadata"]["labels"] for pod in self.kubelet.started)
        selected = (
            each for each in labels if service and service["spec"]["selector"].items() <= each.items()
        )
        return "+".join(sorted({each[GRAPH_LABEL] for each in selected}))

    def weight(self, model):
        return self.splits[-1].weights.get(self.graphs.get(model), 0)

    def ready(self, model, component):
        """Return the names of a revision's Ready pods of one type."""
        wanted = {GRAPH_LABEL: self.graphs.get(model), TYPE_LABEL: component}.items()
        pods = self.kubelet.ready_history[-1] if self.kubelet.ready_history else ()
        return [pod.name for pod in pods if wanted <= pod.manifest["metadata"]["labels"].items()]

    def wait_for(self, goal, is_reached, seconds=600):
        deadline = time.monotonic() + seconds
        while not is_reached():
            assert time.monotonic() < deadline, f"not within {seconds} s: {goal}\n{self.status.get('cause')}"
            assert not self._service or self._service.poll() is None, "the service has ended"
            if self.kubelet.error:
                raise self.kubelet.error
            time.sleep(1)
        report(goal)

    @contextmanager
    def service(self, variables):
        with Path(variables["GITOPS_ROLLOUT_CONFIG"]).open("a", encoding="utf-8") as settings:
            settings.write(f"listen: {_DASHBOARD}\n")
        variables = variables | {"GITOPS_ROLLOUT_METRICS_LISTEN": "127.0.0.1:0"}
        command = [sys.executable, "-m", "gitops_rollout", "run"]
        with (self.folder / "service.log").open("ab") as log:
            self._service = subprocess.Popen(command, env=os.environ | variables, stdout=log, stderr=log)
        try:
            yield
        finally:
            self._service.kill()
            self._service.wait()

    def rest(self, state, model):
        """Wait until the service reports a state, and only the pods of one revision are left."""

        def is_at_rest():
            graphs = {pod["metadata"]["labels"][GRAPH_LABEL] for pod in list_objects(self.server, PODS)}
            is_alone = graphs == {self.graphs.get(model)} and self.weight(model) == 100
            return self.status.get("state") == state and is_alone and self.ready(model, "planner")

        self.wait_for(f"{state}, with only {model}", is_at_rest)

    def approve(self):
        """Wait for the next gate and its commit status, and merge it."""
        path = f"/repos/{self.repository}"

        def is_merged():
            for request in self.gitea.ask(MEL, "GET", f"{path}/pulls?state=open"):
                checks = self.gitea.ask(MEL, "GET", f"{path}/commits/{request['head']['sha']}/status")
                if request["mergeable"] and not request["draft"] and checks["state"] == "success":
                    report(f"  merging {request['title']}")
                    return self._try_merge(f"{path}/pulls/{request['number']}")
            return False

        self.wait_for("a gate is merged", is_merged)

    def demand(self, model, component, workers):
        """Set the floor of a revision's planner, through its own API. It then scales, as under load."""

        def is_accepted():
            for pod in self.ready(model, "planner"):
                url = f"http://127.0.0.1:{self.kubelet.control_ports[pod]}/v1/min-endpoints"
                return requests.patch(url, json={f"{component}_min_endpoint": workers}, timeout=60).ok
            return False

        self.wait_for(f"the planner of {model} wants {workers} {component} workers", is_accepted)
        self.wait_for("they are ready", lambda: len(self.ready(model, component)) == workers)

    def graphs_by_request(self):
        """Return each complete answer with the graphs of its frontend, its two workers and its tokens."""
        pods = {pod.name: pod.manifest["metadata"]["labels"][GRAPH_LABEL] for pod in self.kubelet.started}
        addresses = {pod.address: pod.name for pod in self.kubelet.started}
        entries = map(json.loads, (self.folder / "access.log").read_text(encoding="utf-8").splitlines())
        frontends = {each.get(f"request_{HEADER}"): each.get("ServiceAddr", "") for each in entries}
        return {
            answer: {
                pods[addresses[frontends[answer.number].partition(":")[0]]],
                *(pods[self._pod_of_worker[worker]] for worker in answer.workers),
                self.graphs[answer.model],
            }
            for answer in self.clients.answers
            if not answer.error
        }


def _gist(status):
    return status.get("state"), re.sub(r"\d+", "", status.get("cause") or "")


@contextmanager
def start_stack(guide, folder):
    print(f"\nLogs: {folder}")
    for name in ("prometheus", "hpa", "gitea"):
        (folder / name).mkdir()
    with ExitStack() as parts:
        server = parts.enter_context(serve_dynamo(folder, "endpointslice"))
        for plural, name in (("namespaces", NAMESPACE), ("nodes", NODE)):
            server.ask("POST", f"/api/v1/{plural}", {"metadata": {"name": name}})
        connect(guide, server)
        define_monitoring(server)
        install_pod_monitors(server)
        parts.enter_context(running_hpa_controller(server, folder / "hpa"))
        parts.enter_context(monitoring.serve(folder / "prometheus", "5s"))
        logging = (f"filePath={folder / 'access.log'}", "format=json", f"fields.headers.names.{HEADER}=keep")
        flags = (f"--accessLog.{flag}" for flag in logging)
        port = parts.enter_context(traefik.serve(folder, server, *flags, endpoint_slices=True))
        create_gateway(server, traefik.CONTROLLER, NAMESPACE, "edge", port=port)
        gitea = parts.enter_context(serve_gitea(folder / "gitea", queue="level"))
        populate(gitea)
        authority = gitea.authority.read_bytes()
        tool = parts.enter_context(run_sync_tool("argocd", server, folder, real=True, authority=authority))
        kubelet = parts.enter_context(running(ProcessKubelet(server, NAMESPACE, folder=folder)))
        counts = parts.enter_context(recording_counts(server))
        stack = Stack(guide, gitea, tool, kubelet=kubelet, clients=Clients(port), counts=counts)
        parts.enter_context(repeating(stack.observe, 1))
        guide.stand_in("docker")
        guide.replace("http://prometheus.monitoring:9090", f"http://{monitoring.ADDRESS}")
        yield stack
