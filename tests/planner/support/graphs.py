"""Builders and a `Stage` for a DynamoGraphDeployment under the Parallel strategy (one graph per revision)."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import ClassVar

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.impact import Impact
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import Policy, Step
from gitops_rollout.api.policy.strategy import Capacity, Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.facts import LIVE, Answer, Observation
from gitops_rollout.planner.state.inputs import Command, PlanInput
from gitops_rollout.reconcile.rendered_plan import RenderedPlan, offered_impact
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.routes.gateway_api.defaults import MATCH_ALL
from gitops_rollout.workloads.routes.step_traffic import with_default_traffic
from tests.planner.support.routed import RoutedStage, step
from tests.planner.support.stage import FILE, HOME
from tests.planner.support.traffic_simulation import parse_yaml
from tests.prepared import built_once

KEY = WorkloadKey("serving", "DynamoGraphDeployment", "chat")
GATEWAY = Gateway(
    parents=({"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "edge"},),
    rules=({"matches": [MATCH_ALL]},),
    component="Frontend",
    name="chat",
    backend=Backend.SERVICE,
)
STEPS = (
    step(1, header=True, name="canary"),
    step("50%", weight=50, name="half"),
    step("100%", weight=100, name="all"),
)
SIZES = {"Frontend": 2, "Decode": 4, "Prefill": 4}
TYPES = {"Frontend": "frontend", "Decode": "decode", "Prefill": "prefill", "Epp": "epp", "Planner": "planner"}


def policy(*steps: Step, capacity: Capacity | None = None, **fields: object) -> Policy:
    """Build a Parallel policy with a route."""
    return Policy(
        steps=with_default_traffic(steps or STEPS),
        gateway=GATEWAY,
        strategy=Strategy.NEW_GRAPH,
        renames=True,
        capacity=capacity or Capacity(),
        **fields,  # type: ignore[arg-type]
    )


def graph(
    image: str,
    sizes: Mapping[str, int] | None = None,
    rollout: Json = None,
    changed: Mapping[str, Object] | None = None,
    **more: Json,
) -> Object:
    """Build a graph whose components all run one image. `changed` overrides fields per component."""
    components: list[Json] = [
        {
            "name": name,
            "type": TYPES[name],
            "replicas": count,
            "podTemplate": {"spec": {"containers": [{"name": "main", "image": image}]}},
            **(changed or {}).get(name, {}),
        }
        for name, count in (sizes or SIZES).items()
    ]
    spec: Object = {"components": components, **({"rollout": rollout} if rollout else {}), **more}
    return {
        "apiVersion": "nvidia.com/v1beta1",
        "kind": "DynamoGraphDeployment",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": spec,
    }


@dataclass
class GraphStage(RoutedStage):
    """A `RoutedStage` for graphs, with accessors for the published graphs."""

    all_codes: set[str] = field(default_factory=set)
    """The note codes of all passes so far."""
    is_seen_synced: bool = False
    """Whether a cluster shows each commit as applied, and nothing else, as is possible under Manual proof."""
    key: ClassVar[WorkloadKey] = KEY
    kind: ClassVar[Kind] = DYNAMO_GRAPH

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs = super().plan_input(command)
        return replace(inputs, observation=Observation({LIVE: Answer.YES})) if self.is_seen_synced else inputs

    @property
    def graphs(self) -> dict[str, Object]:
        """The published graphs by name."""
        paths = [path for path in self.line.files if path.startswith(f"{HOME}/capacity/dgd")]
        manifests = [mapping(load(self.line.files[path], Limits())[0].value) for path in paths]
        return {text(at(manifest, "metadata", "name")): manifest for manifest in manifests}

    @property
    def sizes(self) -> dict[str, dict[str, Json]]:
        """The replicas of each component, keyed by the image of its graph."""
        return {self.image_in(manifest): sizes(manifest) for manifest in self.graphs.values()}

    @staticmethod
    def image_in(value: Object) -> str:
        container = at(mapping(sequence(at(value, "spec", "components"))[0]), "podTemplate", "spec")
        return text(at(mapping(sequence(at(container, "containers"))[0]), "image"))

    def image_of(self, revision: str) -> str:
        head = self.head()
        value = next(record.text for record in head.history if record.id == revision)  # type: ignore[union-attr]
        return self.image_in(value)

    def revision_of(self, image: str) -> str:
        head = self.head()
        return next(record.id for record in head.history if self.image_in(record.text) == image)  # type: ignore[union-attr]

    @property
    def recorded(self) -> list[str]:
        """The ids of the recorded revisions."""
        return [record.id for record in self.head().history]  # type: ignore[union-attr]

    def run_pass(self, command: Command | None = None) -> RenderedPlan:
        rendered = super().run_pass(command)
        self.all_codes |= self.codes
        return rendered

    def revert(self, name: str) -> GraphStage:
        """Revert the merge of a gate: restore `approved` and the other files that it changed."""
        at_merge = next(
            index
            for index, files in enumerate(self.line.versions)
            if text(at(parse_yaml(files.get(FILE)), "approved", "step")) == name
        )
        before, merged = self.line.versions[at_merge - 1], self.line.versions[at_merge]
        old, now = parse_yaml(before.get(FILE)), parse_yaml(self.line.files.get(FILE))
        value = {**now, "approved": old.get("approved")}
        changed = [path for path in {*before, *merged} if before.get(path) != merged.get(path)]
        changes = {path: before.get(path) for path in changed if path != FILE}
        self.line.commit({**changes, FILE: emit(value, sort=False).encode()})
        return self

    def by_hand(self, image: str, replicas: Mapping[str, int], other: str = "") -> GraphStage:
        """Edit the published graph that runs `image`, then settle. `other` replaces the image."""
        name = next(graph_name for graph_name, value in self.graphs.items() if self.image_in(value) == image)
        shown = self.graphs[name]
        components: list[Json] = [
            {**mapping(component), "replicas": replicas[text(at(component, "name"))]}
            for component in sequence(at(shown, "spec", "components"))
        ]
        edited = {**shown, "spec": {**mapping(shown["spec"]), "components": components}}
        file = "dgd.yaml" if name == KEY.name else f"dgd-{name}.yaml"
        written = emit(edited).replace(image, other or image)
        self.line.commit({f"{HOME}/capacity/{file}": written.encode()})
        return self.settle()

    @property
    def steps_asked(self) -> list[str]:
        """The names of all gates opened so far, in order."""
        return [gate.step for gate, _ in self.asked]


def sizes(value: Object) -> dict[str, Json]:
    return {
        text(at(component, "name")): at(component, "replicas")
        for component in sequence(at(value, "spec", "components"))
    }


@built_once
def attached(terms: Policy | None = None, wanted: Object | None = None) -> GraphStage:
    """Return a stable graph on engine:1.0.0 with its route attached."""
    stage = GraphStage(wanted or graph("engine:1.0.0"), terms or policy())
    stage.settle()
    stage.through("attach")
    return stage


@built_once
def mid_rollout(*gates: str, terms: Policy | None = None, wanted: Object | None = None) -> GraphStage:
    """Return a graph that is rolling out engine:2.0.0, with these gates merged."""
    stage = attached(terms)
    stage.source(wanted or graph("engine:2.0.0")).settle()
    stage.through(*gates)
    return stage


ALL_GATES = (
    "canary",
    "canary-traffic",
    "half",
    "half-traffic",
    "drained",
    "all",
    "all-traffic",
    "drained",
    "drained",
    "complete",
)


def impact(stage: GraphStage) -> Impact:
    assert stage.last is not None
    report = offered_impact(stage.kind, stage.key, stage.last.plan)
    assert report is not None
    return report
