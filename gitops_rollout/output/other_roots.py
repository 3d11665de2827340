"""Find the output roots on a branch besides the known ones, and read what they publish."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.json_values import at, text
from gitops_rollout.infra.ports import Entry, Repository
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.render.root import is_generated_attributes, is_user_file
from gitops_rollout.planner.state.rollout_file import NAME

_MAX_DEPTH = 20


@dataclass(frozen=True)
class OtherRoot:
    path: str
    pipelines: tuple[str, ...]
    """The pipelines that its rollout files name."""
    rollouts: tuple[str, ...]
    """Its workloads that have a candidate, as `namespace/name`."""


@dataclass
class RootSearch:
    """Searches one commit. It skips the workloads of the known roots, and trees that it has seen before."""

    repository: Repository
    head: str
    known_roots: Collection[str]
    rootless_before: Collection[str] = ()
    """The `rootless` of an earlier search."""
    rootless: set[str] = field(default_factory=set, init=False)
    """The ids of the largest trees that hold no root."""

    def find(self) -> list[OtherRoot]:
        return [self._read(path) for path in self._search("")]

    def _search(self, path: str) -> list[str]:
        folders = self._list_folders(path) if path.count("/") < _MAX_DEPTH else []
        found = []
        if path in self.known_roots:  # an earlier root may lie among its namespaces
            return [folder.path for folder in folders if self._is_unknown_root(folder.path)]
        if self._is_unknown_root(path):
            found.append(path)
        rootless = set()
        for folder in folders:
            is_known = any(f"{root}/".startswith(f"{folder.path}/") for root in self.known_roots)
            below = self._search(folder.path) if is_known or folder.oid not in self.rootless_before else []
            found += below
            if not below and not is_known:
                rootless.add(folder.oid)
        if found or not path or any(root.startswith(f"{path}/") for root in self.known_roots):
            self.rootless |= rootless
        return found

    def _list_folders(self, path: str) -> list[Entry]:
        return [entry for entry in self.repository.folder(self.head, path) if entry.is_folder]

    def _is_unknown_root(self, path: str) -> bool:
        if not path or path in self.known_roots:
            return False
        # A root may lack either: a user may have replaced the first, and the second needs a workload.
        if is_generated_attributes(self.repository.read(self.head, f"{path}/.gitattributes")):
            return True
        raw = self.repository.read(self.head, f"{path}/_capacity/kustomization.yaml")
        return raw is not None and not is_user_file(raw)

    def _read(self, path: str) -> OtherRoot:
        pipelines = set()
        rollouts = []
        for workload, pipeline, has_candidate in self._read_workloads(path):
            pipelines.add(pipeline)
            if has_candidate:
                rollouts.append(workload)
        return OtherRoot(path, tuple(sorted(pipelines - {""})), tuple(rollouts))

    def _read_workloads(self, root: str) -> Iterator[tuple[str, str, bool]]:
        """Read the rollout files without verifying them, because another release may have written them."""
        output = read_output(self.repository, self.head, root)
        for namespace, name in sorted(output.workload_trees):
            for value in load_published(self.repository.read(self.head, output.path(namespace, name, NAME))):
                pipeline = text(at(value, "state", "installation"))
                yield f"{namespace}/{name}", pipeline, bool(at(value, "state", "candidate"))
