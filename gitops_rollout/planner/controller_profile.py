"""Keep a running rollout on the steps of the controller profile that it began with.

A profile describes how one version of the workload's controller behaves. It decides whether a revision moves
in steps or all at once, so it decides what a gate means. It can change in mid-rollout: somebody edits the
settings, the cluster shows another CRD, or an upgrade changes the default. `State.controller` alone cannot
identify the earlier profile, because old releases did not write it, and it is only updated with a commit that
is due anyway. So the published step and the gates count first.

If no version is named any more, a running rollout continues under the recorded one. If it began as one step
and the new version supports steps, an unmerged gate is replaced by the first step, and a merged one counts.
If it began in steps and the new version has none, only a last step to 100% can open.
"""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.planner.phases import due_gate
from gitops_rollout.planner.state.gate import Gate, rollout_steps
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.protocol import Kind


def select_profile(kind: Kind, published: PublishedState, gate_refs: Collection[str] = ()) -> Kind:
    """Return the kind to plan this workload with: the configured one, unless its rollout began otherwise.

    For example, the user merged the first of three steps, and then configured a controller version that
    updates all at once. That rollout keeps its three steps. A `Kind` implements one workload type under one
    profile, and `gate_refs` names the branches of the open gates (proposed changes, usually pull requests).
    """
    state = published.file.state
    if not (state.offered or state.candidate):
        return kind
    # One variant of the kind for each profile that the rollout may have begun with, the preferred one first.
    profiles = kind.under(state.strategy).possible_profiles(state.controller)
    # There is no choice to make, or no usable history to compute each profile's gate from.
    if len(profiles) < 2 or published.damage:
        return profiles[0] if profiles else kind
    if not _count_conflicts(profiles[0], published, gate_refs):
        return profiles[0]
    # The output branch contradicts the preferred profile, so find the one that fits it best.
    best = min(profiles, key=lambda profile: _count_conflicts(profile, published, gate_refs))
    # A step is published, or a gate was merged since the service's last commit (`last_written`).
    approved = state.candidate is not None or published.file.approved != published.last_written.approved
    # If nothing is approved yet, a single all-at-once gate may be replaced by smaller steps.
    return (
        best if approved or not best.guarantees(state.accepted.controls).single_step_reason else profiles[0]
    )


def _count_conflicts(kind: Kind, published: PublishedState, gate_refs: Collection[str]) -> int:
    """Count the signs that the rollout did not begin under this kind's profile."""
    state, approval = published.file.state, published.file.approved
    gate = due_gate.next_gate_due(kind, published.history, state)
    conflicts = (
        # The published step does not exist under this profile.
        state.published.step not in {None, *(step.name for step in rollout_steps(kind, state))},
        # The policy has a route, but under this profile raising the partition would restart pods.
        state.accepted.parsed_policy.gateway is not None
        and not kind.guarantees(state.accepted.controls).can_raise_partition,
        # A gate was merged that this profile would not have opened.
        approval is not None
        and approval != published.last_written.approved
        and not (gate and gate.matches_approval(approval)),
        # Gates are open, but not the one that this profile calls for.
        bool(gate_refs) and not is_gate_open(gate, gate_refs),
    )
    return sum(conflicts)


def is_gate_open(gate: Gate | None, gate_refs: Collection[str]) -> bool:
    """Return whether one of these branches offers the gate."""
    return gate is not None and any(
        f"/{gate.attempt}-{gate.step}-{gate.effect[:8]}" in ref for ref in gate_refs
    )


def record_profile(kind: Kind, state: State) -> State:
    """Record the profile for as long as a rollout runs."""
    return replace(state, controller=kind.profile if state.offered or state.candidate else None)
