"""Asking pods themselves whether they answer requests, where Kubernetes' Ready does not say so."""

from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from gitops_rollout.api.values import Object, at, text
from gitops_rollout.errors import ClusterUnavailable
from gitops_rollout.kinds.observed import Observed
from gitops_rollout.observe.replicas import is_ready
from gitops_rollout.observe.unseen import Unseen
from gitops_rollout.ports import Cluster

_AT_ONCE = 16
"""One pod that hangs delays no other, and all of them a pass by one deadline for so many."""


def closed(
    cluster: Cluster, observed: Observed, pods: Iterable[tuple[Object, Object]]
) -> Mapping[str, str | Unseen]:
    """Give what each pod lacks that does not answer requests, by its UID; `pods` come with the object that
    they are of, as it is published.
    """
    doors = ((pod, observed.door(pod, published)) for published, pod in pods if is_ready(pod))
    asked = [(pod, port) for pod, port in doors if port is not None]
    if not asked:
        return {}

    def lacks(door: tuple[Object, int]) -> str | Unseen:
        try:
            return observed.lacks(partial(cluster.said, *door))
        except ClusterUnavailable as error:
            return Unseen(f"{text(at(door[0], 'metadata', 'name'))} does not report it: {error}")

    with ThreadPoolExecutor(_AT_ONCE) as pool:
        found = zip(asked, pool.map(lacks, asked), strict=True)
        return {text(at(pod, "metadata", "uid")): lack for (pod, _), lack in found if lack}
