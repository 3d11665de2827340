"""Roll out several workloads side by side, in real time, with the settings and checks that `init` writes.

The service, Git, the API server, Prometheus and vLLM are real. Kthena and the gateway are stand-ins. Each
revision has one pod. Only the policies' steps and times are edited, to save time.
"""

import asyncio
import json
import re
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from random import Random

import aiohttp
import yaml

from tests import gitrepo
from tests.cluster.support.stage import KthenaPlayers
from tests.e2e.cluster import HTTP_ROUTES, NAMESPACE, PODS, list_objects, running
from tests.e2e.stack import report
from tests.project.checkout import ROOT, read_yaml_documents
from tests.servers.crds import GATEWAYS, KTHENA, ROUTES, install_crds
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.kthena import MERGE
from tests.vllm import clients, monitoring
from tests.vllm.script import Script

STEPS = [
    {"name": "canary", "replicas": "75%", "traffic": {"weight": 40}},
    {"name": "all", "replicas": "100%", "soak": "1m"},
]
MAX_MINUTES = 25
_PROGRAM = [sys.executable, "-m", "gitops_rollout"]
_ROLLOUTS = f"/apis/gitops-rollout.io/v1alpha1/namespaces/{NAMESPACE}/revisionrollouts"


@dataclass(frozen=True)
class Case:
    stable: Script = field(default_factory=Script)
    candidate: Script = field(default_factory=Script)
    request: Callable = clients.chat
    rate: float = 2
    """Requests a second."""
    soak: str = "3m"
    """The soak of the first step."""
    context_length: int | None = None
    """Declared to the probe, so that a shorter context reaches the metric checks."""


@dataclass
class Workload:
    case: Case
    servers: dict
    """By image tag: `old` and `new`."""
    weights: dict = field(default_factory=dict)
    answers: Counter = field(default_factory=Counter)
    """The users' requests, by image tag and status."""
    status: dict = field(default_factory=dict)
    outcome: str = ""
    history: str = ""
    """Its lines in the commit messages of the output branch."""


class Fleet:
    namespace = NAMESPACE

    def __init__(self, server, folder, workloads):
        self.server = server
        self.folder = folder
        self.source = folder / "source"
        self.workloads = workloads
        self._players = [KthenaPlayers(self), GatewayPlayer(server, NAMESPACE)]

    def roll_out(self):
        """Deploy the old images, change them, and wait for every outcome."""
        self._prepare_cluster()
        workloads = self.workloads.values()
        with (
            monitoring.serve(self.folder),
            running([*_PROGRAM, "run", f"--config={self._init()}"], self.folder / "service.log"),
            ThreadPoolExecutor() as pool,
        ):
            self._run_until(lambda workload: workload.weights and workload.status.get("phase") == "Stable", 3)
            assert all(workload.weights for workload in workloads), f"not deployed: see {self.folder}"
            load = pool.submit(asyncio.run, self._send_load())
            try:
                self._commit_specs("new")
                self._run_until(lambda workload: workload.outcome or load.done(), MAX_MINUTES)
            finally:
                for workload in workloads:
                    workload.outcome = workload.outcome or "undecided"
            load.result()
        messages = gitrepo.git(self.source, "log", "--format=%B", "rollouts")
        for name, workload in self.workloads.items():
            workload.history = "\n".join(re.findall(rf"(?m)(?:^|/){name}: (.*)", messages))

    def _prepare_cluster(self):
        install_crds(self.server, KTHENA, *ROUTES, *GATEWAYS)
        self.server.define(
            *read_yaml_documents(ROOT / "manifests/crds/revisionrollouts.gitops-rollout.io.yaml")
        )
        self.server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        create_gateway(self.server, CONTROLLER, NAMESPACE, "edge")
        (self.folder / "kubeconfig").write_text(json.dumps(self.server.kubeconfig()))

    def _init(self):
        """Run `init`, shorten the steps, and return the settings file."""
        (self.source / "specs").mkdir(parents=True)
        gitrepo.git(self.source, "init", "--initial-branch=main")
        gitrepo.git(self.source, "remote", "add", "origin", str(self.source))
        self._commit_specs("old")
        options = [
            "--automatic",
            "--apply",
            "--gateway-implementation=traefik",
            "--context=test",
            f"--kubeconfig={self.folder / 'kubeconfig'}",
            f"--prometheus={monitoring.URL}",
            f"--gateway={NAMESPACE}/edge",
            "--hostname={name}.example.com",
        ]
        subprocess.run([*_PROGRAM, "init", *options], cwd=self.source, check=True, stdout=subprocess.DEVNULL)
        for path in self.source.glob("specs/*.yaml"):
            (document,) = read_yaml_documents(path)
            if "steps" in document["spec"]:
                case = self.workloads[document["metadata"]["name"]].case
                if case.context_length:
                    document["spec"]["checks"][-1]["contextLength"] = case.context_length
                document["spec"] |= {"steps": STEPS, "soak": case.soak, "timeouts": {"drain": "1m"}}
                path.write_text(yaml.safe_dump(document))
        path = self.source / "gitops-rollout.yaml"
        (settings,) = read_yaml_documents(path)
        settings |= {"interval": "10s", "cache": str(self.folder / "cache")}
        settings["pipelines"][0]["cluster"] |= {"status": True, "namespace": NAMESPACE}
        path.write_text(yaml.safe_dump(settings))
        self._commit_specs("old")
        return path

    def _commit_specs(self, tag):
        (spec,) = read_yaml_documents(ROOT / "examples/14-in-place/specs/chat.yaml")
        spec["spec"]["replicas"] = 1
        (role,) = spec["spec"]["template"]["roles"]
        role["name"] = "server"
        for name in self.workloads:
            spec["metadata"] = {"name": name, "namespace": NAMESPACE}
            role["entryTemplate"]["spec"]["containers"][0]["image"] = f"example.com/{name}/vllm:{tag}"
            (self.source / f"specs/{name}.yaml").write_text(yaml.safe_dump(spec))
        gitrepo.git(self.source, "add", "--all")
        gitrepo.git(self.source, "commit", f"--message=Use the {tag} images")

    def _run_until(self, is_done, minutes):
        deadline = time.monotonic() + 60 * minutes
        while not all(map(is_done, self.workloads.values())) and time.monotonic() < deadline:
            time.sleep(4)
            for player in self._players:
                player.tick()
            pods = list_objects(self.server, PODS)
            self._connect(pods)
            self._follow_routes(pods)
            self._read_statuses()

    def _find(self, pod):
        _, name, _, tag = re.split("[/:]", pod["spec"]["containers"][0]["image"])
        return self.workloads[name], tag

    def _connect(self, pods):
        """Give each pod the address of its server, and have it scraped."""
        targets = {}
        for pod in pods:
            workload, tag = self._find(pod)
            server = workload.servers[tag]
            targets[server] = pod["metadata"]
            if "podIP" not in pod["status"]:
                status = {"podIP": server.address, "podIPs": [{"ip": server.address}]}
                self.server.ask(
                    "PATCH", f"{PODS}/{pod['metadata']['name']}/status", {"status": status}, MERGE
                )
        monitoring.scrape(self.folder, targets)

    def _follow_routes(self, pods):
        routes = list_objects(self.server, HTTP_ROUTES)
        services = list_objects(self.server, f"/api/v1/namespaces/{NAMESPACE}/services")
        selectors = {service["metadata"]["name"]: service["spec"]["selector"] for service in services}
        for route in routes:
            weights = {}
            for backend in route["spec"]["rules"][-1]["backendRefs"]:
                for pod in pods if backend["weight"] else ():
                    if selectors[backend["name"]].items() <= pod["metadata"]["labels"].items():
                        weights[self._find(pod)[1]] = backend["weight"]
            self.workloads[route["metadata"]["name"]].weights = weights

    def _read_statuses(self):
        for rollout in list_objects(self.server, _ROLLOUTS):
            name = rollout["spec"]["workload"].partition("/")[2]
            workload = self.workloads[name]
            status = rollout.get("status")
            if not status or workload.outcome:
                continue
            if status["phase"] == "Failed":
                workload.outcome = "rolled back"
            elif status["stable"] != workload.status.get("stable", status["stable"]):
                workload.outcome = "promoted"
            if workload.outcome or "Soaking" == status["phase"] != workload.status.get("phase"):
                report(f"{name}: {workload.outcome or status['phase']}: {status['message']}")
            workload.status = status

    async def _send_load(self):
        async def send(workload, tag, request):
            status = await request.send(session, workload.servers[tag].url)
            workload.answers[tag, status] += 1

        async def keep_sending(workload, random):
            while not workload.outcome:
                await asyncio.sleep(0.1)
                if random.random() < workload.case.rate / 10:
                    (tag,) = random.choices(*zip(*workload.weights.items(), strict=True))
                    tasks.create_task(send(workload, tag, workload.case.request(random)))

        connector = aiohttp.TCPConnector(limit=0, force_close=True)
        async with aiohttp.ClientSession(connector=connector) as session, asyncio.TaskGroup() as tasks:
            for name, workload in self.workloads.items():
                tasks.create_task(keep_sending(workload, Random(name)))
