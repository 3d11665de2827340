"""The owner of one replica behind its Service. A load takes ten minutes."""

from contextlib import ExitStack, contextmanager
from copy import deepcopy
from dataclasses import dataclass, field
from datetime import timedelta

from gitops_rollout.checks.probe import client
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from tests import gitrepo
from tests.checks.probe.support import MARKS
from tests.reconcile.support.clients import Team, create_team
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import rollout, service
from tests.servers.engine import PORT, Engine, loopback_address, serve_engine

LOAD = timedelta(minutes=10)
RUNS = {"crash": timedelta(minutes=2), "flag": timedelta(seconds=20), "late": LOAD}
DOWNTIME = {"maxSurge": 0, "maxUnavailable": 1, "downtime": "Accepted"}


@dataclass
class Owner(Team):
    """An image's tag names its fault: `crash`, `garbage`, `changed`, or `renamed` for an unpredicted name.

    `crash` exits after two minutes, `flag` at once, and `late` at the end of its load. Anything after a dash
    only makes another revision.
    """

    stack: ExitStack = field(default_factory=ExitStack)
    running: dict = field(default_factory=dict)
    """The start and the address of each pod."""
    engines: dict = field(default_factory=dict)
    started: list = field(default_factory=list)
    answered: set = field(default_factory=set)
    merges: int = 0
    applied: tuple = ("", None)
    """The last head that was read, and its cluster."""

    def write(self, tag, replicas=1, model="chat", flags=()):
        fields = {
            "args": [*flags, "--model", model],
            "readinessProbe": {"httpGet": {"path": "/health", "port": PORT}},
        }
        self.commit({"specs/chat.yaml": dump(deployment(f"vllm:{tag}", replicas=replicas, **fields))})

    def write_policy(self, on_failure="Rollback", probe=(), route="Service/chat", **fields):
        checks = [{"preset": "probe", "onFailure": on_failure, **dict(probe)}]
        policy = rollout("Deployment", route, checks=checks, **{"proof": "Cluster", **fields})
        self.commit({"specs/rollout.yaml": policy})

    def adopt(self, replicas=1, tag="old", **policy):
        self.commit({"specs/service.yaml": service({"app": "chat"})})
        self.write(tag, replicas)
        self.turn()
        self.cluster()
        self.now += 2 * LOAD
        self.write_policy(**policy)
        self.wait(4)
        self.started.clear()
        self.answered.clear()

    def cluster(self):
        head = (self.output / "refs/heads/main").read_text()
        if self.blocked or head != self.applied[0]:
            self.applied = head, super().cluster()
        cluster = deepcopy(self.applied[1])
        self.running = {
            pod["metadata"]["uid"]: self.running.get(pod["metadata"]["uid"]) or self._start(pod)
            for pod in cluster.pods
        }
        for uid in self.engines.keys() - self.running.keys():
            self.engines.pop(uid).close()
        for pod in cluster.pods:
            began, address = self.running[pod["metadata"]["uid"]]
            run = RUNS.get(fault_of(pod))
            is_ready = self.now - began >= LOAD and not run
            since = format_timestamp(began + LOAD * is_ready)
            container = {"name": "engine", "ready": is_ready, "state": {"running": {}}}
            if run:
                container |= crash_status(began, run, self.now)
            pod["metadata"]["creationTimestamp"] = format_timestamp(began)
            pod["status"] |= {"podIP": address, "containerStatuses": [container]}
            pod["status"]["conditions"] = [
                {"type": "Ready", "status": str(is_ready), "lastTransitionTime": since}
            ]
        return cluster

    def _start(self, pod):
        tag = tag_of(pod)
        self.started.append(tag)
        address = loopback_address()
        stack = self.engines[pod["metadata"]["uid"]] = self.stack.enter_context(ExitStack())
        stack.enter_context(self.serve(pod, address))
        return self.now, address

    def serve(self, pod, address):
        model = "other" if tag_of(pod) == "renamed" else pod["spec"]["containers"][0]["args"][-1]
        engine = Engine(models=(model,), **(MARKS if fault_of(pod) == "garbage" else {}))
        engine.key = "secret" if fault_of(pod) == "locked" else ""
        if fault_of(pod) == "changed":
            engine.confidence = lambda: 0.6
        return serve_engine(engine, address, PORT)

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

    @property
    def current(self):
        """The workload's report, also if the last pass had nothing to do."""
        with self.open() as runner:
            return runner.status(self.now).workloads[0]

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


def list_tries(began, run):
    """Yield the start and the exit of each try, with the kubelet's back-off."""
    pause = 0
    while True:
        yield began, began + run
        began += run + timedelta(seconds=pause)
        pause = min(300, 2 * pause or 10)


def crash_status(began, run, now):
    status = {}
    for count, (start, end) in enumerate(list_tries(began, run)):
        if now < start:
            return status | {"state": {"waiting": {"reason": "CrashLoopBackOff"}}}
        status["restartCount"] = count
        if now < end:
            break
        times = {"startedAt": format_timestamp(start), "finishedAt": format_timestamp(end)}
        status["lastState"] = {"terminated": {"exitCode": 2, "reason": "Error", **times}}
    return status


def fault_of(pod):
    return tag_of(pod).partition("-")[0]


def tag_of(pod):
    return pod["spec"]["containers"][0]["image"].partition(":")[2]


@contextmanager
def open_owner(tmp_path, monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)
    monkeypatch.setattr("gitops_rollout.service.pipeline.runner.open_pod_proxy", lambda *_: None)
    world = create_team(Owner, tmp_path)
    with world.stack:
        yield world
