"""Read the manifests that a commit of the output branch asks to have applied.

The built-in applier uses this instead of running kustomize. For each folder it gets exactly the files that
the generated kustomizations list.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.output.listing import Output
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.output.render.root import CLUSTER, OTHERS, listed_resources
from gitops_rollout.output.render.services_folder import SERVICES
from gitops_rollout.planner.state.rollout_file import NAME

WORKLOAD_SUBFOLDERS = ("capacity", "traffic")
"""A workload's subfolders: `capacity` for its objects and revisions, `traffic` for routing."""


@dataclass(frozen=True, slots=True)
class PublishedManifest:
    """One published manifest."""

    file: str
    """Its path relative to the workload's or pass-through folder."""
    oid: str
    """The Git blob id of the file; empty if the file is missing."""
    value: Object
    """The parsed object; empty if the file is missing or unreadable."""
    name: ObjectName

    @property
    def subfolder(self) -> str:
        """Return `capacity` or `traffic`, or an empty string for a pass-through object."""
        return self.file.rpartition("/")[0].partition("/")[0]


def manifest_folders(output: Output) -> Mapping[str, str]:
    """Return the tree id of every workload folder and pass-through folder, by path below the root."""
    trees = {f"{namespace}/{name}": tree for (namespace, name), tree in output.workload_trees.items()}
    for folder in output.passthrough_folders():
        trees[folder] = _oid(output, folder)
    return trees


def changed_sync_folders(before: Output, after: Output) -> list[str]:
    """Return the folders that a sync tool must apply again, such as `serving/chat/traffic`, routes first."""
    old, new = manifest_folders(before), manifest_folders(after)
    changed = sorted(folder for folder in {*old, *new} if old.get(folder) != new.get(folder))
    others = [folder for folder in changed if folder.rpartition("/")[2] in (OTHERS, CLUSTER)]
    parts = (
        f"{folder}/{part}" for part in ("traffic", "capacity") for folder in changed if folder not in others
    )
    services = (folder.removesuffix(OTHERS) + SERVICES for folder in sorted(new) if folder.endswith(OTHERS))
    return [*(part for part in (*services, *parts) if _oid(before, part) != _oid(after, part)), *others]


def read_manifests(output: Output, folder: str) -> Iterator[PublishedManifest]:
    """Yield the manifests that a folder's generated kustomizations list. Files added by users are ignored."""
    for subfolder in ("", *WORKLOAD_SUBFOLDERS):
        prefix = f"{subfolder}/" if subfolder else ""
        raw = output.repository.read(output.head or "", output.path(folder, f"{prefix}kustomization.yaml"))
        for file in listed_resources(raw):
            if ".." not in file.split("/"):
                yield _read_manifest(output, folder, f"{prefix}{file}")


def read_rollout_document(output: Output, folder: str) -> Json:
    """Parse a workload's rollout file, without validating it; None if it is missing or unreadable."""
    raw = output.repository.read(output.head or "", output.path(folder, NAME))
    return load_single_or_none(raw) if raw is not None else None


def _read_manifest(output: Output, folder: str, file: str) -> PublishedManifest:
    oid = _oid(output, folder, file)
    value = mapping(load_single_or_none(output.repository.blob(oid))) if oid else {}
    namespace = folder.partition("/")[0] if "/" in folder else ""
    return PublishedManifest(file, oid, value, name_of(value, namespace))


def _oid(output: Output, *path: str) -> str:
    return (output.head and output.repository.tree(output.head, output.path(*path))) or ""
