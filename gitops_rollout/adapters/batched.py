"""A cluster of which whole kinds are listed when many of their objects are asked for.

One workload on the move costs a few questions; a thousand of them cost a few lists, and not thousands of
questions. What a list holds is of one moment in this look, and is let go with it.
"""

from collections import Counter
from collections.abc import Mapping
from typing import TypeAlias

from gitops_rollout.api.values import Json, Object, at, mapping, text
from gitops_rollout.errors import NotReadable
from gitops_rollout.ports import Cluster

FEW = 20
"""So many questions about one kind are asked singly."""

_Kind: TypeAlias = tuple[str, str, tuple[str, ...]]
"""Version, kind, and the labels that its objects are chosen by: their names."""
_Objects: TypeAlias = Mapping[tuple[str, ...], tuple[Object, ...]]
"""By namespace and name, or by namespace and the values of those labels."""


class BatchedCluster:
    """The Cluster port over another one, for one look."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._asked: Counter[_Kind] = Counter()
        self._lists: dict[_Kind, _Objects | None] = {}

    def live(self, api_version: str, kind: str, namespace: str, name: str) -> Object | None:
        found = self._gathered((api_version, kind, ()))
        if found is None:
            return self._cluster.live(api_version, kind, namespace, name)
        return next(iter(found.get((namespace, name), ())), None)

    def listed(
        self, api_version: str, kind: str, namespace: str, labels: Mapping[str, str]
    ) -> tuple[Object, ...]:
        names = tuple(sorted(labels))
        found = self._gathered((api_version, kind, names)) if namespace and labels else None
        if found is None:
            return self._cluster.listed(api_version, kind, namespace, labels)
        return found.get((namespace, *(labels[name] for name in names)), ())

    def said(self, pod: Object, port: int, path: str) -> Json:
        return self._cluster.said(pod, port, path)

    def close(self) -> None:
        self._cluster.close()

    def _gathered(self, what: _Kind) -> _Objects | None:
        """Give all objects of a kind, when it was asked for often enough; None: ask singly."""
        self._asked[what] += 1
        if what not in self._lists and self._asked[what] > FEW:
            self._lists[what] = self._all(what)
        return self._lists.get(what)

    def _all(self, what: _Kind) -> _Objects | None:
        """List a kind in all namespaces; None where our account may not, and single questions go on."""
        api_version, kind, names = what
        try:
            listed = self._cluster.listed(api_version, kind, "", dict.fromkeys(names, ""))
        except NotReadable:
            return None
        found: dict[tuple[str, ...], tuple[Object, ...]] = {}
        for one in listed:
            labels = mapping(at(one, "metadata", "labels"))
            values = [text(labels.get(name)) for name in names] or [text(at(one, "metadata", "name"))]
            place = (text(at(one, "metadata", "namespace")), *values)
            found[place] = (*found.get(place, ()), one)
        return found
