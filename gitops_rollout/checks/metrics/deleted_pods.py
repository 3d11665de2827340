"""Remember a rollout's deleted pods for as long as Prometheus may still show them as scraped.

Otherwise each of them would look like another cluster's pod for a minute, and delay the next step. Without
this memory, as after a restart, only that delay returns.
"""

from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.series_origin import OwnPods

_REMEMBERED = timedelta(minutes=3)


@dataclass(frozen=True, slots=True)
class _Seen:
    identifiers: tuple[str, ...]
    gone_since: datetime | None = None

    def is_recent(self, now: datetime) -> bool:
        return self.gone_since is None or abs(now - self.gone_since) < _REMEMBERED


@dataclass
class DeletedPods:
    """The pods that the passes of one pipeline have seen, by workload and name."""

    _seen: dict[WorkloadKey, dict[str, _Seen]] = field(default_factory=dict)

    def record(self, key: WorkloadKey, pods: OwnPods, now: datetime) -> None:
        """Note the pods that exist now. An empty list may only mean that the cluster was not read."""
        if not pods:
            return
        former = {
            name: _Seen(seen.identifiers, seen.gone_since or now)
            for name, seen in self._seen.get(key, {}).items()
            if seen.is_recent(now)
        }
        self._seen[key] = former | {name: _Seen(identifiers) for name, identifiers in pods.items()}

    def forget(self, key: WorkloadKey) -> None:
        self._seen.pop(key, None)

    def add_to(self, key: WorkloadKey, pods: OwnPods, now: datetime) -> OwnPods:
        """Return the existing pods, and those that have just been deleted."""
        known = self._seen.get(key, {}) if pods else {}
        return {**{name: seen.identifiers for name, seen in known.items() if seen.is_recent(now)}, **pods}
