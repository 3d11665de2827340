"""A real Git repository for tests of the source reader, and small manifests to commit to it."""

from collections.abc import Mapping
from pathlib import Path

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.cache.content_cache import MemoryCache
from gitops_rollout.infra.git.fast_import import CommitIdentity
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.git.repository import open_repository
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.workloads.registry import KINDS
from tests import gitrepo
from tests.programs import program


def serving(name: str, namespace: str = "serving", image: str = "engine:1", extra: str = "") -> str:
    """Return a ModelServing; `extra` holds further lines of its metadata."""
    return f"""\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata:
  name: {name}
  namespace: {namespace}
{extra}spec:
  replicas: 2
  template:
    roles:
    - name: decode
      replicas: 1
      workerReplicas: 0
      entryTemplate:
        spec:
          containers:
          - name: main
            image: {image}
"""


def config(name: str, namespace: str = "serving") -> str:
    """Return a ConfigMap."""
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: {namespace}}}\n"


def policy(name: str, spec: str, annotations: str = "{}") -> str:
    """Return a RolloutPolicy."""
    return f"""\
apiVersion: gitops-rollout.io/v1alpha1
kind: RolloutPolicy
metadata: {{name: {name}, annotations: {annotations}}}
spec: {spec}
"""


def key(name: str, namespace: str = "serving") -> WorkloadKey:
    return WorkloadKey(namespace, "ModelServing", name)


def kustomize_runner(timeout: float = 60.0) -> KustomizeRunner:
    return KustomizeRunner(Path(program("kubectl")), timeout)


class SourceRepo:
    """A bare repository with a branch `main`, a clone of it, and a parse cache that its readers share."""

    def __init__(self, folder: Path) -> None:
        self.bare = gitrepo.make_bare(folder / "source.git")
        self.repository = open_repository(
            Remote(str(self.bare)), folder / "clone", CommitIdentity("Ada", "ada@example.test")
        )
        self.cache = MemoryCache()
        self.folder = folder

    def close(self) -> None:
        self.repository.close()

    def write(self, files: Mapping[str, str | bytes | None]) -> str:
        """Commit files; None removes one."""
        return gitrepo.commit_files(self.bare, "main", files)

    def link(self, path: str, target: str, mode: str = "120000") -> str:
        """Commit a symbolic link (or, with its mode, a submodule at the commit `target`)."""
        index = self.folder / "index"
        parent = gitrepo.head(self.bare)
        gitrepo.git(self.bare, *(["read-tree", parent] if parent else ["read-tree", "--empty"]), index=index)
        oid = target
        if mode == "120000":
            oid = gitrepo.git(self.bare, "hash-object", "-w", "--stdin", stdin=target.encode())
        gitrepo.git(
            self.bare, "update-index", "--index-info", stdin=f"{mode} {oid}\t{path}\n".encode(), index=index
        )
        tree = gitrepo.git(self.bare, "write-tree", index=index)
        onto = ["-p", parent] if parent else []
        commit = gitrepo.git(self.bare, "commit-tree", tree, *onto, "-m", "link")
        gitrepo.git(self.bare, "update-ref", "refs/heads/main", commit)
        return commit

    def reader(
        self, *paths: str, secrets: bool = False, builder: KustomizeRunner | None = None, others: bool = True
    ) -> SourceReader:
        options = ParseOptions(KINDS, "serving", secrets)
        parser = CachedParser(self.repository, options, self.cache, kustomize=builder)
        return SourceReader(parser, paths or ("specs",), others)

    def read(self, reader: SourceReader | None = None) -> Source:
        """Fetch main and read it."""
        refs = self.repository.refs("refs/heads/main")
        self.repository.fetch(refs)
        return (reader or self.reader()).read(refs["refs/heads/main"])


def codes(source: Source) -> list[tuple[str, str]]:
    """Return the file and code of every problem."""
    return [(problem.file, problem.code) for problem in source.problems]


def warning_codes(source: Source) -> list[tuple[str, str]]:
    """Return the file and code of every warning."""
    return [(warning.file, warning.code) for warning in source.warnings]
