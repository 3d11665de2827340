"""Construct the objects that a pipeline works with. No decision is made here, and no step of a pass runs.

`PipelineParts` holds the connections that stay open as long as the pipeline does. Its methods build the
objects that live for one step of a pass, and its subclass `PipelineRunner` runs those steps. The Kubernetes
client is imported lazily, because it is slow to load.
"""

import copy
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import lru_cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Self

from gitops_rollout.api.errors import (
    BadSettings,
)
from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings
from gitops_rollout.api.settings.shared_metrics import list_metric_rivals
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.deleted_pods import DeletedPods
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.cluster.apply.inventory_reader import is_same_owner, owner_of_output
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.observe.controller_version import ControllerVersions
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.sync_tools.sync_requests import SyncRequests
from gitops_rollout.forge.cache import ForgeCache
from gitops_rollout.infra.cache.private_folder import private_folder
from gitops_rollout.infra.cache.sqlite import SqliteCache
from gitops_rollout.infra.ports import Forge, Metrics, Repository, Routers, SourceRepository
from gitops_rollout.output.gates.branches import GateOwner
from gitops_rollout.output.listing import Output, read_output
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.chart_record import with_recorded_charts
from gitops_rollout.reconcile.cluster_status.mirror import StatusMirror
from gitops_rollout.reconcile.dropped_folders import without_dropped_folders
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.gate_groups import GateGroups
from gitops_rollout.reconcile.pass_cache import (
    PassCache,
    fingerprint,
    settings_fingerprint,
)
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.reconcile.report.failures import FailureRecord
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.upstream.server_dry_run import ServerDryRun
from gitops_rollout.reconcile.waiting_rollouts import ReportStore
from gitops_rollout.service.pipeline.connections import (
    CONTENT_CACHE,
    MAX_CLUSTER_TIMEOUT,
    SYNC_CLUSTER_CACHE,
    commit_identity,
    connect_forge,
    open_cluster,
    open_failed_pods,
    open_metrics,
    open_output,
    open_routers,
    open_source,
    open_sync_cluster,
    open_sync_objects,
    pipeline_cache_folder,
    read_published_workloads,
    resolve_repository_url,
)
from gitops_rollout.service.pipeline.outage_log import FILE_NAME, OutageLog
from gitops_rollout.service.pipeline.schemas import PipelineSchemas
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.reader import SourceReader, make_reader
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kinds_of

if TYPE_CHECKING:
    from gitops_rollout.checks.probe.prober import Prober

Commands = Mapping[WorkloadKey, Command]


@dataclass(slots=True)
class PipelineParts:
    """The open repositories and clients of one pipeline. Only `refresh_schemas` changes its fields."""

    settings: Settings
    pipeline: Pipeline
    source: SourceRepository
    output: Repository
    reader: SourceReader
    kinds: Mapping[str, Kind]
    pass_cache_file: Path
    """The file of the pass cache. The pipeline's other cache files are in the same folder."""
    settings_fingerprint: str
    """Identifies the program, its settings, CRDs and tools. A cache with another fingerprint is ignored."""
    metrics: Metrics | None = None
    cluster_observer: ClusterObserver | None = None
    """The observer of the pipeline's cluster, if it names one."""
    routers: Routers | None = None
    schemas: PipelineSchemas | None = None
    sync_requests: SyncRequests | None = None
    """Set if Flux or Argo CD may apply the output in the observed cluster."""
    commands_lock: AbstractContextManager[object] = field(default_factory=nullcontext)
    """Keeps a pass and the urgent passes beside it from answering the same comment."""
    clock: Callable[[], datetime] | None = None
    """The time for an abort that comes up late in a pass. Without it, that of the pass applies."""
    prober: Prober | None = None
    """Set by the service and by `once`, which outlive the probes that a full pass starts."""
    outage_log: OutageLog | None = None
    """Set by the service, which keeps it in memory too."""
    deleted_pods: DeletedPods = field(default_factory=DeletedPods, kw_only=True)
    """The service keeps them from pass to pass."""

    @classmethod
    @contextmanager
    def open(cls, settings: Settings, pipeline: Pipeline, *, plans: bool = True) -> Iterator[Self]:
        """Open the pipeline's repositories and clients, and close them when the block ends.

        A caller that never `plans` does not wait for the detection of the controller's version.
        """
        folder = pipeline_cache_folder(settings, pipeline)
        with private_folder(folder), ExitStack() as stack:
            source = stack.enter_context(closing(open_source(settings, pipeline, folder / "source.git")))
            output = stack.enter_context(closing(open_output(settings, pipeline, folder / "output.git")))
            cache = stack.enter_context(closing(SqliteCache(folder / CONTENT_CACHE)))
            versions, observer = ControllerVersions.read(folder / "controllers.json"), None
            if pipeline.cluster is not None:
                connect = partial(open_cluster, pipeline.cluster, folder / "cluster", settings.timeout)
                observer = stack.enter_context(closing(ClusterObserver(connect)))
                observer.failed_pods = open_failed_pods(settings, pipeline)
                observer.sync_cluster = open_sync_cluster(pipeline, folder)
                versions = versions.detect(pipeline, observer) if plans and pipeline.observes else versions
                pipeline = versions.with_detected_version(pipeline)
                observer.kthena = pipeline.kthena
                observer.check_version_mismatch = partial(versions.check_mismatch, pipeline)
            schemas = PipelineSchemas.open(folder / "crds.json", pipeline, cache)
            reader = make_reader(settings, pipeline, source, cache, schemas.by_kind)
            metrics = stack.enter_context(open_metrics(pipeline.metrics, settings.timeout))
            sync_requests = None
            if pipeline.observes and not pipeline.apply:
                central = pipeline.separate_sync_cluster
                discovery = folder / (SYNC_CLUSTER_CACHE if central else "cluster")
                connect_tools = partial(open_sync_objects, central or pipeline.cluster, discovery)
                sync_requests = SyncRequests(connect_tools, pipeline.output, is_central=central is not None)
                stack.callback(sync_requests.close)
            yield cls(
                settings,
                pipeline,
                source,
                output,
                reader,
                kinds=_kinds_by_name(reader),
                pass_cache_file=folder / "memory.json",
                settings_fingerprint=_fingerprint_settings(settings, pipeline, reader, schemas),
                metrics=metrics,
                cluster_observer=observer,
                routers=open_routers(pipeline.cluster),
                schemas=schemas,
                sync_requests=sync_requests,
            )

    def refresh_schemas(self) -> None:
        """Read the cluster's CRDs, and validate against them from now on."""
        if self.schemas is None or self.cluster_observer is None or not self.pipeline.uses_cluster:
            return
        self.schemas.read_cluster(self.cluster_observer)
        parser = self.reader.parser
        options = replace(parser.options, kinds=kinds_of(self.pipeline, self.schemas.by_kind))
        if options.cache_key != parser.options.cache_key:
            self.reader = replace(self.reader, parser=replace(parser, options=options))
            self.kinds = _kinds_by_name(self.reader)
            self.settings_fingerprint = _fingerprint_settings(
                self.settings, self.pipeline, self.reader, self.schemas
            )

    # Git

    @property
    def committer(self) -> str:
        """The committer identity of this service, as `Name <email>`."""
        return str(commit_identity(self.settings))

    @property
    def gate_groups(self) -> GateGroups:
        """The manager of the group branches, each of which approves several gates with one merge."""
        return GateGroups(self.output, self.gate_owner)

    @property
    def gate_owner(self) -> GateOwner:
        return GateOwner(self.committer, self.pipeline.output.branch_and_root)

    @property
    def _failure_record(self) -> FailureRecord:
        return FailureRecord(self.pass_cache_file.with_name("failures.json"), self.settings.interval)

    @property
    def outages(self) -> OutageLog:
        return self.outage_log or OutageLog(self.pass_cache_file.with_name(FILE_NAME))

    def _reconciler(
        self,
        output: Repository,
        commands: Commands,
        cache: PassCache,
        earlier_environments: EarlierEnvironments,
    ) -> Reconciler:
        report_store = None
        # A cache without a time asks for a full pass, as `status` and previews do.
        if cache.written_at:
            report_store = ReportStore(self.reader.parser.cache, self.settings_fingerprint)
        unread_crds: Collection[str] = ()
        if self.schemas and self.pipeline.uses_cluster:
            unread_crds = self.kinds.keys() - self.schemas.installed
        return Reconciler(
            pipeline=self.pipeline,
            source=self.source,
            output=output,
            kinds=self.kinds,
            read_source=self.reader.read,
            committer=self.committer,
            commands=commands,
            pass_cache=cache,
            metrics_observer=self.build_metrics_observer(reads_rivals=not is_urgent(commands)),
            earlier_environments=earlier_environments,
            cluster_observer=self.cluster_observer if self.pipeline.observes else None,
            report_store=report_store,
            server_dry_run=self._server_dry_run(commands),
            unread_crds=unread_crds,
            reader=self.reader,
            outage=self.outages.read(),
        )

    def read_source_after(self, output_commit: str | None, commit: str) -> Source:
        """Read a source commit as a pass on `output_commit` would."""
        output = read_output(self.output, output_commit or None, self.pipeline.output.root)
        reader = with_recorded_charts(self.reader, output)
        return without_dropped_folders(reader, self.source, commit, output).read(commit)

    def _server_dry_run(self, commands: Commands) -> ServerDryRun | None:
        if self.cluster_observer is None or not self.pipeline.makes_dry_runs:
            return None
        cache, may_send = self.reader.parser.cache, not is_urgent(commands)
        return ServerDryRun(self.cluster_observer, cache, self.settings_fingerprint, may_send)

    # Metrics

    def build_metrics_observer(self, *, reads_rivals: bool = True) -> MetricsObserver:
        """Without `reads_rivals`, as in an abort, a rival pipeline is taken to have every workload."""
        rivals = {rival.name: rival for rival in list_metric_rivals(self.settings, self.pipeline)}

        @lru_cache
        def list_workloads(name: str) -> Collection[tuple[str, str]] | None:
            clone = self.pass_cache_file.with_name(f"output-of-{name}.git")
            return read_published_workloads(self.settings, rivals[name], clone) if reads_rivals else None

        def find_rival(key: WorkloadKey) -> str:
            for name in rivals:
                workloads = list_workloads(name)
                if workloads is None or (key.namespace, key.name) in workloads:
                    return name
            return ""

        labels = self.pipeline.metrics.match_labels if self.pipeline.metrics else ()
        return MetricsObserver(
            self.metrics,
            match_labels=labels,
            find_rival=find_rival if rivals else None,
            deleted_pods=self.deleted_pods,
        )

    # Cluster

    def connect_applier(self) -> Applier:
        """Connect to the cluster for writing. Raises BadSettings if the pipeline names no cluster."""
        cluster = self.pipeline.cluster
        if cluster is None:
            raise BadSettings(f"pipeline {self.pipeline.name} has no cluster; add `cluster:` to its settings")
        from gitops_rollout.cluster.client.applier import KubernetesApplier  # noqa: PLC0415

        return KubernetesApplier(cluster, self.pipeline.name, self._cluster_cache, self.settings.timeout)

    @property
    def _cluster_cache(self) -> Path:
        return self.pass_cache_file.parent / "cluster"

    @property
    def _absolute_output(self) -> OutputSettings:
        """The output's settings with an absolute URL, which identifies this installation in the cluster."""
        return copy.replace(self.pipeline.output, url=resolve_repository_url(self.pipeline.output.url))

    def _status_mirror(self, head: str | None, read_status: Callable[[], Report]) -> StatusMirror | None:
        cluster, name = self.pipeline.cluster, self.pipeline.name
        if cluster is None or not cluster.status:
            return None
        from gitops_rollout.cluster.client.revision_rollouts import KubernetesRollouts  # noqa: PLC0415

        folder, timeout = self._cluster_cache, min(self.settings.timeout, MAX_CLUSTER_TIMEOUT)
        output = Output(self.output, head, self.pipeline.output.root)
        owner = owner_of_output(output, name, self._absolute_output)
        connect = partial(KubernetesRollouts, cluster, name, folder, timeout, owner)
        is_ours = partial(is_same_owner, output, owner)
        return StatusMirror(connect, read_status, folder / "statuses.json", is_ours)

    # Forge

    @property
    def forge_cache(self) -> ForgeCache:
        return ForgeCache.read(self.pass_cache_file.with_name("forge.json"))

    def connect_output_forge(self, forge: ForgeSettings) -> Forge:
        return connect_forge(forge, self.pipeline.output.branch, self.settings.timeout)


def is_urgent(commands: Commands) -> bool:
    """Return whether a pass carries out an abort or a rollback, and so makes no optional request."""
    return any(command.kind in (CommandKind.ABORT, CommandKind.ROLLBACK) for command in commands.values())


def _kinds_by_name(reader: SourceReader) -> Mapping[str, Kind]:
    return {kind.kind: kind for kind in reader.parser.options.kinds.values()}


def _fingerprint_settings(
    settings: Settings, pipeline: Pipeline, reader: SourceReader, schemas: PipelineSchemas
) -> str:
    return fingerprint(
        settings_fingerprint(settings, pipeline, reader.parser.kustomize),
        reader.helm and reader.helm.version,
        schemas.by_kind,
    )
