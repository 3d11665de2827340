"""Manifests that use ConfigMaps, and a world that tells which content the published pods would read."""

import re
import shutil

import yaml

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.reconcile.support.world import World
from tests.workloads.modelserving.manifests import BY_ROLE, pod, role, serving

HOME = "rollouts/serving/chat"
PLAIN = "rollouts/serving/_others/configmap-engine.yaml"
OPT_OUT = {"gitops-rollout.io/versioned": "false"}
DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: probe, namespace: serving}
spec:
  template:
    spec: {containers: [{name: main, image: probe, envFrom: [{configMapRef: {name: engine}}]}]}
"""


def config_map(value, name="engine", namespace="serving", annotations=None, **fields):
    metadata = {"name": name, "namespace": namespace, "annotations": annotations or {}}
    return emit(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": value}, **fields}
    )


def reading(config="engine", image="engine:1", **reference):
    """Build a pod template that takes its environment from a ConfigMap."""
    return pod(image, envFrom=[{"configMapRef": {"name": config, **reference}}])


def chat(image="engine:1", name="chat", config="engine", **reference):
    """Return a ModelServing that rolls by roles. Only `decode` reads the ConfigMap; `prefill` has `image`."""
    roles = role("prefill", pod(image), replicas=2), role("decode", reading(config, **reference), replicas=2)
    manifest = serving(*roles, replicas=1, rolloutStrategy=BY_ROLE)
    return emit({**manifest, "metadata": {"name": name, "namespace": "serving"}})


def rollback(revision):
    return Command(CommandKind.ROLLBACK, revision)


class ConfigWorld(World):
    """A world whose pipeline versions ConfigMaps."""

    def __post_init__(self):
        super().__post_init__()
        self.configure(config_maps=ConfigMapMode.VERSIONED)

    def copy_to(self, folder):
        for name in ("source.git", "output.git"):
            shutil.copytree(self.folder / name, folder / name)
        return ConfigWorld(folder)

    def turn(self, *, on):
        self.configure(config_maps=ConfigMapMode.VERSIONED if on else ConfigMapMode.UNVERSIONED)

    def push(self, **files):
        """Commit `specs/NAME.yaml` for each keyword, and run a pass."""
        self.commit({f"specs/{name}.yaml": content for name, content in files.items()})
        return self.poll()

    def approve(self, name=""):
        self.merge(self.gate(name))
        return self.poll()

    def finish(self, name=""):
        """Approve gates until none is left."""
        for _ in range(12):
            if not self.gates(f"{name or self.workload.name}/"):
                return
            if self.wait_for_routes(*self.approve(name).workloads):
                self.poll()
        raise AssertionError("the gates come to no end")

    def manifest(self, path, branch="main"):
        return yaml.safe_load(self.read(path, branch))

    def state(self, name="chat"):
        return self.manifest(f"rollouts/serving/{name}/rollout.yaml")["state"]

    def applied(self, folder, branch="main"):
        """Return the objects that a sync of one folder would apply."""
        listing = self.manifest(f"{folder}/kustomization.yaml", branch)
        return [
            self.manifest(f"{folder}/{path}", branch)
            for path in listing["resources"]
            if "revisions/" not in path
        ]

    def copies(self, name="chat"):
        """Return the sorted values of a workload's copies."""
        objects = self.applied(f"rollouts/serving/{name}/capacity")
        return sorted(found.get("data", {}).get("a", "") for found in objects if found["kind"] == "ConfigMap")

    def plain(self):
        """Return the value under the plain name `engine`, or None if that is not published."""
        return self.manifest(PLAIN)["data"]["a"] if PLAIN in self.tree() else None

    def reads(self, name="chat", branch="main"):
        """Return what the published templates read, as "plain VALUE" or "copy VALUE".

        A copy counts only if it is in the workload's own folder, which is applied as one unit.
        """
        objects = self.applied(f"rollouts/serving/{name}/capacity", branch)
        copies = {found["metadata"]["name"]: found for found in objects if found["kind"] == "ConfigMap"}
        workloads = yaml.safe_dump([found for found in objects if found["kind"] != "ConfigMap"])
        return {
            f"plain {self.plain()}"
            if config == "engine"
            else f"copy {copies[config].get('data', {}).get('a')}"
            for config in re.findall(r"configMapRef:\s+name: (\S+)", workloads)
        }

    def roles(self, branch="main"):
        """Return the published pod template of each role of `chat`."""
        published = self.manifest(f"{HOME}/capacity/modelserving.yaml", branch)
        return {found["name"]: found["entryTemplate"] for found in published["spec"]["template"]["roles"]}
