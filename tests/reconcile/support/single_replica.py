"""The owner of one replica behind its Service. A load takes ten minutes."""

from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from datetime import timedelta

from gitops_rollout.pipeline.single_pass import run_single_pass
from gitops_rollout.probe import client
from gitops_rollout.report.workload_status import status_of
from gitops_rollout.rollout.state.timestamps import format_timestamp
from tests import gitrepo
from tests.probe.support import MARKS
from tests.reconcile.support.clients import Team, create_team
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import rollout, service
from tests.servers.engine import PORT, Engine, loopback_address, serve_engine

LOAD = timedelta(minutes=10)
DOWNTIME = {"maxSurge": 0, "maxUnavailable": 1, "downtime": "Accepted"}


@dataclass
class Owner(Team):
    """An image's tag names its fault: `crash`, `garbage`, or `renamed` for a name that no flag shows."""

    stack: ExitStack = field(default_factory=ExitStack)
    running: dict = field(default_factory=dict)
    """The start and the address of each pod."""
    started: list = field(default_factory=list)
    answered: set = field(default_factory=set)
    merges: int = 0

    def write(self, tag, replicas=1, model="chat"):
        fields = {
            "args": ["--model", model],
            "readinessProbe": {"httpGet": {"path": "/health", "port": PORT}},
        }
        self.commit({"specs/chat.yaml": dump(deployment(f"vllm:{tag}", replicas=replicas, **fields))})

    def write_policy(self, **fields):
        checks = [{"preset": "probe", "onFailure": "Rollback"}]
        policy = rollout("Deployment", "Service/chat", proof="Cluster", checks=checks, **fields)
        self.commit({"specs/rollout.yaml": policy})

    def adopt(self, replicas=1, **policy):
        self.commit({"specs/service.yaml": service({"app": "chat"})})
        self.write("old", replicas)
        self.turn()
        self.cluster()
        self.now += 2 * LOAD
        self.write_policy(**policy)
        self.wait(4)
        self.started.clear()
        self.answered.clear()

    def cluster(self):
        cluster = super().cluster()
        self.running = {
            pod["metadata"]["uid"]: self.running.get(pod["metadata"]["uid"]) or self._start(pod)
            for pod in cluster.pods
        }
        for pod in cluster.pods:
            began, address = self.running[pod["metadata"]["uid"]]
            crashes = tag_of(pod) == "crash"
            is_ready = self.now - began >= LOAD and not crashes
            since = format_timestamp(began + LOAD * is_ready)
            container = {"name": "engine", "ready": is_ready, "state": {"running": {}}}
            if crashes and (count := (self.now - began) // timedelta(minutes=2)):
                last = {"exitCode": 2, "reason": "Error", "finishedAt": format_timestamp(self.now)}
                container |= {"restartCount": count, "lastState": {"terminated": last}}
            pod["metadata"]["creationTimestamp"] = format_timestamp(began)
            pod["status"] |= {"podIP": address, "containerStatuses": [container]}
            pod["status"]["conditions"] = [
                {"type": "Ready", "status": str(is_ready), "lastTransitionTime": since}
            ]
        return cluster

    def _start(self, pod):
        tag = tag_of(pod)
        self.started.append(tag)
        model = "other" if tag == "renamed" else pod["spec"]["containers"][0]["args"][-1]
        address = loopback_address()
        engine = Engine(models=(model,), **(MARKS if tag == "garbage" else {}))
        self.stack.enter_context(serve_engine(engine, address, PORT))
        return self.now, address

    def turn(self, command=None, seconds=30):
        def run(runner):
            runner.cluster_observer.connect = self.cluster
            return runner.run_pass(self.now, {self.workload: command} if command else None)

        self.now += timedelta(seconds=seconds)
        report = run_single_pass(self.settings, self.pipeline, run)
        self.answered.add(self.served)
        return next(iter(report.workloads), None)

    @property
    def served(self):
        cluster = self.cluster()
        cluster.pods = [pod for pod in cluster.pods if pod["status"]["containerStatuses"][0]["ready"]]
        return "+".join(
            sorted(cluster.selected(cluster.live("v1", "Service", "", "chat")["spec"]["selector"]))
        )

    def wait(self, passes):
        return [self.turn() for _ in range(passes)][-1]

    def run_until(self, holds, merging=True):
        """Return the minutes that it took. Passes are further apart while nothing happens."""
        began = self.now
        report = None
        for _ in range(40):
            if holds():
                return (self.now - began) / timedelta(minutes=1)
            if merges := merging and self.gates():
                self.merge()
                self.merges += 1
            report = self.turn(seconds=15 if merges or not report or report.change_summary else 120)
        raise AssertionError(report and status_of(report))

    def gate_text(self):
        return " ".join(gitrepo.git(self.output, "log", "-1", "--format=%B", self.gates()[0]).split())


def tag_of(pod):
    return pod["spec"]["containers"][0]["image"].partition(":")[2]


@contextmanager
def open_owner(tmp_path, monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)
    monkeypatch.setattr("gitops_rollout.pipeline.runner._open_pod_proxy", lambda *_: None)
    world = create_team(Owner, tmp_path)
    with world.stack:
        yield world
