"""Every client accepts the certificates that kubectl and Git accept, and refuses those that they refuse."""

import json
import socket
import ssl
from contextlib import closing, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from ipaddress import ip_address
from pathlib import Path
from select import select
from threading import Thread

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.api.policy.router_settings import RouterAuth, RouterMode, RouterSettings, RouterTls
from gitops_rollout.api.router.calls import RouterCall, RouterPod
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import (
    ClusterSettings,
    ForgeKind,
    ForgeSettings,
    MetricsSettings,
    NotificationFormat,
    NotifySettings,
)
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.checks.probe.client import PodClient
from gitops_rollout.checks.probe.conversation import Call
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.cluster.client.permissions import KubernetesAccess
from gitops_rollout.cluster.client.proxy_access import load_pod_proxy
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.infra.net.tracing import span, start_tracing
from gitops_rollout.router.client.http_client import HttpRouters
from gitops_rollout.router.reference.listeners import Certificates
from gitops_rollout.service.notifications.http_receiver import HttpReceiver

NOW = datetime.now(UTC)


def issue(folder, address="127.0.0.1", days=1):
    """Write `ca` and `server`. Like those of older clusters, they have no key identifiers or key usage."""
    ca_key, key = ec.generate_private_key(ec.SECP256R1()), ec.generate_private_key(ec.SECP256R1())

    def sign(name, public_key, extension):
        subject, issuer = x509.Name.from_rfc4514_string(name), x509.Name.from_rfc4514_string("CN=ca")
        validity = NOW - timedelta(2), NOW + timedelta(days)
        builder = x509.CertificateBuilder(issuer, subject, public_key, x509.random_serial_number(), *validity)
        certificate = builder.add_extension(extension, critical=False).sign(ca_key, hashes.SHA256())
        return certificate.public_bytes(serialization.Encoding.PEM)

    folder.mkdir()
    names = x509.SubjectAlternativeName([x509.IPAddress(ip_address(address))])
    private = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (folder / "ca").write_bytes(sign("CN=ca", ca_key.public_key(), x509.BasicConstraints(True, None)))
    (folder / "server").write_bytes(sign("CN=server", key.public_key(), names) + private)
    return folder


@dataclass
class Server:
    """`ca` is the authority that clients are told to trust."""

    port: int
    ca: Path
    requests: list[str] = field(default_factory=list)

    @property
    def url(self):
        return f"https://127.0.0.1:{self.port}"

    @property
    def cluster(self):
        path = self.ca.with_name("kubeconfig")
        config = {
            "clusters": [{"name": "it", "cluster": {"server": self.url, "certificate-authority": "ca"}}],
            "users": [{"name": "me", "user": {"token": "secret"}}],
            "contexts": [{"name": "test", "context": {"cluster": "it", "user": "me"}}],
        }
        path.write_text(json.dumps(config), encoding="utf-8")
        return ClusterSettings(context="test", kubeconfig=str(path))


def reaches(call, context, ca):
    """Tell whether the client sends a request to a server with this TLS context."""

    class Handler(BaseHTTPRequestHandler):
        def refuse(self):
            server.requests.append(self.path)
            self.send_error(403)

        do_GET = do_POST = refuse  # noqa: N815

    with HTTPServer(("127.0.0.1", 0), Handler) as listener:
        listener.socket = context.wrap_socket(listener.socket, server_side=True)
        server = Server(listener.server_port, ca)
        Thread(target=listener.serve_forever, args=[0.005], daemon=True).start()
        with suppress(RolloutError):
            call(server)
        listener.shutdown()
    return bool(server.requests)


def call_cluster(server):
    with closing(KubernetesAccess(server.cluster, server.ca.parent, 30)) as client:
        client.version()


def call_pod_proxy(server):
    proxy = load_pod_proxy(server.cluster, "serving")
    client = PodClient(None, Target("chat", "uid", "127.0.0.1", server.port), 30, proxy=proxy)
    client.send(Call(Api.MODELS), Call(Api.MODELS))


def call_prometheus(server):
    with closing(PrometheusClient(MetricsSettings(url=server.url, ca_file=str(server.ca)), 30)) as client:
        client.at("up", [NOW])


def call_forge(server):
    token = server.ca.with_name("token")
    token.write_text("secret", encoding="utf-8")
    settings = ForgeSettings(
        url=server.url,
        repository="a/b",
        token=Secret(str(token)),
        kind=ForgeKind.GITEA,
        ca_file=str(server.ca),
        labels=(),
        remind_after=0,
    )
    with closing(open_forge(settings, "main", 30)) as client:
        client.latest()


def call_receiver(server):
    settings = NotifySettings(
        name="hub", form=NotificationFormat.SLACK, url=server.url, ca_file=str(server.ca)
    )
    with closing(HttpReceiver(settings, 30)) as client:
        client.send("1", b"{}", "application/json", NOW)


def call_router(server):
    settings = RouterSettings(mode=RouterMode.MANAGEMENT_API, port=server.port, tls=RouterTls(ca_file="ca"))
    call = RouterCall(RouterPod("1", "router", "127.0.0.1"), settings, server.ca.parent.name)
    HttpRouters(server.ca.parents[1], 30).send([call])


def call_collector(server):
    variables = {"ENDPOINT": server.url, "CERTIFICATE": str(server.ca), "TIMEOUT": "1"}
    with pytest.MonkeyPatch.context() as monkeypatch:
        for name, value in variables.items():
            monkeypatch.setenv(f"OTEL_EXPORTER_OTLP_{name}", value)
        for name in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):  # the exporter would prefer them
            monkeypatch.delenv(name, raising=False)
        stop = start_tracing()
        with span("pass"):
            pass
        stop()


each_client = pytest.mark.parametrize(
    "call",
    [call_cluster, call_pod_proxy, call_prometheus, call_forge, call_receiver, call_router, call_collector],
)


def serving(folder):
    return Certificates(folder / "server", folder / "server").tls_context()


@each_client
def test_certificate_without_optional_extensions_is_accepted(tmp_path, call):
    ours = issue(tmp_path / "ours")
    assert reaches(call, serving(ours), ours / "ca")


@pytest.mark.parametrize("call", [call_cluster, call_prometheus])
def test_such_a_certificate_is_accepted_through_a_proxy(tmp_path, monkeypatch, call):
    ours = issue(tmp_path / "ours")
    targets = []

    class Tunnel(BaseHTTPRequestHandler):
        def do_CONNECT(self):
            targets.append(self.path)
            with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as upstream:
                self.send_response(200)
                self.end_headers()
                peers = {self.connection: upstream, upstream: self.connection}
                with suppress(ConnectionError):
                    while data := (source := select(peers, [], [])[0][0]).recv(65536):
                        peers[source].sendall(data)

    with ThreadingHTTPServer(("127.0.0.1", 0), Tunnel) as proxy:
        for name, value in {"https_proxy": f"http://127.0.0.1:{proxy.server_port}", "no_proxy": ""}.items():
            monkeypatch.setenv(name, value)
            monkeypatch.setenv(name.upper(), value)
        Thread(target=proxy.serve_forever, args=[0.005], daemon=True).start()
        is_reached = reaches(call, serving(ours), ours / "ca")
        proxy.shutdown()
    assert targets
    assert is_reached


@each_client
def test_certificate_of_another_authority_is_refused(tmp_path, call):
    assert not reaches(call, serving(issue(tmp_path / "theirs")), issue(tmp_path / "ours") / "ca")


@each_client
@pytest.mark.parametrize("flaw", [{"address": "127.0.0.2"}, {"days": -1}], ids=["other name", "expired"])
def test_invalid_certificate_is_refused(tmp_path, call, flaw):
    ours = issue(tmp_path / "ours", **flaw)
    assert not reaches(call, serving(ours), ours / "ca")


def test_router_accepts_a_client_certificate_without_optional_extensions(tmp_path):
    ours = issue(tmp_path / "ours")
    context = Certificates(ours / "server", ours / "server", ours / "ca").tls_context()
    context.verify_mode = ssl.CERT_REQUIRED

    def call(server):
        auth, tls = RouterAuth(certificate_file="server", key_file="server"), RouterTls(ca_file="ca")
        settings = RouterSettings(mode=RouterMode.MANAGEMENT_API, port=server.port, auth=auth, tls=tls)
        HttpRouters(tmp_path, 30).send([RouterCall(RouterPod("1", "router", "127.0.0.1"), settings, "ours")])

    assert reaches(call, context, ours / "ca")
