"""Every network client times out against a socket that accepts connections and never responds."""

import json
import re
import socket
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import patch

import jwt
import pytest

from gitops_rollout.api.errors import ClusterUnavailable, RolloutError, Transient
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.api.policy.router_settings import RouterMode, RouterSettings
from gitops_rollout.api.router.calls import RouterCall, RouterOutcome, RouterPod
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
from gitops_rollout.checks.probe.replies import Ending
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.cluster.client import connection
from gitops_rollout.cluster.client.applier import KubernetesApplier
from gitops_rollout.cluster.client.leases import KubernetesLeases
from gitops_rollout.cluster.client.permissions import KubernetesAccess
from gitops_rollout.cluster.client.reader import KubernetesCluster, KubernetesDryRun
from gitops_rollout.cluster.client.revision_rollouts import KubernetesRollouts
from gitops_rollout.cluster.client.shared_state import ConfigMapStore
from gitops_rollout.cluster.client.watch import KubernetesWatch
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.infra.git.remote import Remote, SshCredentials
from gitops_rollout.infra.git.repository import open_repository
from gitops_rollout.router.client.http_client import HttpRouters
from gitops_rollout.service.notifications.http_receiver import HttpReceiver
from gitops_rollout.setup import sync_secrets
from tests.infra.git.conftest import BOT
from tests.project.checkout import ROOT
from tests.servers.ports import reserve_port

NOW = datetime(2026, 5, 1, tzinfo=UTC)


@dataclass(frozen=True)
class BlackHole:
    """The port of the unresponsive socket, and a working folder for the clients."""

    port: int
    folder: Path

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def cluster(self) -> ClusterSettings:
        path = self.folder / "kubeconfig"
        config = {
            "clusters": [{"name": "it", "cluster": {"server": self.url}}],
            "users": [{"name": "me", "user": {"token": "secret"}}],
            "contexts": [{"name": "test", "context": {"cluster": "it", "user": "me"}}],
        }
        path.write_text(json.dumps(config), encoding="utf-8")
        return ClusterSettings(context="test", kubeconfig=str(path))


@pytest.fixture
def hole(tmp_path: Path) -> Iterator[BlackHole]:
    with socket.create_server(("127.0.0.1", 0), backlog=64) as deaf:
        yield BlackHole(deaf.getsockname()[1], tmp_path)


def call_git(hole: BlackHole, url: str, known: SshCredentials | None = None) -> None:
    with closing(open_repository(Remote(url, known, 1), hole.folder / "clone", BOT)) as repository:
        repository.refs("refs/heads/main")


def call_ssh(hole: BlackHole) -> None:
    (hole.folder / "hosts").touch()
    call_git(hole, f"ssh://git@127.0.0.1:{hole.port}/a.git", SshCredentials(hole.folder / "hosts"))


def call_forge(hole: BlackHole, kind: ForgeKind) -> None:
    (hole.folder / "token").write_text("secret", encoding="utf-8")
    settings = ForgeSettings(
        url=hole.url,
        repository="a/b",
        token=Secret(str(hole.folder / "token")),
        kind=kind,
        labels=(),
        remind_after=0,
    )
    with closing(open_forge(settings, "main", 1)) as client:
        client.latest()


def call_prometheus(hole: BlackHole) -> None:
    with closing(PrometheusClient(MetricsSettings(url=hole.url), 1)) as client:
        client.at("up", [NOW])


def call_cluster(hole: BlackHole) -> None:
    with closing(KubernetesCluster(hole.cluster, hole.folder, 1)) as client:
        client.live("v1", "Service", "serving", "chat")


def call_applier(hole: BlackHole) -> None:
    with closing(KubernetesApplier(hole.cluster, "default", hole.folder, 1)) as client:
        client.records()


def call_dry_run(hole: BlackHole) -> None:
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "serving", "name": "chat"}}
    with closing(connection.Connection(hole.cluster, hole.folder / "discovery.json", 1)) as server:
        KubernetesDryRun(server).find_refusal(service, {})


def call_leases(hole: BlackHole) -> None:
    with closing(KubernetesLeases(hole.cluster, "me", hole.folder, 1)) as client:
        client.renew("group", 15)


def call_config_map_store(hole: BlackHole) -> None:
    with closing(ConfigMapStore(hole.cluster, "told", hole.folder, 1)) as client:
        client.read()


def call_watch(hole: BlackHole) -> None:
    next(KubernetesWatch(hole.cluster, hole.folder, 1).changes("v1", "Pod"))


def call_rollouts(hole: BlackHole) -> None:
    with closing(KubernetesRollouts(hole.cluster, "default", hole.folder, 1)) as client:
        client.listed()


def call_access(hole: BlackHole) -> None:
    with closing(KubernetesAccess(hole.cluster, hole.folder, 1)) as client:
        client.version()


def call_receiver(hole: BlackHole) -> None:
    with closing(
        HttpReceiver(NotifySettings(name="hub", form=NotificationFormat.SLACK, url=hole.url), 1)
    ) as client:
        client.send("1", b"{}", "application/json", NOW)


def call_sync_login(hole: BlackHole) -> None:
    with patch.object(sync_secrets, "_TIMEOUT_SECONDS", 1):
        sync_secrets.is_offered("git-upload-pack", f"{hole.url}/a.git", None, None)


CALLS: dict[str, Callable[[BlackHole], None]] = {
    "git": lambda hole: call_git(hole, f"{hole.url}/a.git"),
    "ssh": call_ssh,
    "gitea": lambda hole: call_forge(hole, ForgeKind.GITEA),
    "github": lambda hole: call_forge(hole, ForgeKind.GITHUB),
    "gitlab": lambda hole: call_forge(hole, ForgeKind.GITLAB),
    "prometheus": call_prometheus,
    "cluster": call_cluster,
    "applier": call_applier,
    "dry run": call_dry_run,
    "leases": call_leases,
    "notes": call_config_map_store,
    "watch": call_watch,
    "rollouts": call_rollouts,
    "access": call_access,
    "receiver": call_receiver,
    "sync login": call_sync_login,
}
CLIENTS = {
    "checks/metrics/prometheus_client",
    "cluster/client/applier",
    "cluster/client/connection",
    "cluster/client/leases",
    "cluster/client/permissions",
    "cluster/client/reader",
    "cluster/client/revision_rollouts",
    "cluster/client/shared_state",
    "cluster/client/watch",
    "forge/providers/api_client",
    "infra/git/repository",
    "infra/net/connector",  # for the probe and the router
    "infra/net/http",
    "checks/probe/client",
    "router/client/http_client",
    "service/notifications/http_receiver",
    "setup/sync_secrets",
}
"""The modules that open connections. CALLS covers them, except the probe's and the router's, tested below."""


@pytest.mark.timeout(60)
@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_unresponsive_server_causes_a_transient_error(
    hole: BlackHole, call: Callable[[BlackHole], None]
) -> None:
    with pytest.raises(RolloutError) as given_up:
        call(hole)
    assert isinstance(given_up.value, Transient)


@pytest.mark.timeout(60)
def test_hanging_credential_plugin_times_out_and_is_not_started_twice(
    hole: BlackHole, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection, "_CREDENTIAL_PLUGIN_TIMEOUT", 1.0)
    settings, started = hole.cluster, hole.folder / "started"
    config = json.loads(Path(settings.kubeconfig or "").read_text(encoding="utf-8"))
    script = ["-c", f"echo on >> {started}; exec sleep 20"]
    version = "client.authentication.k8s.io/v1"
    config["users"][0]["user"] = {"exec": {"apiVersion": version, "command": "sh", "args": script}}
    Path(settings.kubeconfig or "").write_text(json.dumps(config), encoding="utf-8")
    for _ in range(2):
        with pytest.raises(ClusterUnavailable, match="credential plugin timed out"):
            connection.load_client_configuration(settings)
    assert started.read_text(encoding="utf-8") == "on\n"


def test_unreachable_identity_provider_causes_a_transient_error(hole: BlackHole) -> None:
    settings = hole.cluster
    config = json.loads(Path(settings.kubeconfig or "").read_text(encoding="utf-8"))
    with reserve_port() as port:
        expired = jwt.encode({"exp": 1}, None, "none")
        provider = {"id-token": expired, "idp-issuer-url": f"http://127.0.0.1:{port}"}
        config["users"][0]["user"] = {"auth-provider": {"name": "oidc", "config": provider}}
        Path(settings.kubeconfig or "").write_text(json.dumps(config), encoding="utf-8")
        with pytest.raises(ClusterUnavailable, match="identity provider"):
            connection.load_client_configuration(settings)


@pytest.mark.timeout(60)
def test_unresponsive_router_is_reported_as_silent(hole: BlackHole) -> None:
    terms = RouterSettings(mode=RouterMode.MANAGEMENT_API, port=hole.port)
    (heard,) = HttpRouters(None, 1).send(
        [RouterCall(RouterPod("1", "router", "127.0.0.1"), terms, "serving")]
    )
    assert heard.outcome is RouterOutcome.SILENT


@pytest.mark.timeout(60)
def test_unresponsive_engine_is_reported_as_timed_out(hole: BlackHole) -> None:
    pod = Target("pod", "uid", "127.0.0.1", hole.port)
    pair = PodClient(pod, pod, 1).send(Call(Api.MODELS), Call(Api.CHAT, {"messages": []}))
    assert [reply.ending for reply in pair] == [Ending.TIMED_OUT] * 2


def test_no_other_module_opens_connections() -> None:
    """A new module that opens connections needs an entry in CALLS and in CLIENTS."""
    ways = re.compile(
        r"^ *(from \S+ import \([^)]*|(from|import) .*)"
        r"\b(Session|open_session|ClientSession|ApiClient|Connection|urlopen|Transport)\b",
        re.M,
    )
    package = ROOT / "gitops_rollout"
    modules = {str(path.relative_to(package).with_suffix("")): path for path in package.rglob("*.py")}
    opening = {name for name, path in modules.items() if ways.search(path.read_text(encoding="utf-8"))}
    # The reference router and the conformance suite are separate programs. OpenTelemetry sends the traces.
    others = ("router/reference/", "router/conformance/", "infra/net/tracing")
    assert {name for name in opening if not name.startswith(others)} == CLIENTS
