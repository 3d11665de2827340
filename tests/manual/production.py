"""A team in production: a repository on Gitea, and a cluster with a sync tool, workloads and Prometheus.

Kthena, the kubelet and the gateway are stand-ins. They run in a thread, as controllers do.
"""

import itertools
import re
import time
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Lock
from types import SimpleNamespace

import requests

from gitops_rollout.cluster.sync_tools.owners import deny_window
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.service.pipeline.settings_file import load_settings
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from tests.cli.shell import start_process
from tests.cluster.support.stage import KthenaPlayers
from tests.forge.support.testbed import MEL, eventually
from tests.journeys.exporter import Exporter
from tests.manual.clusters import define_monitoring, own_cluster
from tests.manual.pod import emulate_pod, env_command
from tests.servers import prometheus
from tests.servers.api_server import wait_until
from tests.servers.crds import GATEWAYS, ROUTES, install_crds
from tests.servers.engine import Engines
from tests.servers.gateways import CONTROLLER, GATEWAY, GatewayPlayer, create_gateway
from tests.servers.kthena import MERGE
from tests.servers.ports import reserve_port
from tests.servers.sync_tools import argocd, flux, repeating, run_sync_tool
from tests.servers.sync_tools.objects import reference, with_metadata

NAMESPACE = "serving"
ACCOUNT = "production-service"
"""Not the page's name for it, because the test of the forge guide creates that one on the same server."""
WORKLOADS = "/apis/workload.serving.volcano.sh/v1alpha1"
BAD = "vllm/vllm-openai:v0.12.0"
SET_UP = (
    "1. Build the image",
    "2. Write the installation",
    "3. Push",
    "The steps by hand",
)
"""These let a test act between two steps."""
THREE_COMMANDS = (*SET_UP[:3], "4. Install")
EXEC = "kubectl --context production -n gitops-rollout exec deploy/gitops-rollout --"
_PASS = timedelta(minutes=6)
_NUMBERS = itertools.count(1)


class Controllers:
    """Kthena and the gateway. They work only after a spec has changed."""

    def __init__(self, server):
        self._server, self._lock, self._seen = server, Lock(), None
        self._kthena = KthenaPlayers(SimpleNamespace(server=server, namespace=NAMESPACE))

    def reconcile(self):
        with self._lock:
            workloads = _list(self._server, WORKLOADS, "modelservings")
            objects = (*workloads, *_list(self._server, GATEWAY, "httproutes"))
            generations = {value["metadata"]["uid"]: value["metadata"]["generation"] for value in objects}
            if generations == self._seen:
                return
            self._seen = generations
            self._kthena.tick()
            for player in self._kthena.known.values():
                player.settle()
                available = {"type": "Available", "status": "True", "reason": "AllGroupsReady", "message": ""}
                status = {"conditions": [available | {"lastTransitionTime": "2026-01-05T12:00:00Z"}]}
                self._server.ask("PATCH", f"{player.path}/status", {"status": status}, MERGE)
            GatewayPlayer(self._server, NAMESPACE).tick()


class Production:
    has_broken_files = False

    def __init__(self, guide, gitea, tool, controllers, metrics_url):
        self.guide, self.gitea, self.tool, self.controllers = guide, gitea, tool, controllers
        self.server, self.exporter = tool.objects.server, Exporter(metrics_url)
        self.repository = f"platform/specs-{next(_NUMBERS)}"
        self.url = f"{gitea.url}/{self.repository}.git"
        self.settings, self.now = None, datetime.now(UTC) - _PASS
        self.merged, self.engines = [], Engines(self.server, NAMESPACE)
        if tool.name == "argocd":
            guide.replace("has Flux", "has Argo CD")
            guide.replace("Kustomization/models -n flux-system", "Application/models -n argocd")

    def create_repository(self, files):
        """Create the repository and the service's account, and leave the shell in a checkout."""
        gitea, home = self.gitea, Path(self.guide.environment["HOME"])
        name = self.repository.partition("/")[2]
        gitea.ask("root", "POST", "/orgs/platform/repos", {"name": name, "private": True})
        if not gitea.ask("root", "GET", f"/users/search?q={ACCOUNT}")["data"]:
            gitea.account(ACCOUNT)
        for who, permission in ((ACCOUNT, "admin"), (MEL, "write")):
            gitea.ask(
                "root", "PUT", f"/repos/{self.repository}/collaborators/{who}", {"permission": permission}
            )
        scopes = ("write:repository", "write:issue", "read:user", "read:organization")
        (home / "token").write_text(gitea.token(ACCOUNT, *scopes) + "\n")
        (home / "ca.crt").write_bytes(gitea.authority.read_bytes())
        self.token = gitea.token(MEL, "write:repository")
        self.guide.environment |= {
            "ADMIN_TOKEN": gitea.token("root", "write:repository", "write:user"),
            "ACCOUNT": ACCOUNT,
        }
        self.guide.shell(
            f"git init -q -b main && git remote add origin {self.url}\n"
            "git config push.autoSetupRemote true; git config http.sslCAInfo ~/ca.crt\n"
            "unset GIT_SSL_CAINFO\n"
            f"git config http.extraHeader 'Authorization: token {self.token}'"
        )
        self.push(files)

    def push(self, files):
        for name, text in files.items():
            (self.guide.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.guide.folder / name).write_text(text)
        self.guide.shell("git add . && git commit -q -m Change && git push -q")

    def require_reviews(self):
        """Let nobody push to the source branch."""
        rule = {"rule_name": "main", "required_approvals": 1, "dismiss_stale_approvals": True}
        self.gitea.ask("root", "POST", f"/repos/{self.repository}/branch_protections", rule)

    def propose(self, files):
        """Bring these files, and the checkout's commits, into the source by a reviewed pull request."""
        for name, text in files.items():
            (self.guide.folder / name).write_text(text)
        branch = f"change-{next(_NUMBERS)}"
        self.guide.shell(
            "git add . && { git diff --quiet HEAD || git commit -q -m Change; }\n"
            f"git push -q origin HEAD:refs/heads/{branch}"
        )
        body = {"base": "main", "head": branch, "title": "Change"}
        request = self.gitea.ask("root", "POST", f"/repos/{self.repository}/pulls", body)
        self.merge(request, "squash")
        self.guide.shell("git fetch -q && git reset -q --hard origin/main")

    def list_pull_requests(self, base, state="open"):
        requests = self.gitea.ask(MEL, "GET", f"/repos/{self.repository}/pulls?state={state}")
        return [request for request in requests if request["base"]["ref"] == base]

    def merge(self, request, style="merge"):
        eventually(lambda: self._try_merge(f"/repos/{self.repository}/pulls/{request['number']}", style))

    def apply(self, value):
        answer = self.tool.objects.apply(value, "kubectl")
        assert answer.status in (200, 201), answer.message

    def sync_folder(self, name, path):
        """Let the tool apply and prune a folder of the source branch. Return the object that does it."""
        namespace, login = self.tool.namespace, {"username": MEL, "password": self.token}
        secret = reference("v1", "Secret", namespace, "specs")
        if self.tool.name == "flux":
            self.apply(secret | {"stringData": login | {"ca.crt": self.gitea.authority.read_text()}})
            access = {"url": self.url, "secretRef": {"name": "specs"}, "ref": {"branch": "main"}}
            self.apply(
                reference(*flux.REPOSITORY, namespace, "specs") | {"spec": access | {"interval": "1m"}}
            )
            owner = reference(*flux.KUSTOMIZATION, namespace, name)
            spec = {"sourceRef": {"kind": "GitRepository", "name": "specs"}, "interval": "10m"}
            spec |= {"path": path, "prune": True}
        else:
            secret = with_metadata(secret, "labels", {"argocd.argoproj.io/secret-type": "repository"})
            self.apply(secret | {"stringData": login | {"url": self.url}})
            owner = reference(*argocd.APPLICATION, namespace, name)
            owner["metadata"]["finalizers"] = [argocd.FINALIZER]
            spec = {
                "project": "default",
                "source": {"repoURL": self.url, "targetRevision": "main", "path": path},
                "destination": {"server": "https://kubernetes.default.svc", "namespace": NAMESPACE},
                "syncPolicy": {"automated": {"prune": True, "selfHeal": True}},
            }
        self.apply(owner | {"spec": spec})
        return owner

    def list(self, api, plural):
        return _list(self.server, api, plural)

    def pods(self, app=None):
        """Return the image of each pod, by UID."""
        return {
            pod["metadata"]["uid"]: pod["spec"]["containers"][0]["image"]
            for pod in self.list("/api/v1", "pods")
            if app in (None, pod["metadata"]["labels"]["app"])
        }

    def until(self, holds):
        """Wait for a condition, and meanwhile act as the forge's webhook."""

        def poll():
            if not (result := holds()):
                self.tool.refresh()
                time.sleep(1)
            return result

        wait_until(poll)

    @contextmanager
    def service(self, variables):
        """Run the service as its pod does, until it is ready. Afterwards, `run_until` runs its passes."""
        self.settings = load_settings(Path(variables["GITOPS_ROLLOUT_CONFIG"]))
        with reserve_port() as port:
            address = f"127.0.0.1:{port}"
            with start_process("run", **variables | {"GITOPS_ROLLOUT_METRICS_LISTEN": address}) as process:
                try:
                    wait_until(lambda: process.poll() is not None or _is_ready(address))
                    assert process.poll() is None, process.stderr.read()
                    yield
                finally:
                    process.terminate()
                    print(process.communicate()[1])
        self.now = max(self.now, datetime.now(UTC))

    def run_until(self, reason):
        """Run passes until `chat` rests there."""
        for report, chat in self.passes():
            if status_of(chat).reason == reason and report.had_nothing_to_push:
                return

    def passes(self):
        """Run passes on a fast clock, and review and merge each pull request. Yield each with `chat`."""
        synced = None
        for _ in range(60):
            branches = self.gitea.ask(MEL, "GET", f"/repos/{self.repository}/branches")
            head = next(
                (branch["commit"]["id"] for branch in branches if branch["name"] == "rollouts"), synced
            )
            if head != synced:
                self._sync(head)
                self.controllers.reconcile()
                synced = head
            self.serve_requests()
            with self.engines.answering():
                report = run_single_pass(self.settings, self.settings.pipelines[0], self._run_pass)
            chat = _find_chat(report) or _find_chat(self._read_status())
            status = status_of(chat)
            print(f"{datetime.now(UTC):%X} {status.reason}: {status.message}")
            assert self.has_broken_files or not report.refused, report
            yield report, chat
            self._merge_pull_requests()
        raise AssertionError("the passes come to no end")

    def _run_pass(self, runner):
        # Without requests, nothing is synced before the test has seen this pass.
        return replace(runner, sync_requests=None).run_pass(self.now)

    def _read_status(self):
        with open_pipeline(self.settings, self.settings.pipelines[0]) as runner:
            return runner.status(self.now)

    def stall(self, name, *, stalled=True):
        """Keep a Kustomization or an Application from syncing, or let it go on."""
        if self.tool.name == "flux":
            target, spec = reference(*flux.KUSTOMIZATION, self.tool.namespace, name), {"suspend": stalled}
        else:
            target, spec = argocd.INSTALLED[-1], {"syncWindows": [deny_window(name)] if stalled else None}
        assert self.tool.objects.patch(target, {"spec": spec}, "on-call").status == 200

    def _sync(self, commit):
        if self.tool.name != "flux":
            self.tool.resync()
            return

        def is_applied():
            time.sleep(0.3)
            syncing = (
                value
                for value in self.tool.objects.list(*flux.KUSTOMIZATION)
                if not value["spec"].get("suspend")
                and value["spec"]["sourceRef"]["name"].endswith("rollouts")
            )
            statuses = (value.get("status", {}) for value in syncing)
            return all(status.get("lastAppliedRevision", "").endswith(commit) for status in statuses)

        self.tool.refresh()
        wait_until(is_applied)

    def has_backends(self):
        """Return whether the Services that the routes name exist. Another sync object may apply them."""
        services = {service["metadata"]["name"] for service in self.list("/api/v1", "services")}
        rules = [route["spec"]["rules"][-1] for route in self.list(GATEWAY, "httproutes")]
        return all(backend["name"] in services for rule in rules for backend in rule["backendRefs"])

    def find_routed(self, pods):
        """Return the UIDs of the pods that the live routes reach."""
        selectors = {
            value["metadata"]["name"]: value["spec"]["selector"] for value in self.list("/api/v1", "services")
        }
        routed = set()
        for route in self.list(GATEWAY, "httproutes"):
            for backend in route["spec"]["rules"][-1]["backendRefs"]:
                if backend["weight"]:
                    labels = selectors[backend["name"]].items()
                    behind = {
                        pod["metadata"]["uid"] for pod in pods if labels <= pod["metadata"]["labels"].items()
                    }
                    assert behind, f"the route sends requests to {backend['name']}, which has no pod"
                    routed |= behind
        return routed

    def serve_requests(self):
        """Advance the clock. The pods that the live route reaches serve requests meanwhile."""
        pods = self.list("/api/v1", "pods")
        routed = self.find_routed(pods)

        def behaviour(pod):
            if pod["metadata"]["uid"] not in routed:
                return "idle"
            return "erroring" if pod["spec"]["containers"][0]["image"] == BAD else "healthy"

        self.exporter.export([(pod, behaviour(pod)) for pod in pods], self.now, self.now + _PASS)
        self.now += _PASS

    def _merge_pull_requests(self):
        for request in self.gitea.ask(MEL, "GET", f"/repos/{self.repository}/pulls?state=open"):
            if request["draft"]:
                continue
            self.merge(request)
            self.merged.append(request["title"])

    def _try_merge(self, path, style):
        """Gitea handles a push in the background. Until then it refuses merges, and dismisses approvals."""
        self.gitea.ask(MEL, "POST", f"{path}/reviews", {"event": "APPROVED"})
        try:
            self.gitea.ask(MEL, "POST", f"{path}/merge", {"Do": style})
        except AssertionError as error:
            if not re.search("try again later|enough approvals", str(error)):
                raise
            time.sleep(0.5)
            return False
        return True


def install(guide, production, folder):
    """Run the commands up to `doctor`. Return the variables of the service's pod."""
    guide.run(until="adopt --take")
    production.tool.resync()  # the old owner sees the policies
    return finish_install(guide, production, folder)


def finish_install(guide, production, folder):
    guide.run(until="exec deploy")
    variables = emulate_pod(guide, production.server, folder / "pod")
    guide.replace(EXEC, env_command(variables))
    return variables


def _list(server, api, plural):
    return server.ask("GET", f"{api}/namespaces/{NAMESPACE}/{plural}").body["items"]


def _find_chat(report):
    return next((workload for workload in report.workloads if workload.key.name == "chat"), None)


def _is_ready(address):
    try:
        return requests.get(f"http://{address}/readyz", timeout=5).ok
    except requests.ConnectionError:
        time.sleep(0.2)
        return False


@contextmanager
def open_production(guide, gitea, folder, name, *, real, kube_controllers=(), team=Production):
    with ExitStack() as stack:
        metrics_url = stack.enter_context(prometheus.serve(folder, {}))
        server = stack.enter_context(own_cluster(guide, folder, NAMESPACE))
        install_crds(server, *ROUTES, *GATEWAYS)
        define_monitoring(server)
        create_gateway(server, CONTROLLER, NAMESPACE, "edge")
        authority = gitea.authority.read_bytes()
        # Listing this many objects five times a second would take a quarter of the test's CPU time.
        running = run_sync_tool(name, server, folder, real=real, authority=authority, tick_seconds=0.6)
        tool = stack.enter_context(running)
        stack.enter_context(server.collecting(folder, *kube_controllers))
        controllers = Controllers(server)
        stack.enter_context(repeating(controllers.reconcile, 1))
        guide.replace("http://prometheus.monitoring:9090", metrics_url)
        yield team(guide, gitea, tool, controllers, metrics_url)
