"""Warn of the hosts that a controller serves for a workload's original object, and that go with it.

Dynamo's operator can be set to give every frontend an Ingress or a VirtualService, which no spec shows.
The rollout is not held, because an ingress controller may refuse a second Ingress while the first exists.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.passthrough.stale_selectors import GRAPH_RENAMED
from gitops_rollout.passthrough.ways_in import InboundFinder, is_kept_by_user
from gitops_rollout.reconcile.rules.surroundings import ClusterReader
from gitops_rollout.rollout.state.model import State

_API_VERSIONS = {"Ingress": "networking.k8s.io/v1", "VirtualService": "networking.istio.io/v1beta1"}


def warn_of_generated_hosts(
    state: State, finder: InboundFinder, observer: ClusterReader
) -> Iterator[Problem]:
    """Yield a warning for each such host that none of the user's own objects serves."""
    addresses = {service.name for service in state.followed_services if service.owned}
    if not addresses:
        return
    kinds = (*_API_VERSIONS, "HTTPRoute")
    kept = {host for index in finder.indexes for _, route in index.of_kind(kinds) for host in _hosts(route)}
    for kind, api_version in _API_VERSIONS.items():
        listed = observer.list_if_allowed(api_version, kind, finder.namespace)
        for live in () if isinstance(listed, Unreadable) else listed:
            name = text(at(live, "metadata", "name"))
            if name in addresses and not is_kept_by_user(live) and (lost := _hosts(live) - kept):
                message = (
                    f"the operator's {kind} {name} serves {', '.join(sorted(lost))}, and is deleted when "
                    f"this rollout completes. Commit your own {kind} for that host under another name, and "
                    f"point it at Service {name}, which stays"
                )
                yield Problem(code=GRAPH_RENAMED, message=message)


def _hosts(route: Object) -> set[str]:
    by_rule = (at(rule, "host") for rule in sequence(at(route, "spec", "rules")))
    listed = (*sequence(at(route, "spec", "hosts")), *sequence(at(route, "spec", "hostnames")))
    return {text(host) for host in (*by_rule, *listed) if host}
