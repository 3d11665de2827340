"""Schedule and record changes of the router policy. The planner reaches that experiment only from here.

The router policy defines which workers the routers of each revision may use; its entries are called bindings.
A change to it is always the only change in its commit. This module writes the change into the state, and the
`reconcile` package sends it to the routers afterwards. During a rollback, a deadline ensures that
unresponsive routers cannot block it forever.

Its changes have gate names. `UNBIND` removes the candidate (the revision that is being abandoned), and
`RESTORE` puts stable back after it was removed. `State.routerPolicy` holds the last version number, and
`State.bindings` the content.
"""

from dataclasses import replace

from gitops_rollout.planner.abort import stable_capacity, waits
from gitops_rollout.planner.phases import timing
from gitops_rollout.planner.routers import router_policy
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Fact
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_bindings import Bindings
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.transitions import REQUIRED_FACTS, Transition
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def prepend_router_change(kind: Kind, history: History, state: State, gate: Gate | None) -> Gate | None:
    """Return the router policy change that must come first, as a gate, or else `gate` itself."""
    change = router_policy.router_change_due(kind, state, gate)
    return gate if change is None else gates.build_approval_gate(kind, history, state, change)


def apply_router_change(inputs: PlanInput, builder: PlanBuilder, change: str) -> PlanBuilder:
    """Apply the named router policy change under a new version."""
    builder = _with_next_policy(
        inputs,
        builder,
        router_policy.bindings_after_change(inputs.kind, builder.history, builder.state, change),
    )
    return waits.wait_for_routers(inputs, builder, change)


def _with_next_policy(inputs: PlanInput, builder: PlanBuilder, bindings: Bindings) -> PlanBuilder:
    reported = inputs.observation.policy_version or 0
    policy, bindings = router_policy.next_version(builder.state, bindings, reported)
    return builder.with_state(routerPolicy=policy, bindings=bindings)


def reissue_if_overtaken(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Reissue the policy under a higher version if routers hold one that the branch does not know.

    That happens if the branch was rewound, or a different body was sent under the current version.
    """
    policy, bindings, observation = builder.state.routerPolicy, builder.state.bindings, inputs.observation
    if policy is None or bindings is None or not manages_routers(builder.state):
        return None
    ahead = (observation.policy_version or 0) > policy.version
    if not (ahead or observation.policy_refused) or not timing.has_settled(inputs, builder):
        return None
    message = f"routers hold a policy other than version {policy.version}: they get a newer version"
    return _with_next_policy(inputs, builder, bindings).note("POLICY_OVERTAKEN", message)


def is_unbind_forced(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> bool:
    """Return whether the candidate's binding is removed without proof, because the deadline has passed."""
    return gate is not None and gate.step == gates.UNBIND and waits.is_overdue(inputs, builder)


def is_restore_early(inputs: PlanInput, builder: PlanBuilder, change: str | None) -> bool:
    """Return whether a change would bind stable's routers to workers that a late sync may yet remove.

    The traffic waits for that sync anyway, unless the candidate cannot serve either.
    """
    state = builder.state
    may_lose_workers = state.abort.was_stable_emptied and state.stable in inputs.observation.unapplied
    return (
        change == gates.RESTORE and may_lose_workers and stable_capacity.is_candidate_needed(inputs, builder)
    )


def apply_safe_router_change(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Make only the changes that are safe with damaged history: restore stable, or unbind the candidate."""
    change = router_policy.router_change_due(inputs.kind, builder.state, None)
    if is_restore_early(inputs, builder, change):
        return builder
    required: tuple[Fact, ...] = REQUIRED_FACTS[Transition.UNBIND]
    if (
        change == gates.UNBIND
        and inputs.observation.missing(required)
        and not waits.is_overdue(inputs, builder)
    ):
        return builder
    return (
        apply_router_change(inputs, builder, change) if change in (gates.UNBIND, gates.RESTORE) else builder
    )


def drop_unmanaged_bindings(builder: PlanBuilder) -> PlanBuilder:
    """Drop the bindings if the policy no longer manages routers. The last version number is kept."""
    state = builder.state
    if state.bindings is None or manages_routers(state) or state.candidate is not None:
        return builder
    return replace(builder, state=replace(state, bindings=None))
