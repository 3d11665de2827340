"""Warn of callers of an address that an earlier release deleted when it renamed the workload."""

import json
from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.passthrough.followed_services import describe_keeping, list_addresses
from gitops_rollout.passthrough.stale_selectors import GRAPH_RENAMED
from gitops_rollout.passthrough.ways_in import InboundFinder
from gitops_rollout.rollout.plan import Plan
from gitops_rollout.rollout.strategies import graphs
from gitops_rollout.source.parsed_source import ObjectKey, Source


def warn_of_lost_addresses(
    source: Source, kind: Kind, key: WorkloadKey, plan: Plan, finder: InboundFinder
) -> Iterator[Problem]:
    """Yield a warning for each object that still uses the Service of the workload's original object."""
    state = plan.state
    stable = plan.history.get(state.stable)
    if stable is None or not state.graphs or source.partly_unreadable:
        return
    for name, component in list_addresses(kind, key, stable.text).items():
        written = ObjectKey(key.namespace, "", "Service", name)
        is_kept = name in finder.followed or any(
            written in index.references.objects for index in finder.indexes
        )
        endpoint = kind.endpoint(stable.text, key.name, component)
        if is_kept or endpoint is None or graphs.graph_name_of(state, stable.id, component) == key.name:
            continue
        service: Object = {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": name, "namespace": key.namespace},
            "spec": {"selector": {**endpoint.labels}, "ports": [*endpoint.service_ports]},
        }
        remedy = f"Commit this Service, which then follows the serving revision: {json.dumps(service)}"
        if finder.gateway is None or not source.publishes_passthrough:
            remedy = describe_keeping(name)
        for way in {way.origin: way for way in finder.to([("Service", name)], are_removed=True)}.values():
            if way.percent:
                message = f"{way.name} {way.action}, which an earlier rollout of {key.name} removed. {remedy}"
                yield way.problem(GRAPH_RENAMED, message)
