"""Notices the restarts that parking avoids, for the metrics.

A controller that names another revision for the very same generation of an object hashes otherwise than
before: it was upgraded, and would have restarted what the partition protects (K6 of docs/fidelity.md).
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.api.values import Json, Object, at
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import ClusterUnavailable
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.upgrade import Size, sizes
from gitops_rollout.reconcile.observed import ClusterObserver
from gitops_rollout.reconcile.report import Report

EVERY = timedelta(minutes=5)


@dataclass(slots=True)
class Parked:
    """The parked workloads of one pipeline: which generation each had at the last look, and where it went."""

    seen: dict[WorkloadKey, tuple[Json, str]] = field(default_factory=dict)
    looked: datetime | None = None

    def passed(self, report: Report) -> None:
        """Take up which workloads are parked."""
        for one in report.workloads:
            if one.state is not None and one.state.candidate is None and one.state.accepted.terms.parking:
                self.seen.setdefault(one.key, (None, ""))
            else:
                self.seen.pop(one.key, None)

    def spared(
        self, look: ClusterObserver, kinds: Mapping[str, Kind], now: datetime
    ) -> Iterator[tuple[WorkloadKey, Size]]:
        """Give what an upgrade since the last look has not restarted."""
        if self.looked is not None and abs(now - self.looked) < EVERY:
            return
        self.looked = now
        with suppress(ClusterUnavailable):
            for key in self.seen:
                kind = kinds[key.kind]
                live = look.cluster.live(kind.api_versions[0], key.kind, key.namespace, key.name) or {}
                footprint = sizes(kind, live) if self._rehashed(key, kind, live) else None
                if footprint is not None and not footprint[1].pods:
                    yield key, footprint[0]

    def _rehashed(self, key: WorkloadKey, kind: Kind, live: Object) -> bool:
        generation: Json = [at(live, "metadata", "uid"), at(live, "status", "observedGeneration")]
        (before, went), goes = self.seen[key], kind.observed.unsettled(live)
        self.seen[key] = generation, goes
        return generation == before and goes not in ("", went)
