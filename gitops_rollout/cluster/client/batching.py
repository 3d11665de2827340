"""Replace many single reads of one kind by one cluster-wide list.

One workload in mid-rollout needs a few requests. A thousand of them then need a few lists instead of
thousands of requests. Each list is a snapshot, and is discarded at the end of the pass.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager

from gitops_rollout.api.errors import NotReadable, NotServed
from gitops_rollout.api.json_values import Json, Object, labels_of, mapping, name_of, text
from gitops_rollout.cluster.client.node_pods import list_pods_on
from gitops_rollout.cluster.client.watched_versions import WatchedCluster, WatchedVersions
from gitops_rollout.infra.ports import Admission, Cluster
from gitops_rollout.workloads.observation.owner_label import HASH_LABEL, OWNER_LABEL, with_derived_labels

MAX_SINGLE_REQUESTS = 20
"""How many requests for one kind are sent individually before the whole kind is listed."""

type _Query = tuple[str, str, tuple[str, ...]]
"""The API version, the kind, and the label keys that its objects are selected by."""
type _Scope = tuple[str, str, str]
"""The API version, the kind and the namespace."""
type _Index = Mapping[tuple[str, ...], tuple[Object, ...]]
"""Objects indexed by namespace and the values of those labels. Without labels, by namespace and name too."""

_OWNED_PODS: _Query = ("v1", "Pod", (OWNER_LABEL,))
_MAX_NAMESPACE_LISTS = 5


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
        self._is_versions_only = False
        self._announced_namespaces = 0
        self._shared_scopes: set[_Scope] = set()
        """The kinds of which one list per namespace answers all reads."""
        self._answers: dict[tuple[_Scope, frozenset[tuple[str, str]]], tuple[Object, ...]] = {}
        self._owned_pods: dict[str, _Index | None] = {}
        """The pods of Deployments, by the namespace that was listed. "" stands for all namespaces."""

    def versions_only(
        self, requests: Sequence[tuple[_Scope, Iterable[str]]], watched: WatchedVersions | None = None
    ) -> Cluster:
        """Return a cluster for a caller that only compares the versions of objects.

        `requests` announces its reads, each with its label keys. The frequent kinds are listed at once, and
        so is a namespace in which a kind is read twice. Pods are too many for that.
        """
        view = BatchedCluster(WatchedCluster(self._versions, watched) if watched else self._versions)
        view._not_served = self._not_served
        view._is_versions_only = True
        scopes = Counter(scope for scope, _ in requests)
        view._announced_namespaces = sum(kind == "Pod" for _, kind, _ in scopes)
        view._shared_scopes = {
            scope for scope, count in scopes.items() if count > 1 and scope[1] != "Pod" and scope[2]
        }
        counts = Counter((version, kind, tuple(sorted(labels))) for (version, kind, _), labels in requests)
        view._request_counts.update(
            {query: count for query, count in counts.items() if count > MAX_SINGLE_REQUESTS}
        )
        return view

    def live(self, api_version: str, kind: str, namespace: str, name: str) -> Object | None:
        index = self._index_if_frequent((api_version, kind, ()))
        if index is not None:
            return next(iter(index.get((namespace, name), ())), None)
        if (items := self._list_if_shared((api_version, kind, namespace))) is not None:
            return next((item for item in items if name_of(item) == name), None)
        with self._if_served(api_version, kind):
            return self._cluster.live(api_version, kind, namespace, name)

    def listed(
        self, api_version: str, kind: str, namespace: str, labels: Mapping[str, str]
    ) -> tuple[Object, ...]:
        names = tuple(sorted(labels))
        # An empty value matches any. Without labels, the whole cluster's objects would take too much memory.
        is_indexed = namespace and all(labels.values()) and (labels or self._is_versions_only)
        index = self._index_if_frequent((api_version, kind, names)) if is_indexed else None
        if index is not None:
            return index.get((namespace, *(labels[name] for name in names)), ())
        if (items := self._list_if_shared((api_version, kind, namespace))) is not None:
            return tuple(item for item in items if _has_labels(item, labels))
        return self._request_list((api_version, kind, namespace), labels)

    def _list_if_shared(self, scope: _Scope) -> tuple[Object, ...] | None:
        """Return None if the objects should be requested singly."""
        try:
            return self._request_list(scope, {}) if scope in self._shared_scopes else None
        except NotReadable:
            self._shared_scopes.remove(scope)
            return None

    def _request_list(self, scope: _Scope, labels: Mapping[str, str]) -> tuple[Object, ...]:
        """Reuse an identical list only for comparing versions, because a decision needs fresh objects."""
        request = (scope, frozenset(labels.items()))
        if request in self._answers:
            return self._answers[request]
        with self._if_served(*scope[:2]):
            items = self._cluster.listed(*scope, labels)
        if self._is_versions_only:
            self._answers[request] = items
        return items

    def find_owned_pods(self, namespace: str, owner: str) -> tuple[Object, ...] | None:
        """Return a Deployment's pods from a shared list, or None if they should be requested singly.

        No selector leaves out the pods of other people's Deployments. So each namespace is listed on its
        own, unless there are many.
        """
        if not self._count_request(_OWNED_PODS):
            return None
        namespaces = max(self._announced_namespaces, len(self._owned_pods) + 1)
        has_many = namespaces > _MAX_NAMESPACE_LISTS and namespace not in self._owned_pods
        for scope in ("", namespace) if has_many else (namespace,):
            if scope not in self._owned_pods:
                self._owned_pods[scope] = self._list_and_index(_OWNED_PODS, scope)
            if (index := self._owned_pods[scope]) is not None:
                return index.get((namespace, owner), ())
        return None

    def list_pods_on(self, node: str) -> tuple[Object, ...]:
        return list_pods_on(self._cluster, node)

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

    def _count_request(self, query: _Query) -> bool:
        """Count a request, and return whether its kind is now worth listing."""
        self._request_counts[query] += 1
        return self._request_counts[query] > MAX_SINGLE_REQUESTS

    def _index_if_frequent(self, query: _Query) -> _Index | None:
        """Return the kind's index once it is worth listing; None means request singly."""
        if query not in self._lists and self._count_request(query):
            self._lists[query] = self._list_and_index(query)
        return self._lists.get(query)

    def _list_and_index(self, query: _Query, scope: str = "") -> _Index | None:
        """List and index a kind in one namespace, or else in all; None if our account may not."""
        api_version, kind, names = query
        selector = dict.fromkeys((HASH_LABEL,) if query == _OWNED_PODS else names, "")
        try:
            with self._if_served(api_version, kind):
                items = self._cluster.listed(api_version, kind, scope, selector)
        except NotReadable:
            return None
        index: dict[tuple[str, ...], list[Object]] = {}
        for item in map(with_derived_labels, items) if query == _OWNED_PODS else items:
            metadata = mapping(item.get("metadata"))
            labels = labels_of(item)
            namespace = text(metadata.get("namespace"))
            index.setdefault((namespace, *(text(labels.get(name)) for name in names)), []).append(item)
            if not names:
                index[namespace, text(metadata.get("name"))] = [item]
        return {key: tuple(found) for key, found in index.items()}


def _has_labels(item: Object, labels: Mapping[str, str]) -> bool:
    own = labels_of(item)
    return all(name in own and value in ("", own[name]) for name, value in labels.items())
