"""The two tools behind one interface. An instance rolls out the workload of one namespace."""

import json
import re
import sys
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from string import Template

import yaml

from tests import gitrepo
from tests.e2e.cluster import running
from tests.peer.cluster import PROMETHEUS, Cluster
from tests.project.checkout import ROOT, read_yaml_documents

REPLICAS = 4
GOOD = "--mode=good"
PROMOTED, STOPPED = "promoted", "stopped"


@dataclass
class Tool:
    cluster: Cluster
    namespace: str
    has_spare_gpus: bool
    soak: str

    def read(self, name, **values):
        text = re.sub(
            r": 10m\b", f": {self.soak}", Path(__file__).with_name(name).read_text(encoding="utf-8")
        )
        return Template(text).substitute(namespace=self.namespace, prometheus=PROMETHEUS, **values)

    def read_status(self, group, plural):
        path = f"/apis/{group}/v1alpha1/namespaces/{self.namespace}/{plural}/chat"
        status = self.cluster.server.ask("GET", path).body.get("status")
        return status if isinstance(status, dict) else {}


class ArgoRollouts(Tool):
    name = "Argo Rollouts"

    @staticmethod
    @contextmanager
    def installed(cluster, controller, plugin, crds):
        for file in crds.glob("*-crd.yaml"):
            cluster.server.define(*read_yaml_documents(file))
        # One controller serves many rollouts at once here, which its default rate limit would delay.
        router = {"name": "argoproj-labs/gatewayAPI", "location": f"file://{plugin}"}
        router["args"] = ["-kubeClientQPS=100", "-kubeClientBurst=200"]
        metadata = {"name": "argo-rollouts-config", "namespace": "argo-rollouts"}
        data = {"trafficRouterPlugins": json.dumps([router])}
        cluster.server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "argo-rollouts"}})
        cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
        environment = [f"KUBECONFIG={cluster.kubeconfig}", "POD_NAMESPACE=argo-rollouts"]
        command = ["env", f"--chdir={cluster.folder}", *environment, controller, "--leader-elect=false"]
        with running(command, cluster.folder / "argo-rollouts.log"):
            yield

    @property
    def configuration(self):
        rollout = "argo-rollout.yaml" if self.has_spare_gpus else "argo-rollout-full.yaml"
        return f"{self.read('argo-analysis.yaml')}---\n{self.read(rollout)}"

    @contextmanager
    def managing(self, folder):
        deployment, service, route = self._workload("v1", GOOD)
        if self.has_spare_gpus:
            route["spec"]["rules"][0]["backendRefs"].append({"name": "chat-canary", "port": 80, "weight": 0})
        analysis, rollout, *canary_service = yaml.safe_load_all(self.configuration)
        for document in (deployment, service, *canary_service, route, analysis, rollout):
            self.cluster.apply(document)
        yield

    def release(self, version, flags):
        self.cluster.apply(self._workload(version, flags)[0])

    def _workload(self, version, flags):
        """The Rollout runs the pods of the Deployment that it refers to, so that has no replicas."""
        return list(yaml.safe_load_all(self.read("workload.yaml", replicas=0, version=version, flags=flags)))

    def observe(self):
        """Return the stable revision, and whether a rollout has been stopped."""
        status = self.read_status("argoproj.io", "rollouts")
        return status.get("stableRS"), status.get("abort")


class GitopsRollout(Tool):
    name = "gitops-rollout"

    @staticmethod
    def install(cluster):
        crd = ROOT / "manifests/crds/revisionrollouts.gitops-rollout.io.yaml"
        cluster.server.define(*read_yaml_documents(crd))

    @property
    def configuration(self):
        return self.read("policy.yaml")

    @contextmanager
    def managing(self, folder):
        self._source = gitrepo.make_bare(folder / "source.git")
        self.release("v1", GOOD)
        access = {"context": "test", "kubeconfig": str(self.cluster.kubeconfig)}
        pipeline = {
            "source": {"url": str(self._source)},
            "output": {"url": str(gitrepo.make_bare(folder / "output.git"))},
            "cluster": {**access, "namespace": self.namespace, "status": True},
            "apply": True,
            "metrics": {"url": PROMETHEUS},
        }
        settings = folder / "settings.json"
        settings.write_text(json.dumps({"cache": str(folder / "cache"), "pipelines": [pipeline]}), "utf-8")
        command = [sys.executable, "-m", "gitops_rollout", "run", f"--config={settings}"]
        with running(command, folder / "gitops-rollout.log"):
            yield

    def release(self, version, flags):
        workload = self.read("workload.yaml", replicas=REPLICAS, version=version, flags=flags)
        gitrepo.commit_files(
            self._source, "main", {"specs/chat.yaml": workload, "specs/policy.yaml": self.configuration}
        )

    def observe(self):
        status = self.read_status("gitops-rollout.io", "revisionrollouts")
        return status.get("stable"), status.get("phase") in ("RollingBack", "Failed") and status.get(
            "message"
        )
