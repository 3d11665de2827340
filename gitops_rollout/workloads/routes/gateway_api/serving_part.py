"""The part of a workload that takes requests."""

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.pod_labels import Exposure
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import NO_INJECTION


def find_serving(kind: Kind, key: WorkloadKey, spec: Object, component: str, endpoint: Endpoint) -> Exposure:
    """Return the pods behind an endpoint, and the Service and pool that the controller creates for them."""
    exposure = kind.exposure(spec, key, NO_INJECTION)
    service = f"{key.name}-{component}".lower().replace(".", "-")
    return Exposure(
        tuple(pod for pod in exposure.pods if pod.may_match({"matchLabels": {**endpoint.labels}})),
        exposure.generated & {(Backend.SERVICE.value, service), (Backend.POOL.value, endpoint.pool)},
    )
