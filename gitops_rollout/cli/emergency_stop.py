"""Stop a rollout in the cluster when its abort can neither be pushed nor sent to the service."""

from contextlib import suppress
from datetime import UTC, datetime

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.fallback_cache import FallbackCache
from gitops_rollout.errors import CloneBusy, CloneDamaged, Refused, RolloutError
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.report.command_result import CommandResult
from gitops_rollout.report.pass_report import Report
from gitops_rollout.rollout.state.inputs import Command


def stop_without_git(
    cache: FallbackCache, key: WorkloadKey, command: Command, error: RolloutError
) -> tuple[CommandResult, Report] | None:
    """Make an emergency stop, or report its commands. Return None if this machine can do neither."""
    report = None
    if cache.pipeline.uses_cluster:
        with suppress(CloneBusy, CloneDamaged, Refused):
            report = cache.run(lambda runner: runner.watched_status(error, datetime.now(UTC), {key: command}))
    due = report.workloads[0].due if report else None
    if report is None or due is None:
        return None
    name = workload_ref(key)
    is_stopped = due.is_applied and not due.weight
    if is_stopped:
        message = f"Stopped {name} in the cluster. The first pass that can push records the abort"
    elif due.is_applied:
        message = (
            f"The abort of {name} has begun in the cluster, but the candidate still has {due.weight}% of the "
            "traffic. Run this command again when stable has grown, or add --force"
        )
    elif due.steps:
        message = f"{name} is not aborted, because Git is unavailable. Run the commands below, in their order"
    else:
        message = f"{name} is not aborted, because Git is unavailable. {due.advice}"
    return CommandResult(is_stopped, message, key=key), report
