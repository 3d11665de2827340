"""Read one workload's folder on the output branch, at any commit of its first-parent history.

`WorkloadLocation` says where the folder is and reads it. `FolderAtCommit` is one version of it, with the
parsed rollout file if that is valid.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Entry, Repository
from gitops_rollout.output.path_conflicts import find_path_conflict
from gitops_rollout.output.render.traffic import ROUTE_PATHS
from gitops_rollout.output.render.workload import generated_paths, workload_path
from gitops_rollout.planner.state import rollout_file
from gitops_rollout.planner.state.inputs import FolderContents
from gitops_rollout.planner.state.migrations import BadRolloutFile, NewerRolloutFile
from gitops_rollout.planner.state.model import RolloutFile
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.prune_protection import is_protected
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest
from gitops_rollout.workloads.routes.objects import route_backends
from gitops_rollout.workloads.validation.names import may_be_revision_object

MAX_FOLDER_VERSIONS = 200
"""How many versions of a folder are searched: far more than one rollout creates, but still a bound."""


@dataclass(frozen=True, slots=True)
class WorkloadLocation:
    """The location of a workload's folder in the output repository."""

    repository: Repository
    root: str
    key: WorkloadKey
    kind: Kind

    @property
    def folder(self) -> str:
        """Return the folder's path in the repository."""
        return "/".join(part for part in (self.root, self.key.namespace, self.key.name) if part)

    def files(self, commit: str) -> dict[str, bytes]:
        """Read every file of the folder at a commit, by path relative to the folder."""
        start = len(self.folder) + 1
        return {
            entry.path[start:]: self.repository.blob(entry.oid)
            for entry in self._walk_files(commit, self.folder)
        }

    def revision_files(self, commit: str) -> bytes:
        """Read the files of all recorded revisions at a commit, concatenated."""
        entries = self._walk_files(commit, f"{self.folder}/capacity/revisions")
        return b"".join(self.repository.blob(entry.oid) for entry in entries)

    def _walk_files(self, commit: str, path: str) -> Iterator[Entry]:
        # Walk level by level through the already open object reader, so that no Git process is started.
        for entry in self.repository.folder(commit, path):
            if entry.is_folder:
                yield from self._walk_files(commit, entry.path)
            elif entry.mode in {"100644", "100755"}:
                yield entry

    def path_conflict(self, commit: str) -> str | None:
        """Return the user's file or folder that blocks one of this workload's generated paths, if any."""
        # "any" stands in for a file name, so that every folder above it is checked.
        for path in ("capacity/revisions/any", "traffic/any"):
            if conflict := find_path_conflict(self.repository, commit, f"{self.folder}/{path}"):
                return conflict
        files = (NAME, "capacity/kustomization.yaml", f"capacity/{self.kind.filename}")
        full_paths = (f"{self.folder}/{file}" for file in files)
        return next(
            (full_path for full_path in full_paths if self.repository.folder(commit, full_path)), None
        )

    def version(self, commit: str) -> FolderAtCommit:
        """Read the folder at a commit. An unusable rollout file is noted in the result and raises nothing."""
        files = self.files(commit)
        try:
            file = rollout_file.parse_rollout_file(self.key, files)
        except BadRolloutFile as error:
            newer = isinstance(error, NewerRolloutFile)
            return FolderAtCommit(commit, files, None, str(error), newer)
        generated = {
            path: files[path] for path in generated_paths(self.kind, self.key, file.state) if path in files
        }
        file = RolloutFile(file.key, file.fence, file.approved, file.state, file.seal, generated)
        return FolderAtCommit(commit, files, file)

    def objects(self, version: FolderAtCommit) -> dict[str, Object]:
        """Return the objects of the workload's kind in a version, by name, including any that users added."""
        stem, listed = f"capacity/{self.kind.filename.partition('.')[0]}", version.listed_paths
        # Listed files come last: a stray copy of an object must not hide the one that is applied.
        files = sorted(version.all_files.items(), key=lambda item: item[0] in listed)
        manifests = (mapping(load_single_or_none(raw)) for path, raw in files if path.startswith(stem))
        return {
            text(at(manifest, "metadata", "name")): manifest
            for manifest in manifests
            if is_workload_manifest(manifest, self.key.kind)
        }

    def applied_contents(
        self, version: FolderAtCommit, own_file: RolloutFile, *, later: bool
    ) -> FolderContents:
        """Summarise what Argo CD or Flux would apply from a version.

        `own_file` is the rollout file as the service last committed it. `later` says whether the version was
        committed on top of the rollout file in effect.
        """
        state = version.file.state if version.file is not None else None
        # The candidate has its own object (a graph) under the Parallel strategy. Otherwise it shares the
        # object that has the workload's name.
        graph = state.graph(state.candidate) if state is not None else None
        candidate_object = load_single_or_none(
            version.files.get(workload_path(self.kind, self.key, (graph or self.key).name), b"")
        )
        objects, listed = self.objects(version), version.listed_paths
        # Only a workload with one object per revision can leave objects behind. For any other workload, an
        # extra object belongs to a user.
        parallel = own_file.state.graphs or (state is not None and state.graphs)
        # Only generated names count: the workload's own, with or without a revision id in front.
        protected = frozenset(
            name
            for name, manifest in objects.items()
            if parallel
            and is_protected(manifest)
            and (name == self.key.name or may_be_revision_object(name, self.key.name))
            and workload_path(self.kind, self.key, name) in listed
        )
        # Whether this version's route has a backend that the service's last route does not.
        rerouted = bool(_backends(version.files) - _backends(own_file.files))
        return FolderContents(
            objects,
            protected,
            None if candidate_object is None else mapping(candidate_object),
            rerouted,
            later,
            state.routed.pools if state and state.routed and state.routed != own_file.state.routed else (),
        )

    def versions(self, head: str) -> Iterator[FolderAtCommit]:
        """Yield the versions of the folder up to `head`, newest first."""
        for commit in self.repository.changed_on_first_parent(head, self.folder, MAX_FOLDER_VERSIONS):
            yield self.version(commit)


@dataclass(frozen=True, slots=True)
class FolderAtCommit:
    """A workload's folder at one commit."""

    commit: str
    all_files: Mapping[str, bytes]
    """All files in the folder, including those added by users."""
    file: RolloutFile | None
    """The parsed rollout file; None if it is missing or unusable."""
    unusable_reason: str = ""
    """Why `file` is None."""
    has_newer_format: bool = False
    """Whether a newer release of this program wrote the rollout file. It must then be left alone."""

    @property
    def files(self) -> Mapping[str, bytes]:
        """Return the generated files, or all files if there is no rollout file to identify them."""
        return self.all_files if self.file is None else self.file.files

    @property
    def listed_paths(self) -> set[str]:
        """Return the paths that the capacity kustomization lists."""
        listing = load_single_or_none(self.all_files.get("capacity/kustomization.yaml", b""))
        return {f"capacity/{text(resource)}" for resource in sequence(at(listing, "resources"))}

    @property
    def is_unedited(self) -> bool:
        """Return whether the folder is exactly as a pass wrote it, with no edit or merged gate on top.

        The rollout file's `fence` field must match both the state's sequence number and the digest of the
        files.
        """
        return (
            self.file is not None
            and self.file.fence.seq == self.file.state.seq
            and self.file.fence.digest == rollout_file.folder_digest(self.files)
        )


def _backends(files: Mapping[str, bytes]) -> set[str]:
    routes = (load_single_or_none(files[path]) for path in ROUTE_PATHS.values() if path in files)
    return {name for route in routes for _, name in route_backends(route)}
