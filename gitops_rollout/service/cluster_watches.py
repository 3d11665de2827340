"""Start a pass early when pods, workloads or routes change while a rollout waits for the cluster.

The watches also keep a candidate's failed pods, which may be gone before that pass, and spare a pass its
requests for objects that have not changed. Without a watch, each regular pass sends those requests. They are
open only while some workload of the pipeline waits for the cluster.
"""

import logging
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from threading import Event, Lock, Thread
from typing import Protocol

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.policy.gateway import MODEL_ROUTE_GROUP
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.client.watched_versions import ALL_NAMESPACES, Watched, WatchedVersions
from gitops_rollout.cluster.observe.failed_pods import FailedPodStore
from gitops_rollout.cluster.observe.replicas.pod_health import has_failed
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.graphs import graphs_of
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.reasons import Reason
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.connections import open_failed_pods, open_watch
from gitops_rollout.workloads.observation.owner_label import HASH_LABEL, OWNER_LABEL, with_derived_labels
from gitops_rollout.workloads.registry import KINDS, kind_named, known_kinds
from gitops_rollout.workloads.revisions.history import REVISION_LABEL

log = logging.getLogger("gitops_rollout")

DEBOUNCE_SECONDS = 5.0
"""Minimum seconds between two passes that a watch requests, because pod changes come in bursts."""
RECONNECT_SECONDS = 60.0
"""Seconds to wait before reconnecting to an API server that was unreachable or denied the watch."""
_QUIET_KINDS = {
    *("ControllerRevision", "CustomResourceDefinition", "NetworkPolicy", "PodDisruptionBudget", "Ingress"),
    *("Gateway", "GatewayClass", "GRPCRoute", "InferencePool", "ModelServer", "ReferenceGrant"),
    *("DestinationRule", "VirtualService", "PodMonitor", "ServiceMonitor", "Deployment"),
}
"""Kinds that change so rarely that a watch costs less than a list in each pass. They start no pass."""


class Watch(Protocol):
    """A source of change events for one kind of Kubernetes object."""

    def changes(self, api_version: str, kind: str, label: str = "") -> Generator[str | None]:
        """Yield `ALL_NAMESPACES` once open, then the namespace of each change, and None for other events."""
        ...


@dataclass
class _FailedPodRecorder:
    """Stores the failed pods of the workloads that are rolling out, and of no others."""

    store: FailedPodStore | None = None
    _rollouts: dict[WorkloadKey, State] = field(default_factory=dict)

    def follow(self, report: Report) -> None:
        states = self._rollouts | {each.key: each.state for each in report.workloads if each.state}
        self._rollouts = {
            key: state for key, state in states.items() if state.phase is RolloutPhase.ROLLING_OUT
        }

    def record(self, pod: Object) -> None:
        if self.store is None or not has_failed(pod):
            return
        pod = with_derived_labels(pod)
        namespace, labels = at(pod, "metadata", "namespace"), mapping(at(pod, "metadata", "labels"))
        for key, state in self._rollouts.items():
            names = [graph.name for graph in graphs_of(state, state.candidate or "")] or [key.name]
            kind = kind_named(key.kind)
            selectors = [kind.observed.pods(name) for name in names] if kind is not None else []
            if key.namespace == namespace and any(each.items() <= labels.items() for each in selectors):
                self.store.record(key, state.attempt, pod)


@dataclass
class _Namespaces:
    """The namespaces in which a workload waits for the cluster. Changes in others start no pass."""

    _waiting: set[WorkloadKey] = field(default_factory=set)
    _names: set[str] | None = None
    """None until the first pass has ended."""

    def follow(self, report: Report) -> None:
        """A report may cover only some of the workloads."""
        self._waiting -= {each.key for each in report.workloads}
        self._waiting |= {each.key for each in report.workloads if each.depends_on_cluster}
        self._names = {key.namespace for key in self._waiting}

    def includes(self, namespace: str) -> bool:
        return self._names is None or namespace in self._names or namespace == ALL_NAMESPACES


@dataclass(frozen=True, slots=True)
class ClusterWatch:
    """Watches the cluster for one pipeline, in its own threads."""

    name: str
    connect: Callable[[], Watch]
    request_pass: Callable[[str], None]
    """Requests a pass of the named pipeline."""
    waiting_for_cluster: Event = field(default_factory=Event)
    """Set while some workload waits for the cluster."""
    change_seen: Event = field(default_factory=Event)
    """Set when an object has changed and no pass has been requested for it yet."""
    stopped: Event = field(default_factory=Event)
    recorder: _FailedPodRecorder = field(default_factory=_FailedPodRecorder)
    namespaces: _Namespaces = field(default_factory=_Namespaces)
    versions: WatchedVersions = field(default_factory=WatchedVersions)
    _threads: dict[Watched, Thread] = field(default_factory=dict)

    def start(self) -> None:
        """Start the threads. They connect only once a workload waits for the cluster."""
        routes = [
            ("gateway.networking.k8s.io/v1", "HTTPRoute"),
            (f"{MODEL_ROUTE_GROUP}/v1alpha1", "ModelRoute"),
            ("v1", "Service"),
        ]
        # The next step of an abort may wait only for a sync that starts no pod.
        workloads = [(kind.api_versions[0], kind.kind) for kind in KINDS.values()]
        # For each workload kind, the key of the label that its controller puts on its pods.
        labels = [next(iter(kind.observed.pods(""))) for kind in known_kinds().values()]
        labels.append(f"{REVISION_LABEL},{HASH_LABEL},!{OWNER_LABEL}")  # a Deployment under Recreate
        for names in (*routes, *workloads, *(("v1", "Pod", label) for label in labels)):
            self._watch(Watched(*names))
        self.versions.request_watch = self._watch_if_quiet
        Thread(target=self._request_passes, daemon=True).start()

    def _watch_if_quiet(self, watched: Watched) -> None:
        if watched.kind in _QUIET_KINDS:
            self._watch(watched)

    def _watch(self, watched: Watched) -> None:
        thread = Thread(target=self._listen, args=(watched,), daemon=True)
        if self._threads.setdefault(watched, thread) is thread:
            thread.start()

    def stop(self) -> None:
        """Signal all threads to end. An open watch ends at its next event, or within a minute."""
        for event in (self.stopped, self.waiting_for_cluster, self.change_seen):
            event.set()

    def update_after_pass(self, report: Report) -> None:
        """Turn the watches on or off after a pass. An idle pass examined nothing, so it changes nothing."""
        if report.idle:
            return
        self.recorder.follow(report)
        self.namespaces.follow(report)
        if any(workload.depends_on_cluster for workload in report.workloads):
            self.waiting_for_cluster.set()
        else:
            self.waiting_for_cluster.clear()
        # Neither a recorded verdict nor the end of `timeouts.settle` changes anything in the cluster.
        for workload in report.workloads:
            state = workload.state
            if state is None or not state.runs_without_stable:
                continue
            is_settling = state.is_in_downtime and status_of(workload).reason == Reason.FOLLOWING
            if workload.change_summary or is_settling:
                self.change_seen.set()
        self._request_pass_once_settled(report)

    def _request_pass_once_settled(self, report: Report) -> None:
        published = (
            each.state for each in report.workloads if each.change_summary and each.depends_on_cluster
        )
        waits = {state.accepted.parsed_policy.timeouts.settle for state in published if state}
        for seconds in waits:
            Thread(target=self._request_pass_after, args=(seconds,), daemon=True).start()

    def _request_pass_after(self, seconds: float) -> None:
        self.stopped.wait(seconds)
        self.change_seen.set()

    def _listen(self, watched: Watched) -> None:
        while self.waiting_for_cluster.wait() and not self.stopped.is_set():
            try:
                self._follow(watched)
            except RolloutError as error:
                log.debug("%s: the watch on %s is paused: %s", self.name, watched.kind, error)
                self.stopped.wait(RECONNECT_SECONDS)

    def _follow(self, watched: Watched) -> None:
        starts_passes = watched.kind not in _QUIET_KINDS
        try:
            with closing(self.connect().changes(*watched)) as changes:
                for number, namespace in enumerate(changes):
                    if namespace is not None:
                        self.versions.record_change(watched, namespace)
                        if starts_passes and number > 0 and self.namespaces.includes(namespace):
                            self.change_seen.set()
                    if self.stopped.is_set() or not self.waiting_for_cluster.is_set():
                        break
        finally:
            self.versions.record_end(watched)

    def _request_passes(self) -> None:
        """Request a pass after each change, at most once per `DEBOUNCE_SECONDS`."""
        while self.change_seen.wait() and not self.stopped.is_set():
            self.change_seen.clear()
            if self.waiting_for_cluster.is_set():
                self.request_pass(self.name)
            if self.stopped.wait(DEBOUNCE_SECONDS):
                return


@dataclass
class ClusterWatches:
    """The `ClusterWatch` of each pipeline that observes a cluster."""

    request_pass: Callable[[str], None] = lambda _name: None
    """Requests a pass. It does nothing until the scheduler replaces it."""
    _by_pipeline: dict[str, tuple[Pipeline, ClusterWatch]] = field(default_factory=dict)
    _lock: Lock = field(default_factory=Lock)

    def update_after_pass(self, settings: Settings, pipeline: Pipeline, report: Report) -> None:
        """Update a pipeline's watch after a pass, creating or replacing it if necessary."""
        if not pipeline.observes:
            self.forget(pipeline.name)
            return
        with self._lock:
            watched_pipeline, watch = self._by_pipeline.get(pipeline.name, (None, None))
            if watch is None or watched_pipeline != pipeline:
                self.forget(pipeline.name)  # any existing watch uses outdated settings
                watch = self._start(settings, pipeline)
        watch.update_after_pass(report)

    def start_early(self, settings: Settings, pipeline: Pipeline, has_rollout: Callable[[], bool]) -> None:
        """Watch a pipeline's rollouts while its first pass still runs, because that may hang for long."""
        if pipeline.observes and pipeline.name not in self._by_pipeline and has_rollout():
            with self._lock:
                if pipeline.name not in self._by_pipeline:
                    self._start(settings, pipeline).waiting_for_cluster.set()

    def find_versions(self, pipeline: Pipeline) -> WatchedVersions | None:
        """Return the answers that a pipeline's watches keep; None if they use outdated settings."""
        watched_pipeline, watch = self._by_pipeline.get(pipeline.name, (None, None))
        return watch.versions if watch is not None and watched_pipeline == pipeline else None

    def _start(self, settings: Settings, pipeline: Pipeline) -> ClusterWatch:
        recorder = _FailedPodRecorder(open_failed_pods(settings, pipeline))
        connect = partial(open_watch, settings, pipeline, recorder.record)
        watch = ClusterWatch(pipeline.name, connect, self.request_pass, recorder=recorder)
        self._by_pipeline[pipeline.name] = pipeline, watch
        watch.start()
        return watch

    def forget(self, name: str) -> None:
        """Stop and drop the watch of a pipeline, if it has one."""
        _, watch = self._by_pipeline.pop(name, (None, None))
        if watch is not None:
            watch.stop()
