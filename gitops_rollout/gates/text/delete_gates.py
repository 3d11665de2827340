"""The text of the two gates that delete a workload.

The first removes the prune protection and the second the workload, so one mistaken merge cannot delete it.
"""

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.gates.text.context import GateContext, confirmation_lines
from gitops_rollout.rollout.state.gate import Gate


def delete_gate_lines(_key: WorkloadKey, _context: GateContext, _gate: Gate) -> list[str]:
    """Return the body of the first deletion gate, which removes the workload's prune protection."""
    return confirmation_lines(
        "no client needs this workload any more", then="Its spec was removed from the source."
    )


def unprotected_gate_lines(_key: WorkloadKey, _context: GateContext, _gate: Gate) -> list[str]:
    """Return the body of the second deletion gate, which removes the workload from the output."""
    return confirmation_lines(
        "the workload's objects in the cluster no longer have prune protection",
        then="After the merge, its folder is removed, and the next sync deletes the objects.",
    )
