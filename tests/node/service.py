"""Install the built image from the shipped manifests, with Gitea and a receiver of notifications."""

import json
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import requests

from tests.cluster.support.installation import OURS, install
from tests.e2e.cluster import list_objects
from tests.e2e.forge import Forge
from tests.node.cluster import Node
from tests.node.registry import in_background
from tests.project.checkout import ROOT, build_kustomization
from tests.servers import gitea
from tests.servers.ports import NODE_ADDRESS

PODS = f"/api/v1/namespaces/{OURS}/pods"
_SECRETS = "/run/secrets/gitops-rollout"
_VIEWER = "a-viewer-of-tests"


@dataclass(frozen=True)
class Service:
    node: Node
    forge: Forge
    notifications: list

    def pod(self):
        pods = list_objects(self.node.server, PODS)
        return next((pod for pod in pods if "deletionTimestamp" not in pod["metadata"]), None)

    def command(self, *words):
        return self.node.kubectl("exec", f"--namespace={OURS}", f"deployment/{OURS}", "--", OURS, *words)

    def get(self, path):
        response = requests.get(
            f"http://{self.pod()['status']['podIP']}:8080{path}", auth=("", _VIEWER), timeout=60
        )
        response.raise_for_status()
        return response.json()


class _Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.received.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        """Keep the test's output clean."""


@contextmanager
def install_service(node, folder, specs, *, limits=(), **settings):
    """Run deploy/overlays/apply. Only its image's name, its settings and these `limits` are ours."""
    with ExitStack() as stack:
        (folder / "gitea").mkdir()
        forge = Forge(stack.enter_context(gitea.serve(folder / "gitea", queue="level")), folder)
        forge.push_specs(specs)
        receiver = stack.enter_context(in_background(ThreadingHTTPServer(("127.0.0.1", 0), _Receiver)))
        receiver.received = []
        objects = build_kustomization(ROOT / "deploy/overlays/apply")
        by_kind = {value["kind"]: value for value in objects}
        (container,) = by_kind["Deployment"]["spec"]["template"]["spec"]["containers"]
        container["image"] = "registry.test/gitops-rollout:1"
        container["resources"]["limits"].update(limits)
        settings = _settings(forge, receiver.server_port) | settings
        by_kind["ConfigMap"]["data"] = {"gitops-rollout.yaml": json.dumps(settings)}
        install(node.server, [*objects, _secret(forge)], folder)
        try:
            yield Service(node, forge, receiver.received)
        finally:
            for pod in list_objects(node.server, PODS):
                log = node.server.ask("GET", f"{PODS}/{pod['metadata']['name']}/log").body
                (folder / "gitops-rollout.log").write_text(str(log), encoding="utf-8")
            node.kubectl("delete", f"--namespace={OURS}", f"deployment/{OURS}", "--cascade=foreground")


def _settings(forge, receiver_port):
    pipeline = json.loads(json.dumps(forge.pipeline_settings()).replace("127.0.0.1", NODE_ADDRESS))
    pipeline |= {
        "credentials": {side: {"passwordFile": f"{_SECRETS}/password"} for side in ("source", "output")},
        "forge": {"type": "gitea", "caFile": f"{_SECRETS}/ca.pem"},
        "cluster": {"inCluster": True},
        "apply": True,
    }
    return {
        "pipelines": [pipeline],
        "cache": "/var/cache/gitops-rollout",
        "listen": "0.0.0.0:8080",
        "auth": {"tokenFile": f"{_SECRETS}/viewer"},
        "notify": [{"name": "team", "url": f"http://{NODE_ADDRESS}:{receiver_port}"}],
    }


def _secret(forge):
    files = {"password": forge.token, "ca.pem": forge.gitea.authority}
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "gitops-rollout-git", "namespace": OURS},
        "stringData": {key: file.read_text(encoding="utf-8") for key, file in files.items()}
        | {"viewer": _VIEWER},
    }
