"""Read the recorded router policy, for code that moves traffic or pods and must respect it.

Router policies are experimental. Only `phases.observation.router_updates` changes them.
"""

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.router_settings import RouterMode
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import REVISION_LABEL


def manages_routers(state: State) -> bool:
    """Return whether the policy manages routers through the management API."""
    # Read the raw JSON instead of parsing the policy: this runs for every workload in every pass.
    return at(state.accepted.policy, "routerPolicy", "mode") == RouterMode.MANAGEMENT_API


def needs_revision_labels(kind: Kind, policy: Policy, text: Object) -> bool:
    """Return whether all pods need a revision label: routers are managed, or a template reads the label.

    `text` holds the fields of the spec that make up a revision.
    """
    template_reads_label = bool(kind.roles(text)) and f"['{REVISION_LABEL}']".encode() in canonical_bytes(
        text
    )
    return template_reads_label or policy.router_policy.managed


def is_bound(state: State, revision: str | None) -> bool:
    """Return whether the router policy covers a revision, so that its routers can serve requests."""
    return revision is not None and state.bindings is not None and state.bindings.covers(revision)


def is_stable_unbound(state: State) -> bool:
    """Return whether stable was removed from the router policy, so that its routers serve nothing."""
    return state.bindings is not None and not is_bound(state, state.stable)


def must_unbind_candidate(state: State) -> bool:
    """Return whether the candidate is still bound although it was abandoned or has no approved step.

    Its binding is removed after its traffic and before its replicas.
    """
    return (
        state.candidate != state.stable
        and is_bound(state, state.candidate)
        and not is_candidate_approved(state)
    )


def is_candidate_approved(state: State) -> bool:
    return state.phase is RolloutPhase.ROLLING_OUT and state.published.step is not None


def is_router_change(gate: Gate | None) -> bool:
    """Return whether a gate is a router policy change, which users cannot approve."""
    return gate is not None and gate.step in gates.POLICY_CHANGES
