"""The commands with which a person lets a rollout go on.

Each names its revision and step. It may be pasted hours later, and is refused if others are open by then.
"""

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.workloads.registry import workload_ref


def suggest_approval(key: WorkloadKey, revision: str, step: str) -> str:
    return f"gitops-rollout gate approve {workload_ref(key)} --revision {revision} --step {step}"


def suggest_retry(key: WorkloadKey, revision: str, pipeline: str = "") -> str:
    return f"gitops-rollout gate retry {workload_ref(key)} --revision {revision}{_select(pipeline)}"


def suggest_override(  # noqa: PLR0913
    inputs: PlanInput,
    lead: str,
    revision: str | None,
    step: str,
    *,
    pipeline: str = "",
    skips_soak: bool = False,
) -> str:
    """Return `lead` and the command, or "" if the branch's required reviews may forbid it."""
    target = f"{workload_ref(inputs.key)} --revision {revision}{_select(pipeline)} --to {step}"
    command = (
        f"gitops-rollout promote {target}{' --skip-soak' if skips_soak else ''} --override --reason TEXT"
    )
    return "" if inputs.uses_pull_requests else f"{lead} `{command}`"


def _select(pipeline: str) -> str:
    return f" --pipeline {pipeline}" if pipeline else ""
