"""Check that the pools which the service generates select a Ready pod.

Replicas are counted by the controller's labels, and a pool may select by others, such as
`adopt.revisionLabel`. A Gateway accepts a pool without endpoints, and fails its requests.
"""

from collections.abc import Iterable, Sequence

from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.cluster.observe.replicas.from_pods import is_ready
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.workloads.routes.pools import Pool


def check_pools_select_pods(pools: Iterable[Pool], pods: Sequence[Object], namespace: str) -> Finding:
    """Check pools against all pods of their workload. A pool that an operator creates passes."""
    ready = [mapping(at(pod, "metadata", "labels")) for pod in pods if is_ready(pod)]
    for pool in pools:
        if pool.ours and not any(pool.selector.items() <= labels.items() for labels in ready):
            selector = ",".join(f"{name}={value}" for name, value in sorted(pool.selector.items()))
            return Finding(
                Answer.NO,
                f"{pool.backend.value} {pool.name} selects no Ready pod: none has {selector}",
                inspect_command=f"kubectl get pods -n {namespace} --show-labels",
            )
    return Finding(Answer.YES)
