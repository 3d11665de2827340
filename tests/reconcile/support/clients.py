"""A Deployment behind its Service, in a cluster that runs whatever is published."""

from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import timedelta

from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.reconcile.support.deployments import RunningOutput, deployment, dump, list_pods
from tests.reconcile.support.services import rollout, service
from tests.reconcile.support.world import World, unwrapped


@dataclass
class Team(World):
    """Passes are half a minute apart. The cluster syncs everything before each, except the blocked kinds."""

    blocked: dict = field(default_factory=dict)
    """The live objects of each kind that does not sync."""
    more_pods: list = field(default_factory=list)

    @contextmanager
    def open(self, around=unwrapped):
        with super().open(around) as runner:
            runner.cluster_observer.connect = self.cluster
            yield runner

    def cluster(self):
        cluster = RunningOutput(self.output)
        for kind, objects in self.blocked.items():
            cluster.objects = [value for value in cluster.objects if value["kind"] != kind] + objects
        running = cluster.listed("", "Deployment", "", {})
        cluster.pods = [pod for value in running for pod in list_pods(value)] + self.more_pods
        return cluster

    def block(self, kind, folder="", **fields):
        self.blocked[kind] = [*self.cluster().listed("", kind, "", {})]
        syncer = {
            "apiVersion": "kustomize.toolkit.fluxcd.io/v1",
            "kind": "Kustomization",
            "metadata": {"name": "blocked", "namespace": "flux-system"},
            "spec": {"path": f"rollouts/serving/{folder}"},
            "status": {"conditions": [{"type": "Ready", "status": "False", "message": "no", **fields}]},
        }
        self.blocked["Kustomization"] = [syncer] if folder else []

    def start(self, written=None, steps=("50%", "100%"), proof="Cluster", **spec):
        def chat(image):
            value = deployment(image)
            return {"specs/chat.yaml": dump(value | {"spec": value["spec"] | spec})}

        policy = rollout("Deployment", "Service/chat", steps, proof=proof)
        self.commit(chat("engine:1") | {"specs/service.yaml": written or service({"app": "chat"})})
        self.settle()
        self.commit({"specs/rollout.yaml": policy})
        self.settle()
        self.commit(chat("engine:2"))

    def turn(self, command=None, seconds=30):
        self.now += timedelta(seconds=seconds)
        return next(iter(self.poll(command).workloads), None)

    @property
    def served(self):
        cluster = self.cluster()
        return "".join(
            sorted(cluster.selected(cluster.live("v1", "Service", "", "chat")["spec"]["selector"]))
        )

    def run_until(self, served):
        """Merge every gate. Return the seconds for which the Service led to both revisions."""
        both = 0
        for _ in range(40):
            assert self.served
            if self.served == served:
                return both
            both += 30 * (self.served == "12")
            if self.gates():
                self.merge()
            report = self.turn()
        raise AssertionError(status_of(report))


def create_team(kind, folder):
    world = kind(folder)
    gitrepo.commit_files(world.output, "main", {"README.md": "The output."})
    world.workload = WorkloadKey("serving", "Deployment", "chat")
    world.configure(cluster=ClusterSettings(context="unused", dry_run=False))
    return world
