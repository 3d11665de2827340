"""Warn in gates and on abort that a rollout does not cover the workload's ConfigMaps."""

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import CommandKind, PlanInput
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.unversioned_config import warn_of_unversioned_config


def note_unversioned_config(
    pipeline: Pipeline, source: Source, inputs: PlanInput, planned: Plan
) -> tuple[Problem, ...]:
    """Return the warning for a workload that is rolling out or back, if it needs one."""
    state, command = planned.state, inputs.command
    goes_back = command is not None and command.kind in (CommandKind.ABORT, CommandKind.ROLLBACK)
    if pipeline.versions_config_maps or not (goes_back or state.offered or state.candidate):
        return ()
    revisions = map(planned.history.get, (state.stable, state.candidate, state.offered))
    texts = (revision.text for revision in revisions if revision is not None)
    return warn_of_unversioned_config(source, inputs.key.namespace, *texts)
