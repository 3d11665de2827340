"""A stage for a workload whose route is a Service. It has no Gateway."""

import json
import secrets
from collections import Counter
from dataclasses import dataclass, field

from gitops_rollout.cluster.observe.replicas.from_pods import is_ready
from gitops_rollout.workloads.dynamograph.observation.pod_labels import GRAPH_LABEL
from tests.cli.shell import create_team
from tests.cluster.support.stage import Stage

_COMPONENT = "nvidia.com/dynamo-component"
_TYPE = "nvidia.com/dynamo-component-type"
_POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {{name: chat, namespace: {namespace}}}
spec:
  workload: {kind}/chat
  strategy: Parallel
  renames: Accepted
  proof: Cluster
  route: Service/{service}
  steps: [50%, 100%]
  checks:
  - {{preset: probe, onFailure: Rollback}}
"""


def new_stage(server, folder, kind, **pipeline):
    """Return a stage with a new namespace and an empty source, for the workload `chat` of this kind."""
    namespace = f"rolled-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    team, kubeconfig = create_team(folder), folder / "kubeconfig"
    kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    pipeline = {
        "source": {"url": str(team.source)},
        "output": {"url": str(team.output)},
        "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "namespace": namespace},
        **pipeline,
    }
    settings = {"cache": str(folder / "cache"), "timeout": "60s", "pipelines": [pipeline]}
    return Stage(team, server, namespace, settings, workload=(kind, "chat"), pace=120)


def commit_policy(stage, service):
    policy = _POLICY.format(namespace=stage.namespace, kind=stage.workload[0], service=service)
    stage.team.commit({"rollout.yaml": policy})


def commit_objects(stage, **files):
    """Commit manifests that are written for the namespace `serving`."""
    namespace = f"namespace: {stage.namespace}"
    stage.team.commit(
        {f"{name}.yaml": text.replace("namespace: serving", namespace) for name, text in files.items()}
    )


@dataclass
class Callers:
    """A stand-in for kube-proxy and its clients. Each tick sends a request to every pod that could get one.

    Those are the Ready pods that the Service selects, and all that it has ever selected: a pooled connection
    stays on its pod. A deleted pod keeps its connections for one more tick, as in a preStop sleep.
    """

    stage: Stage
    service: str
    selected: Counter = field(default_factory=Counter)
    """The selected pods, by the tag of their image."""
    reached: set = field(default_factory=set)
    """The tags of all pods that have had a request."""
    connections: dict = field(default_factory=dict)
    """The pods with a pooled connection, by UID."""
    _address: str = ""
    _components: set = field(default_factory=set)

    def tick(self):
        service = self.stage.live("Service", self.service)
        assert "spec" in service, f"the Service is gone after {self.stage.said[-1:]}"
        self._address = self._address or service["spec"]["clusterIP"]
        assert service["spec"]["clusterIP"] == self._address
        pods = self.stage.server.ask("GET", f"/api/v1/namespaces/{self.stage.namespace}/pods").body["items"]
        ready = {pod["metadata"]["uid"]: pod for pod in pods if is_ready(pod)}
        selector = service["spec"]["selector"].items()
        selected = {uid: pod for uid, pod in ready.items() if selector <= pod["metadata"]["labels"].items()}
        assert selected, f"the Service selects no pod after {self.stage.said[-1:]}"
        lingering = self.connections
        self.connections = {uid: pod for uid, pod in ready.items() if uid in self.connections} | selected
        self.selected = Counter(map(_tag, selected.values()))
        self.reached |= set(self.selected)
        workers = [pod for pod in ready.values() if _label(pod, _TYPE) != "frontend"]
        self._components |= {_label(pod, _COMPONENT) for pod in workers}
        for pod in (lingering | self.connections).values():
            assert _label(pod, _TYPE) in (None, "frontend")
            graph = _label(pod, GRAPH_LABEL)
            running = {_label(each, _COMPONENT) for each in workers if _label(each, GRAPH_LABEL) == graph}
            assert running, f"no worker after {self.stage.said[-1:]}"
            assert running == self._components, f"workers are missing after {self.stage.said[-1:]}"


def _tag(pod):
    return pod["spec"]["containers"][0]["image"].rpartition(":")[2]


def _label(pod, name):
    return pod["metadata"]["labels"].get(name)
