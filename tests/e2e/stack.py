"""Start every part of the end-to-end run, drive the stand-ins, and record the cluster's state."""

import asyncio
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from gitops_rollout.setup.deploy.remote_access import build_frontend_rights
from tests.cluster.support.installation import OURS, install, install_service, service_account_token
from tests.e2e import monitoring
from tests.e2e.cluster import HTTP_ROUTES, NAMESPACE, PODS, control_plane, list_objects
from tests.e2e.forge import Forge
from tests.e2e.graph_operator import reconcile_graphs
from tests.e2e.kubelet import Kubelet
from tests.e2e.load import Load
from tests.project.checkout import ROOT, build_kustomization, read_yaml_documents
from tests.servers import gitea, traefik
from tests.servers.api_server import ApiServer
from tests.servers.gateways import create_gateway

_ERROR = re.compile(r"ERR|Error:|\[E\]|^E\d{4} |level=error|panic")
_ROLLOUTS = f"/apis/gitops-rollout.io/v1alpha1/namespaces/{NAMESPACE}/revisionrollouts"


@dataclass(frozen=True)
class Split:
    """The live HTTPRoute's percentages by backend, and when they were first seen."""

    since: float
    weights: dict[str, int]


@dataclass
class Stack:
    folder: Path
    server: ApiServer
    forge: Forge
    kubelet: Kubelet
    load: Load
    splits: list[Split] = field(default_factory=list)
    status: dict[str, Any] = field(default_factory=dict)
    """The status of the RevisionRollout that the service keeps in the cluster."""
    expects_failed_requests: bool = False
    _service: subprocess.Popen[bytes] | None = None

    def wait_for(self, goal: str, reached: Callable[[], object], seconds: int = 300) -> None:
        """Run the stand-ins until a condition holds. A failed request ends the wait at once."""
        deadline = time.monotonic() + seconds
        while not reached():
            assert time.monotonic() < deadline, f"not within {seconds} s: {goal}"
            assert self._service.poll() is None, "gitops-rollout exited"
            self._assert_no_failed_request()
            time.sleep(1)
            reconcile_graphs(self.server)
            pods = list_objects(self.server, PODS)
            self.kubelet.sync(pods)
            monitoring.update_targets(pods, self.folder / "prometheus")
            self._observe()
        report(goal)

    @contextmanager
    def service_running(self) -> Iterator[None]:
        with (self.folder / "gitops-rollout.log").open("wb") as log:
            self._service = self._spawn("run", stdout=log, stderr=log)
        try:
            yield
            self._service.terminate()
            assert self._service.wait(60) == 0
        except BaseException:
            self._print_diagnosis()
            raise
        finally:
            self._service.kill()
            self._service.wait()

    @contextmanager
    def under_load(self) -> Iterator[None]:
        self.wait_for("the gateway serves", lambda: asyncio.run(self.load.is_served()))
        with ThreadPoolExecutor() as pool:
            sending = pool.submit(asyncio.run, self.load.run())
            try:
                yield
            finally:
                self.load.stopping = True
                sending.result()
        self._assert_no_failed_request()

    def command(self, *arguments: str) -> str:
        """Run a command of the CLI with the service's settings, and return its output."""
        process = self._spawn(*arguments, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        output, errors = process.communicate()
        assert process.returncode == 0, output + errors
        return output

    def _spawn(self, *arguments: str, **options: Any) -> subprocess.Popen[Any]:
        program = Path(sys.executable).with_name("gitops-rollout")
        env = os.environ | {"GIT_SSL_CAINFO": str(self.forge.gitea.authority)}
        return subprocess.Popen(
            [program, *arguments, "--config", self.folder / "settings.json"], env=env, **options
        )

    def _assert_no_failed_request(self) -> None:
        failed = [f"{_clock(result.sent)} {result.error}" for result in self.load.results if result.error]
        assert self.expects_failed_requests or not failed, "\n".join(
            [f"{len(failed)} requests failed:", *failed[:10]]
        )

    def _observe(self) -> None:
        for route in list_objects(self.server, HTTP_ROUTES):
            backends = [ref for ref in route["spec"]["rules"][-1]["backendRefs"] if ref["weight"]]
            total = sum(backend["weight"] for backend in backends)
            weights = {backend["name"]: 100 * backend["weight"] // total for backend in backends}
            if not self.splits or weights != self.splits[-1].weights:
                self.splits.append(Split(time.time(), weights))
                report("  route: " + ", ".join(f"{name} {weight} %" for name, weight in weights.items()))
        for rollout in list_objects(self.server, _ROLLOUTS):
            self.status = rollout.get("status", {})

    def _print_diagnosis(self) -> None:
        for log in [self.folder / "gitea/gitea.log", *sorted(self.folder.glob("*.log"))]:
            lines = log.read_text("utf-8", "replace").splitlines()
            tail = lines[-60:] if log.stem == "gitops-rollout" else [*filter(_ERROR.search, lines)][-3:]
            if tail:
                print(f"--- {log.name}", *(line[:400] for line in tail), sep="\n")
        print(f"--- last status\n{json.dumps(self.status)}\nFull logs: {self.folder}")


def report(progress: str) -> None:
    print(_clock(time.time()), progress, flush=True)


def _clock(seconds: float) -> str:
    return time.strftime("%H:%M:%S", time.gmtime(seconds))


@contextmanager
def start_stack(folder: Path) -> Iterator[Stack]:
    routes = Path("/proc/net/route").read_text(encoding="ascii").splitlines()[1:]
    assert all(route.split()[0] == "lo" for route in routes), "not isolated: run `make canary`"
    print(f"\nLogs: {folder}")
    (folder / "prometheus").mkdir()
    (folder / "gitea").mkdir()
    with ExitStack() as parts:
        server = parts.enter_context(control_plane(folder))
        port = parts.enter_context(traefik.serve(folder, server, endpoint_slices=True))
        create_gateway(server, traefik.CONTROLLER, "gateways", "inference-gateway", port=port)
        parts.enter_context(monitoring.serve(folder / "prometheus"))
        forge = Forge(parts.enter_context(gitea.serve(folder / "gitea", queue="level")), folder)
        kubelet = parts.enter_context(closing(Kubelet(server, folder)))
        _configure_service(folder, server, forge)
        report("the API server, Traefik, Prometheus and Gitea are up")
        yield Stack(folder, server, forge, kubelet, Load(port))


def _configure_service(folder: Path, server: ApiServer, forge: Forge) -> None:
    """Write the settings. The service has only the permissions that deploy/ gives it."""
    server.define(*read_yaml_documents(ROOT / "manifests/crds/revisionrollouts.gitops-rollout.io.yaml"))
    install_service(server, folder)
    install(server, build_frontend_rights([NAMESPACE]), folder)
    install(server, build_kustomization(ROOT / "deploy/components/status"), folder)
    kubeconfig = folder / "service.kubeconfig"
    kubeconfig.write_text(
        json.dumps(server.kubeconfig(service_account_token(server, OURS, OURS))), encoding="utf-8"
    )
    pipeline = {
        **forge.pipeline_settings(),
        "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "status": True},
        "apply": True,
        "metrics": {"url": f"http://{monitoring.ADDRESS}"},
    }
    settings = {"interval": "3s", "jitter": "0s", "cache": str(folder / "cache"), "pipelines": [pipeline]}
    (folder / "settings.json").write_text(json.dumps(settings), encoding="utf-8")
