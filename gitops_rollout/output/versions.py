"""The versions of one workload's folder along the first-parent line of the output branch."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.values import Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.documents.lone import lone
from gitops_rollout.gateway.httproute import backend_refs
from gitops_rollout.kinds.protection import is_protected
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.output.obstacles import obstacle
from gitops_rollout.ports import Entry, Repository
from gitops_rollout.render.traffic import ROUTE
from gitops_rollout.render.workload import paths, workload_path
from gitops_rollout.rollout.state import file as rollout_file
from gitops_rollout.rollout.state.draft import Shown
from gitops_rollout.rollout.state.file import NAME
from gitops_rollout.rollout.state.record import RolloutFile

MOST = 200
"""How many versions are looked at: far more than a rollout has, and a bound for a strange history."""


@dataclass(frozen=True, slots=True)
class Place:
    """Where a workload stands in the output."""

    repository: Repository
    root: str
    key: WorkloadKey
    kind: Kind

    @property
    def folder(self) -> str:
        """Give the folder's path in the repository."""
        return "/".join(part for part in (self.root, self.key.namespace, self.key.name) if part)

    def files(self, commit: str) -> dict[str, bytes]:
        """Read every file of the folder at a commit, by path relative to the folder."""
        start = len(self.folder) + 1
        return {
            entry.path[start:]: self.repository.blob(entry.oid) for entry in self._below(commit, self.folder)
        }

    def _below(self, commit: str, path: str) -> Iterator[Entry]:
        # Level by level through the reader that is open anyway: no process is started for a folder.
        for entry in self.repository.folder(commit, path):
            if entry.is_folder:
                yield from self._below(commit, entry.path)
            elif entry.mode in {"100644", "100755"}:
                yield entry

    def obstacle(self, commit: str) -> str | None:
        """Name what people have where a file of ours must be written, None where nothing is."""
        deepest = obstacle(self.repository, commit, f"{self.folder}/capacity/revisions/any")
        if deepest is not None:
            return deepest
        traffic = obstacle(self.repository, commit, f"{self.folder}/traffic/any")
        if traffic is not None:
            return traffic
        files = (NAME, "capacity/kustomization.yaml", f"capacity/{self.kind.filename}")
        places = (f"{self.folder}/{file}" for file in files)
        return next((place for place in places if self.repository.folder(commit, place)), None)

    def version(self, commit: str) -> "Version":
        """Read the folder at a commit; a rollout file that cannot be used is no error here."""
        files = self.files(commit)
        try:
            file = rollout_file.read(self.key, files)
        except rollout_file.BadRolloutFile as error:
            newer = isinstance(error, rollout_file.NewerRolloutFile)
            return Version(commit, files, None, str(error), newer)
        ours = {path: files[path] for path in paths(self.kind, self.key, file.state) if path in files}
        file = RolloutFile(file.key, file.fence, file.approved, file.state, file.seal, ours)
        return Version(commit, files, file)

    def objects(self, version: "Version") -> dict[str, Object]:
        """Give by name the objects of this kind in a version, whoever put them there."""
        stem, listed = f"capacity/{self.kind.filename.partition('.')[0]}", version.listed
        # Listed files come last: a stray copy of an object must not hide the one that is applied.
        files = sorted(version.everything.items(), key=lambda one: one[0] in listed)
        found = (mapping(lone(raw)) for path, raw in files if path.startswith(stem))
        return {text(at(one, "metadata", "name")): one for one in found if one.get("kind") == self.key.kind}

    def shown(self, version: "Version", left: RolloutFile, *, later: bool) -> Shown:
        """Read what a version shows to a sync; `left` is what our last commit left."""
        state = version.file.state if version.file is not None else None
        graph = state.graph(state.candidate) if state is not None else None
        value = lone(version.files.get(workload_path(self.kind, self.key, (graph or self.key).name), b""))
        objects, listed = self.objects(version), version.listed
        # Only a workload with parallel objects has orphans: elsewhere such an object belongs to people.
        parallel = left.state.graphs or (state is not None and state.graphs)
        protected = frozenset(
            name
            for name, one in objects.items()
            if parallel
            and is_protected(one)
            and re.fullmatch(rf"(r[0-9a-f]{{10}}-)?{re.escape(self.key.name)}", name)
            and workload_path(self.kind, self.key, name) in listed
        )
        rerouted = bool(_backends(version.files) - _backends(left.files))
        return Shown(objects, protected, None if value is None else mapping(value), rerouted, later)

    def versions(self, head: str) -> Iterator["Version"]:
        """Give the versions of the folder, newest first."""
        for commit in self.repository.changed_on_first_parent(head, self.folder, MOST):
            yield self.version(commit)


@dataclass(frozen=True, slots=True)
class Version:
    """One version; `file` is None where the rollout file cannot be used, and `why` says so."""

    commit: str
    everything: Mapping[str, bytes]
    """All files of the folder, those of people included."""
    file: RolloutFile | None
    why: str = ""
    newer: bool = False
    """A later version of this program wrote it: it is sound, and not for us to touch."""

    @property
    def files(self) -> Mapping[str, bytes]:
        """Give our own files; all of them where no rollout file says which those are."""
        return self.everything if self.file is None else self.file.files

    @property
    def listed(self) -> set[str]:
        """Give the paths that its capacity kustomization lists."""
        listing = lone(self.everything.get("capacity/kustomization.yaml", b""))
        return {f"capacity/{text(one)}" for one in sequence(at(listing, "resources"))}

    @property
    def sound(self) -> bool:
        """Say whether the folder is exactly what its fence names."""
        return (
            self.file is not None
            and self.file.fence.seq == self.file.state.seq
            and self.file.fence.digest == rollout_file.folder_digest(self.files)
        )


def _backends(files: Mapping[str, bytes]) -> set[str]:
    return {text(ref.get("name")) for ref in backend_refs(lone(files.get(ROUTE, b"")))}
