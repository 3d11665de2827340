"""Accept a changed rollout policy.

A rollout in progress keeps its strategy and its route, and keeps its steps unless the new ones are
compatible. Otherwise, deleting or shortening a policy would release the candidate all at once.
"""

import copy
from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import GateMode, Policy, Proof, Step
from gitops_rollout.api.policy.strategy import uses_component_partitions
from gitops_rollout.api.semantics.memoize import shared_copy
from gitops_rollout.planner.phases.commands.verdicts import forget_outdated_failures
from gitops_rollout.planner.phases.observation.router_updates import drop_unmanaged_bindings
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import model_servers, route_edits, routing
from gitops_rollout.workloads.routes.pickers.identity import keep_recorded_picker


def accept_policy(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Accept the source's policy, except for the parts that are frozen during a rollout."""
    desired, accepted = inputs.desired, builder.state.accepted
    if desired.policy is None:
        return builder
    if desired.derivation != accepted.derived:
        builder = builder.with_state(accepted=replace(accepted, derived=desired.derivation))
    return builder if desired.policy == builder.policy else _accept_change(inputs, builder, desired.policy)


def _accept_change(inputs: PlanInput, builder: PlanBuilder, new: Policy) -> PlanBuilder:
    old = builder.policy
    new = copy.replace(
        new, gateway=keep_recorded_picker(new.gateway, routing.published_route(builder.state), old.gateway)
    )
    new = copy.replace(new, gateway=_keep_pool_roles(inputs, builder, new.gateway))
    is_unchanged = builder.state == builder.previous and copy.replace(new, gateway=old.gateway) == old
    if is_unchanged and route_edits.adds_only_names(old.gateway, new.gateway):
        return builder  # no object would change, but the commit would rebuild an open gate
    if new.gateway is not None:
        published = routing.published_route(builder.state)
        named = route_edits.keep_generated_names(inputs.key, new.gateway, published, old.gateway)
        new = copy.replace(new, gateway=named)
        old = copy.replace(old, gateway=old.gateway and route_edits.follow_source(old.gateway, named))
    if why := model_servers.why_unchangeable(routing.published_route(builder.state), new.gateway):
        new = copy.replace(new, gateway=old.gateway, steps=_frozen_steps(old, new))
        builder = builder.note("POLICY_FROZEN", why)
    if builder.state.candidate is not None:
        allowed = _keep_frozen_fields(old, new, builder.approvals.steps)
        if allowed != new:
            message = "changed in mid-rollout: this rollout keeps its steps and its route"
            builder = builder.note("POLICY_FROZEN", message)
        new = allowed
        if builder.state.stops_stable_first and new.capacity != old.capacity:
            new = copy.replace(new, capacity=old.capacity)
            builder = builder.note("POLICY_FROZEN", "stable has stopped: this rollout keeps its `capacity`")
    elif new.strategy != old.strategy and graphs.stable_borrows_workers(builder.state):
        # An earlier rollout changed only the routers, so stable's object (graph) has no workers of its own.
        message = (
            "the routers of stable use the workers of another graph: the strategy cannot change until that "
            "ends"
        )
        new, builder = _keep_frozen_fields(old, new, frozenset()), builder.note("POLICY_FROZEN", message)
    accepted = replace(builder.state.accepted, policy=shared_copy(new.to_json()))
    builder = forget_outdated_failures(builder.with_state(accepted=accepted), builder.state)
    if new.capacity != old.capacity:
        builder = builder.with_current_sizes().drop_postponement()
        builder = strategy_of(inputs.kind).apply_capacity(inputs, builder)
    return drop_unmanaged_bindings(builder)


def _keep_pool_roles(inputs: PlanInput, builder: PlanBuilder, new: Gateway | None) -> Gateway | None:
    """Relate the roles of the source's pool to those of the revisions that already exist."""
    old, spec = builder.policy.gateway, inputs.desired.spec
    stable = builder.history.get(builder.state.stable)
    if new is None or old is None or spec is None or stable is None or not (new.pool_roles or old.pool_roles):
        return new
    published = routing.published_route(builder.state)
    if route_edits.stays_narrow(published, new, inputs.kind.components(stable.text)):
        return replace(new, pool_roles={})
    return route_edits.keep_former_roles(old, new, inputs.kind.components(spec.text))


def _keep_frozen_fields(old: Policy, new: Policy, approved_steps: Collection[str]) -> Policy:
    """Return `new`, with the fields that must not change during a rollout taken from `old`.

    A larger rollback window could shorten the rollout to one gate. The route determines the traffic of each
    step. The router policy must be undone in the same way as it was set up.
    """
    new = copy.replace(new, rollback_window=old.rollback_window, strategy=old.strategy)
    new = copy.replace(new, router_policy=old.router_policy)
    if new.replicas_from != old.replicas_from:
        # This switches between counts and percentages, which would change the published partition's meaning.
        new = copy.replace(new, replicas_from=old.replicas_from, steps=_frozen_steps(old, new), soak=old.soak)
    if old.router_policy.managed:
        new = copy.replace(new, proof=old.proof, contracts=old.contracts)
    if uses_component_partitions(old.strategy):
        # Under graph partitions, the release groups keep the two revisions apart.
        new = copy.replace(new, release_groups=old.release_groups)
    # A changed ModelServer is accepted, because a revision that replaces the candidate may need it.
    gateway = model_servers.with_server_of(old.gateway, new.gateway)
    if new.gateway == gateway and _keeps_steps(old, new, approved_steps):
        return new
    return copy.replace(new, gateway=gateway, steps=_frozen_steps(old, new), soak=old.soak)


def _frozen_steps(old: Policy, new: Policy) -> tuple[Step, ...]:
    """Return the old steps, with `gate: Merge` where the new policy no longer permits their mode."""
    asks_for_merges = all(step.gate is GateMode.MERGE for step in new.steps)
    return tuple(
        copy.replace(step, gate=GateMode.MERGE)
        if new.proof is Proof.MANUAL or (step.gate is GateMode.ONCE and asks_for_merges)
        else step
        for step in old.steps
    )


def _keeps_steps(old: Policy, new: Policy, approved_steps: Collection[str]) -> bool:
    """Return whether the new policy has at least as many steps, and leaves the approved ones unchanged."""
    step_pairs = [(old.step(name), new.step(name)) for name in approved_steps]
    return len(new.steps) >= len(old.steps) and all(
        before is None
        or (after is not None and (after.replicas, after.traffic) == (before.replicas, before.traffic))
        for before, after in step_pairs
    )
