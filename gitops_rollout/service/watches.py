"""Looks earlier when something moves in a cluster that a pipeline waits for.

Polling stays what counts: whatever is missed here, the next tick sees. While nothing waits for the cluster,
nobody listens to it.
"""

import logging
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from threading import Event, Thread
from typing import Protocol

from gitops_rollout.adapters.configured import open_watch
from gitops_rollout.api.settings import Pipeline, Settings
from gitops_rollout.errors import RolloutError
from gitops_rollout.kinds.registry import KINDS
from gitops_rollout.reconcile.report import Report

log = logging.getLogger("gitops_rollout")

GAP = 5.0
"""So many seconds are between two looks that were hinted at: pods of a group change in rows."""
PATIENCE = 60.0
"""So many seconds nobody listens to a server that was away, or does not let us."""


class Watch(Protocol):
    """Tells that objects change, as adapters/watch.py does."""

    def changes(self, api_version: str, kind: str, label: str = "") -> Generator[bool, None, None]: ...


@dataclass(frozen=True, slots=True)
class ClusterWatch:
    """Listens for one pipeline in threads of its own. `ring` asks for a pass."""

    name: str
    connect: Callable[[], Watch]
    ring: Callable[[str], None]
    waits: Event = field(default_factory=Event)
    """Set while anything waits for what the cluster shows."""
    moved: Event = field(default_factory=Event)
    stopped: Event = field(default_factory=Event)

    def start(self) -> None:
        """Begin; nothing is asked before a pass has something to wait for."""
        routes = ("gateway.networking.k8s.io/v1", "HTTPRoute", "")
        labels = [next(iter(kind.observed.pods(""))) for kind in KINDS.values()]
        for what in (routes, *(("v1", "Pod", label) for label in labels)):
            Thread(target=self._listen, args=what, daemon=True).start()
        Thread(target=self._wake, daemon=True).start()

    def stop(self) -> None:
        """End all threads; one that listens ends when the server speaks next, within a minute."""
        for event in (self.stopped, self.waits, self.moved):
            event.set()

    def passed(self, report: Report) -> None:
        """Take up whether anything waits for the cluster; an idle pass found nothing new about that."""
        if report.idle:
            return
        (self.waits.set if any(one.observes for one in report.workloads) else self.waits.clear)()

    def _listen(self, api_version: str, kind: str, label: str) -> None:
        while self.waits.wait() and not self.stopped.is_set():
            try:
                with closing(self.connect().changes(api_version, kind, label)) as changes:
                    for changed in changes:
                        if changed:
                            self.moved.set()
                        if self.stopped.is_set() or not self.waits.is_set():
                            break
            except RolloutError as error:
                log.debug("%s: the watch on %s pauses: %s", self.name, kind, error)
                self.stopped.wait(PATIENCE)

    def _wake(self) -> None:
        while self.moved.wait() and not self.stopped.is_set():
            self.moved.clear()
            if self.waits.is_set():
                self.ring(self.name)
            if self.stopped.wait(GAP):
                return


@dataclass
class ClusterWatches:
    """Who listens, by pipeline; begun when something waits for a cluster for the first time."""

    ring: Callable[[str], None] = lambda _name: None
    """Asks for a pass; nobody does before the rounds have begun."""
    _known: dict[str, tuple[Pipeline, ClusterWatch]] = field(default_factory=dict)

    def passed(self, settings: Settings, pipeline: Pipeline, report: Report) -> None:
        """Take up what a pass found."""
        if not pipeline.observes:
            self.forget(pipeline.name)
            return
        known, alert = self._known.get(pipeline.name, (None, None))
        if alert is None or known != pipeline:
            self.forget(pipeline.name)  # it listened under other settings
            connect = partial(open_watch, settings, pipeline)
            alert = ClusterWatch(pipeline.name, connect, self.ring)
            self._known[pipeline.name] = pipeline, alert
            alert.start()
        alert.passed(report)

    def forget(self, name: str) -> None:
        """Listen no more for a pipeline that is gone."""
        _, alert = self._known.pop(name, (None, None))
        if alert is not None:
            alert.stop()
