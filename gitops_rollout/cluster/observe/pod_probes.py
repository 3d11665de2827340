"""Probe pods over HTTP to learn whether they can serve requests.

Ready is not always enough: an NVIDIA Dynamo frontend, the pod that receives the requests, can be Ready before
it has found its workers. The workload kind's `WorkloadObserver` decides which pods need a probe, what to
request and how to read the response. This module sends the requests, through the API server's pod proxy.
"""

from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Protocol

from gitops_rollout.api.errors import ClusterUnavailable, NotPermitted
from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import is_ready
from gitops_rollout.workloads.observation.observer import WorkloadObserver

_PARALLEL_PROBES = 16
"""Probes run in parallel, so hanging pods cost the pass only one timeout per this many pods."""


class PodProxy(Protocol):
    """The part of a `Cluster` that sends requests to pods."""

    def said(self, pod: Object, port: int, path: str) -> Json: ...


def find_non_serving_pods(
    cluster: PodProxy, kind_observer: WorkloadObserver, pods: Iterable[tuple[Object, Object]]
) -> Mapping[str, str | Unreadable]:
    """Probe the Ready pods, and return the reason for each one that is not serving, by pod UID.

    `pods` pairs each pod with the manifest of its workload on the output branch, as (manifest, pod). If a
    probe itself fails, the reason is an `Unreadable`: it is unknown whether that pod serves.
    """
    ready_pods = [(manifest, pod) for manifest, pod in pods if is_ready(pod)]

    def probe(manifest: Object, pod: Object, port: int) -> str | Unreadable:
        """Return why the pod cannot serve, or an empty string if it can."""
        get_from_pod = partial(cluster.said, pod, port)  # GETs a path, and returns the JSON response
        try:
            expected_models = kind_observer.expected_models(pod, manifest, ready_pods)
            return kind_observer.why_not_serving(get_from_pod, expected_models)
        except ClusterUnavailable as error:
            why = f"{text(at(pod, 'metadata', 'name'))} does not report it: {error}"
            return Unreadable(why, isinstance(error, NotPermitted))

    with ThreadPoolExecutor(_PARALLEL_PROBES) as pool:
        probes = {
            text(at(pod, "metadata", "uid")): pool.submit(probe, manifest, pod, port)
            for manifest, pod in ready_pods
            if (port := kind_observer.readiness_port(pod, manifest)) is not None
        }
        return {uid: reason for uid, future in probes.items() if (reason := future.result())}
