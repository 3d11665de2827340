"""Open the Git repositories and API clients that a pipeline's settings name.

This is where settings are turned into concrete implementations of the ports: clones with their credentials
and signing, and clients for the forge, the cluster, Prometheus and routers. The clients are imported lazily,
so that a command does not spend time loading libraries that it never uses.
"""

import hashlib
import os
from collections.abc import Callable, Collection, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from gitops_rollout.api.errors import BadSettings, RolloutError
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.integrations import ClusterSettings, ForgeSettings, MetricsSettings
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.observe.failed_pods import FailedPodStore
from gitops_rollout.cluster.observe.observer import SyncCluster
from gitops_rollout.cluster.sync_tools.sync_requests import SyncObjects
from gitops_rollout.forge.providers.credentials import remote_with_credentials
from gitops_rollout.infra.git.fast_import import CommitIdentity
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.git.repository import open_repository
from gitops_rollout.infra.git.signing import SigningRepository
from gitops_rollout.infra.git.verification import VerifyingRepository
from gitops_rollout.infra.net.pod_proxy import PodProxy
from gitops_rollout.infra.ports import Cluster, Forge, Metrics, Repository, Routers, SourceRepository
from gitops_rollout.output.listing import read_output

if TYPE_CHECKING:
    from gitops_rollout.cluster.client.watch import KubernetesWatch


def import_clients(settings: Settings) -> None:
    """Import the libraries that passes import on first use, before several run at the same time.

    Two threads that enter one package by different modules can each get a half-imported one.
    """
    import_module("requests")
    if any(pipeline.cluster for pipeline in settings.pipelines):
        import_module("kubernetes")


def cache_folder(settings: Settings) -> Path:
    """Return the root folder for clones and other disposable data."""
    if settings.cache:
        return Path(settings.cache)
    base = os.environ.get("XDG_CACHE_HOME") or (Path(os.environ.get("HOME", "/tmp")) / ".cache")  # noqa: S108
    return Path(base) / "gitops-rollout"


def resolve_repository_url(url: str) -> str:
    """Return a local repository's absolute path, with symlinks resolved.

    Other URLs are returned unchanged.
    """
    parsed = Remote(url)
    return str(Path(parsed.address.removeprefix("file://")).resolve()) if parsed.protocol == "file" else url


def pipeline_cache_folder(settings: Settings, pipeline: Pipeline) -> Path:
    """Return a pipeline's cache folder.

    Pipelines with the same name but different repositories get their own.
    """
    identity = f"{pipeline.source.url}\n{pipeline.output.url}\n{pipeline.output.branch}"
    return cache_folder(settings) / f"{pipeline.name}-{hashlib.sha256(identity.encode()).hexdigest()[:10]}"


def commit_identity(settings: Settings) -> CommitIdentity:
    """Return the author and committer identity of the service's commits."""
    return CommitIdentity(settings.identity.name, settings.identity.mail)


def configured_remote(settings: Settings, pipeline: Pipeline, side: str) -> Remote:
    """Return the remote of the `source` or `output` side, with its credentials and CA file.

    A repository hosted on the pipeline's forge uses the forge's CA file unless it has its own.
    """
    repository = pipeline.source if side == "source" else pipeline.output
    forge = pipeline.forge
    on_forge = forge is not None and repository.url.lower().startswith(f"{forge.url.lower()}/")
    ca_file = repository.ca_file or (forge.ca_file if forge is not None and on_forge else None)
    return remote_with_credentials(repository.url, repository.credentials, settings.timeout, ca_file)


def open_source(settings: Settings, pipeline: Pipeline, clone: Path) -> SourceRepository:
    """Open the source repository. If signatures are required, commits without a trusted one are not used."""
    source = open_repository(
        configured_remote(settings, pipeline, "source"), clone, commit_identity(settings)
    )
    signers = pipeline.source.signatures
    return (
        VerifyingRepository(source, clone, f"refs/heads/{pipeline.source.branch}", signers)
        if signers
        else source
    )


def open_output(settings: Settings, pipeline: Pipeline, clone: Path) -> Repository:
    """Open the output repository, with commit signing if it is configured."""
    output = open_repository(
        configured_remote(settings, pipeline, "output"), clone, commit_identity(settings)
    )
    output.index_history(f"refs/heads/{pipeline.output.branch}", pipeline.output.root)
    return SigningRepository(output, clone, settings.signing) if settings.signing else output


def open_routers(settings: ClusterSettings | None) -> Routers | None:
    """Return the router policy client; None without router credentials or cluster observation."""
    if settings is None or not settings.observe or settings.router_credentials is None:
        return None
    # Imported lazily: only pipelines with router credentials need it.
    from gitops_rollout.router.client.http_client import HttpRouters  # noqa: PLC0415

    return HttpRouters(Path(settings.router_credentials))


MAX_CLUSTER_TIMEOUT = 10
"""The longest timeout for a cluster request, in seconds. A hanging cluster would delay a rollback."""
CONTENT_CACHE = "read.sqlite"
SYNC_CLUSTER_CACHE = "sync-cluster"
"""The folder for the sync cluster's API discovery, in a pipeline's cache folder."""


@contextmanager
def open_metrics(settings: MetricsSettings | None, timeout: int) -> Iterator[Metrics | None]:
    """Connect to the pipeline's Prometheus server; yield None if it has none."""
    if settings is None:
        yield None
        return
    # Imported lazily: only pipelines with metrics need it.
    from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient  # noqa: PLC0415

    with closing(PrometheusClient(settings, timeout)) as metrics:
        yield metrics


def open_watch(settings: Settings, pipeline: Pipeline, on_pod: Callable[[Object], None]) -> "KubernetesWatch":
    """Create a watch for changes in the pipeline's cluster. Raises BadSettings if it has no cluster."""
    from gitops_rollout.cluster.client.watch import KubernetesWatch  # noqa: PLC0415

    if pipeline.cluster is None:
        raise BadSettings(_NO_CLUSTER)
    folder = pipeline_cache_folder(settings, pipeline) / "cluster"
    return KubernetesWatch(pipeline.cluster, folder, on_pod=on_pod)


def open_failed_pods(settings: Settings, pipeline: Pipeline) -> FailedPodStore | None:
    """Return the store of a pipeline's failed pods; None if it has no cluster."""
    cluster, folder = pipeline.cluster, pipeline_cache_folder(settings, pipeline)
    if cluster is None:
        return None

    def read_log(pod: Object, container: str, is_previous: bool) -> str:
        from gitops_rollout.cluster.client.reader import KubernetesCluster  # noqa: PLC0415

        with (
            suppress(RolloutError),
            closing(KubernetesCluster(cluster, folder / "logs", _LOG_TIMEOUT)) as api,
        ):
            return api.read_log(pod, container, is_previous)
        return ""

    return FailedPodStore(folder / "failed-pods", read_log, cluster.publish_container_output)


_LOG_TIMEOUT = 3
_NO_CLUSTER = "this pipeline has no cluster; add `cluster:` to its settings"


def open_cluster(settings: ClusterSettings | None, folder: Path, timeout: int) -> Cluster:
    """Create a client for reading the pipeline's cluster. Raises BadSettings if it has no cluster."""
    if settings is None:
        raise BadSettings(_NO_CLUSTER)
    # Imported lazily: the Kubernetes client is slow to load.
    from gitops_rollout.cluster.client.reader import KubernetesCluster  # noqa: PLC0415

    cluster = KubernetesCluster(settings, folder, min(timeout, MAX_CLUSTER_TIMEOUT))
    return BatchedCluster(cluster, cluster.versions_only(), cluster.admission())


def open_sync_cluster(pipeline: Pipeline, folder: Path) -> SyncCluster | None:
    """Return the cluster of Flux or Argo CD, without connecting; None if they run beside the workloads."""
    if (settings := pipeline.separate_sync_cluster) is None:
        return None
    connect = partial(open_cluster, settings, folder / SYNC_CLUSTER_CACHE, MAX_CLUSTER_TIMEOUT // 2)
    return SyncCluster(connect, pipeline.output)


def open_pod_proxy(settings: ClusterSettings | None, namespace: str) -> PodProxy | None:
    """Return the probe's way through the API server; None inside the cluster, which has a direct one."""
    if settings is None or settings.context is None:
        return None
    from gitops_rollout.cluster.client.proxy_access import load_pod_proxy  # noqa: PLC0415

    return load_pod_proxy(settings, namespace)


def open_sync_objects(settings: ClusterSettings | None, folder: Path) -> SyncObjects:
    """Create a client for asking Flux or Argo CD to sync. Raises BadSettings if there is no cluster."""
    from gitops_rollout.cluster.client.sync_objects import KubernetesSyncObjects  # noqa: PLC0415

    if settings is None:
        raise BadSettings(_NO_CLUSTER)
    return KubernetesSyncObjects(settings, folder, MAX_CLUSTER_TIMEOUT // 2)


_MAX_FORGE_TIMEOUT = 15
"""The longest timeout for a forge request, in seconds.

A hanging forge delays the next pass, which may be a rollback.
"""


@contextmanager
def open_output_for_reading(settings: Settings, pipeline: Pipeline, head: str) -> Iterator[Repository]:
    """Fetch `head` into a separate clone of the output, so that readers do not wait for a pass."""
    clone = pipeline_cache_folder(settings, pipeline) / "read.git"
    with closing(open_output(settings, pipeline, clone)) as output:
        output.fetch({f"refs/heads/{pipeline.output.branch}": head})
        yield output


def read_published_workloads(
    settings: Settings, pipeline: Pipeline, clone: Path
) -> Collection[tuple[str, str]] | None:
    """Return the namespace and name of each workload in a pipeline's output; None if it cannot be read."""
    branch = f"refs/heads/{pipeline.output.branch}"
    with suppress(RolloutError), closing(open_output(settings, pipeline, clone)) as output:
        head = output.refs(branch).get(branch)
        if head is not None:
            output.fetch({branch: head})
        return set(read_output(output, head, pipeline.output.root).workload_trees)
    return None


def connect_forge(settings: ForgeSettings, branch: str, timeout: int, *, forks: bool = False) -> Forge:
    """Create a forge client for the pull requests that target `branch`."""
    # Imported lazily: only pipelines with a forge need it.
    from gitops_rollout.forge.providers.factory import open_forge  # noqa: PLC0415

    return open_forge(settings, branch, min(timeout, _MAX_FORGE_TIMEOUT), forks=forks)
