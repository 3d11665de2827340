"""A canary with half of the traffic, on a real API server and Prometheus. Its output repository can fail."""

import json
import shutil
import subprocess
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import yaml

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.cluster.observe.replicas.from_pods import is_ready
from gitops_rollout.service.pipeline.runner import open_pipeline
from tests import gitrepo
from tests.abort.faults import small_disk
from tests.cluster.support.service_route import commit_objects, new_stage
from tests.cluster.support.stage import KthenaPlayers
from tests.journeys.exporter import Exporter
from tests.programs import program
from tests.project.checkout import ROOT
from tests.servers.crds import GATEWAYS, KTHENA, MODEL_ROUTES, ROUTES, install_crds
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.kthena_router import KthenaRouterPlayer
from tests.servers.sync_tools import repeating

OLD, BAD = "0.10.1", "0.10.2"
ROUTES_UNDER_TEST = ("HTTPRoute", "ModelRoute", "Service")
_EXAMPLE = ROOT / "examples/12-kthena-router/specs"
_SERVICE = """\
apiVersion: v1
kind: Service
metadata: {name: chat, namespace: serving}
spec: {selector: {app: chat}, ports: [{port: 8000}]}
"""
_PARALLEL = {"strategy": "Parallel", "renames": "Accepted", "capacity": {"maxSurge": 0, "maxUnavailable": 1}}
_GATEWAY = {
    "parentRefs": [{"name": "edge"}],
    "hostnames": ["chat.example.com"],
    "component": "server",
    "backend": "Service",
    "targetPort": 8000,
    "implementation": "traefik",
}


def source_files(route, **fields):
    """Return the files of four replicas behind this route, which may also be `InPlace` or `none`."""
    workload = yaml.safe_load((_EXAMPLE / "chat.yaml").read_text())
    workload["spec"]["template"]["roles"][0]["entryTemplate"]["metadata"] = {"labels": {"app": "chat"}}
    policy = yaml.safe_load((_EXAMPLE / "rollout.yaml").read_text())
    policy["spec"] = {
        "workload": "ModelServing/chat",
        **({} if route in ("InPlace", "none") else _PARALLEL),
        "proof": "Cluster",
        "gate": "Automatic",
        "soak": "1h",
        "steps": ["50%", "100%"],
        "checks": [{"preset": "errors", "onFailure": "Rollback"}],
    }
    files = {"chat": yaml.safe_dump(workload)}
    if route == "ModelRoute":
        policy["spec"]["route"] = "ModelRoute/chat"
        files |= {name: (_EXAMPLE / f"{name}.yaml").read_text() for name in ("route", "server")}
        files["route"] = files["route"].replace("  loraAdapters: [chat-legal]\n", "")
    elif route == "Service":
        policy["spec"]["route"] = "Service/chat"
        files["service"] = _SERVICE
    elif route != "none":
        policy["spec"]["gateway"] = _GATEWAY
        policy["spec"]["steps"][0] = {"replicas": "50%", "traffic": {"weight": 50, "header": True}}
    policy["spec"] |= fields
    return files | {"rollout": yaml.safe_dump(policy)}


def run_printed(commands, kubeconfig):
    """Run commands as on call would paste them into a shell."""
    environment = {"KUBECONFIG": str(kubeconfig), "HOME": str(kubeconfig.parent)}
    for command in commands:
        assert command.startswith("kubectl --context ")
        line = program("kubectl") + command.removeprefix("kubectl")
        ran = subprocess.run(
            ["/bin/sh", "-c", line], env=environment, capture_output=True, text=True, check=False
        )
        assert ran.returncode == 0, (command, ran.stderr)


def list_printed(text):
    return [line.strip() for line in text.splitlines() if line.startswith("  kubectl ")]


class Canary:
    def __init__(self, server, folder, metrics_url, route, *, applies, **policy):
        install_crds(server, KTHENA, *ROUTES, *GATEWAYS, *MODEL_ROUTES)
        settings = {"kthena": "v1.1", "apply": applies, "metrics": {"url": metrics_url}}
        self.stage = stage = new_stage(server, folder, "ModelServing", **settings)
        stage.now = datetime.now(UTC) - timedelta(minutes=50)
        stage.settings["interval"] = "2m"
        self.route, self.exporter, self.behaviour = route, Exporter(metrics_url), "healthy"
        self.router = KthenaRouterPlayer(server, stage.namespace)
        create_gateway(server, CONTROLLER, stage.namespace, "edge")
        self.kthena = KthenaPlayers(stage)
        stage.players = [self.kthena, GatewayPlayer(server, stage.namespace), self]
        self.shares = []
        files = source_files(route, **policy)
        files = {
            name: text.replace("modelName: chat", f"modelName: {stage.namespace}")
            for name, text in files.items()
        }
        commit_objects(stage, **files)
        stage.until("Stable")
        stage.turn()

    def start(self):
        self.stage.change(OLD, BAD)
        self.stage.until("Soaking")
        self.stage.turn()
        assert self.share() == 50
        return self

    def tick(self):
        """Let the pods answer for the time of one pass, and note the candidate's share."""
        stage = self.stage
        self.shares.append(self.share())
        behaviours = {OLD: "healthy", BAD: self.behaviour if self.shares[-1] else "idle"}
        pods = [(pod, behaviours[_tag(pod)]) for pod in self.pods() if is_ready(pod)]
        self.exporter.export(pods, stage.now, stage.now + timedelta(seconds=stage.pace))

    @property
    def pods_path(self):
        return f"/api/v1/namespaces/{self.stage.namespace}/pods"

    def pods(self):
        return self.stage.server.ask("GET", self.pods_path).body["items"]

    def uids(self):
        return {pod["metadata"]["uid"] for pod in self.pods()}

    def share(self):
        """Return the highest percentage of any kind of requests that the live route gives the candidate."""
        if self.route == "ModelRoute":
            self.router.tick()
            return self.router.answers().get(BAD, 0)
        if self.route in ("Service", "none"):
            return self._share_behind("chat")
        routes = self.stage.routes()
        rules = self.stage.live("HTTPRoute", routes[0])["spec"]["rules"] if routes else []
        shares = [
            sum(ref["weight"] * self._share_behind(ref["name"]) for ref in rule["backendRefs"])
            / sum(ref["weight"] for ref in rule["backendRefs"])
            for rule in rules
        ]
        return (shares[-1] or max(shares)) if shares else 0

    def _share_behind(self, service):
        selector = self.stage.live("Service", service).get("spec", {}).get("selector", {}).items()
        tags = [
            _tag(pod)
            for pod in self.pods()
            if is_ready(pod) and selector <= pod["metadata"]["labels"].items()
        ]
        return 100 * tags.count(BAD) / len(tags) if tags else 0

    @contextmanager
    def without_git(self):
        output = self.stage.team.output
        away = output.rename(output.with_suffix(".away"))
        try:
            yield
        finally:
            away.rename(output)

    @contextmanager
    def refusing_pushes(self):
        hook = self.stage.team.output / "hooks/pre-receive"
        hook.parent.mkdir(exist_ok=True)
        hook.write_text("#!/bin/sh\necho 'protected branch' >&2\nexit 1\n")
        hook.chmod(0o755)
        try:
            yield
        finally:
            hook.unlink()

    @contextmanager
    def on_full_disk(self):
        """Another process takes any space that becomes free."""

        def fill():
            with suppress(OSError), (cache / "ballast").open("ab") as ballast:
                ballast.write(bytes(shutil.disk_usage(cache).free))

        cache = Path(self.stage.settings["cache"])
        saved = cache.rename(cache.with_name("saved"))
        cache.mkdir()
        with small_disk(cache):
            shutil.copytree(saved, cache, dirs_exist_ok=True)
            fill()
            with repeating(fill, 0.001):
                yield

    def any_pass(self):
        """Let time pass, and run a pass. If that fails, return the workload that it has watched."""
        stage = self.stage
        for player in stage.players:
            player.tick()
        stage.now += timedelta(seconds=stage.pace)
        settings = read_settings(stage.settings)
        self.has_failed = False
        with open_pipeline(settings, settings.pipelines[0]) as runner:
            try:
                runner.run_pass(stage.now)
            except RolloutError:
                self.has_failed = True
        return runner.watch_report.workloads[0] if runner.watch_report else None

    def failing_pass(self):
        report = self.any_pass()
        assert self.has_failed
        return report

    def await_verdict(self, behaviour="flaky"):
        self.behaviour = behaviour
        return next(report.due for report in (self.failing_pass() for _ in range(8)) if report.due)

    def run(self, steps):
        run_printed([step.command for step in steps], self.stage.team.folder / "kubeconfig")

    def state(self):
        path = f"rollouts/{self.stage.namespace}/chat/rollout.yaml"
        return yaml.safe_load(gitrepo.read(self.stage.team.output, "main", path))["state"]

    def history(self):
        return json.dumps(self.stage.typed("history", "chat", "-o", "json").json["events"])


def _tag(pod):
    return pod["spec"]["containers"][0]["image"].rpartition(":")[2]
