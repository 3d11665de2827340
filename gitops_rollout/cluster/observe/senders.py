"""List the objects of a cluster that can send requests to the workloads of a namespace."""

from collections.abc import Callable
from dataclasses import dataclass

from gitops_rollout.cluster.observe.read_results import Listed, Unreadable
from gitops_rollout.source.passthrough.ways_in import SenderIndex

_SENDERS_ANYWHERE = (
    ("gateway.networking.k8s.io/v1", "HTTPRoute"),
    ("gateway.networking.k8s.io/v1", "GRPCRoute"),
    ("networking.istio.io/v1beta1", "VirtualService"),
    ("monitoring.coreos.com/v1", "ServiceMonitor"),
)
_SENDERS_NEARBY = (
    ("v1", "Service"),
    ("networking.k8s.io/v1", "Ingress"),
    ("inference.networking.k8s.io/v1", "InferencePool"),
    ("inference.networking.x-k8s.io/v1alpha2", "InferencePool"),
    ("networking.serving.volcano.sh/v1alpha1", "ModelServer"),
    ("apps/v1", "Deployment"),  # those of a whole cluster are too many to list in every pass
)


@dataclass(frozen=True, slots=True)
class LiveSenders:
    indexes: tuple[SenderIndex, ...] = ()
    unreadable: tuple[str, ...] = ()
    """The kinds that could not be listed in the namespace."""
    unreadable_elsewhere: tuple[str, ...] = ()
    """The kinds that could be listed only there."""


class SenderReader:
    """Reads the senders for the workloads of one pass, and indexes each list once."""

    def __init__(self, list_kind: Callable[[str, str, str], Listed]) -> None:
        self._list_kind = list_kind
        self._indexes: dict[tuple[str, str, str], SenderIndex] = {}

    def read(self, namespace: str) -> LiveSenders:
        indexes = []
        unreadable = []
        unreadable_elsewhere = []
        for api_version, kind in (*_SENDERS_ANYWHERE, *_SENDERS_NEARBY):
            is_wide = (api_version, kind) in _SENDERS_ANYWHERE
            everywhere = self._index((api_version, kind, "")) if is_wide else None
            index = everywhere or self._index((api_version, kind, namespace))
            if index is None:
                unreadable.append(kind)
                continue
            indexes.append(index)
            if is_wide and everywhere is None:
                unreadable_elsewhere.append(kind)
        return LiveSenders(tuple(indexes), tuple(dict.fromkeys(unreadable)), tuple(unreadable_elsewhere))

    def _index(self, read: tuple[str, str, str]) -> SenderIndex | None:
        listed = self._list_kind(*read)
        if isinstance(listed, Unreadable):
            return None
        if read not in self._indexes:
            self._indexes[read] = SenderIndex.of_cluster(listed)
        return self._indexes[read]
