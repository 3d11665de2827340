"""Roll out a workload next to objects that select its pods."""

import yaml

from gitops_rollout.api.documents.emit import emit
from tests import gitrepo
from tests.reconcile.support.specs import policy, serving

NAME = "modelserving.volcano.sh/name"
PARALLEL = "{steps: [1, 100%], strategy: Parallel, renames: Accepted, proof: Manual}"
IN_PLACE = "{steps: [1, 100%], proof: Manual}"
HELD = "LAST_PODS_SELECTED"


def workload(image, labels="{app: chat}", name="chat"):
    manifest = serving(name, image, replicas=2, policy="steps")
    return manifest.replace("entryTemplate:\n", f"entryTemplate:\n        metadata: {{labels: {labels}}}\n")


def files(manifest, selecting=None, spec=PARALLEL):
    selector = {"llm.yaml": emit(selecting)} if selecting else {}
    return {"chat.yaml": manifest, "policy.yaml": policy(spec=spec), **selector}


def commit(world, changes):
    world.commit({f"specs/{name}": content for name, content in changes.items()})
    return world.settle()


def offer(world, selecting=None, spec=PARALLEL, labels="{app: chat}"):
    commit(world, files(workload("engine:1"), selecting, spec))
    return commit(world, {"chat.yaml": workload("engine:2", labels)})


def merge_gates(world, count=9):
    for _ in range(count):
        if world.gates():
            world.merge(*world.gates())
            world.settle()


def sizes(world):
    paths = [path for path in world.tree() if "/chat/capacity/modelserving" in path]
    specs = [yaml.safe_load(world.read(path))["spec"] for path in paths]
    return {
        spec["template"]["roles"][0]["entryTemplate"]["spec"]["containers"][0]["image"]: spec["replicas"]
        for spec in specs
    }


def gate_text(world):
    return " ".join(gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()).split())


def write(folder, contents):
    folder.mkdir()
    for name, content in contents.items():
        (folder / name).write_text(content, encoding="utf-8")
    return folder


BY_NAME = {"matchLabels": {NAME: "chat"}}
VERSIONS = {
    "NetworkPolicy": "networking.k8s.io/v1",
    "PodDisruptionBudget": "policy/v1",
    "PodMonitor": "monitoring.coreos.com/v1",
}


def manifest(kind, namespace="serving", name="llm", **spec):
    metadata = {"name": name, "namespace": namespace}
    return {
        "apiVersion": VERSIONS.get(kind, "example.com/v1"),
        "kind": kind,
        "metadata": metadata,
        "spec": spec,
    }


def allow(selector, name="llm", port=8000):
    return manifest("NetworkPolicy", name=name, podSelector=selector, ingress=[{"ports": [{"port": port}]}])
