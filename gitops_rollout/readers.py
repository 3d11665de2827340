"""From settings to what reads a source."""

from gitops_rollout.adapters.sqlite_cache import SqliteCache
from gitops_rollout.api.settings import Others, Pipeline, Settings
from gitops_rollout.documents.load import Limits
from gitops_rollout.kinds.registry import kinds_of
from gitops_rollout.ports import Repository
from gitops_rollout.source.build import Builder, find_binary
from gitops_rollout.source.identify import Terms
from gitops_rollout.source.reader import Reader
from gitops_rollout.source.readings import Readings


def observes(pipeline: Pipeline) -> bool:
    """Say whether rollouts of a pipeline go on by what its cluster shows."""
    return pipeline.cluster is not None and pipeline.cluster.observe


def make_reader(settings: Settings, pipeline: Pipeline, source: Repository, cache: SqliteCache) -> Reader:
    """Give the reader of a pipeline's source."""
    binary = find_binary(settings.kustomize)
    limits = settings.limits
    readings = Readings(
        source,
        Terms(
            kinds_of(pipeline),
            pipeline.default_namespace,
            pipeline.secrets,
        ),
        cache,
        Limits(limits.file_bytes, limits.depth, limits.nodes, limits.documents),
        Builder(binary, settings.timeout, limits.file_bytes) if binary else None,
    )
    publishes, seen = pipeline.others is Others.PUBLISH, observes(pipeline)
    reaches_routers = pipeline.cluster is not None and pipeline.cluster.router_credentials is not None
    return Reader(
        readings,
        pipeline.source.paths,
        publishes,
        observes=seen,
        proves=seen,
        reaches_routers=reaches_routers,
    )
