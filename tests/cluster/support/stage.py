"""Drive whole rollouts against a real API server.

A `Stage` joins a team's repositories, the server and the stand-in controllers, and syncs the output as Flux
would. The clock is injected, so soaks and deadlines take no real time.
"""

import json
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

import yaml

from gitops_rollout.api.json_values import at
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from tests import gitrepo
from tests.cli.shell import CommandResult, Team, run
from tests.cluster.support.installation import service_account_token
from tests.project.checkout import ROOT
from tests.servers.api_server import ApiServer
from tests.servers.crds import PLURALS
from tests.servers.engine import Engines
from tests.servers.kthena import LABELS, KthenaPlayer

GATES = "gitops-rollout/gate/"


@dataclass
class Stage:
    """One pipeline that observes a cluster, with helpers to act as its users and its sync tool."""

    team: Team
    server: ApiServer
    namespace: str
    settings: Any
    players: list[Any] = field(default_factory=list)
    """Stand-ins such as controllers. `turn` calls the `tick` method of each before a pass."""
    now: datetime = field(default_factory=lambda: datetime.now(UTC))
    workload: tuple[str, str] = "ModelServing", "chat"
    pace: int = 15
    """The seconds by which the clock advances before each pass."""
    reaching: Callable[[PipelineRunner], PipelineRunner] = lambda pipeline: pipeline
    """Wraps the pipeline before each pass, to redirect calls from made-up pod IPs to loopback."""
    merged: list[str] = field(default_factory=list)
    """The steps whose gates the test has merged."""
    said: list[str] = field(default_factory=list)
    """The summary of each commit that a pass made."""
    engines: Engines | None = None
    """Answers for the pods. Without it, no probe runs."""
    has_real_pods: bool = False
    """Whether the pods answer on their own addresses, so that probes run without `engines`."""

    def once(self, commands: Mapping[WorkloadKey, Command] | None = None) -> Report:
        """Advance the clock and run one pass."""
        self.now += timedelta(seconds=self.pace)
        settings = read_settings(self.settings)

        def run_pass(pipeline: PipelineRunner) -> Report:
            if self.engines is None and not self.has_real_pods:
                pipeline.prober = None  # the pods' addresses are made up
            return self.reaching(pipeline).run_pass(self.now, commands)

        with self.engines.answering() if self.engines else nullcontext():
            report = run_single_pass(settings, settings.pipelines[0], run_pass)
        self.said += [workload.change_summary for workload in report.workloads if workload.change_summary]
        return report

    def typed(self, *words: str) -> CommandResult:
        """Run a CLI command with this pipeline's settings."""
        path = self.team.folder / "settings.json"
        path.write_text(json.dumps(self.settings), encoding="utf-8")
        return run(*words, "--config", path)

    def stands(self) -> WorkloadReport | None:
        """Return the workload's current status without running a pass."""
        settings = read_settings(self.settings)
        with open_pipeline(settings, settings.pipelines[0]) as pipeline:
            return next(iter(pipeline.status(self.now).workloads), None)

    def ran_before(self, *files: str) -> None:
        """Apply source files directly, as if the team had deployed them before it had a pipeline."""
        for file in files:
            value = yaml.safe_load(gitrepo.read(self.team.source, "main", f"specs/{file}"))
            answer = self.server.apply(value, PLURALS[value["kind"]], manager="kubectl")
            assert answer.status == 201, answer.message

    def sync(self) -> None:
        """Apply the changes on the output branch and prune removed objects, as Flux does."""
        head = gitrepo.head(self.team.output)
        if head is None or head == self._applied:
            return
        paths = {path for path in gitrepo.paths(self.team.output) if _is_applied(path)}
        since = (
            ["diff", "--name-only", self._applied, head]
            if self._applied
            else ["ls-tree", "-r", "--name-only", head]
        )
        changed = paths & set(gitrepo.git(self.team.output, *since).splitlines())
        for path in sorted(changed):
            value = yaml.load(gitrepo.read(self.team.output, "main", path), yaml.CSafeLoader)
            answer = self.server.apply(value, PLURALS[value["kind"]])
            assert answer.status in (200, 201), answer.message
            self._live[path] = value["kind"], value["metadata"]["name"]
        for path in self._live.keys() - paths:
            self._delete(*self._live.pop(path))
        self._applied = head

    def sync_all(self) -> None:
        """Apply every manifest again, as Flux does to restore a deleted object."""
        self._applied = ""
        self.sync()

    _applied: str = ""
    _live: dict[str, tuple[str, str]] = field(default_factory=dict)
    """The kind and name of each applied object, by file path."""

    def live(self, kind: str, name: str) -> Any:
        """Return a live object in the namespace."""
        return self.server.ask("GET", self._path(kind, name)).body

    def routes(self) -> list[str]:
        """Return the names of the live HTTPRoutes."""
        path = f"/apis/gateway.networking.k8s.io/v1/namespaces/{self.namespace}/httproutes"
        return [route["metadata"]["name"] for route in self.server.ask("GET", path).body["items"]]

    def images(self) -> dict[str, int]:
        """Count the pods by image."""
        pods = self.server.ask("GET", f"/api/v1/namespaces/{self.namespace}/pods").body["items"]
        return dict(Counter(pod["spec"]["containers"][0]["image"] for pod in pods))

    def protected(self) -> set[str]:
        """Return the images of the groups below the live partition."""
        path = ("spec", "rolloutStrategy", "rollingUpdateConfiguration", "partition")
        partition = at(self.live("ModelServing", "chat"), *path)
        pods = self.server.ask("GET", f"/api/v1/namespaces/{self.namespace}/pods").body["items"]
        return {
            pod["spec"]["containers"][0]["image"]
            for pod in pods
            if int(pod["metadata"]["labels"][f"{LABELS}/group-name"].rpartition("-")[2])
            < (partition if isinstance(partition, int) else 0)
        }

    def killed(self, seconds: float) -> None:
        """Start a pass in a separate process, and kill it after this many seconds."""
        command = [sys.executable, "-m", "tests.cluster.pass_at", json.dumps(self.settings)]
        process = subprocess.Popen([*command, self.now.isoformat()], stdout=subprocess.PIPE)
        assert process.stdout is not None
        process.stdout.readline()
        with suppress(subprocess.TimeoutExpired):
            process.wait(seconds)
        process.kill()
        process.communicate()

    def turn(self) -> WorkloadReport | None:
        """Sync the output, tick the stand-ins, and run a pass."""
        if not self.settings["pipelines"][0].get("apply"):
            self.sync()
        for player in self.players:
            player.tick()
        report = self.once()
        return next(iter(report.workloads), None)

    def change(self, old: str, new: str, file: str = "chat.yaml") -> None:
        """Replace text in a source file and commit it."""
        specs = gitrepo.read(self.team.source, "main", f"specs/{file}")
        self.team.commit({file: specs.replace(old, new)})

    @property
    def player(self) -> KthenaPlayer:
        """Return the stand-in for Kthena's controller."""
        return next(player for player in self.players if isinstance(player, KthenaPlayer))

    def lose_output(self) -> None:
        """Delete the output branch, its gates and the cache."""
        for branch in gitrepo.branches(self.team.output):
            gitrepo.point(self.team.output, branch, None)
        shutil.rmtree(self.settings["cache"], ignore_errors=True)

    def unplug(self, port: int = 1) -> None:
        """Point the pipeline's kubeconfig at another port, so that it cannot reach the API server."""
        away = json.dumps(self.server.kubeconfig(port=port))
        (self.team.folder / "kubeconfig").write_text(away, encoding="utf-8")

    def as_shipped(self, *roles: str) -> None:
        """Make the pipeline use a service account, and bind these roles from manifests/rbac to it."""
        path, kind = "/apis/rbac.authorization.k8s.io/v1", {"apiGroup": "rbac.authorization.k8s.io"}
        files = (file.read_bytes() for file in ROOT.glob("manifests/rbac/*/roles.yaml"))
        named = {role["metadata"]["name"]: role for raw in files for role in yaml.safe_load_all(raw)}
        account = {"name": "service", "namespace": self.namespace}
        self.server.ask("POST", f"/api/v1/namespaces/{self.namespace}/serviceaccounts", {"metadata": account})
        for role in roles:
            name = f"{role}-{self.namespace}"
            bound = {
                "metadata": {"name": name},
                "roleRef": {**kind, "kind": "ClusterRole", "name": name},
                "subjects": [{"kind": "ServiceAccount", **account}],
            }
            objects = {
                "clusterroles": {**named[role], "kind": "ClusterRole", "metadata": {"name": name}},
                "clusterrolebindings": bound,
            }
            for plural, value in objects.items():
                assert self.server.ask("POST", f"{path}/{plural}", value).status == 201
        kubeconfig, own = (
            self.team.folder / "kubeconfig",
            service_account_token(self.server, self.namespace, "service"),
        )
        kubeconfig.write_text(json.dumps(self.server.kubeconfig(own)), encoding="utf-8")

    def run_command(self, word: str) -> WorkloadReport:
        """Run a pass with a command for the workload, such as `abort`."""
        (report,) = self.once(
            commands={WorkloadKey(self.namespace, *self.workload): Command(CommandKind(word))}
        ).workloads
        return report

    def gates(self) -> list[str]:
        """Return the names of the open gate branches."""
        return sorted(name for name in gitrepo.branches(self.team.output) if name.startswith(GATES))

    def merge(self) -> str:
        """Merge the only open gate and return its step."""
        (gate,) = self.gates()
        gitrepo.merge(self.team.output, "main", gate)
        step = gate.rpartition("/")[2].partition("-")[2].rpartition("-")[0]
        self.merged.append(step)
        return step

    def until(self, reason: str, merges: int | None = None) -> WorkloadReport:
        """Run passes until the status has this reason. Merge every gate on the way, or exactly `merges`."""
        for _ in range(60):
            # A pass with nothing to do reports no workload, even if the pass that did the work was killed.
            report = self.turn() or self.stands()
            if (
                report is not None
                and not merges
                and status_of(report).reason == reason
                and not report.change_summary
            ):
                return report
            if self.gates() and merges != 0:
                self.merge()
                merges = merges - 1 if merges is not None else None
        raise AssertionError(f"not {reason}: {self.said} {self.merged} {report}")

    def _path(self, kind: str, name: str) -> str:
        groups = {
            "ModelServing": "/apis/workload.serving.volcano.sh/v1alpha1",
            "DynamoGraphDeployment": "/apis/nvidia.com/v1beta1",
            "Deployment": "/apis/apps/v1",
            "ControllerRevision": "/apis/apps/v1",
            "HorizontalPodAutoscaler": "/apis/autoscaling/v2",
            "ModelRoute": "/apis/networking.serving.volcano.sh/v1alpha1",
            "ModelServer": "/apis/networking.serving.volcano.sh/v1alpha1",
            "HTTPRoute": "/apis/gateway.networking.k8s.io/v1",
            "InferencePool": "/apis/inference.networking.k8s.io/v1",
        }
        return f"{groups.get(kind, '/api/v1')}/namespaces/{self.namespace}/{PLURALS[kind]}/{name}"

    def _delete(self, kind: str, name: str) -> None:
        answer = self.server.ask("DELETE", self._path(kind, name))
        assert answer.status in (200, 404), answer.message


class KthenaPlayers:
    """Runs a `KthenaPlayer` for every ModelServing in the namespace."""

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.known: dict[str, KthenaPlayer] = {}
        self.unschedulable: set[str] = set()

    def tick(self) -> None:
        path = f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/{self.stage.namespace}/modelservings"
        for workload in self.stage.server.ask("GET", path).body["items"]:
            name = workload["metadata"]["name"]
            player = KthenaPlayer(
                self.stage.server, self.stage.namespace, name, unschedulable=self.unschedulable
            )
            self.known.setdefault(name, player)
        for player in self.known.values():
            player.tick()


def _is_applied(path: str) -> bool:
    return path.endswith(".yaml") and not path.endswith(("kustomization.yaml", "rollout.yaml"))


def failed_checks(stage: Stage) -> dict[str, str]:
    ran = stage.typed("doctor", "-o", "json")
    failures = {check["check"]: check["what"] for check in ran.json["checks"] if check["fine"] == "no"}
    assert ran.code == (3 if failures else 0)
    return failures
