"""Detect pods that were lost to a node drain, a preemption or a node failure, and did not crash."""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import replace

from gitops_rollout.api.json_values import Object, at, name_of, text
from gitops_rollout.cluster.observe.optional_reads import find_condition
from gitops_rollout.cluster.observe.read_results import Listed, Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import is_ready
from gitops_rollout.cluster.observe.room.nodes import is_open, node_of
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.model import Health


def find_disruption_time(pod: Object) -> str:
    """Return when a drain, a preemption or the loss of its node stopped a pod; empty if none did."""
    condition = find_condition(pod, "DisruptionTarget")
    # Only the kubelet sets this reason, and it evicts the pods that use more than they request.
    is_own_fault = at(pod, "status", "reason") == "Evicted"
    if at(condition, "status") != "True" or is_own_fault or is_ready(pod):
        return ""
    return text(at(condition, "lastTransitionTime"))


def list_nodes(pods: Iterable[Object]) -> tuple[str, ...]:
    """Return the node of each pod that is placed and has not ended or lost touch with its node."""
    names = (node_of(pod) for pod in pods if not _has_left_node(pod))
    return tuple(sorted(filter(None, names)))


def _has_left_node(pod: Object) -> bool:
    # When a kubelet falls silent, the control plane resets only `Ready`.
    is_cut_off = at(find_condition(pod, "ContainersReady"), "status") == "True" and not is_ready(pod)
    return is_cut_off or at(pod, "status", "phase") == "Failed"


def add_lost_nodes(
    observation: Observation, health: Health | None, read_nodes: Callable[[], Listed]
) -> Observation:
    """Record whether a pod of the candidate has left a node that is out of service."""
    pods = observation.pods
    if pods is None or health is None:
        return observation
    vacated = Counter(health.nodes) - Counter(pods.nodes)
    nodes = read_nodes() if vacated else ()
    if isinstance(nodes, Unreadable) or not nodes:
        return observation
    in_service = {name_of(node) for node in nodes if is_open(node)}
    return replace(observation, pods=replace(pods, has_lost_node=not vacated.keys() <= in_service))
