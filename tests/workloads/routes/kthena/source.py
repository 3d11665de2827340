"""Read a team's ModelRoute and ModelServer as a pass does."""

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.cache.content_cache import MemoryCache
from gitops_rollout.infra.ports import NewCommit
from gitops_rollout.preview.simulate.repository import MemoryRepository
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.workloads.registry import known_kinds

KEY = WorkloadKey("serving", "ModelServing", "chat")
CHAT = {"modelServerName": "chat"}


def read_source(files, kthena=Kthena.V1_1):
    repository = MemoryRepository()
    commit = repository.write(NewCommit((), {name: text.encode() for name, text in files.items()}, "", 0))
    parser = CachedParser(repository, ParseOptions(known_kinds(kthena)), MemoryCache())
    return SourceReader(parser, ("",), allows_cluster_proof=True).read(commit)
