"""A `Stage` for the InPlace strategy, with a fake Dynamo operator that honours `spec.rollout`."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.policy import Policy, Proof, Step
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.observed import NEW, OLD, ObservedStage
from tests.planner.support.stage import HOME, steps
from tests.prepared import built_once

NEXT = "engine:3.0.0"
MEMBERS = ["Frontend", "Prefill", "Decode"]


def group(*members: str) -> Json:
    return {"name": "serving", "components": [*(members or MEMBERS)]}


def graph_changing(
    image: str, *names: str, rollout: Json = None, sizes: Mapping[str, int] | None = None
) -> Object:
    """Build a graph on `OLD` in which only the named components run `image`."""
    pod: Object = {"podTemplate": {"spec": {"containers": [{"name": "main", "image": image}]}}}
    return graph(OLD, sizes, rollout, changed=dict.fromkeys(names, pod))


def in_place_policy(*shares: int | str, **fields: object) -> Policy:
    """Build an InPlace policy, by default with steps [1, 50%, 100%]."""
    written: tuple[Step, ...] = steps(*(shares or (1, "50%", "100%"))).steps
    return Policy(steps=written, strategy=Strategy.IN_PLACE, proof=Proof.CLUSTER, **fields)  # type: ignore[arg-type]


def components(value: Object) -> dict[str, Object]:
    """Return a graph's components by name, in v1beta1 form."""
    return {name: component.as_v1beta1 for name, component in GraphManifest(value).by_name().items()}


def image_of(component: Object) -> str:
    return text(at(mapping(sequence(at(component, "podTemplate", "spec", "containers"))[0]), "image"))


@dataclass
class Operator:
    """A fake operator: `partition` pods of each component stay on the previous image."""

    before: dict[str, str] = field(default_factory=dict)
    """The previous image of each component."""
    pods: dict[str, dict[str, int]] = field(default_factory=dict)
    deaths: dict[str, int] = field(default_factory=dict)
    """The total number of pods removed from each component."""
    silent: dict[tuple[str, str], int] = field(default_factory=dict)
    """The number of pods that run but do not serve, by component and image."""

    def apply(self, value: Object) -> None:
        """Reconcile the pods with the graph."""
        entries = map(mapping, sequence(at(value, "spec", "rollout", "components")))
        rollout = {text(entry.get("name")): entry for entry in entries}
        for name, component in components(value).items():
            self._component(name, component, rollout.get(name, {}))

    def _component(self, name: str, component: Object, entry: Object) -> None:
        wanted, image = component.get("replicas", 1), image_of(component)
        kept = entry.get("partition", 0)
        assert isinstance(wanted, int)
        assert isinstance(kept, int)
        assert 0 <= kept <= wanted, "the operator's webhook refuses it"
        had, before = self.pods.get(name, {}), self.before.setdefault(name, image)
        if entry.get("paused") and had and sum(had.values()) == wanted:
            return
        stays = wanted if image == before else kept
        now = {before: stays, image: wanted - stays} if image != before else {before: wanted}
        now = {pod_image: number for pod_image, number in now.items() if number}
        gone = sum(max(0, number - now.get(pod_image, 0)) for pod_image, number in had.items())
        self.deaths[name] = self.deaths.get(name, 0) + gone
        self.pods[name] = now

    def promoted(self) -> None:
        """Take the image that each component runs now as its previous image."""
        self.before = {name: next(iter(had), self.before[name]) for name, had in self.pods.items()}


@dataclass
class InPlaceStage(ObservedStage):
    """A stage that applies the published graph to the fake operator before every pass."""

    operator: Operator = field(default_factory=Operator)

    def decided(self, command=None):  # type: ignore[no-untyped-def]  # as its parent
        head = self.head()
        if isinstance(head, PublishedState):
            self.operator.apply(self.published)
            self.counted = {record.id: self._running(components(record.text)) for record in head.history}
            if head.file.state.candidate is None:
                self.operator.promoted()
        return super().decided(command)

    def _running(self, parts: Mapping[str, Object]) -> dict[str, int]:
        """Count the serving pods of each component of a revision."""
        pods, silent = self.operator.pods, self.operator.silent
        images = {name: image_of(component) for name, component in parts.items()}
        return {
            name: pods.get(name, {}).get(image, 0) - silent.get((name, image), 0)
            for name, image in images.items()
        }

    @property
    def published(self) -> Object:
        (only_one,) = self.graphs.values()
        return only_one

    @property
    def pods(self) -> dict[str, dict[str, int]]:
        """The running pods of each component, by image."""
        self.operator.apply(self.published)
        return self.operator.pods

    @property
    def standing(self) -> list[str]:
        """The revisions that still have pods in a component that the rollout changes."""
        head = self.head()
        if not isinstance(head, PublishedState):
            return []
        state = head.file.state
        texts = {record.id: components(record.text) for record in head.history}
        pair = [texts[revision] for revision in (state.stable, state.candidate or state.stable)]
        differ = [name for name in pair[0] if image_of(pair[0][name]) != image_of(pair[1][name])]
        return [
            revision
            for revision, parts in texts.items()
            if any(self.operator.pods.get(name, {}).get(image_of(parts[name])) for name in differ)
        ]

    @property
    def partitions(self) -> dict[str, Json]:
        """The published partition of each component that has one."""
        entries = sequence(at(self.published, "spec", "rollout", "components"))
        return {
            text(at(entry, "name")): at(entry, "partition")
            for entry in entries
            if "partition" in mapping(entry)
        }

    def lower(self, name: str, partition: int) -> None:
        """Edit a component's partition on the output branch."""
        value = self.published
        for entry in map(mapping, sequence(at(value, "spec", "rollout", "components"))):
            if entry.get("name") == name:
                entry["partition"] = partition
        self.line.commit({f"{HOME}/capacity/dgd.yaml": emit(value).encode()})


def resting(policy: Policy | None = None, wanted: Object | None = None) -> InPlaceStage:
    """Return a published InPlace graph with no rollout in progress."""
    return InPlaceStage(wanted or graph(OLD), policy or in_place_policy()).settle()


@built_once
def mid_rollout(*gates: str, policy: Policy | None = None, wanted: Object | None = None) -> InPlaceStage:
    """Return an InPlace graph that is rolling out `NEW`, with these gates merged."""
    stage = resting(policy).source(wanted or graph(NEW)).settle()
    for name in gates:
        stage.through(name).run(times=3)
    return stage


def all_pods_on(image: str, sizes: Mapping[str, int] | None = None) -> dict[str, dict[str, int]]:
    return {name: {image: count} for name, count in (sizes or SIZES).items()}
