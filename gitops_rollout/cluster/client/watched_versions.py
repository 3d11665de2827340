"""Keep the answers of version checks from pass to pass, for as long as a watch reports no change.

A pass asks for versions only to find out whether it may leave a waiting rollout alone. A rollout that is
planned reads fresh objects. An answer is kept only if its watch was open before the request was sent, and is
dropped when that watch ends.
"""

import time
from collections.abc import Callable, Hashable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from gitops_rollout.api.errors import NotServed
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.cluster.client.node_pods import list_pods_on
from gitops_rollout.infra.ports import Cluster

ALL_NAMESPACES = ""
NOT_SERVED_SECONDS = 300
"""How long a kind counts as not installed. No watch can report its installation."""


class Watched(NamedTuple):
    """The objects of one watch."""

    api_version: str
    kind: str
    label: str = ""
    """A label selector."""


@dataclass
class WatchedVersions:
    """The answers of one cluster. Passes and watches call it from their own threads."""

    request_watch: Callable[[Watched], None] = lambda _watched: None
    """Called for each request that no open watch covers."""
    clock: Callable[[], float] = time.monotonic
    _answers: dict[Watched, dict[str, dict[Hashable, Any]]] = field(default_factory=dict)
    """By open watch, namespace and request."""
    _not_served: dict[Watched, tuple[float, str]] = field(default_factory=dict)

    def record_change(self, watched: Watched, namespace: str) -> None:
        """Drop the answers that a change may outdate. A watch opens with a change in all namespaces."""
        if namespace == ALL_NAMESPACES:
            self._answers[watched] = {}
        for scope in (namespace, ALL_NAMESPACES):
            self._answers.get(watched, {}).pop(scope, None)

    def record_end(self, watched: Watched) -> None:
        self._answers.pop(watched, None)

    def recall[T](
        self, kind: Watched, namespace: str, labels: Iterable[str], request: Hashable, send: Callable[[], T]
    ) -> T:
        """Return the kept answer to a request that selects by these label keys, or else send it."""
        until, message = self._not_served.get(kind, (0, ""))
        if message and self.clock() < until:
            raise NotServed(message)
        watches = (self._answers.get(kind._replace(label=label)) for label in ("", *labels))
        by_namespace = next((each for each in watches if each is not None), None)
        # A change during the request detaches this dictionary, so the outdated answer is never found.
        answers = {} if by_namespace is None else by_namespace.setdefault(namespace, {})
        if request not in answers:
            try:
                answers[request] = send()
            except NotServed as error:
                self._not_served[kind] = self.clock() + NOT_SERVED_SECONDS, str(error)
                raise
        if by_namespace is None:
            self.request_watch(kind)
        answer: T = answers[request]
        return answer


@dataclass(frozen=True)
class WatchedCluster:
    """A `Cluster` that sends only the requests for which `versions` has no answer."""

    cluster: Cluster
    versions: WatchedVersions

    def live(self, api_version: str, kind: str, namespace: str, name: str) -> Object | None:
        send = partial(self.cluster.live, api_version, kind, namespace, name)
        return self.versions.recall(Watched(api_version, kind), namespace, (), name, send)

    def listed(
        self, api_version: str, kind: str, namespace: str, labels: Mapping[str, str]
    ) -> tuple[Object, ...]:
        send = partial(self.cluster.listed, api_version, kind, namespace, labels)
        request = frozenset(labels.items())
        return self.versions.recall(Watched(api_version, kind), namespace, labels, request, send)

    def list_pods_on(self, node: str) -> tuple[Object, ...]:
        return list_pods_on(self.cluster, node)

    def said(self, pod: Object, port: int, path: str) -> Json:
        return self.cluster.said(pod, port, path)

    def close(self) -> None:
        self.cluster.close()
