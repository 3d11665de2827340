"""List the objects of a cluster that can attach to a route or a backend, whichever vendor defines them."""

from collections.abc import Callable, Iterable

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.cluster.observe.read_results import Listed, Unreadable
from gitops_rollout.source.passthrough.attachments.findings import LivePolicies
from gitops_rollout.source.passthrough.attachments.live_kinds import CRD, LiveKind, find_attaching_kinds
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex

_ROUTES = LiveKind("gateway.networking.k8s.io/v1", "HTTPRoute", "httproutes", is_policy=False)
"""A route can delegate to another one, which then inherits its policies."""


class PolicyReader:
    """Reads the policies for the workloads of one pass, and indexes each set of lists once."""

    def __init__(self, list_kind: Callable[[str, str, str], Listed]) -> None:
        """`list_kind` takes the API version, the kind and the namespace, and must not change its answers."""
        self._list_kind = list_kind
        self._indexes: dict[tuple[tuple[str, str, str], ...], ReferenceIndex] = {}

    def read(self, namespace: str, written: Iterable[Object] = ()) -> LivePolicies:
        """List all namespaces, or else this one. The kinds of `written` are tried even without their CRDs."""
        kinds = [_ROUTES]
        unreadable = []
        resources = []
        crds = self._list_kind(*CRD, "")
        if isinstance(crds, Unreadable):
            unreadable.append("customresourcedefinitions")
            names = {(text(value.get("apiVersion")), text(value.get("kind"))) for value in written}
            kinds += [LiveKind(api_version, kind, kind) for api_version, kind in sorted(names)]
        else:
            kinds += find_attaching_kinds(crds)
            resources = [kind.resource for kind in kinds if kind.is_policy]
        lists = {}
        for kind in kinds:
            for scope in dict.fromkeys(("", namespace)):
                listed = self._list_kind(kind.api_version, kind.kind, scope)
                if not isinstance(listed, Unreadable):
                    lists[kind.api_version, kind.kind, scope] = listed
                    break
                if kind.is_policy and not scope:
                    unreadable.append(kind.resource)
        reads = tuple(lists)
        if reads not in self._indexes:
            objects = (value for listed in lists.values() for value in listed)
            remaining = (value for value in objects if not at(value, "metadata", "deletionTimestamp"))
            self._indexes[reads] = ReferenceIndex.of(remaining)
        listed_kinds = {(api_version.rpartition("/")[0], kind) for api_version, kind, _ in reads}
        return LivePolicies(self._indexes[reads], listed_kinds, tuple(unreadable), tuple(resources))
