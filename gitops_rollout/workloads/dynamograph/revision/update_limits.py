"""How many replicas the operator stops at once when it updates a graph in place."""

import re

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.workloads.dynamograph.constants import GROVE_STRATEGY
from gitops_rollout.workloads.dynamograph.controllers import OperatorBehavior, possible_behaviors
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.replica_limits import min_replicas
from gitops_rollout.workloads.dynamograph.revision.budgets import read_max_unavailable, with_budgets
from gitops_rollout.workloads.dynamograph.revision.controls import ON_DELETE, component_replicas
from gitops_rollout.workloads.dynamograph.revision.restarts import find_restarts
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_down, resolve_up

_LIMIT_PREFIX = "nvidia.com/deployment-rolling-update-max-"
_DEFAULT_LIMIT = "25%"
_INTEGER = re.compile(r"[0-9]{1,9}", re.ASCII)


def count_stopped_first(
    before: Object, after: Object, controls: Object, operator_mode: Dynamo | None, version: str | None
) -> Thresholds:
    """Count them for each component that restarts. If mode or release is unknown, take the worst."""
    restarts = find_restarts(before, after, version)
    limits = count_unavailable(after, controls, operator_mode, version)
    return {name: limit for name, limit in limits.items() if name in restarts}


def count_unavailable(
    text: Object, controls: Object, operator_mode: Dynamo | None, version: str | None
) -> Thresholds:
    """Count them for an update of every component."""
    modes = possible_behaviors(operator_mode, version, text, controls)
    graph = GraphManifest(with_budgets(text, controls))
    return {
        name: min(
            max(_find_limit(graph, controls, component, mode) for mode in modes),
            component_replicas(controls, name),
        )
        for name, component in graph.by_name().items()
    }


def _find_limit(graph: GraphManifest, controls: Object, component: Component, mode: OperatorBehavior) -> int:
    if not mode.surges:  # Grove ignores the annotations of Deployments
        return _find_grove_limit(controls, component)
    if component.is_worker and not mode.deletes_old_workers:
        return 0
    is_scaled_by_operator = component.is_worker and mode.mode is Dynamo.LWS
    if component.multinode and not is_scaled_by_operator:  # the default of a LeaderWorkerSet
        return 1
    replicas = component_replicas(controls, component.name)
    if graph.uses_recreate_strategy(component):
        return replicas
    surge, unavailable = read_rolling_limits(graph, component, replicas)
    # If both are 0, the operator adds a worker, whereas a Deployment stops a pod.
    return unavailable if surge or unavailable or component.is_worker else 1


def _find_grove_limit(controls: Object, component: Component) -> int:
    strategy = at(controls, "metadata", "annotations", GROVE_STRATEGY)
    if strategy == ON_DELETE:
        return 0
    default = min_replicas(controls).get(component.name, 1) if strategy == "Coherent" else 1
    return read_max_unavailable(component.as_v1beta1.get("providerOverride"), default)


def read_rolling_limits(graph: GraphManifest, component: Component, replicas: int) -> tuple[int, int]:
    """Return the maxSurge and maxUnavailable of a component's annotations, in replicas."""

    def read(limit: str) -> Json:
        value = graph.component_annotation(component, _LIMIT_PREFIX + limit) or _DEFAULT_LIMIT
        return int(value) if isinstance(value, str) and _INTEGER.fullmatch(value) else value

    return resolve_up(read("surge"), replicas), resolve_down(read("unavailable"), replicas)
