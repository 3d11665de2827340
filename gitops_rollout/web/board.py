"""What the passes have found, kept for whoever looks: cost follows what changed."""

from collections import deque
from dataclasses import dataclass, field
from threading import Lock

from gitops_rollout.reconcile.report import Report
from gitops_rollout.web.rows import Row, row_of

_CHANGES = 1_000
"""So many changes are remembered for pages that were away; who was away for longer reads all."""


@dataclass(slots=True)
class Board:
    """The rows of all workloads. Passes write it, each in its own thread; pages read it."""

    rows: dict[str, Row] = field(default_factory=dict)
    """By their places (`Row.place`)."""
    heads: dict[str, str] = field(default_factory=dict)
    """Pipeline → the head of its output that was seen last."""
    failing: dict[str, str] = field(default_factory=dict)
    """Pipeline → the error that lasts."""
    version: int = 0
    """Rises with every change."""
    changes: deque[tuple[int, str]] = field(default_factory=lambda: deque(maxlen=_CHANGES))
    """The newest versions, and the place of what each changed; empty: all of a pipeline."""
    _lock: Lock = field(default_factory=Lock)

    def knows(self, pipeline: str) -> bool:
        """Say whether anything was ever told of a pipeline."""
        return pipeline in self.heads

    def passed(self, report: Report) -> None:
        """Take what a pass found. What it did not look at stays as it was."""
        if report.idle:
            self._with_repair(report.pipeline)
            return
        updates = [(row_of(report.pipeline, one), one.removed) for one in report.workloads]
        with self._lock:
            self.failing.pop(report.pipeline, None)
            if report.output:
                self.heads[report.pipeline] = report.output
            for row, removed in updates:
                if removed:
                    self.rows.pop(row.place, None)
                elif self.rows.get(row.place) == row:
                    continue
                else:
                    self.rows[row.place] = row
                self._note(row.place)

    def failed(self, pipeline: str, why: str) -> None:
        """Take that passes of a pipeline fail, and why."""
        with self._lock:
            if self.failing.get(pipeline) != why:
                self.failing[pipeline] = why
                self._note("")

    def forget(self, pipeline: str) -> None:
        """Take that there is no such pipeline any more."""
        with self._lock:
            for place in [place for place, row in self.rows.items() if row.pipeline == pipeline]:
                del self.rows[place]
            self.heads.pop(pipeline, None)
            self.failing.pop(pipeline, None)
            self._note("")

    def _with_repair(self, pipeline: str) -> None:
        with self._lock:
            if self.failing.pop(pipeline, None) is not None:
                self._note("")

    def _note(self, place: str) -> None:
        self.version += 1
        self.changes.append((self.version, place))

    def listed(self) -> tuple[Row, ...]:
        """Give all rows: what is blocked first, then what has waited longest."""
        with self._lock:
            rows = [*self.rows.values()]
        return tuple(sorted(rows, key=lambda row: row.order))
