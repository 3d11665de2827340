"""Describe the protection that a rollout loses when it skips steps of its policy."""

from collections.abc import Sequence

from gitops_rollout.api.policy.policy import GateMode, Step
from gitops_rollout.api.policy.soak import format_soak


def describe_losses(skipped: Sequence[Step], taken: Step) -> str:
    """Describe the checks, soaks and automatic gates that are lost when `skipped` give way to `taken`."""
    lost = []
    for step in skipped:
        # An external check applies from its step to the end of the rollout, so it is never lost.
        checks = [check.name for check in step.checks if not check.external and check not in taken.checks]
        lost += [f"check {name} of step {step.name}" for name in checks]
        if step.soak > taken.soak or step.shortest_soak > taken.shortest_soak:
            lost.append(f"the {format_soak(step.written_soak)} soak of step {step.name}")
    steps = (*skipped, taken)
    strictest = max(step.gate.strictness for step in steps)
    for step in steps:
        if step.gate.strictness < strictest:
            mode = "the automatic gate" if step.gate is GateMode.AUTOMATIC else f"gate: {step.gate}"
            lost.append(f"{mode} of step {step.name}")
    return f". Without effect: {', '.join(lost)}" if lost else ""
