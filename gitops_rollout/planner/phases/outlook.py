"""Predict everything that a merge sets off until the next approval, if all pods start and all checks pass.

It takes one gate after another by the planner's own rules, so it needs none of its own.
"""

from dataclasses import dataclass

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.phases.due_gate import next_gate_due
from gitops_rollout.planner.phases.output_branch.merges import take_gate, take_merged_gate
from gitops_rollout.planner.phases.settle import settle
from gitops_rollout.planner.phases.unattended import decide_unattended
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import COMPLETE, Gate
from gitops_rollout.planner.state.inputs import Desired, PlanInput, Presence
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


@dataclass(frozen=True, slots=True)
class Outlook:
    state: State
    """The state just before `last_gate`."""
    last_gate: Gate
    """The next gate that needs a person, or else `complete`."""

    @property
    def replaces_stable(self) -> bool:
        return self.last_gate.step == COMPLETE


def predict_outlook(
    key: WorkloadKey, kind: Kind, history: History, state: State, gate: Gate
) -> Outlook | None:
    """Return None if the rollout gets to a decision that needs the cluster, such as an autoscaler's count."""
    if state.offered is None or state.withdraw is not None or gate.step == COMPLETE or manages_routers(state):
        return None
    now = parse_timestamp(state.since.changed)
    inputs = PlanInput(key, kind, Desired(Presence.PRESENT), now, "", state.installation)
    builder = take_merged_gate(inputs, PlanBuilder(state, None, history), gate, gate.approval("merged"))
    taken = set()
    while True:
        builder = settle(inputs, builder)
        due = next_gate_due(kind, builder.history, builder.state)
        # A traffic gate comes twice if stable's last replicas serve during the soak.
        published = builder.state.published
        if due is None or (turn := (due.effect, published.step, published.weight)) in taken:
            return None
        if due.step == COMPLETE or not decide_unattended(inputs, builder, due).authorities:
            return Outlook(builder.state, due)
        taken.add(turn)
        builder = take_gate(inputs, builder, due, due.approval("proven"))
