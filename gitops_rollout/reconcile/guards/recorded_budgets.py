"""Leave Grove's update budgets in a revision that an earlier release recorded, until one of them is edited.

Moving them into the controls at the upgrade would be a commit, which rebuilds the open gate and restarts the
soak.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import mapping
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.workloads.dynamograph.revision.budgets import BUDGETS, read_budgets, with_budgets
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.values import without


def keep_recorded_budgets(inputs: PlanInput, published: PublishedState) -> PlanInput:
    spec = inputs.desired.spec
    history = published.history
    if spec is None or inputs.key.kind != GRAPH or not any(read_budgets(known.text) for known in history):
        return inputs
    state = published.file.state
    newest = history.get(state.offered or (state.rejected.revision if state.rejected else state.stable))
    wanted = mapping(spec.controls.get(BUDGETS))
    if BUDGETS not in state.accepted.controls and newest is not None and read_budgets(newest.text) == wanted:
        text = with_budgets(spec.text, spec.controls)
        spec = replace(spec, text=text, controls=without(spec.controls, (BUDGETS,)))
    else:
        # Even without a budget, the key must replace the recorded ones.
        spec = replace(spec, controls={**spec.controls, BUDGETS: wanted})
    return replace(inputs, desired=replace(inputs.desired, spec=spec))
