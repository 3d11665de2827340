"""List and read the contents of the output branch at one commit.

The layout below the output root is:

    kustomization.yaml        includes everything below
    _capacity/, _traffic/     aggregate kustomizations that list those subfolders of all workloads
    _cluster/                 cluster-scoped pass-through objects
    NAMESPACE/_others/        the pass-through objects of a namespace
    NAMESPACE/_services/      copies of the Services that follow a rollout, for Flux or Argo CD
    NAMESPACE/NAME/           one workload: rollout.yaml, capacity/ and traffic/
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from weakref import WeakValueDictionary

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Entry, Repository
from gitops_rollout.output.path_conflicts import find_path_conflict
from gitops_rollout.output.render.root import CLUSTER, OTHERS, PassThroughListing, listed_resources
from gitops_rollout.planner.state.rollout_file import NAME

AGGREGATES = (
    "kustomization.yaml",
    "_capacity/kustomization.yaml",
    "_traffic/kustomization.yaml",
    ".gitattributes",
)
"""The generated files that cover the whole output, relative to its root."""


@dataclass(frozen=True, slots=True)
class Output:
    """A read-only view of the output at the commit `head`, which is None if the branch does not exist."""

    repository: Repository
    head: str | None
    root: str
    workload_trees: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """The tree id of each possible workload folder, by (namespace, name). It may lack a rollout file."""

    def path(self, *parts: str) -> str:
        """Join `parts` to the output root, giving a path in the repository."""
        return "/".join(part for part in (self.root, *parts) if part)

    def tree(self, key: WorkloadKey) -> str | None:
        """Return the tree id of a workload's folder, or None if there is no such folder."""
        return self.workload_trees.get((key.namespace, key.name))

    def has_kustomization(self, namespace: str, name: str, subfolder: str = "capacity") -> bool:
        """Return whether a workload's folder has a rollout file and `subfolder`/kustomization.yaml."""
        needed = (NAME, f"{subfolder}/kustomization.yaml")
        return all(self.has_file(namespace, name, path) for path in needed)

    def has_file(self, namespace: str, name: str, path: str) -> bool:
        """Return whether `path` exists in a workload's folder."""
        return self.head is not None and bool(
            self.repository.tree(self.head, self.path(namespace, name, path))
        )

    def files(self, namespace: str, name: str, paths: Iterable[str]) -> Iterator[tuple[str, bytes]]:
        """Yield the path and content of each of these files that exists in a workload's folder."""
        for path in paths:
            full_path = self.path(namespace, name, path)
            raw = self.repository.read(self.head, full_path) if self.head is not None else None
            if raw is not None:
                yield path, raw

    def path_conflict(self, path: str) -> str | None:
        """Return the user's file or folder that prevents writing `path` (relative to the root), if any."""
        return find_path_conflict(self.repository, self.head, self.path(path)) if self.head else None

    def listing(self, folder: str) -> PassThroughListing:
        """Read one folder of pass-through objects."""
        if self.head is None:
            return PassThroughListing(None, {})
        path = self.path(folder)
        files = {
            name: self.repository.blob(entry.oid)
            for entry in self.repository.folder(self.head, path)
            if not entry.is_folder and (name := entry.path.removeprefix(f"{path}/"))
        }
        return PassThroughListing(files.pop("kustomization.yaml", None), files)

    def passthrough_folders(self) -> list[str]:
        """List the existing folders of pass-through objects."""
        if self.head is None:
            return []
        names = [f"{namespace}/{OTHERS}" for namespace in self._namespaces(self.head)]
        return [name for name in [*names, CLUSTER] if self.repository.tree(self.head, self.path(name))]

    def routed_workloads(self) -> frozenset[tuple[str, str]]:
        """Return the (namespace, name) of the workloads that `_traffic/kustomization.yaml` lists."""
        path = self.path("_traffic", "kustomization.yaml")
        raw = self.repository.read(self.head, path) if self.head else None
        # Each resource is ../NAMESPACE/NAME/traffic.
        parts = (resource.split("/") for resource in listed_resources(raw))
        return frozenset((part[1], part[2]) for part in parts if len(part) == 4)

    def aggregates(self, names: Iterable[str] = AGGREGATES) -> dict[str, bytes | None]:
        """Read the aggregate files. A missing one maps to None; one whose path is blocked is left out."""
        free = [name for name in names if self.path_conflict(name) is None]
        if self.head is None:
            return dict.fromkeys(free)
        return {name: self.repository.read(self.head, self.path(name)) for name in free}

    def _namespaces(self, head: str) -> Iterator[str]:
        return (name for name, _ in _folders(self.repository.folder(head, self.root)))


class _WorkloadTrees(dict[tuple[str, str], str]):
    """Unlike a plain dict, it can be referenced weakly."""


_LISTINGS_IN_USE = WeakValueDictionary[str | None, _WorkloadTrees]()
"""By the root's tree id. A pass and the urgent passes beside it list the same commit several times."""


def read_output(repository: Repository, head: str | None, root: str) -> Output:
    """List the workload folders at `head`. This reads one tree object per namespace, and no files."""
    if head is None:
        return Output(repository, None, root)
    root_tree = repository.tree(head, root)
    if (folders := _LISTINGS_IN_USE.get(root_tree)) is None:
        folders = _LISTINGS_IN_USE[root_tree] = _WorkloadTrees(
            ((namespace, name), workload.oid)
            for namespace, parent in _folders(repository.folder(head, root))
            for name, workload in _folders(repository.folder(head, parent.path))
        )
    return Output(repository, head, root, folders)


def read_workload_kind(output: Output, namespace: str, name: str) -> str | None:
    """Read a workload's kind from its rollout file: None if there is no file, empty if it names no kind."""
    state = _read_raw_state(output, namespace, name)
    return None if state is None else text(at(state, "workload", "kind"))


def read_inventory(output: Output, namespace: str, name: str) -> list[str]:
    """Read the objects that a workload's rollout file lists, as kind/name."""
    return [text(item) for item in sequence(at(_read_raw_state(output, namespace, name), "inventory"))]


def _read_raw_state(output: Output, namespace: str, name: str) -> Object | None:
    """Read the `state` of a rollout file without verifying it: None without a file, empty if damaged."""
    raw = output.repository.read(output.head, output.path(namespace, name, NAME)) if output.head else None
    if raw is None:
        return None
    values = load_published(raw)
    return mapping(at(values[0], "state")) if values else {}


def _folders(entries: Iterable[Entry]) -> Iterator[tuple[str, Entry]]:
    """Yield the subfolders with their names, except the generated ones, which start with an underscore."""
    for entry in entries:
        name = entry.path.rpartition("/")[2]
        if entry.is_folder and not name.startswith("_"):
            yield name, entry
