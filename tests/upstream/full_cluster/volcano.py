"""Install Volcano from its Helm chart, and run its scheduler and controllers, without its webhooks."""

import secrets
import subprocess
from contextlib import ExitStack, contextmanager

import yaml

from tests.programs import program
from tests.servers.api_server import wait_until
from tests.servers.kthena import MERGE
from tests.upstream.full_cluster.nodes import GPU
from tests.upstream.pod_process import path_from, pod_process

NAMESPACE = "volcano-system"
QUEUES = "/apis/scheduling.volcano.sh/v1beta1/queues"
_JOBS = "/apis/batch.volcano.sh/v1alpha1/namespaces/default/jobs"
_CONFIG = "/etc/volcano/scheduler.conf"


def find_volcano():
    """Return the chart and the binary of each of its Deployments, or skip the test."""
    binaries = {
        f"volcano-{part}": path_from(f"VOLCANO_{part.upper()}") for part in ("scheduler", "controllers")
    }
    return path_from("VOLCANO_CHART"), binaries


@contextmanager
def run_volcano(server, folder, chart, binaries):
    options = [f"--namespace={NAMESPACE}", "--set=custom.admission_enable=false"]
    command = [program("helm"), "template", "volcano", str(chart), *options]
    rendered = subprocess.run(command, check=True, capture_output=True).stdout
    objects = {
        (value["kind"], value["metadata"]["name"]): value
        for value in filter(None, yaml.load_all(rendered, yaml.CSafeLoader))
    }
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
    for (kind, _), value in objects.items():
        if kind == "CustomResourceDefinition":
            server.define(value)
        elif kind not in ("Deployment", "Service"):
            answer = server.apply(value, f"{kind.lower()}s", manager="helm")
            assert answer.status in (200, 201), answer.message
    config = objects["ConfigMap", "volcano-scheduler-configmap"]["data"]["volcano-scheduler.conf"]
    with ExitStack() as stack:
        for name, binary in binaries.items():
            [container] = objects["Deployment", name]["spec"]["template"]["spec"]["containers"]
            flags = [*container["args"][:-1], "--enable-healthz=false", "--enable-metrics=false", "-v=2"]
            if name == "volcano-scheduler":
                # A second is minutes on the tests' clock.
                flags += [f"--scheduler-conf={_CONFIG}", "--schedule-period=300ms"]
            env = {variable["name"]: variable["value"] for variable in container["env"]}
            env["DEBUG_SOCKET_DIR"] = "/run/klog"
            process = pod_process(
                server,
                folder / name,
                [binary, *flags],
                (NAMESPACE, name),
                files={_CONFIG: config.encode()},
                env=env,
            )
            process.start()
            stack.callback(process.end)
        wait_until(lambda: _is_open(server, "default"))
        yield


def _is_open(server, queue):
    return server.ask("GET", f"{QUEUES}/{queue}").body.get("status") not in (None, "Failure", {})


class Volcano:
    """The queues of one test, and another team's jobs."""

    def __init__(self, server):
        self.server = server
        self._queues = set()
        # Volcano's cache can keep a job that was deleted in mid-sync, and then ignores a new one of its name.
        self._suffix = f"-{secrets.token_hex(3)}"

    def set_queue(self, name, *, capability=None, guarantee=None, priority=0):
        spec = {
            "weight": 1,
            "priority": priority,
            "capability": capability and {GPU: capability},
            "guarantee": guarantee and {"resource": {GPU: guarantee}},
        }
        if name in self._queues:
            self._send("PATCH", f"{QUEUES}/{name}", {"spec": spec}, MERGE)
            return
        queue = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": name}}
        self._send("POST", QUEUES, {**queue, "spec": spec})
        self._queues.add(name)
        wait_until(lambda: _is_open(self.server, name))

    def submit_job(self, name="training", gpus=1):
        """Submit a Volcano Job of one pod to the default queue."""
        container = {"name": "main", "image": "training", "resources": {"limits": {GPU: gpus}}}
        template = {"spec": {"restartPolicy": "Never", "containers": [container]}}
        task = {"name": "train", "replicas": 1, "minAvailable": 1, "template": template}
        spec = {"schedulerName": "volcano", "queue": "default", "minAvailable": 1, "tasks": [task]}
        job = {"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job", "spec": spec}
        self._send("POST", _JOBS, {**job, "metadata": {"name": name + self._suffix}})
        wait_until(lambda: name in self.jobs())

    def jobs(self):
        """Return whether each job's pod has a node."""
        pods = self._send("GET", "/api/v1/namespaces/default/pods")["items"]
        names = (pod["metadata"]["labels"]["volcano.sh/job-name"].removesuffix(self._suffix) for pod in pods)
        return {name: "nodeName" in pod["spec"] for name, pod in zip(names, pods, strict=True)}

    def delete_jobs(self):
        self._send("DELETE", _JOBS)
        self._send("DELETE", "/api/v1/namespaces/default/pods", {"gracePeriodSeconds": 0})
        self._send("DELETE", "/apis/scheduling.volcano.sh/v1beta1/namespaces/default/podgroups")

    def close(self):
        self.delete_jobs()
        for name in self._queues:
            self._send("DELETE", f"{QUEUES}/{name}")

    def _send(self, *request):
        answer = self.server.ask(*request)
        assert answer.status in (200, 201), answer.message
        return answer.body
