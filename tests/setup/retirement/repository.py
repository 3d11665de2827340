"""A repository with sync objects, in which an owner is retired and restored."""

from dataclasses import dataclass
from pathlib import Path

import yaml

from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, SourceSettings
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState, find_parent
from gitops_rollout.cluster.sync_tools.syncers import API_VERSIONS, SyncTools
from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.output.object_names import name_of
from gitops_rollout.setup.deploy.sync import build_sync_setup
from gitops_rollout.setup.retirement.restoring import Restorer
from gitops_rollout.setup.retirement.retiring import Retirer
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.retired_owners import read_record
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.source.survey.folders import SourceFiles
from gitops_rollout.source.survey.targets import Target
from gitops_rollout.source.sync_overlays import list_sources

URL = "https://git.example.com/team/specs"
PIPELINE = Pipeline(
    name="default",
    source=SourceSettings(url=URL, paths=("specs",)),
    output=OutputSettings(url=URL, branch="rollouts", root="rollouts"),
)
SERVER = "{apiVersion: v1, kind: ConfigMap, metadata: {name: chat, namespace: serving}}\n"


def make(kind, name, **spec):
    namespace = "argocd" if kind.startswith("App") else "flux-system"
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": API_VERSIONS[kind], "kind": kind, "metadata": metadata, "spec": spec}


def flux(name, path, **spec):
    return make(
        "Kustomization", name, path=path, sourceRef={"kind": "GitRepository", "name": "specs"}, **spec
    )


def argo(name, path):
    source = {"repoURL": URL, "path": path, "targetRevision": "main"}
    return make("Application", name, source=source, destination={"name": "in-cluster"}, project="default")


def applying(syncer, *children):
    """Return a sync object as the cluster has it."""
    names = [name_of(child, "") for child in children]
    entries = [{"id": f"{name.namespace}_{name.name}_{name.group}_{name.kind}", "v": "v1"} for name in names]
    resources = [{"version": "v1", **{key: getattr(name, key) for key in name.__slots__}} for name in names]
    return syncer | {"status": {"inventory": {"entries": entries}, "resources": resources}}


def listing(*resources):
    return {"resources": list(resources)}


@dataclass
class Repository:
    root: Path

    def write(self, files):
        for path, content in files.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            if content:
                text = content if isinstance(content, str) else yaml.safe_dump(content, sort_keys=False)
                (self.root / path).write_bytes(text.encode())
            else:
                (self.root / path).unlink()

    def install(self, tool):
        setup = build_sync_setup(tool, PIPELINE, ClusterFacts(), is_alone=True)
        self.write({"install/sync.yaml": yaml.safe_dump_all(setup.objects), "specs/chat.yaml": SERVER})

    @property
    def files(self):
        return SourceFiles(DiskTree(self.root), "")

    def snapshot(self):
        return {path: path.read_bytes() for path in self.root.rglob("*") if path.is_file()}

    def retire(self, owner, *live, **fields):
        tools = SyncTools({name_of(value, ""): value for value in (owner, *live)})
        name = name_of(owner, "")
        stopped = OldOwner(
            name,
            OwnerState.STOPPED,
            (),
            syncer=tools.syncers[name],
            parent=find_parent(name, tools),
            **fields,
        )
        plan = Retirer(self.files, PIPELINE, tools, read_record(self.files.base, "")).plan([stopped])
        self.write(plan.files)
        return plan

    def restore(self):
        for step in (Restorer.remove_bootstrap, Restorer.restore_owners):
            record = read_record(self.files.base, "")
            self.write(step(Restorer(Builder(self.files, PIPELINE), PIPELINE, record, ())))

    def build(self, syncer):
        (source,) = list_sources(syncer)
        folder = source["path"].removeprefix("./")
        objects = Target(Builder(self.files, PIPELINE), syncer, "", source, folder).objects
        return {built.value["metadata"]["name"]: built.value for built in objects}

    def read(self, path):
        return yaml.safe_load((self.root / path).read_text())

    def list_warnings(self):
        return [warning.message for warning in self.files.read(PIPELINE).warnings]
