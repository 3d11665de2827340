"""Where people hold a rollout on purpose: by a partition, a pause, a policy that suspends, or a freeze.

Such a rollout has come to where it was to come: it is no broken promise that it goes no further.
"""

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.reconcile.report import WorkloadReport
from gitops_rollout.reconcile.status import status_of
from gitops_rollout.rollout.state.record import State

_BY_POLICY = ("Suspended", "Closed")


def held_at(kind: Kind, report: WorkloadReport | None) -> str:
    """Say where people hold a rollout, as its last pass saw it, and what ends that; empty: nowhere."""
    state = report.state if report is not None else None
    if report is None or state is None or report.problems:
        return ""
    status = status_of(report)
    waits = status.waiting.how if status.waiting is not None else ""
    if status.reason not in _BY_POLICY and not (
        status.reason == "PausedByPartition" and _by_source(kind, state)
    ):
        return ""
    return f"{_place(state)}: {status.message}" + (f" ({waits})" if waits else "")


def _by_source(kind: Kind, state: State) -> bool:
    """Say whether the source asks for what stands, and for no more."""
    controls = state.accepted.controls
    floors = kind.floors(controls)
    beyond = any(number > floors.get(name, 0) for name, number in (state.partition or {}).items())
    written = controls.get("floor") or controls.get("paused")
    # Where components are told apart, a partition of one keeps more of the others than they say themselves.
    apart = kind.parallel is not None or kind.component_partitions is not None
    return bool(written) and (not beyond or apart or bool(controls.get("paused")))


def _place(state: State) -> str:
    numbers = sorted((state.partition or {}).items())
    listed = ", ".join(f"{name} {number}" if name != WHOLE else str(number) for name, number in numbers)
    step = f"step {state.published.step}" if state.published.step is not None else "stable"
    return f"partition {listed}" if any(number for _, number in numbers) else step
