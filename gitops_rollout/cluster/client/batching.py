"""Replace many single reads of one kind by one cluster-wide list.

One workload in mid-rollout needs a few requests. A thousand of them then need a few lists instead of
thousands of requests. Each list is a snapshot, and is discarded at the end of the pass.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import TypeAlias

from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.cluster.client.unplaced_pods import list_unplaced_pods
from gitops_rollout.errors import NotReadable, NotServed
from gitops_rollout.ports import Admission, Cluster

MAX_SINGLE_REQUESTS = 20
"""How many requests for one kind are sent individually before the whole kind is listed."""

_Query: TypeAlias = tuple[str, str, tuple[str, ...]]
"""The API version, the kind, and the label keys that its objects are selected by."""
_Index: TypeAlias = Mapping[tuple[str, ...], tuple[Object, ...]]
"""Objects indexed by namespace and name, or by namespace and the values of those labels."""


class BatchedCluster:
    """A `Cluster` that wraps another one and batches its reads. Use it for one pass only."""

    def __init__(
        self, cluster: Cluster, versions: Cluster | None = None, admission: Admission | None = None
    ) -> None:
        """`versions` is the same cluster, read in a cheaper way that may leave out all but the metadata."""
        self.admission = admission
        """Dry runs on the same connection, if the cluster offers them."""
        self._cluster = cluster
        self._versions = versions or cluster
        self._request_counts: Counter[_Query] = Counter()
        self._lists: dict[_Query, _Index | None] = {}
        self._not_served: dict[tuple[str, str], str] = {}

    def versions_only(self, requests: Iterable[tuple[str, str, Mapping[str, str]]]) -> Cluster:
        """Return a cluster for a caller that only compares the versions of objects.

        `requests` announces its reads by API version, kind and labels. The frequent kinds are listed at once.
        """
        view = BatchedCluster(self._versions)
        view._not_served = self._not_served
        counts = Counter((api_version, kind, tuple(sorted(labels))) for api_version, kind, labels in requests)
        view._request_counts.update(
            {query: count for query, count in counts.items() if count > MAX_SINGLE_REQUESTS}
        )
        return view

    def live(self, api_version: str, kind: str, namespace: str, name: str) -> Object | None:
        index = self._index_if_frequent((api_version, kind, ()))
        if index is None:
            with self._if_served(api_version, kind):
                return self._cluster.live(api_version, kind, namespace, name)
        return next(iter(index.get((namespace, name), ())), None)

    def listed(
        self, api_version: str, kind: str, namespace: str, labels: Mapping[str, str]
    ) -> tuple[Object, ...]:
        names = tuple(sorted(labels))
        is_indexed = namespace and labels and all(labels.values())  # an empty value matches any
        index = self._index_if_frequent((api_version, kind, names)) if is_indexed else None
        if index is None:
            with self._if_served(api_version, kind):
                return self._cluster.listed(api_version, kind, namespace, labels)
        return index.get((namespace, *(labels[name] for name in names)), ())

    def _list_unplaced(self) -> tuple[Object, ...]:
        return list_unplaced_pods(self._cluster)

    def said(self, pod: Object, port: int, path: str) -> Json:
        return self._cluster.said(pod, port, path)

    def close(self) -> None:
        self._cluster.close()

    @contextmanager
    def _if_served(self, api_version: str, kind: str) -> Iterator[None]:
        """Look for a kind that is not installed only once, because each search repeats API discovery."""
        if (api_version, kind) in self._not_served:
            raise NotServed(self._not_served[api_version, kind])
        try:
            yield
        except NotServed as error:
            self._not_served[api_version, kind] = str(error)
            raise

    def _index_if_frequent(self, query: _Query) -> _Index | None:
        """Count a request, and return the kind's index once it is worth listing; None means request
        singly.
        """
        self._request_counts[query] += 1
        if query not in self._lists and self._request_counts[query] > MAX_SINGLE_REQUESTS:
            self._lists[query] = self._list_and_index(query)
        return self._lists.get(query)

    def _list_and_index(self, query: _Query) -> _Index | None:
        """List and index a kind across all namespaces; None if our account may not."""
        api_version, kind, names = query
        try:
            items = self._cluster.listed(api_version, kind, "", dict.fromkeys(names, ""))
        except NotReadable:
            return None
        index: dict[tuple[str, ...], tuple[Object, ...]] = {}
        for item in items:
            metadata = mapping(item.get("metadata"))
            labels = mapping(metadata.get("labels"))
            values = [text(labels.get(name)) for name in names] or [text(metadata.get("name"))]
            key = (text(metadata.get("namespace")), *values)
            index[key] = (*index.get(key, ()), item)
        return index
