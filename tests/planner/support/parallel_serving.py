"""A stage for Parallel rollouts of a ModelServing."""

from copy import replace
from typing import ClassVar

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import render_gate_message
from gitops_rollout.reconcile.rendered_plan import offered_impact
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.protocol import Kind
from tests.planner.support.stage import HOME, KEY, Stage, groups, steps

OLD, NEW = "engine:a", "engine:b"
PARALLEL: Policy = replace(steps(1, "50%", "100%"), strategy=Strategy.PARALLEL, renames=True)


class ParallelStage(Stage):
    """A stage with accessors for all of the workload's ModelServings."""

    kind: ClassVar[Kind] = ModelServingKind()

    @property
    def objects(self) -> list[Object]:
        paths = [path for path in self.line.files if path.startswith(f"{HOME}/capacity/modelserving")]
        return [mapping(load(self.line.files[path], Limits())[0].value) for path in paths]

    @property
    def sizes(self) -> dict[str, Json]:
        """The replicas of each ModelServing, keyed by its image."""
        return {image_of(manifest): at(manifest, "spec", "replicas") for manifest in self.objects}

    @property
    def said(self) -> str:
        """The text of the open gate."""
        assert self.last is not None
        plan = self.last.plan
        assert plan.gate is not None
        kind, impact = self.kind.under(Strategy.PARALLEL), offered_impact(self.kind, KEY, plan)
        context = GateContext(
            plan.state, impact, plan.gate.revision, "ms/chat -n serving", kind, plan.pruned_history
        )
        return render_gate_message(KEY, context, plan.gate, "main:rollouts")


def image_of(value: Object) -> str:
    role = mapping(sequence(at(value, "spec", "template", "roles"))[0])
    return text(at(mapping(sequence(at(role, "entryTemplate", "spec", "containers"))[0]), "image"))


def rolling(*gates: str, policy: Policy = PARALLEL, replicas: int = 4) -> ParallelStage:
    stage = ParallelStage(groups(OLD, replicas), policy)
    return stage.settle().source(groups(NEW, replicas)).settle().through(*gates)
