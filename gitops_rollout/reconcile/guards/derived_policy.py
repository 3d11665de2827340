"""Derive a workload's policy when a revision is first offered, with what the cluster shows at that time.

Only its capacity changes later, if the room that it counted on does not come.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import timedelta
from functools import cache

from gitops_rollout.api.json_values import Object, at, sequence, text, with_at
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.gateway import HTTP_ROUTE
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.cluster.observe.adoption import find_scaler
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.read_results import Live, Unreadable
from gitops_rollout.cluster.observe.room.free_gpus import ROOM_KINDS, FreeGpus
from gitops_rollout.cluster.observe.room.node_autoscalers import STATUS_CONFIG_MAP
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.inputs import Desired, PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.ready_replicas import ready_units
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, Surroundings
from gitops_rollout.source.derivation.between_offers import describe_subject
from gitops_rollout.source.derivation.capacity import give_up_surge
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.subject import NO_CLUSTER
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.gateway_api.parents import ParentRef

_SURGE_PATIENCE = timedelta(minutes=15)
"""Longer than other rollouts need to take turns."""


def _is_due(inputs: PlanInput, before: State, after: State) -> bool:
    """Return whether a plan offers a revision whose policy is still to be derived.

    A rollback must not wait for that, and a postponed rollout keeps the policy that was approved.
    """
    has_begun = after.candidate is not None or after.approvals.once or after.postponed is not None
    if inputs.desired.spec is None or after.offered is None or has_begun or targets_former_stable(after):
        return False
    derived = after.accepted.derived
    return after.attempt != before.attempt or (derived is not None and not derived.basis)


def derive_if_due(
    inputs: PlanInput, before: State, after: State, surroundings: Surroundings
) -> Desired | None:
    """Return the desired state with a newly derived policy, if that differs from the one in `inputs`."""
    if surroundings.derive is None or inputs.desired.policy is None:
        return None
    if not _is_due(inputs, before, after):
        return _without_surge(inputs, after, surroundings) if _has_waited_for_room(inputs, after) else None
    derived = surroundings.derive(_read_facts(inputs, before, surroundings))
    return derived if derived.policy is None or derived.derivation != inputs.desired.derivation else None


def _has_waited_for_room(inputs: PlanInput, state: State) -> bool:
    """Return whether the GPUs that were free for a surge are gone, and no node is on its way."""
    wait = inputs.observation.capacity_waits.get(state.candidate or "")
    if wait is None or state.waiting_since is None or state.offered != state.candidate or state.postponed:
        return False
    is_long = inputs.now - parse_timestamp(state.waiting_since) >= _SURGE_PATIENCE
    return is_long and wait.needs_freed_room


def _without_surge(inputs: PlanInput, state: State, surroundings: Surroundings) -> Desired | None:
    source = surroundings.git.source
    subject = describe_subject(source, inputs.key, surroundings.pipeline.default_policy, state)
    if (derivation := give_up_surge(subject)) is None:
        return None
    merged = source.policy_with(inputs.key, derivation, subject.default_policy)
    return None if merged.problems else replace(inputs.desired, policy=merged.policy, derivation=derivation)


def keep_derivation_due(inputs: PlanInput, before: State, planned: Plan) -> Plan:
    """Record that an unknown policy could not be derived, so that the next pass tries again."""
    if inputs.desired.policy is not None or not _is_due(inputs, before, planned.state):
        return planned
    accepted = planned.state.accepted
    derived = replace(accepted.derived or Derivation({}), basis="")
    return replace(planned, state=replace(planned.state, accepted=replace(accepted, derived=derived)))


def _read_facts(inputs: PlanInput, state: State, surroundings: Surroundings) -> ClusterFacts | None:
    """Return None if the pipeline has a cluster that this pass cannot read."""
    cluster, key = surroundings.cluster, inputs.key
    if cluster is None:
        return None if surroundings.pipeline.observes else NO_CLUSTER
    autoscalers = [
        {**autoscaler, "kind": kind}
        for kind, version in API_VERSIONS.items()
        for autoscaler in or_empty(cluster.list_if_allowed(version, kind, key.namespace))
    ]
    name = routing.object_name(state, state.stable) or key.name
    version = text(inputs.desired.spec.text.get("apiVersion")) if inputs.desired.spec else ""
    stable = list(_found(cluster.get_if_allowed(version, key.kind, key.namespace, name)))
    named = [with_at(live, ("metadata", "name"), key.name) for live in stable]
    objects = (*autoscalers, *named, *_read_gateways(cluster, surroundings, key.namespace))
    if cluster.is_unreachable:
        return None
    read_room = _room_reader(cluster, key.namespace)
    kind = inputs.kind.under(Strategy.PARALLEL)
    ready = ready_units(kind, state.accepted.controls, inputs.observation, state.stable)
    counts = kind.counts(state.accepted.controls)
    return ClusterFacts(
        objects,
        unready={name: max(0, counts.get(name, 0) - count) for name, count in ready.items()},
        find_room=lambda spec: FreeGpus(read_room(), spec),
        scaled=frozenset(key for live in stable if find_scaler(live) or at(live, "spec", "replicas") != 1),
    )


def _room_reader(cluster: ClusterReader, namespace: str) -> Callable[[], dict[str, tuple[Object, ...]]]:
    @cache
    def read() -> dict[str, tuple[Object, ...]]:
        listed = {
            kind: cluster.list_if_allowed(version, kind, namespace if kind == "ResourceQuota" else "")
            for kind, version in ROOM_KINDS.items()
        }
        readable = {kind: found for kind, found in listed.items() if not isinstance(found, Unreadable)}
        return {**readable, "ConfigMap": tuple(_found(cluster.get_if_allowed(*STATUS_CONFIG_MAP)))}

    return read


def _read_gateways(cluster: ClusterReader, surroundings: Surroundings, namespace: str) -> Iterator[Object]:
    """Yield the Gateways of the namespace's routes with their classes, which tell what they can split."""
    routes = surroundings.git.source.passthrough.neighbours(namespace).of_kind(HTTP_ROUTE)
    references = (parent for _, route in routes for parent in sequence(at(route, "spec", "parentRefs")))
    version = f"{GATEWAY_GROUP}/v1"
    for parent in sorted({ParentRef.read(reference, namespace).namespaced_name for reference in references}):
        for gateway in _found(cluster.get_if_allowed(version, "Gateway", *parent)):
            name = text(at(gateway, "spec", "gatewayClassName"))
            yield {**gateway, "kind": "Gateway"}
            for found in _found(cluster.get_if_allowed(version, "GatewayClass", "", name)):
                yield {**found, "kind": "GatewayClass"}


def _found(live: Live) -> Iterator[Object]:
    if live is not None and not isinstance(live, Unreadable):
        yield live
