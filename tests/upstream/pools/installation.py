"""Run agentgateway's controller and proxy, and an endpoint picker for each picker pod.

Deployments and EndpointSlices are handled by the real kube-controller-manager. Kthena, the kubelet and the
engines are stand-ins.
"""

import asyncio
import json
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.programs import program
from tests.servers.api_server import ApiServer, wait_until
from tests.servers.kthena import KthenaPlayer
from tests.servers.ports import reserve_port
from tests.upstream.engines import Engines
from tests.upstream.kthena import WORKLOADS
from tests.upstream.pod_process import is_listening, path_from, pod_process

NAMESPACE = "serving"
GATEWAY = """\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: default}
spec:
  gatewayClassName: agentgateway
  listeners: [{name: http, protocol: HTTP, port: %d, allowedRoutes: {namespaces: {from: All}}}]
"""


def render_chart(
    name: str, chart: Path, namespace: str, *values: str, values_file: Path | None = None
) -> str:
    command = [program("helm"), "template", name, str(chart), f"--namespace={namespace}"]
    command += [f"--set={value}" for value in values]
    command += [f"--values={values_file}"] if values_file else []
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def kubectl(kubeconfig: Path, *arguments: str, manifests: str = "") -> None:
    command = [program("kubectl"), f"--kubeconfig={kubeconfig}", "--context=test", *arguments]
    result = subprocess.run(command, input=manifests, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr


@contextmanager
def serve_gateway(server: ApiServer, kubeconfig: Path, folder: Path, **config: Any) -> Iterator[int]:
    """Install agentgateway from its charts, create the Gateway default/edge, and yield its port."""
    charts = path_from("AGENTGATEWAY_CHARTS")
    with ExitStack() as stack:
        port, xds_port = (stack.enter_context(reserve_port()) for _ in range(2))
        kubectl(kubeconfig, "apply", "--server-side", "-f", str(path_from("GATEWAY_API_CRDS")))
        for manifests in (
            render_chart("crds", charts / "agentgateway-crds", "default"),
            render_chart(
                "agentgateway", charts / "agentgateway", "default", "inferenceExtension.enabled=true"
            ),
            GATEWAY % port,
        ):
            kubectl(kubeconfig, "apply", "--server-side", "-f", "-", manifests=manifests)
        controller = {
            "AGW_ENABLE_INFER_EXT": "true",
            "AGW_XDS_AUTH": "false",
            "AGW_PROXY_IMAGE_TAG": "test",
            "AGW_AGENTGATEWAY_XDS_SERVICE_PORT": str(xds_port),
        }
        proxy = {"XDS_ADDRESS": f"http://127.0.0.1:{xds_port}", "NAMESPACE": "default", "GATEWAY": "edge"}
        for command, env, listens_on in (
            ([path_from("AGENTGATEWAY_CONTROLLER")], controller, xds_port),
            ([path_from("AGENTGATEWAY_PROXY"), "-c", json.dumps({"config": config})], proxy, port),
        ):
            files = {
                "/etc/resolv.conf": b"nameserver 127.0.0.1\n",
                "/etc/ssl/certs/ca-certificates.crt": server.authority,
            }
            account = ("default", "agentgateway")
            process = pod_process(server, folder / command[0].name, command, account, env=env, files=files)
            stack.enter_context(serving(process, listens_on))
        yield port


@contextmanager
def serving(process: Any, port: int) -> Iterator[None]:
    process.start()
    try:
        wait_until(lambda: process.has_ended or is_listening(port))
        assert not process.has_ended, process.log.read_text()[-3000:]
        yield
    finally:
        process.end()


@dataclass
class PickersAndEngines:
    """A runtime for the kubelet. A picker runs with the arguments, ConfigMaps and account of its pod."""

    server: ApiServer
    folder: Path
    engines: Engines

    def __call__(self, pod: Any, address: str) -> Any:
        is_picker = pod["spec"]["containers"][0]["name"] == "epp"
        return (self._run_picker if is_picker else self.engines)(pod, address)

    @contextmanager
    def _run_picker(self, pod: Any, address: str) -> Iterator[None]:
        name, spec = pod["metadata"]["name"], pod["spec"]
        container, config_map = spec["containers"][0], spec["volumes"][0]["configMap"]["name"]
        config = self.server.ask("GET", f"/api/v1/namespaces/{NAMESPACE}/configmaps/{config_map}").body[
            "data"
        ]
        arguments = [argument.replace("/config/", "/etc/config/") for argument in container["args"]]
        with ExitStack() as stack:
            # A picker listens on every address, so each gets its own ports, and its pod's address forwards.
            ports = {use: stack.enter_context(reserve_port()) for use in ("grpc", "grpc-health", "metrics")}
            arguments += [f"--{use}-port={port}" for use, port in ports.items()]
            process = pod_process(
                self.server,
                self.folder / name,
                [path_from("ENDPOINT_PICKER"), *arguments, "--refresh-metrics-interval=1s"],
                (NAMESPACE, spec["serviceAccountName"]),
                files={f"/etc/config/{file}": content.encode() for file, content in config.items()},
                env={"NAMESPACE": NAMESPACE, "POD_NAME": name},
            )
            stack.enter_context(serving(process, ports["grpc"]))
            for port in (port for port in container["ports"] if port["name"] in ports):
                self.connect(stack, forward(address, port["containerPort"], ports[port["name"]]))
            yield

    def connect(self, stack: ExitStack, forwarding: Any) -> None:
        forwarder = asyncio.run_coroutine_threadsafe(forwarding, self.engines.loop).result()
        stack.callback(self.engines.loop.call_soon_threadsafe, forwarder.close)


async def forward(address: str, port: int, target: int, host: str = "127.0.0.1") -> asyncio.Server:
    connections = set()  # the event loop's own references to tasks are weak

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            while chunk := await reader.read(65536):
                writer.write(chunk)

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.add(asyncio.current_task())
        with closing(writer), suppress(OSError):
            answers, requests = await asyncio.open_connection(host, target)
            await asyncio.gather(copy(reader, requests), copy(answers, writer))

    return await asyncio.start_server(connect, address, port)


class _KthenaWithKubelet(KthenaPlayer):
    def _say(self, *_: Any, **__: Any) -> None:
        """Leave the pods' status to the kubelet."""

    def _delete(self, name: str) -> None:
        """Delete a pod gracefully."""
        self.server.ask("DELETE", f"/api/v1/namespaces/{self.namespace}/pods/{name}")
        del self._made[name]


@dataclass
class ModelServings:
    """Stands in for Kthena's controller, for every ModelServing of the namespace."""

    server: ApiServer
    controllers: dict[str, KthenaPlayer] = field(default_factory=dict)

    def tick(self) -> None:
        for live in self.server.ask("GET", f"{WORKLOADS}/namespaces/{NAMESPACE}/modelservings").body["items"]:
            name = live["metadata"]["name"]
            self.controllers.setdefault(name, _KthenaWithKubelet(self.server, NAMESPACE, name))
        for controller in self.controllers.values():
            controller.settle()
