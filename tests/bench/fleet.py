"""A source of varied workloads for benchmarks, with its settings and an empty output.

Each workload has a base with a ConfigMap and a policy of its own, and an overlay for each pipeline. They are
Deployments and ModelServings with a Service, and graphs. Every tenth is a Helm release instead.
"""

import json
from dataclasses import dataclass
from pathlib import Path

import yaml

from tests.gitrepo import commit_files, make_bare

PIPELINES = ("staging", "europe", "america", "asia", "africa")
_CHART = {
    "charts/model/Chart.yaml": "apiVersion: v2\nname: model\nversion: 0.1.0\n",
    "charts/model/templates/model.yaml": """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {name: "{{ .Release.Name }}", namespace: "{{ .Release.Namespace }}"}
spec:
  replicas: 2
  template:
    roles:
    - name: server
      workerReplicas: 0
      entryTemplate: {spec: {containers: [{name: main, image: "engine:{{ .Values.tag }}"}]}}
""",
}


def _object(api_version, kind, name, **fields):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}


def _pod(number, tag):
    container = {
        "name": "main",
        "image": f"engine:{tag}",
        "args": ["--model", f"/models/{number}", "--port", "8000", "--max-num-seqs", str(16 + number)],
        "env": [{"name": f"OPTION_{each}", "value": str(each * number)} for each in range(number % 7)],
        "envFrom": [{"configMapRef": {"name": f"model-{number}"}}],
        "ports": [{"name": "http", "containerPort": 8000}],
        "readinessProbe": {"httpGet": {"path": "/health", "port": 8000}},
        "resources": {"limits": {"nvidia.com/gpu": 1 + number % 2}},
    }
    return {"metadata": {"labels": {"app": f"model-{number}"}}, "spec": {"containers": [container]}}


def _list_objects(number, tag):
    name, pod = f"model-{number}", _pod(number, tag)
    labels, policy = {"app": name}, {"steps": ["50%", "100%"]}
    if number % 3 == 0:
        roles = [
            {"name": role, "replicas": 1, "workerReplicas": 0, "entryTemplate": pod}
            for role in ("prefill", "decode")
        ]
        spec = {"replicas": 4, "template": {"roles": roles}}
        workload = _object("workload.serving.volcano.sh/v1alpha1", "ModelServing", name, spec=spec)
    elif number % 3 == 1:
        spec = {"replicas": 4, "selector": {"matchLabels": labels}, "template": pod}
        workload = _object("apps/v1", "Deployment", name, spec=spec)
        policy |= {"strategy": "Parallel", "renames": "Accepted"}
    else:
        components = [
            {"name": role.title(), "type": role, "replicas": 2, "podTemplate": {"spec": pod["spec"]}}
            for role in ("frontend", "prefill", "decode")
        ]
        spec = {"backendFramework": "vllm", "components": components}
        workload, policy = _object("nvidia.com/v1beta1", "DynamoGraphDeployment", name, spec=spec), {}
    yield workload
    yield _object("v1", "ConfigMap", name, data={f"KEY_{each}": name for each in range(1 + number % 5)})
    policy["workload"] = f"{workload['kind']}/{name}"
    yield _object("gitops-rollout.io/v1alpha1", "RevisionRollout", name, spec=policy)
    if number % 3 != 2:
        yield _object("v1", "Service", name, spec={"selector": labels, "ports": [{"port": 8000}]})


@dataclass(frozen=True)
class Fleet:
    folder: Path
    size: int
    pipelines: tuple[str, ...]

    @property
    def source(self):
        return self.folder / "source.git"

    @property
    def settings_file(self):
        return self.folder / "gitops-rollout.yaml"

    def create(self, **settings):
        """Later pipelines follow the first."""
        output = make_bare(self.folder / "output.git")
        make_bare(self.source)
        overlays = [f"model-{number}" for number in range(self.size) if number % 10 != 9]
        roots = {
            f"specs/{name}/kustomize/kustomization.yaml": yaml.safe_dump({"resources": overlays})
            for name in self.pipelines
        }
        commit_files(self.source, "main", _CHART | roots | self._render(range(self.size), "1"))
        pipelines = [
            {
                "name": name,
                "source": {"url": str(self.source), "paths": [f"specs/{name}"]},
                "output": {"url": str(output), "root": name},
                "kthena": "v1.1",
                "configMaps": "Versioned",
                "after": [*self.pipelines[: min(index, 1)]],
            }
            for index, name in enumerate(self.pipelines)
        ]
        settings |= {"cache": str(self.folder / "cache"), "pipelines": pipelines}
        self.settings_file.write_text(json.dumps(settings), encoding="utf-8")

    def change_image(self, numbers, tag):
        commit_files(self.source, "main", self._render(numbers, tag))

    def _render(self, numbers, tag):
        files = {}
        for number in numbers:
            name, namespace = f"model-{number}", f"team-{number % 4}"
            if number % 10 == 9:
                spec = {"chart": "/charts/model", "values": {"tag": tag}}
                release = _object("gitops-rollout.io/v1alpha1", "ChartRelease", name, spec=spec)
                release["metadata"]["namespace"] = namespace
                files |= {f"specs/{each}/{name}.yaml": yaml.safe_dump(release) for each in self.pipelines}
                continue
            objects = json.loads(json.dumps([*_list_objects(number, tag)]))  # without YAML aliases
            files[f"base/{name}/objects.yaml"] = yaml.safe_dump_all(objects)
            files[f"base/{name}/kustomization.yaml"] = "resources: [objects.yaml]\n"
            overlay = yaml.safe_dump({"namespace": namespace, "resources": [f"../../../../base/{name}"]})
            files |= {f"specs/{each}/kustomize/{name}/kustomization.yaml": overlay for each in self.pipelines}
        return files
