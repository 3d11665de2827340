"""Install a Kthena release from its Helm chart, and run its controller, webhooks and router.

The chart supplies the CRDs, permissions, webhook rules, arguments and configuration. Only the ports and the
webhooks' addresses and certificates are ours.
"""

import base64
import os
import subprocess
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import requests
import trustme
import yaml

from tests.programs import program
from tests.servers.api_server import ApiServer, serve, wait_until
from tests.servers.ports import reserve_port
from tests.upstream.kubelet import Kubelet
from tests.upstream.pod_process import is_listening, path_from, pod_process, require_isolation

NAMESPACE = "kthena-system"
CONTROLLER, ROUTER = "kthena-controller-manager", "kthena-router"
WORKLOADS = "/apis/workload.serving.volcano.sh/v1alpha1"
NETWORKING = "/apis/networking.serving.volcano.sh/v1alpha1"
_QUIET_SECONDS = 1.0


@dataclass(frozen=True)
class Release:
    version: str
    """The value of the `kthena` setting."""
    chart: Path
    controller: Path
    router: Path

    @classmethod
    def from_environment(cls, prefix: str = "KTHENA") -> Release:
        """Read `prefix`_CHART, _CONTROLLER, _ROUTER and _VERSION, or skip the test."""
        paths = [path_from(f"{prefix}_{part}") for part in ("CHART", "CONTROLLER", "ROUTER")]
        return cls(os.environ[f"{prefix}_VERSION"], *paths)


class Kthena:
    """A Kthena installation on an API server of its own."""

    release: Release
    router_url: str
    metrics_url: str
    """The router's metrics."""

    def __init__(self, server: ApiServer, folder: Path) -> None:
        self.server, self.folder = server, folder
        self._authority = trustme.CA()
        self._running = ExitStack()

    def install(self, release: Release, values: Mapping[str, str] | None = None) -> None:
        """Install a release with these Helm values, or upgrade to it."""
        self.stop()
        self.release = release
        objects = _render_chart(release.chart, values or {})
        ports = {
            name: self._running.enter_context(reserve_port())
            for name in (CONTROLLER, ROUTER, "http", "debug", "metrics")
        }
        self.server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        for value in objects.values():
            self._apply(value, ports)
        self._start(
            release.controller, objects["Deployment", CONTROLLER], [f"--port={ports[CONTROLLER]}"], {}
        )
        self._start_router(objects, ports)
        wait_until(lambda: all(is_listening(ports[name]) for name in (CONTROLLER, ROUTER, "http")))

    def stop(self) -> None:
        self._running.close()

    def complete(self, model: str, headers: Mapping[str, str] | None = None, prompt: str = "Hello") -> str:
        """Send one request through the router. Return the image that answered, or the HTTP status."""
        body = {"model": model, "prompt": prompt}
        response = requests.post(f"{self.router_url}/v1/completions", json=body, headers=headers, timeout=60)
        return str(response.json()["choices"][0]["text"] if response.ok else response.status_code)

    def clear(self, namespace: str) -> None:
        """Delete a test's objects. The router finds routes by model name, across namespaces."""
        for api, plural in (
            (NETWORKING, "modelroutes"),
            (NETWORKING, "modelservers"),
            (WORKLOADS, "autoscalingpolicies"),
            (WORKLOADS, "modelservings"),
            ("/api/v1", "pods"),
        ):
            self.server.ask("DELETE", f"{api}/namespaces/{namespace}/{plural}", {"gracePeriodSeconds": 0})

    def _apply(self, value: Any, ports: Mapping[str, int]) -> None:
        for webhook in value.get("webhooks", ()):
            service = webhook["clientConfig"]["service"]
            webhook["clientConfig"] = {
                "url": f"https://127.0.0.1:{ports[service['name'].removesuffix('-webhook')]}{service['path']}",
                "caBundle": base64.b64encode(self._authority.cert_pem.bytes()).decode(),
            }
        if value["kind"] == "CustomResourceDefinition":
            self.server.define(value)
        answer = self.server.apply(value, f"{value['kind'].lower()}s", manager="helm")
        assert answer.status in (200, 201), answer.message

    def _start_router(self, objects: Any, ports: Mapping[str, int]) -> None:
        deployment = objects["Deployment", ROUTER]
        flags = [
            f"--port={ports['http']}",
            f"--webhook-port={ports[ROUTER]}",
            f"--debug-port={ports['debug']}",
        ]
        self.router_url = f"http://127.0.0.1:{ports['http']}"
        self.metrics_url = f"{self.router_url}/metrics"
        if any(flag.startswith("--metrics-port") for flag in _container(deployment)["args"]):
            flags.append(f"--metrics-port={ports['metrics']}")
            self.metrics_url = f"http://127.0.0.1:{ports['metrics']}/metrics"
        configuration = objects["ConfigMap", f"{ROUTER}-config"]["data"]["routerConfiguration"]
        files = {"/etc/config/routerConfiguration.yaml": configuration.encode()}
        self._start(self.release.router, deployment, flags, files)

    def _start(self, binary: Path, deployment: Any, flags: list[str], files: Mapping[str, bytes]) -> None:
        name, container = deployment["metadata"]["name"], _container(deployment)
        certificate = self._authority.issue_cert("127.0.0.1")
        tls = {
            "/etc/tls/tls.crt": certificate.cert_chain_pems[0].bytes(),
            "/etc/tls/tls.key": certificate.private_key_pem.bytes(),
        }
        env = {variable["name"]: variable["value"] for variable in container["env"] if "value" in variable}
        # The default of five requests a second would take most of a test's time.
        command = [binary, *container["args"], *flags, "--kube-api-qps=200", "--kube-api-burst=200"]
        process = pod_process(
            self.server, self.folder / name, command, (NAMESPACE, name), files={**tls, **files}, env=env
        )
        process.start()
        self._running.callback(process.end)


@dataclass
class RealController:
    """Takes the place of the stand-in controller on a `Stage`: a tick waits until Kthena is at rest."""

    server: ApiServer
    namespace: str
    kubelet: Kubelet | None = None

    def tick(self) -> None:
        seen, since = None, time.monotonic()

        def is_at_rest() -> bool:
            nonlocal seen, since
            time.sleep(0.2)
            versions = self._list_versions()
            if versions != seen or (self.kubelet and self.kubelet.is_busy):
                seen, since = versions, time.monotonic()
            return time.monotonic() - since >= _QUIET_SECONDS

        wait_until(is_at_rest)

    def _list_versions(self) -> list[str]:
        return [
            item["metadata"]["resourceVersion"]
            for api, plural in ((WORKLOADS, "modelservings"), ("/api/v1", "pods"))
            for item in self.server.ask("GET", f"{api}/namespaces/{self.namespace}/{plural}").body["items"]
        ]


@contextmanager
def serve_kthena(
    folder: Path, release: Release, *controllers: str, after: Any = nullcontext
) -> Iterator[Kthena]:
    """Run an API server with Kthena, the garbage collector and these controllers. Logs are in `folder`.

    `after` makes a context from the server, for software that is installed before Kthena.
    """
    require_isolation()
    with ExitStack() as stack:
        kthena = Kthena(stack.enter_context(serve(folder)), folder)
        stack.enter_context(after(kthena.server))
        stack.callback(kthena.stop)
        kthena.install(release)
        stack.enter_context(kthena.server.collecting(folder, *controllers))
        yield kthena


def _render_chart(chart: Path, values: Mapping[str, str]) -> dict[tuple[str, str], Any]:
    """Return the chart's objects by kind and name."""
    options = [f"--namespace={NAMESPACE}", *(f"--set={key}={value}" for key, value in values.items())]
    command = [program("helm"), "template", "kthena", str(chart), "--include-crds", *options]
    text = subprocess.run(command, check=True, capture_output=True).stdout
    objects = filter(None, yaml.load_all(text, yaml.CSafeLoader))
    return {(value["kind"], value["metadata"]["name"]): value for value in objects}


def _container(deployment: Any) -> Any:
    return deployment["spec"]["template"]["spec"]["containers"][0]
