"""Detect the pod restarts that parking avoided, so that the metrics can count them.

As in a StatefulSet, a controller does not update the replicas below a workload's partition. Parking is the
policy option that keeps the partition at 100% between rollouts. It guards against a rehash: an upgraded
controller hashes an unchanged spec differently, takes it for a new revision, and restarts every pod that no
partition protects.

A rehash shows in the live object: its status names a new target revision although its generation is the same.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.workloads.changes.controller_upgrade import PodFootprint, count_pods_at_risk
from gitops_rollout.workloads.protocol import Kind

CHECK_INTERVAL = timedelta(minutes=5)
"""The minimum time between two reads of the parked workloads from the cluster."""


@dataclass(slots=True)
class ParkingMonitor:
    """Tracks the parked workloads of one pipeline."""

    last_readings: dict[WorkloadKey, tuple[Json, str]] = field(default_factory=dict)
    """Parked workload → its reading at `last_read_at`; `(None, "")` before the first read.

    A reading is the live object's UID and observed generation, and the description of the update that its
    status shows (empty if it runs a single revision).
    """
    last_read_at: datetime | None = None
    """When the cluster was last read."""

    def update_after_pass(self, report: Report) -> None:
        """Update the set of parked workloads from the report of a pass."""
        for workload in report.workloads:
            state = workload.state
            if state is not None and state.is_parked:
                self.last_readings.setdefault(workload.key, (None, ""))
            else:
                self.last_readings.pop(workload.key, None)

    def avoided_restarts(
        self, observer: ClusterObserver, kinds: Mapping[str, Kind], now: datetime
    ) -> Iterator[tuple[WorkloadKey, PodFootprint]]:
        """Yield each workload that parking saved from a restart since the last read, with its pods
        and GPUs.
        """
        if self.last_read_at is not None and abs(now - self.last_read_at) < CHECK_INTERVAL:
            return
        self.last_read_at = now
        with suppress(ClusterUnavailable):
            for key in self.last_readings:
                kind = kinds[key.kind]
                live = observer.cluster.live(kind.api_versions[0], key.kind, key.namespace, key.name) or {}
                if not self._detect_rehash(key, kind, live):
                    continue
                if (footprints := count_pods_at_risk(kind, live)) is not None:
                    whole_workload, unprotected = footprints
                    if not unprotected.pods:
                        yield key, whole_workload

    def _detect_rehash(self, key: WorkloadKey, kind: Kind, live: Object) -> bool:
        """Record the live status, and return whether it shows a new revision for the same generation."""
        generation: Json = [at(live, "metadata", "uid"), at(live, "status", "observedGeneration")]
        previous_generation, previous_update = self.last_readings[key]
        update = kind.observed.describe_update(live)  # empty unless the status shows several revisions
        self.last_readings[key] = generation, update
        return generation == previous_generation and update not in ("", previous_update)
