"""Check that a gateway can send requests to a revision's backend, apart from the revision's own pods.

A gateway reports on an InferencePool only once a route names it, and never on the health of its endpoint
picker. The picker is therefore read directly, before the pool gets any traffic.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.gateway_profiles import DEFAULT_PROFILE, PROFILES, GatewayProfile, profile_name_of
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Backend, Gateway
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import is_ready
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.routes.gateway_api.parents import ParentRef
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName
from gitops_rollout.workloads.routes.objects import route_backends
from gitops_rollout.workloads.routes.pickers.lint import why_unservable
from gitops_rollout.workloads.routes.pools import INFERENCE_GROUP, Pool


@dataclass(frozen=True)
class BackendChecker:
    """Checks the backends of one workload, with the observer's functions for reading."""

    namespace: str
    state: State
    published: Sequence[tuple[Object, Live]]
    get: Callable[[str, str, str, str], Live]
    list_labelled: Callable[[str, str, str, Mapping[str, str]], Listed]
    list_if_allowed: Callable[[str, str, str], Listed]
    gateway_controller: Callable[[NamespacedName], str | Unreadable]

    def find_faults(self) -> dict[str, Finding]:
        """Return a finding for each revision whose backend is broken, or cannot be read."""
        state, gateway = self.state, routing.effective_route(self.state)
        if state.routed is None or gateway is None:
            return {}
        pools = {pool.revision: pool for pool in reversed(state.routed.pools)}
        if state.candidate is None:
            # Stable's later pool is for a changed route, which may be the repair of the earlier one.
            pools = {pool.revision: pool for pool in state.routed.pools}
            gateway = routing.wanted_route(state) or gateway
        faults = {revision: next(self._faults(pool, gateway), None) for revision, pool in pools.items()}
        return {revision: fault for revision, fault in faults.items() if fault is not None}

    def _faults(self, pool: Pool, gateway: Gateway) -> Iterator[Finding]:
        title = f"{pool.backend.value} {pool.name}"
        live = self._own(pool.backend, pool.name)
        if not pool.ours:
            live = self.get(f"{INFERENCE_GROUP}/v1", pool.backend.value, self.namespace, pool.name)
        if not isinstance(live, dict):
            yield _describe_absent(title, live)
            return
        if gateway.route_kind != HTTP_ROUTE:
            return
        parents = [
            ParentRef.read(parent, self.namespace) for route in gateway.routes for parent in route.parents
        ]
        # An operator's picker is a component of its graph, whose pods are checked with the others.
        if pool.backend is Backend.POOL and pool.ours:
            yield from self._picker_faults(pool, gateway, [self._profile(parent) for parent in parents])
        routes = [
            route
            for route in (self._own(HTTP_ROUTE, settings.name) for settings in gateway.routes)
            if isinstance(route, dict) and (pool.backend.value, pool.name) in route_backends(route)
        ]
        # The status of a pool outside the route may be stale, and must not keep an abort from using stable.
        conditions = (
            [*self._unresolved(live, parents)] if routes or pool.revision != self.state.stable else []
        )
        for route in routes:
            conditions += [found for found in self._unresolved(route, parents) if self._blames(found, pool)]
        for condition in conditions:
            message = (
                f"the gateway cannot resolve {title}: ResolvedRefs is False ({text(condition.get('reason'))})"
            )
            yield Finding(Answer.NO, message, text(condition.get("lastTransitionTime")))

    def _picker_faults(
        self, pool: Pool, gateway: Gateway, profiles: list[GatewayProfile]
    ) -> Iterator[Finding]:
        # A picker that all revisions share can still serve stable.
        if pool.picker is None or pool.revision != self.state.stable:
            reasons = (why_unservable(gateway.picker, profile) for profile in profiles)
            yield from (Finding(Answer.NO, why) for why in reasons if why)
        if pool.picker is None or not any(profile.calls_picker for profile in profiles):
            return
        title = f"the endpoint picker {pool.picker_name}"
        service = self.get("v1", "Service", self.namespace, pool.picker_name)
        if not isinstance(service, dict):
            yield _describe_absent(f"the Service of {title}", service)
        elif all(at(port, "port") != pool.picker.port for port in sequence(at(service, "spec", "ports"))):
            yield Finding(Answer.NO, f"the Service of {title} has no port {pool.picker.port}")
        elif isinstance(ready := self._has_ready_endpoint(service), Unreadable):
            yield ready.finding
        elif not ready:
            command = f"kubectl describe service {pool.picker_name} -n {self.namespace}"
            yield Finding(Answer.NO, f"{title} has no ready endpoint", inspect_command=command)

    def _has_ready_endpoint(self, service: Object) -> bool | Unreadable:
        """Read the Service's EndpointSlices, or else its pods: older roles do not cover the slices."""
        listed = self.list_if_allowed("discovery.k8s.io/v1", "EndpointSlice", self.namespace)
        slices = [
            found
            for found in or_empty(listed)
            if at(found, "metadata", "labels", "kubernetes.io/service-name")
            == at(service, "metadata", "name")
        ]
        if slices:
            endpoints = (endpoint for found in slices for endpoint in sequence(found.get("endpoints")))
            return any(at(endpoint, "conditions", "ready") is not False for endpoint in endpoints)
        selector = {name: text(value) for name, value in mapping(at(service, "spec", "selector")).items()}
        if not selector:
            return listed if isinstance(listed, Unreadable) else False
        pods = self.list_labelled("v1", "Pod", self.namespace, selector)
        return pods if isinstance(pods, Unreadable) else any(map(is_ready, pods))

    def _unresolved(self, live: Object, parents: list[ParentRef]) -> Iterator[Object]:
        """Yield the `ResolvedRefs: False` conditions that the route's parents report for this generation."""
        names, generation = {parent.namespaced_name for parent in parents}, at(live, "metadata", "generation")
        for entry in sequence(at(live, "status", "parents")):
            if ParentRef.read(at(entry, "parentRef"), self.namespace).namespaced_name not in names:
                continue
            for condition in map(mapping, sequence(at(entry, "conditions"))):
                is_current = condition.get("observedGeneration", generation) == generation
                if is_current and (condition.get("type"), condition.get("status")) == (
                    "ResolvedRefs",
                    "False",
                ):
                    yield condition

    def _blames(self, condition: Object, pool: Pool) -> bool:
        """Return whether a route's condition concerns a pool. One that names no pool blames the candidate."""
        words = set(re.findall(r"[a-z0-9-]+", text(condition.get("message"))))
        named = [
            other
            for other in (self.state.routed.pools if self.state.routed else ())
            if words & {other.name, other.picker_name}
        ]
        return pool in named if named else pool.revision != self.state.stable

    def _profile(self, parent: ParentRef) -> GatewayProfile:
        controller = self.gateway_controller(parent.namespaced_name) if parent.is_gateway else ""
        name = profile_name_of(controller) if isinstance(controller, str) else None
        return PROFILES[name or DEFAULT_PROFILE]

    def _own(self, kind: str, name: str) -> Live:
        """Return the live counterpart of a published object, which has been read already."""
        for manifest, live in self.published:
            if (manifest.get("kind"), at(manifest, "metadata", "name")) == (kind, name):
                return live
        return None


def _describe_absent(title: str, live: Unreadable | None) -> Finding:
    if live is None:
        return Finding(Answer.NO, f"{title} is not in the cluster")
    return live.finding
