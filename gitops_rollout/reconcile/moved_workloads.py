"""Let the gates of a moved workload name each other, so that the old one is not deleted too early."""

from collections.abc import Iterator

from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.gates.text.message_layout import command_target
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.reconcile.desired_state import DesiredState
from gitops_rollout.rollout.plan import Plan
from gitops_rollout.rollout.state.gate import ATTACH


def describe_move(desired: DesiredState, key: WorkloadKey, plan: Plan) -> Iterator[str]:
    """Yield a warning for the gates that delete the old workload, or attach the route of the new one."""
    if plan.gate is None:
        return
    if plan.state.withdraw is not None:
        if successors := desired.possible_successors.get(key):
            yield _describe_successors(desired, key, successors)
    elif plan.gate.step == ATTACH:
        former = [old for old, successors in desired.possible_successors.items() if key in successors]
        if former:
            yield (
                f"{first_few([*map(workload_ref, former)])} has left the source, but is still published. If "
                "this workload replaces it, merge this gate before those that delete it. Until then, a route "
                "of it for the same requests may keep all of them"
            )


def _describe_successors(desired: DesiredState, key: WorkloadKey, successors: list[WorkloadKey]) -> str:
    names = first_few([*map(workload_ref, successors)])
    lead = (
        f"it has moved to {names}. Merge"
        if key in desired.moved
        else f"the source still has {names}. If this workload has moved there, merge"
    )
    target = command_target(successors[0], desired.pipeline.label)
    return (
        f"{lead} only once `gitops-rollout status {target}` shows that it serves, and clients can reach it: "
        "if it has a generated route, merge its gate `attach` first. The service does not check this"
    )
