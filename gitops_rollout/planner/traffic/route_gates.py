"""Build the gates (approval requests) that concern traffic.

They attach or detach the generated route, move a step's traffic, end a wait in a rollback, or update the last
replicas that stable kept for its traffic. The published route is the one on the output branch, and the wanted
route is the one that the policy asks for.

Under the parallel strategy, a merge itself neither moves traffic nor shrinks stable. The service does both
afterwards, in separate commits.
"""

import copy
import hashlib
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Gateway, Traffic
from gitops_rollout.api.policy.policy import Proof, Step
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.planner.state.external_checks import checks_blocking_weight, needs_header
from gitops_rollout.planner.state.gate import (
    ATTACH,
    DETACH,
    DRAINED,
    TAKE_OVER,
    TRAFFIC_TO_STABLE,
    UNPROTECTED,
    Gate,
    build_approval_gate,
    current_step,
    rollout_steps,
)
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds, is_lower, lowest_partition
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.routes.pools import NoPool


def route_gate_due(kind: Kind, history: History, state: State) -> Gate | None:
    """Return the gate that attaches, changes or detaches the route, or None if it is up to date."""
    published, wanted, routed = routing.published_route(state), routing.wanted_route(state), state.routed
    if routed is None:
        return None
    leaving = routed.stage == "leaving"
    # Removing a route takes two gates: `detach` makes it `leaving`, and `unprotected` deletes it.
    if wanted is None:
        step = UNPROTECTED if leaving else DETACH
        return _build_route_gate(history, state, step, published) if published is not None else None
    # The route is new or changed, or is wanted again in the middle of its removal.
    if published is None or wanted.gated != published.gated or leaving or routed.awaits_pool_switch:
        pool_exists = _has_pool(kind, history, state, wanted)
        return _build_route_gate(history, state, ATTACH, wanted) if pool_exists else None
    # In stage `beside`, the user's own route still exists next to the generated one.
    return _build_route_gate(history, state, TAKE_OVER, wanted) if routed.stage == "beside" else None


def _has_pool(kind: Kind, history: History, state: State, gateway: Gateway) -> bool:
    """Return whether stable's pool for this configuration is published, so that a route may reference it."""
    pools = state.routed.pools if state.routed else ()
    try:
        needed = routing.build_revision_pool(
            kind, routing.ANY_WORKLOAD, state, history[state.stable], gateway
        )
    except NoPool:
        return False
    # The name and the selector depend on the workload's name, for which `needed` has only a placeholder.
    return any(replace(pool, name="", selector={}) == replace(needed, name="", selector={}) for pool in pools)


def _build_route_gate(history: History, state: State, step: str, gateway: Gateway) -> Gate:
    """Build a route gate. The approval covers the gated route settings, through its digest."""
    revision = history[state.stable]
    allows: Object = {"route": gateway.name}
    digest = hashlib.sha256(canonical_bytes(gateway.gated.to_json())).hexdigest()[:32]
    return Gate(step, state.attempt, revision.id, revision.digest, allows, None, {}, route_digest=digest)


def end_wait_gate(kind: Kind, history: History, state: State) -> Gate | None:
    """Return the gate that ends the current drain or rollback wait before its deadline, if there is one."""
    if not state.is_draining or state.candidate is None:
        return None
    return build_approval_gate(
        kind, history, state, TRAFFIC_TO_STABLE if routing.is_restoring_stable(state) else DRAINED
    )


def current_traffic_gate(kind: Kind, history: History, state: State) -> Gate | None:
    """Return the current step's traffic gate, or None if its traffic has already moved."""
    step = current_step(kind, state)
    return None if step is None else step_traffic_gate(kind, history, state, step)


def step_traffic_gate(kind: Kind, history: History, state: State, step: Step) -> Gate | None:
    """Return the gate for a step's traffic, limited to what the replicas carry; None if nothing changes."""
    if routing.published_route(state) is None or step.traffic is None:
        return None
    allowed = routing.limit_traffic(kind, history, state, copy.replace(step.traffic, header=True))
    return traffic_gate(kind, history, state, step, allowed)


def traffic_gate(kind: Kind, history: History, state: State, step: Step, allowed: Traffic) -> Gate | None:
    """Return the gate for the part of a step's traffic that is `allowed`; None if nothing changes.

    The header rule gets its own gate first. A gateway only accepts an InferencePool once a route references
    it, and that should happen before the pool gets any weight.
    """
    if routing.published_route(state) is None or step.traffic is None:
        return None
    header, weight = bool(state.published.header), state.published.weight or 0
    # A revision that takes over halfway has missed the step that would have opened the header for its checks.
    if allowed.header and not header and (step.traffic.header or needs_header(state, step.name)):
        return _build_traffic_gate(kind, history, state, step, Traffic(header=True, weight=weight))
    # A step never lowers the weight. It can only raise it or end the header rule.
    target = Traffic(header=header and step.traffic.header, weight=max(weight, allowed.weight or 0))
    return (
        None
        if target == Traffic(header=header, weight=weight)
        else _build_traffic_gate(kind, history, state, step, target)
    )


def step_with_early_traffic(kind: Kind, state: State, gate: Gate) -> Step | None:
    """Return the step of a gate that adds replicas, if the ready ones may get its traffic meanwhile.

    The route to them must be known to work: it has weight, or the cluster has proven its header rule.
    """
    published = state.published
    is_proven = published.header and state.accepted.parsed_policy.proof is Proof.CLUSTER
    step = next((step for step in rollout_steps(kind, state) if step.name == gate.step), None)
    if step is None or not (published.weight or is_proven) or checks_blocking_weight(state, step.name):
        return None
    return step


def keeps_header(kind: Kind, state: State) -> bool:
    """Return whether the header rule is published, and the published step still uses it."""
    step = current_step(kind, state)
    if not state.published.header or step is None or step.traffic is None:
        return False
    return step.traffic.header or needs_header(state, step.name)


def _build_traffic_gate(kind: Kind, history: History, state: State, step: Step, traffic: Traffic) -> Gate:
    gate = build_approval_gate(kind, history, state, f"{step.name}{TRAFFIC_SUFFIX}")
    counts = dict(kind.counts(state.accepted.controls))
    allows: Object = {**({"header": True} if traffic.header else {}), "weight": traffic.weight}
    return replace(gate, allows=allows, counts=counts, header=traffic.header, weight=traffic.weight)


def last_replicas_gate(history: History, state: State, bounds: ReplicaBounds) -> Gate | None:
    """Return the `drained` gate that updates stable's last replicas once it gets no more traffic.

    For example, the last step updates only 3 of 4 replicas, because stable still has traffic. Once the weight
    is 100, this gate updates the fourth.
    """
    current = state.partition or {}
    final_partition = lowest_partition(current, bounds.floors)
    if (
        routing.published_route(state) is None
        or state.published.weight != 100
        or not is_lower(final_partition, current)
    ):
        return None
    revision = history[state.offered or ""]
    allows: Object = {"replicas": "100%"}
    return Gate(DRAINED, state.attempt, revision.id, revision.digest, allows, final_partition, bounds.counts)
