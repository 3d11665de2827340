"""A team's repositories and pipeline in a new namespace of a cluster that runs the real Kthena."""

import json
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from gitops_rollout.api.controllers import parse_kthena_version
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from tests.cli.shell import create_team
from tests.cluster.support.stage import Stage
from tests.journeys.cases import MODEL_SERVING
from tests.servers.kthena import LABELS
from tests.servers.load_generator import background_loop
from tests.upstream.engines import Engines
from tests.upstream.kthena import Kthena, RealController
from tests.upstream.kubelet import Kubelet, running

_POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec: {workload: ModelServing/chat, %s}
"""


@dataclass
class Environment:
    kthena: Kthena
    stage: Stage
    kubelet: Kubelet
    engines: Engines

    def commit(self, files: dict[str, str]) -> None:
        """Commit source files, with `namespace: serving` replaced by the environment's namespace."""
        namespace = f"namespace: {self.stage.namespace}"
        self.stage.team.commit(
            {name: text.replace("namespace: serving", namespace) for name, text in files.items()}
        )

    def deploy(self, policy: str, spec: str = "", strategy: str = "ServingGroupRollingUpdate") -> None:
        """Commit four groups with these fields in their policy and spec, and wait for the pods."""
        workload = MODEL_SERVING % (4, strategy, 1) + (spec and f"  {spec}\n")
        self.commit({"chat.yaml": workload, "policy.yaml": _POLICY % policy})
        self.stage.until("Stable")
        self.settle()
        self.kubelet.ready_history.clear()

    def roll_out(self, old: str, new: str) -> None:
        """Change the image tag, and merge every gate."""
        self.stage.change(old, new)
        self.stage.until("Stable")
        self.settle()

    def retry(self, old: str, new: str) -> None:
        """Roll out a revision that was aborted before, which takes `gate retry`."""
        self.stage.change(old, new)
        self.stage.turn()
        self.stage.run_command("retry")
        self.stage.until("Stable")
        self.settle()

    def scale(self, old: int, new: int) -> None:
        """Change the number of groups, and merge nothing."""
        self.stage.change(f"\n  replicas: {old}", f"\n  replicas: {new}")
        self.stage.turn()
        self.settle()

    def delete_pod(self, name: str) -> None:
        self.stage.server.ask("DELETE", f"/api/v1/namespaces/{self.stage.namespace}/pods/{name}")

    def uids(self, tag: str) -> set[str]:
        """Return the UIDs of the pods with this image tag that are not being deleted."""
        pods = list(self.kubelet.pods.items())
        return {uid for uid, pod in pods if pod.image.endswith(f":{tag}") and not pod.deleted}

    def require_steps(self) -> None:
        """Skip the test unless this Kthena can roll out in steps within one object."""
        version = parse_kthena_version(self.kthena.release.version)
        if not CONTROLLERS[version].ordinals_stay:
            pytest.skip(f"Kthena {version} takes one step")

    def images(self) -> dict[str, str]:
        """Return the image of each group."""
        return {
            pod.manifest["metadata"]["labels"][f"{LABELS}/group-name"]: pod.image
            for pod in list(self.kubelet.pods.values())
        }

    def fewest_ready(self) -> int:
        """Return the lowest number of Ready pods since `deploy`."""
        return min(map(len, self.kubelet.ready_history))

    def settle(self) -> None:
        """Wait until the controller and the kubelet are at rest."""
        RealController(self.stage.server, self.stage.namespace, self.kubelet).tick()


@contextmanager
def open_environment(
    kthena: Kthena, folder: Path, kubelet_type: type[Kubelet] = Kubelet
) -> Iterator[Environment]:
    server, namespace = kthena.server, f"rolled-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    team, kubeconfig = create_team(folder), folder / "kubeconfig"
    kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    pipeline = {
        "source": {"url": str(team.source)},
        "output": {"url": str(team.output)},
        "kthena": kthena.release.version,
        "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "namespace": namespace},
        "apply": True,
    }
    settings = {"cache": str(folder / "cache"), "timeout": "60s", "pipelines": [pipeline]}
    with background_loop() as loop:
        engines = Engines(loop)
        try:
            with running(kubelet_type(server, namespace, engines)) as kubelet:
                stage = Stage(team, server, namespace, settings, [RealController(server, namespace, kubelet)])
                yield Environment(kthena, stage, kubelet, engines)
        finally:
            kthena.clear(namespace)
