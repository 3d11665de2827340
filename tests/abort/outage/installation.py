"""A pipeline on a real Gitea, API server, Prometheus and Traefik, with a sync tool or direct apply."""

import json
import time
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import requests
import yaml

from tests.abort.outage.canary import BAD, OLD, run_printed, source_files
from tests.cli.shell import create_team, run
from tests.cluster.support.stage import KthenaPlayers
from tests.journeys import exporter
from tests.project.checkout import ROOT, build_kustomization
from tests.servers import api_server, gitea, prometheus, traefik
from tests.servers.api_server import Process
from tests.servers.crds import GATEWAYS, KTHENA, MODEL_ROUTES, ROUTES, install_crds
from tests.servers.gateways import create_gateway
from tests.servers.load_generator import background_loop
from tests.servers.network import Network
from tests.servers.ports import reserve_port
from tests.servers.sync_tools import argocd, real_controllers, repeating, run_sync_tool
from tests.servers.sync_tools.objects import reference, with_metadata
from tests.service.in_process import serve_post_handler

INTERVAL = 5
NAMESPACE = "serving"
TOOLS = ("flux", "argocd", "real-flux", "real-argocd")


def until(holds, seconds=180):
    end = time.monotonic() + seconds
    while not (result := holds()):
        assert time.monotonic() < end, "it did not happen in time"
        time.sleep(0.5)
    return result


class Installation:
    def __init__(self, stack, folder, tool, route):
        self.stack, self.folder, self.route = stack, folder, route
        self.name, real = tool.removeprefix("real-"), tool.startswith("real-")
        if real:
            real_controllers.read_crds(self.name)  # skips before any server starts
        self.events, self.is_failing, self.clients = [], False, None
        self.server = server = self._enter(api_server.serve, "cluster")
        install_crds(server, KTHENA, *ROUTES, *GATEWAYS, *MODEL_ROUTES)
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        self.kubeconfig = folder / "kubeconfig"
        self.kubeconfig.write_text(json.dumps(server.kubeconfig()))
        self.gitea = self._enter(gitea.serve, "gitea")
        self.gitea.ask(
            "root", "POST", "/user/repos", {"name": "rollouts", "auto_init": True, "default_branch": "main"}
        )
        self.url = f"{self.gitea.url}/root/rollouts.git"
        self.token = self.gitea.token("root", "all")
        self.metrics_url = self._enter(prometheus.serve, "prometheus", {})
        self.gateway_port = self._enter(traefik.serve, "traefik", server)
        create_gateway(server, traefik.CONTROLLER, NAMESPACE, "edge", port=self.gateway_port)
        self.team = create_team(folder)
        self.loop = stack.enter_context(background_loop())
        self.network = stack.enter_context(closing(Network(server, NAMESPACE, self.loop)))
        self.kthena = KthenaPlayers(SimpleNamespace(server=server, namespace=NAMESPACE))
        self.exporter = exporter.Exporter(self.metrics_url)
        stack.enter_context(repeating(self._run_pods, 1))
        self.tool = None
        if tool != "direct":
            authority = self.gitea.authority.read_bytes()
            running = run_sync_tool(self.name, server, folder, real=real, authority=authority, poll_seconds=3)
            self.tool = stack.enter_context(running)
            stack.enter_context(server.collecting(folder))
        self._write_settings()

    def _enter(self, serve, name, *arguments):
        (self.folder / name).mkdir()
        return self.stack.enter_context(serve(self.folder / name, *arguments))

    def _run_pods(self):
        self.kthena.tick()
        if self.route == "HTTPRoute":
            self.network.tick()
        pods = self.server.ask("GET", f"/api/v1/namespaces/{NAMESPACE}/pods").body["items"]
        answers = self.clients.answers[-50:] if self.clients else []
        bad = "flaky" if self.is_failing else "healthy"
        if not any(BAD in image for _, image in answers):
            bad = "idle"
        behaviours = [
            (pod, bad if BAD in pod["spec"]["containers"][0]["image"] else "healthy") for pod in pods
        ]
        now = datetime.now(UTC) - timedelta(seconds=1)
        self.exporter.export(behaviours, now, now + timedelta(seconds=1))

    def _write_settings(self):
        def receive(body):
            self.events.append((time.monotonic(), json.loads(body)))
            return 200, {}

        (self.folder / "token").write_text(self.token)
        token, authority = str(self.folder / "token"), str(self.gitea.authority)
        pipeline = {
            "name": "production",
            "source": {"url": str(self.team.source)},
            "output": {"url": self.url, "caFile": authority, "flux": self.name == "flux"},
            "credentials": {"output": {"passwordFile": token}},
            "kthena": "v1.1",
            "apply": self.tool is None,
            "metrics": {"url": self.metrics_url},
            "cluster": {"context": "test", "kubeconfig": str(self.kubeconfig)},
        }
        if self.tool is None:
            pipeline["cluster"]["namespace"] = NAMESPACE
        self.port = self.stack.enter_context(reserve_port())
        receiver = self.stack.enter_context(serve_post_handler(receive))
        self.settings = self.folder / "settings.yaml"
        settings = {
            "cache": str(self.folder / "cache"),
            "interval": f"{INTERVAL}s",
            "jitter": "0s",
            "listen": f"127.0.0.1:{self.port}",
            "notify": [{"name": "on-call", "form": "CloudEvents", "url": receiver}],
            "pipelines": [pipeline],
        }
        self.settings.write_text(yaml.safe_dump(settings))

    def install_sync_objects(self, *, preserves_fields=True):
        """Apply the shipped files. An installation of an earlier release has no `preservedFields`."""
        login = {"username": "root", "password": self.token}
        secret = reference("v1", "Secret", self.tool.namespace, "rollouts-read")
        if self.name == "argocd":
            secret = with_metadata(secret, "labels", {"argocd.argoproj.io/secret-type": "repository"})
            login["url"] = self.url
        else:
            login["ca.crt"] = self.gitea.authority.read_text()
        text = yaml.safe_dump_all(build_kustomization(ROOT / "deploy" / self.name))
        shipped = list(
            yaml.safe_load_all(text.replace("https://git.example.com/serving/rollouts.git", self.url))
        )
        for value in (secret | {"stringData": login}, *shipped):
            if not preserves_fields and value["kind"] == argocd.SET[1]:
                value["spec"].pop("preservedFields", None)
            assert self.tool.objects.apply(value, "kubectl").status in (200, 201)

    @contextmanager
    def service(self):
        command = [
            str(ROOT / ".venv/bin/python"),
            "-m",
            "gitops_rollout",
            "run",
            "--config",
            str(self.settings),
        ]
        process = Process(command, self.folder / "service.log")
        process.start()
        try:
            yield
        finally:
            process.end()
            print(process.log.read_text())

    def __call__(self, *words):
        return run(*words, "--config", self.settings)

    def workload(self):
        """Return the workload as the dashboard's API has it."""
        try:
            answer = requests.get(
                f"http://127.0.0.1:{self.port}/api/v1/rollouts/production/serving/ms/chat", timeout=10
            )
        except requests.ConnectionError:
            return {}
        return answer.json() if answer.ok else {}

    def metrics(self):
        return requests.get(f"http://127.0.0.1:{self.port}/metrics", timeout=10).text

    def notified(self, part):
        return [(at, event["data"]) for at, event in self.events if part in json.dumps(event)]

    def commit(self, image, **policy):
        fields = {"soak": "10m", "timeouts": {"drain": "5s", "settle": "1s"}}
        fields["checks"] = [{"preset": "errors", "onFailure": "Rollback", "warmup": "0s"}]
        files = source_files(self.route, **fields | policy)
        self.team.commit({f"{name}.yaml": text.replace(OLD, image) for name, text in files.items()})


def resume_syncs(team):
    """Run the commands that `status` gives, until it names no paused sync."""
    resumed = 0
    while notes := [
        note["message"]
        for note in team("status", "-o", "json").json["workloads"][0]["notes"]
        if note["code"] == "SYNC_PAUSED"
    ]:
        commands = [note.partition("run: ")[2] for note in notes if "run: " in note]
        if commands and not resumed:
            said = "".join(row["what"] for row in team("doctor", "-o", "json").json["checks"])
            assert all(command in said for command in commands)
        run_printed(commands, team.kubeconfig)
        resumed += len(commands)
        time.sleep(1)
    return resumed
