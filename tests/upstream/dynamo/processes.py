"""Run the real operator's pods as real Dynamo processes, which find each other through the API server."""

import json
import subprocess
import time
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import reduce
from pathlib import Path

import requests

from gitops_rollout.api.json_values import at
from tests.e2e import dynamo
from tests.e2e.cluster import PodTunnel
from tests.servers.ports import reserve_port
from tests.upstream.dynamo.pods import TYPE_LABEL
from tests.upstream.kubelet import Kubelet
from tests.upstream.pod_process import pod_process


@dataclass
class ProcessKubelet(Kubelet):
    """A pod is Ready once its probe has passed. A deleted one gets its preStop sleep, and then SIGTERM."""

    folder: Path = field(kw_only=True)
    """It gets the logs, and its `models` stands for `/models`."""
    startup_seconds: float = 2
    """In place of the ten seconds before a frontend's first probe."""
    control_ports: dict[str, int] = field(default_factory=dict)
    """The loopback port of each planner's configuration API, by pod."""

    def __post_init__(self):
        super().__post_init__()
        self.runtime = self._run
        self.server.pods.RequestHandlerClass = PodTunnel
        self._processes, self._signalled = {}, set()
        self._kubeconfig = self.folder / "pods.kubeconfig"
        kubeconfig = {**self.server.kubeconfig(), "current-context": "test"}
        self._kubeconfig.write_text(json.dumps(kubeconfig), encoding="utf-8")

    @property
    def is_busy(self):
        if self.error:
            raise self.error
        return any(pod.deleted or not pod.ready for pod in list(self.pods.values()))

    @contextmanager
    def _run(self, pod, address):
        name, (main,) = pod["metadata"]["name"], pod["spec"]["containers"]
        words = [
            word.replace("/models/", f"{self.folder}/models/") for word in main["command"] + main["args"]
        ]
        env = dynamo.environment(self.folder, address) | {"KUBECONFIG": str(self._kubeconfig)}
        for variable in main["env"]:
            path = at(variable, "valueFrom", "fieldRef", "fieldPath")
            value = reduce(at, path.split("."), {**pod, "status": {"podIP": address}}) if path else None
            env[variable["name"]] = value or variable.get("value", "")
        with ExitStack() as stack:
            if pod["metadata"]["labels"][TYPE_LABEL] == "planner":
                self.control_ports[name] = stack.enter_context(reserve_port())
                words, env = self._as_planner(pod, words, env), None
            with (self.folder / f"{name}.log").open("wb") as log:
                process = subprocess.Popen(words, cwd=self.folder, env=env, stdout=log, stderr=log)
            self._processes[name] = process
            stack.callback(process.wait)
            stack.callback(process.kill)
            yield

    def _as_planner(self, pod, words, env):
        """Return the command that runs a planner with its pod's account, and with ports of its own."""
        name = pod["metadata"]["name"]
        *program, config = words
        ports = {"control_api_port": self.control_ports[name], "metric_reporting_prometheus_port": 0}
        env = env | {"PATH": str(dynamo.PLANNER_VENV / "bin"), "DYN_LOG": "info"}
        del env["KUBECONFIG"]
        command = [*program, json.dumps(json.loads(config) | ports)]
        account = self.namespace, pod["spec"]["serviceAccountName"]
        return pod_process(self.server, self.folder / name, command, account, env=env).command

    def _can_be_ready(self, pod):
        assert self._processes[pod.name].poll() is None, f"see {self.folder}/{pod.name}.log"
        if pod.ready:
            return True
        (main,) = pod.manifest["spec"]["containers"]
        probe = main["readinessProbe"]["httpGet"]
        ports = {port["name"]: port["containerPort"] for port in main["ports"]}
        url = f"http://{pod.address}:{ports.get(probe['port'], probe['port'])}{probe['path']}"
        try:
            return requests.get(url, timeout=3).ok
        except requests.RequestException:
            return False

    def _stop(self, pod):
        pod.deleted = pod.deleted or time.monotonic()
        process, elapsed = self._processes[pod.name], time.monotonic() - pod.deleted
        sleep = at(pod.manifest["spec"]["containers"][0], "lifecycle", "preStop", "sleep", "seconds") or 0
        if process.poll() is not None or elapsed >= pod.manifest["metadata"]["deletionGracePeriodSeconds"]:
            self._remove(pod)
        elif elapsed >= sleep and pod.name not in self._signalled:
            self._signalled.add(pod.name)
            process.terminate()
