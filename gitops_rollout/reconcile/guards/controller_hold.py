"""Hold a rollout whose controller version cannot safely take the next step.

A partial step is one that leaves some replicas on stable. A trial plan is a run of the planner without the
user's command, to see what the workload needs next.
"""

from collections.abc import Callable, Collection
from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.problems import Problem
from gitops_rollout.planner.controller_profile import is_gate_open
from gitops_rollout.planner.plan import plan, why_command_refused
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.reconcile.guards.surroundings import ClusterReader


def hold_for_profile(
    inputs: PlanInput,
    published: PublishedState,
    cluster_observer: ClusterReader | None,
    open_gates: Callable[[], Collection[str]],
) -> tuple[PlanInput, tuple[Problem, ...]]:
    """Hold a rollout if its controller version is unconfirmed or cannot safely take the next step.

    A profile describes how one version of the workload's controller behaves. `inputs.kind` carries the
    profile that `select_profile` chose for this rollout. `open_gates` returns the refs of the workload's
    mergeable gates. Return the input to plan with, and any warning.

    The hold is only a reason to wait, added to the input. The planner enforces it in `gate_timing`, which
    exempts the same gates as from a freeze: that is why a rollback is never held. This function exempts two
    more: the last step, if only partial steps are unsafe, and a gate that is already open, unless this pass
    executes a command for the workload.

    Example: a rollout began with steps of 25 % and 50 %, and the controller was then replaced by a version
    that cannot take partial steps safely. The 50 % gate stays closed, with the warning CONTROLLER_CHANGED.
    """
    guarantees = inputs.kind.guarantees(published.file.state.accepted.controls)
    # `awaited_setting` is set if the version is only a guess, until the settings confirm it.
    reason = guarantees.awaited_setting or guarantees.unsafe_steps_reason
    if not reason:
        return inputs, ()
    # The live CRD reveals the controller version. A mismatch is cached, and the next pass uses that version.
    if cluster_observer is not None and isinstance(
        crd := cluster_observer.read_crd(inputs.kind.observed.definition), dict
    ):
        cluster_observer.check_version_mismatch(inputs.kind, crd)
    hold = Hold(HoldKind.CONTROLLER, reason, (inputs.kind.kind,))
    held_inputs = inputs.with_holds(hold)
    trial_plan = plan(replace(held_inputs, command=None), published)
    warning = Problem(code="CONTROLLER_CHANGED", message=f"it waits for {reason}")
    # The trial plan left the command out, so its gate may not be the one that is due after the command.
    command_warnings = (warning,) if _is_held_after_command(held_inputs, published, hold) else ()
    # The hold delays nothing, as in a rollback, so there is nothing to warn about.
    if trial_plan.gate is None or trial_plan.hold is None:
        return held_inputs, command_warnings
    partition = trial_plan.gate.partition
    if guarantees.unsafe_steps_reason and partition is not None and not any(partition.values()):
        return inputs, ()  # the last step protects no replica, which is safe on every version
    if inputs.command is not None:
        return held_inputs, command_warnings
    # A gate that reviewers can already merge is not withdrawn. That does not apply to an automatic step
    # (`follows`), which the planner would take without a merge. The warning is given either way.
    stays_open = not trial_plan.follows and is_gate_open(trial_plan.gate, open_gates())
    return inputs if stays_open else held_inputs, (warning,)


def _is_held_after_command(inputs: PlanInput, published: PublishedState, hold: Hold) -> bool:
    """Return whether a command is carried out, and leaves a gate that stays closed for `hold`."""
    if inputs.command is None or why_command_refused(inputs, published):
        return False
    return plan(inputs, published).hold == hold
