"""Gitea stops while a failing canary has half of the traffic, with the running service and constant requests.

Gitea, the API server, Prometheus and Traefik are real. So are Flux and Argo CD, if CONTRIBUTING.md's
variables name them. Kthena and the pods are stand-ins. An answer of the bad image counts as an error.
"""

import json
import time
from collections import Counter
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import requests
import yaml

from tests.abort.outage.canary import BAD, OLD, list_printed, run_printed, source_files
from tests.cli.shell import create_team, run
from tests.cluster.support.stage import KthenaPlayers
from tests.journeys import exporter
from tests.project.checkout import ROOT, build_kustomization
from tests.servers import api_server, gitea, prometheus, traefik
from tests.servers.api_server import Process
from tests.servers.crds import GATEWAYS, KTHENA, ROUTES, install_crds
from tests.servers.gateways import create_gateway
from tests.servers.load_generator import Requests, background_loop, sending_requests
from tests.servers.network import Network
from tests.servers.ports import reserve_port
from tests.servers.sync_tools import argocd, real_controllers, repeating, run_sync_tool
from tests.servers.sync_tools.objects import reference, with_metadata
from tests.service.in_process import serve_post_handler

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.timeout(1200)]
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
        install_crds(server, KTHENA, *ROUTES, *GATEWAYS)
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
            "kthena": "main",
            "apply": self.tool is None,
            "metrics": {"url": self.metrics_url},
            "cluster": {"context": "test", "kubeconfig": str(self.kubeconfig), "namespace": NAMESPACE},
        }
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

    def commit(self, image):
        fields = {"soak": "10m", "timeouts": {"drain": "5s", "settle": "1s"}}
        fields["checks"] = [{"preset": "errors", "onFailure": "Rollback", "warmup": "0s"}]
        files = source_files(self.route, **fields)
        self.team.commit({f"{name}.yaml": text.replace(OLD, image) for name, text in files.items()})


@pytest.fixture
def start(tmp_path, monkeypatch):
    monkeypatch.setattr(exporter, "SCRAPE_SECONDS", 1)
    with ExitStack() as stack:
        yield lambda tool, route="HTTPRoute": Installation(stack, tmp_path, tool, route)


def count_bad(clients, answers=200):
    return sum(count for (_, image), count in clients.next(answers).items() if BAD in image)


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


def start_canary(team):
    """Give the bad image half of the traffic, and return the clients."""
    if team.tool:
        until(team.workload)
        team.install_sync_objects(preserves_fields=False)
    until(lambda: team.workload().get("state") == "Stable")
    url = f"http://127.0.0.1:{team.gateway_port}/v1/chat"
    team.clients = clients = Requests(url, "chat.example.com", {"x-canary": "true"})
    clients.wait_until_served()
    team.stack.enter_context(sending_requests(clients, team.loop))
    team.commit(BAD)
    until(lambda: (row := team.workload())["state"] == "Soaking" and row["requests"] == 50)
    assert count_bad(clients) > 60
    return clients


def await_notification(team):
    until(lambda: team.workload().get("dueRollback"), 300)
    verdict_at = time.monotonic()
    told_at, row = until(lambda: team.notified("ROLLBACK_DUE"))[0]
    assert (told_at - verdict_at <= 2 * INTERVAL, "errors" in row["dueRollback"]["cause"]) == (True, True)
    names = {line.partition("{")[0] for line in team.metrics().splitlines()}
    assert {"rollout_rollback_due", "rollout_known_commit_age_seconds"} <= names
    print(f"told {told_at - verdict_at:.1f} s after the verdict")
    return row["dueRollback"]


def stop_by_hand(team, due):
    """Run the notification's commands, and then those of `abort` once stable has grown."""
    run_printed([step["command"] for step in due["steps"]], team.kubeconfig)
    until(lambda: "Move the traffic" in (text := team("abort", "chat").out) and "can carry all" in text)
    run_printed(list_printed(team("abort", "chat").out), team.kubeconfig)


@pytest.mark.parametrize("tool", ["direct", *TOOLS])
def test_errors_end_without_git_and_stay_away(start, tool):
    team = start(tool)
    team.commit(OLD)
    with team.service():
        clients = start_canary(team)
        with team.gitea.stopped():
            team.is_failing = True
            due = await_notification(team)
            if team.tool:
                stop_by_hand(team, due)
            until(lambda: not count_bad(clients))
            stopped_at = len(clients.answers)
            time.sleep(15)  # a sync tool would undo the stop in this time
            assert "ms/chat" in team("status", "chat").out
        back_at = time.monotonic()
        until(lambda: team.workload()["state"] in ("RollingBack", "Failed", "Aborted"))
        print(f"recorded {time.monotonic() - back_at:.1f} s after Git's return")
        if team.tool:
            until(lambda: team.notified("To resume it"))
            time.sleep(10)  # a parent would resume the syncs in this time
            assert resume_syncs(team) == 2
        until(lambda: team.workload()["state"] in ("Failed", "Aborted"))
        clients.next(200)
        images = Counter(image.rpartition(":")[2] for _, image in clients.answers[stopped_at:])
        assert (set(images), clients.failed) == ({OLD}, [])
        history = team("history", "chat").out
        print(history, f"{images[OLD]} requests after the stop")
        assert ("emergency stop" if team.tool else "errors") in history
