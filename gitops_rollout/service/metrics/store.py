"""The values of the service's own Prometheus metrics: passes, commits, rollout outcomes and workload states.

The store keeps the latest `WorkloadMetrics` of each workload. Completed and rejected rollouts are counted by
comparing those with the next pass's. Everything is in memory, so the counters restart with the process.

Each avoided restart is counted once. Parked pods are checked every five minutes, if a cluster is observed.
Not counted are Dynamo graphs, restarts that are postponed until a later step, and anything that came with a
real change or while the service was down.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from threading import RLock

from gitops_rollout.api.failures import Failure
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.phases.source_spec.respelling import Respelling
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.metrics.workload_metrics import (
    WORKLOAD_LABELS,
    WorkloadMetrics,
    workload_metrics_of,
)

COUNTERS: Mapping[str, tuple[str, tuple[str, ...]]] = {
    "rollout_passes": (
        "Passes by result: wrote, rested (nothing to write) or failed.",
        ("pipeline", "result"),
    ),
    "rollout_pass_seconds": ("Total time spent in passes.", ("pipeline",)),
    "rollout_commits": ("Commits that passes published.", ("pipeline",)),
    "rollout_completions": ("Rollouts that ended with a new stable revision.", WORKLOAD_LABELS),
    "rollout_given_up": ("Rejected revisions: declined, aborted or failed.", (*WORKLOAD_LABELS, "why")),
    "rollout_restarts_avoided": (
        "Needless pod restarts that were avoided.",
        WORKLOAD_LABELS,
    ),
    "rollout_gpu_restarts_avoided": ("GPUs of the pods whose needless restart was avoided.", WORKLOAD_LABELS),
    "rollout_gpu_minutes_avoided": (
        "GPU minutes that the avoided restarts would have cost.",
        WORKLOAD_LABELS,
    ),
}
"""Counter name without `_total` → its help text and label names."""
PIPELINE_GAUGES: Mapping[str, tuple[str, tuple[str, ...]]] = {
    "rollout_last_pass_timestamp_seconds": ("Time of the last successful pass.", ("pipeline",)),
    "rollout_pipeline_failing": ("The error that currently makes passes fail.", ("pipeline", "reason")),
    "rollout_known_commit_age_seconds": (
        "While Git is unavailable, the age of the commit in use.",
        ("pipeline",),
    ),
    "rollout_token_expiry_timestamp_seconds": ("When a token expires.", ("pipeline", "credential")),
    "rollout_failure": (
        "An ongoing failure of a component, such as the forge, the cluster or the metrics server.",
        ("pipeline", "component", "reason", "namespace", "workload"),
    ),
}
"""Name of a per-pipeline gauge → its help text and label names."""

Sample = tuple[str, tuple[str, ...], float]
"""A metric name, its label values, and the sample's value."""


@dataclass(slots=True)
class MetricsStore:
    """Holds all metric values. Pass threads write it while scrapes read it."""

    readings: dict[tuple[str, ...], WorkloadMetrics] = field(default_factory=dict)
    """By the values of `WORKLOAD_LABELS`."""
    counters: Counter[tuple[str, tuple[str, ...]]] = field(default_factory=Counter)
    baselined_pipelines: set[str] = field(default_factory=set)
    """The pipelines with a baseline: a first reading of all workloads, from which changes are counted."""
    last_success_at: dict[str, datetime] = field(default_factory=dict)
    """Pipeline → the time of its last successful pass."""
    pass_errors: dict[str, str] = field(default_factory=dict)
    """Pipeline → the reason why its last pass failed."""
    counted_respellings: set[tuple[tuple[str, ...], Respelling]] = field(default_factory=set)
    """The equivalent rewrites of each workload's spec seen so far, so that each is counted only once."""
    _lock: RLock = field(default_factory=RLock)
    failures: dict[str, frozenset[tuple[str, ...]]] = field(default_factory=dict)
    """Pipeline or receiver → the label values of its `rollout_failure` series."""
    outages: dict[str, frozenset[tuple[str, ...]]] = field(default_factory=dict)
    """Pipeline → the label values of the workloads that no pass observes, and that serve nothing."""
    token_expiries: dict[str, Mapping[str, datetime]] = field(default_factory=dict)
    """By pipeline and credential."""
    watched_commits: dict[str, datetime] = field(default_factory=dict)
    """Pipeline whose output is unavailable → the date of its last known commit."""

    def has_baseline(self, pipeline: str) -> bool:
        return pipeline in self.baselined_pipelines

    def forget(self, pipeline: str) -> None:
        """Drop the gauges of a pipeline that was removed or moved to another replica. Its counters stay."""
        if pipeline not in self.baselined_pipelines | self.pass_errors.keys() | self.failures.keys():
            return
        with self._lock:
            self.baselined_pipelines.discard(pipeline)
            # A workload's first label value is its pipeline.
            self.readings = {
                labels: reading for labels, reading in self.readings.items() if labels[0] != pipeline
            }
            self.counted_respellings = {
                (labels, respelling)
                for labels, respelling in self.counted_respellings
                if labels[0] != pipeline
            }
            self.last_success_at.pop(pipeline, None)
            self.pass_errors.pop(pipeline, None)
            self.failures.pop(pipeline, None)
            self.outages.pop(pipeline, None)
            self.token_expiries.pop(pipeline, None)
            self.watched_commits.pop(pipeline, None)

    def record_baseline(self, report: Report) -> None:
        """Record the state of all workloads as the starting point for comparisons, without counting
        anything.
        """
        with self._lock:
            self.baselined_pipelines.add(report.pipeline)
            self.readings |= {reading.labels: reading for reading in _readings(report)}
            self.counted_respellings |= {
                (reading.labels, reading.respelling)
                for reading in self.readings.values()
                if reading.respelling
            }

    def record_pass(self, report: Report, now: datetime, seconds: float) -> Mapping[tuple[str, ...], int]:
        """Record a successful pass. Workloads that the pass skipped keep their values.

        Return the number of GPUs that were saved from a needless restart, by the workload's label values.
        """
        wrote = bool(report.commits or report.gate_branch_updates)
        spared_gpus: dict[tuple[str, ...], int] = {}
        with self._lock:
            self._count_pass(report.pipeline, "wrote" if wrote else "rested", seconds)
            self.pass_errors.pop(report.pipeline, None)
            self.watched_commits.pop(report.pipeline, None)
            self.last_success_at[report.pipeline] = now
            self.token_expiries[report.pipeline] = report.token_expiries
            self.counters["rollout_commits", (report.pipeline,)] += len(report.commits)
            for reading in _readings(report):
                spared_gpus[reading.labels] = self._count_changes(self.readings.get(reading.labels), reading)
                self.readings[reading.labels] = reading
            for labels in self._vanished(report):
                del self.readings[labels]
        return {labels: gpus for labels, gpus in spared_gpus.items() if gpus}

    def record_watch(self, report: Report) -> None:
        """Record the workloads of a pass that could not use the output branch."""
        with self._lock:
            self.readings |= {reading.labels: reading for reading in _readings(report)}
            if report.watched_commit_at is not None:
                self.watched_commits[report.pipeline] = report.watched_commit_at

    def _vanished(self, report: Report) -> list[tuple[str, ...]]:
        """Return the labels of the workloads that a pass has removed, or neither reported nor skipped."""
        if report.idle:
            return []
        reported = {str(workload.key) for workload in report.workloads if not workload.removed}
        existing = reported | report.skippable_workloads.keys()
        own = (labels for labels in self.readings if labels[0] == report.pipeline)
        return [labels for labels in own if str(WorkloadKey(*labels[1:])) not in existing]

    def count_avoided_restarts(self, labels: tuple[str, ...], pods: int, gpus: int) -> None:
        """Count pods and GPUs that a controller would have restarted needlessly."""
        with self._lock:
            self.counters["rollout_restarts_avoided", labels] += pods
            self.counters["rollout_gpu_restarts_avoided", labels] += gpus

    def count_saved_gpu_minutes(self, labels: tuple[str, ...], minutes: float) -> None:
        """Count GPU minutes that were spent serving instead of restarting."""
        with self._lock:
            self.counters["rollout_gpu_minutes_avoided", labels] += minutes  # type: ignore[assignment]

    def record_error(self, pipeline: str, reason: str, seconds: float) -> None:
        with self._lock:
            self._count_pass(pipeline, "failed", seconds)
            self.pass_errors[pipeline] = reason

    def set_failures(self, name: str, failures: Iterable[Failure]) -> None:
        """Replace the failures of a pipeline or of a receiver."""
        series = frozenset(
            (name, failure.component.value, failure.problem.code, failure.namespace, failure.workload)
            for failure in failures
        )
        with self._lock:
            self.failures[name] = series

    def set_outages(self, pipeline: str, keys: Iterable[WorkloadKey]) -> None:
        with self._lock:
            self.outages[pipeline] = frozenset((pipeline, key.namespace, key.kind, key.name) for key in keys)

    def samples(self, now: datetime) -> Iterator[Sample]:
        with self._lock:
            readings, counters = [*self.readings.values()], [*self.counters.items()]
            last_success_at, pass_errors = dict(self.last_success_at), dict(self.pass_errors)
            failures = sorted(labels for series in self.failures.values() for labels in series)
            down = {labels for series in self.outages.values() for labels in series}
            token_expiries, watched_commits = dict(self.token_expiries), dict(self.watched_commits)
        for name, date in watched_commits.items():
            yield "rollout_known_commit_age_seconds", (name,), max(0.0, (now - date).total_seconds())
        for name, expiries in token_expiries.items():
            for credential, expiry in expiries.items():
                yield "rollout_token_expiry_timestamp_seconds", (name, credential), expiry.timestamp()
        yield from ((name, labels, count) for (name, labels), count in counters)
        for name, when in last_success_at.items():
            yield "rollout_last_pass_timestamp_seconds", (name,), when.timestamp()
        yield from (("rollout_pipeline_failing", labels, 1) for labels in pass_errors.items())
        yield from (("rollout_failure", labels, 1) for labels in failures)
        for reading in readings:
            current = replace(reading, outage=True) if reading.labels in down else reading
            for name, labels, value in current.samples(now):
                yield name, (*reading.labels, *labels), value

    def _count_pass(self, pipeline: str, result: str, seconds: float) -> None:
        self.counters["rollout_passes", (pipeline, result)] += 1
        self.counters["rollout_pass_seconds", (pipeline,)] += seconds  # type: ignore[assignment]

    def _count_changes(self, before: WorkloadMetrics | None, after: WorkloadMetrics) -> int:
        """Count the changes between two readings of a workload, and return the GPUs saved from a restart.

        A restart is avoided when the source rewrites the wanted revision in an equivalent form, such as
        `1000m` for `1`. The controller would hash that differently, but the recorded text is published in its
        place.
        """
        # A workload's first reading has nothing to be compared with.
        if before is None:
            return 0
        if before.stable and after.stable != before.stable:
            self.counters["rollout_completions", after.labels] += 1
        if after.rejection_reason and after.rejection_reason != before.rejection_reason:
            self.counters["rollout_given_up", (*after.labels, after.rejection_reason)] += 1
        respelling = after.respelling
        if respelling is None or (after.labels, respelling) in self.counted_respellings:
            return 0
        self.counted_respellings.add((after.labels, respelling))
        # The source also switched revisions, so pods would have restarted anyway.
        if before.wanted_revision != respelling.revision:
            return 0
        self.count_avoided_restarts(after.labels, respelling.pods, respelling.gpus)
        return respelling.gpus


def _readings(report: Report) -> Iterator[WorkloadMetrics]:
    for workload in report.workloads:
        if not workload.removed:
            yield workload_metrics_of(report.pipeline, workload)
