"""Run a real kube-apiserver and etcd on loopback. Each test worker has its own."""

import base64
import json
import signal
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from http.client import HTTPSConnection
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any

import trustme
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from urllib3.util import wait_for_read

from tests.programs import program
from tests.servers.pod_proxy import Pods, serve_pod_tunnel
from tests.servers.ports import NODE_ADDRESS, reserve_port

TOKEN = "admin-token"
UNPRIVILEGED_TOKEN = "stranger-token"
"""The token of an account without permissions."""
APPLY = "application/apply-patch+yaml"
_SECONDS = 60
_WAIT_SECONDS = 240
"""On a busy machine, a real controller takes minutes for a rolling update."""


@dataclass(frozen=True)
class Answer:
    """An HTTP response of the API server."""

    status: int
    body: Any

    @property
    def message(self) -> str:
        return str(self.body.get("message", ""))


@dataclass(frozen=True)
class ApiServer:
    """A running API server, and a client for it with administrator permissions."""

    port: int
    trusted: ssl.SSLContext
    authority: bytes
    """The CA certificate, in PEM."""
    pods: Pods
    """The fake pods that the server reaches through `pods/proxy`."""
    who: str = ""
    """The user to impersonate, if any."""
    process: Process | None = None
    _idle: SimpleQueue[HTTPSConnection] = field(default_factory=SimpleQueue, compare=False, repr=False)
    """Connections to use again. A TLS handshake costs more than most requests."""

    @contextmanager
    def away(self) -> Iterator[None]:
        """Stop the API server for the duration of the block. etcd keeps its data."""
        assert self.process is not None
        self.process.end()
        self.close_connections()
        yield
        self.process.start()
        wait_until(lambda: _is_ready(self))

    @contextmanager
    def collecting(self, folder: Path, *controllers: str) -> Iterator[None]:
        """Run the real garbage collector, and these other controllers of kube-controller-manager.

        The collector takes 30 s to notice CRDs that are created after it starts.
        """
        kubeconfig = folder / "collector"
        kubeconfig.write_text(json.dumps({**self.kubeconfig(), "current-context": "test"}), encoding="utf-8")
        flags = [
            f"--controllers={','.join(['garbagecollector', *controllers])}",
            "--leader-elect=false",
            "--secure-port=0",
            "--kube-api-qps=500",
        ]
        if "serviceaccount-token" in controllers:
            flags.append(f"--service-account-private-key-file={folder / 'sa.key'}")
        command = [program("kube-controller-manager"), f"--kubeconfig={kubeconfig}", *flags]
        process = Process(command, folder / "collector.log")
        process.start()
        try:
            yield
        finally:
            process.end()

    def passing_for(self, who: str) -> ApiServer:
        """Return a client that impersonates another user."""
        return replace(self, who=who)

    def kubeconfig(self, token: str = TOKEN, port: int | None = None) -> Any:
        """Build a kubeconfig with one context, `test`."""
        signed = base64.b64encode(self.authority).decode()
        url = f"https://127.0.0.1:{port or self.port}"
        return {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "it", "cluster": {"server": url, "certificate-authority-data": signed}}],
            "users": [{"name": "me", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "it", "user": "me"}}],
        }

    def ask(self, method: str, path: str, body: object = None, kind: str = "application/json") -> Answer:
        """Send one request."""
        connection = self._connect()
        try:
            headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
            headers |= {"Impersonate-User": self.who} if self.who else {}
            connection.request(method, path, json.dumps(body) if body is not None else None, headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        except BaseException:
            connection.close()
            raise
        self._idle.put(connection)
        return Answer(answer.status, json.loads(text) if text.startswith("{") else text)

    def _connect(self) -> HTTPSConnection:
        try:
            connection = self._idle.get_nowait()
        except Empty:
            return HTTPSConnection("127.0.0.1", self.port, context=self.trusted, timeout=_SECONDS)
        if connection.sock is not None and wait_for_read(connection.sock, timeout=0):
            connection.close()  # the server has closed it; the next request opens it again
        return connection

    def close_connections(self) -> None:
        while not self._idle.empty():
            self._idle.get().close()

    def apply(self, value: Any, plural: str, *, dry: bool = False, manager: str = "flux") -> Answer:
        """Apply an object with server-side apply, as Flux and Argo CD do."""
        group = value["apiVersion"] if "/" in value["apiVersion"] else ""
        start = f"/apis/{group}" if group else f"/api/{value['apiVersion']}"
        namespace = value["metadata"].get("namespace")
        where = f"{start}/namespaces/{namespace}/{plural}" if namespace else f"{start}/{plural}"
        options = f"fieldManager={manager}&fieldValidation=Strict&force=true{'&dryRun=All' if dry else ''}"
        return self.ask("PATCH", f"{where}/{value['metadata']['name']}?{options}", value, APPLY)

    def define(self, definition: Any) -> None:
        """Create a CustomResourceDefinition and wait until clients can discover it."""
        path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        created = self.ask("POST", path, definition)
        assert created.status in (201, 409), created.message
        wait_until(lambda: self._discoverable(definition["spec"]))

    def _discoverable(self, spec: Any) -> bool:
        """Check the discovery documents, which a controller updates only after the CRD is established."""
        versions = [f"{spec['group']}/{version['name']}" for version in spec["versions"] if version["served"]]
        groups = self.ask("GET", "/apis").body["groups"]
        listed = {version["groupVersion"] for group in groups for version in group["versions"]}
        answers = (self.ask("GET", f"/apis/{version}") for version in versions)
        return listed.issuperset(versions) and all(
            answer.status == 200
            and any(resource["name"] == spec["names"]["plural"] for resource in answer.body["resources"])
            for answer in answers
        )


def wait_until(holds: Any) -> None:
    end = time.monotonic() + _WAIT_SECONDS
    while not holds():
        assert time.monotonic() < end, "the server did not come to it"
        time.sleep(0.02)


@dataclass
class Process:
    """A background program that can be restarted."""

    command: list[str]
    log: Path
    _running: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with self.log.open("ab") as log:
            self._running = subprocess.Popen(self.command, stdout=log, stderr=subprocess.STDOUT)

    @property
    def has_ended(self) -> bool:
        return self._running is not None and self._running.poll() is not None

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Let its connections hang for the duration of the block."""
        assert self._running is not None
        self._running.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._running.send_signal(signal.SIGCONT)

    def end(self) -> None:
        """Kill the process. Tests need no clean shutdown."""
        if self._running is not None:
            self._running.kill()
            self._running.wait()


@contextmanager
def serve(folder: Path, *flags: str) -> Iterator[ApiServer]:
    """Run etcd and the API server for the duration of the block. `flags` replace those of the same name."""
    binary, etcd = program("kube-apiserver"), program("etcd")
    authority = trustme.CA()
    with ExitStack() as stack:
        client, peer, port = (stack.enter_context(reserve_port()) for _ in range(3))
        pods, egress = stack.enter_context(serve_pod_tunnel(folder))
        every_flag = [*_api_server_flags(folder, authority, client, port), egress, *flags]
        command = [binary, *{flag.partition("=")[0]: flag for flag in every_flag}.values()]
        store = Process([etcd, *_etcd_flags(folder, client, peer)], folder / "etcd.log")
        process = Process(command, folder / "apiserver.log")
        for component in (store, process):
            component.start()
            stack.callback(component.end)
        trusted = ssl.create_default_context()
        authority.configure_trust(trusted)
        server = ApiServer(port, trusted, authority.cert_pem.bytes(), pods, process=process)
        stack.callback(server.close_connections)
        wait_until(lambda: _is_ready(server))
        yield server


def _etcd_flags(folder: Path, client: int, peer: int) -> list[str]:
    urls = {"client": f"http://127.0.0.1:{client}", "peer": f"http://127.0.0.1:{peer}"}
    return [
        f"--data-dir={folder / 'etcd'}",
        f"--listen-client-urls={urls['client']}",
        f"--advertise-client-urls={urls['client']}",
        f"--listen-peer-urls={urls['peer']}",
        f"--initial-advertise-peer-urls={urls['peer']}",
        f"--initial-cluster=default={urls['peer']}",
        "--unsafe-no-fsync",
    ]


def _api_server_flags(folder: Path, authority: trustme.CA, etcd: int, port: int) -> list[str]:
    leaf = authority.issue_cert("127.0.0.1", NODE_ADDRESS)
    leaf.private_key_pem.write_to_path(str(folder / "tls.key"))
    leaf.cert_chain_pems[0].write_to_path(str(folder / "tls.crt"))
    private = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    plain = serialization.NoEncryption()
    pem = serialization.Encoding.PEM
    (folder / "sa.key").write_bytes(
        private.private_bytes(pem, serialization.PrivateFormat.TraditionalOpenSSL, plain)
    )
    (folder / "sa.pub").write_bytes(
        private.public_key().public_bytes(pem, serialization.PublicFormat.SubjectPublicKeyInfo)
    )
    (folder / "tokens.csv").write_text(
        f"{TOKEN},admin,1,system:masters\n{UNPRIVILEGED_TOKEN},stranger,2\n", encoding="utf-8"
    )
    return [
        f"--etcd-servers=http://127.0.0.1:{etcd}",
        "--bind-address=127.0.0.1",
        f"--secure-port={port}",
        "--advertise-address=127.0.0.1",
        f"--tls-cert-file={folder / 'tls.crt'}",
        f"--tls-private-key-file={folder / 'tls.key'}",
        f"--cert-dir={folder / 'certificates'}",
        f"--token-auth-file={folder / 'tokens.csv'}",
        "--authorization-mode=RBAC",
        f"--service-account-key-file={folder / 'sa.pub'}",
        f"--service-account-signing-key-file={folder / 'sa.key'}",
        "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
        "--service-cluster-ip-range=127.96.0.0/24",
        "--disable-admission-plugins=ServiceAccount",
        "--endpoint-reconciler-type=none",
        "--enable-priority-and-fairness=false",
    ]


def _is_ready(server: ApiServer) -> bool:
    try:
        return server.ask("GET", "/readyz").status == 200
    except OSError:
        return False
