"""Give a page's shell session a real API server."""

import json
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.cli.support.builds import build_every_commit
from tests.servers.api_server import serve
from tests.servers.crds import KTHENA, PLURALS, read_crd


def connect(guide, server):
    """Make the server the current context, `production`, of the session's default kubeconfig."""
    kubeconfig = server.kubeconfig() | {"current-context": "production"}
    kubeconfig["contexts"][0]["name"] = "production"
    guide.shell(f"mkdir -p ~/.kube && cat > ~/.kube/config <<'END'\n{json.dumps(kubeconfig)}\nEND")


def use_repositories(guide, team):
    guide.replace("https://git.example.com/team/specs", team.source)
    guide.replace("https://git.example.com/team/rollouts", team.output)


@contextmanager
def own_cluster(guide, tmp_path, *namespaces):
    """Start a server with Kthena's CRD, for a page that installs objects which would affect other tests."""
    folder = tmp_path / "apiserver"
    folder.mkdir()
    with serve(folder) as server:
        server.define(read_crd(KTHENA))
        for name in namespaces:
            assert server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": name}}).status == 201
        connect(guide, server)
        yield server


def define_kind(server, api_version, kind):
    """Define a kind without a schema, as a stand-in for the CRD of an operator that does not run here."""
    group, version = api_version.split("/")
    plural = f"{kind.lower()}s".replace("ys", "ies")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": group,
        "scope": "Namespaced",
        "names": {"kind": kind, "plural": plural},
        "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
    }
    server.define({"metadata": {"name": f"{plural}.{group}"}, "spec": spec})


def define_monitoring(server):
    for kind in ("PodMonitor", "PrometheusRule"):
        define_kind(server, "monitoring.coreos.com/v1", kind)


def sync_like_flux(pipeline):
    with TemporaryDirectory() as folder:
        for manifest in build_every_commit(pipeline.team.output, Path(folder))[0]:
            assert pipeline.server.apply(manifest, PLURALS[manifest["kind"]]).status in (200, 201)


def get(guide, arguments):
    """Return what `kubectl get` finds, as JSON."""
    return json.loads(guide.shell(f"kubectl get {arguments} -o json 2>/dev/null"))
