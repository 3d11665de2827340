"""Parallel rollouts of v1alpha1 graphs, which are published as v1alpha1 too."""

from collections.abc import Mapping

import pytest

from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from tests.planner.support.graphs import ALL_GATES, SIZES, GraphStage, graph, policy
from tests.workloads.dynamograph.manifests import alpha_graph as alpha
from tests.workloads.dynamograph.manifests import service

pytestmark = pytest.mark.slow

OLD, NEW, NEXT = "engine:1.0.0", "engine:2.0.0", "engine:3.0.0"
KINDS: Mapping[str, Object] = {
    "Frontend": {"componentType": "frontend"},
    "Decode": {"componentType": "worker", "subComponentType": "decode"},
    "Prefill": {"componentType": "worker", "subComponentType": "prefill"},
}


def alpha_graph(image: str) -> Object:
    """Build the v1alpha1 equivalent of `graph`."""
    return alpha(
        {name: {**service("", image, replicas=count), **KINDS[name]} for name, count in SIZES.items()}
    )


def services(value: Object) -> dict[str, Object]:
    return {name: mapping(spec) for name, spec in mapping(at(value, "spec", "services")).items()}


class AlphaStage(GraphStage):
    """A `GraphStage` that can read both API versions."""

    @staticmethod
    def image_in(value: Object) -> str:
        if not services(value):
            return GraphStage.image_in(value)
        first = next(iter(services(value).values()))
        return text(at(first, "extraPodSpec", "mainContainer", "image"))

    @property
    def replicas(self) -> dict[str, dict[str, Json]]:
        """The replicas of each service, keyed by the image of its graph."""
        return {
            self.image_in(value): {name: spec["replicas"] for name, spec in services(value).items()}
            for value in self.graphs.values()
        }


def mid_rollout(*gates: str) -> AlphaStage:
    """Return a v1alpha1 graph that is rolling out engine:2.0.0, with these gates merged."""
    stage = AlphaStage(alpha_graph(OLD), policy()).settle()
    stage.through("attach").source(alpha_graph(NEW)).settle()
    stage.through(*gates)
    return stage


def test_rollout_takes_the_same_gates_and_stays_v1alpha1() -> None:
    stage = mid_rollout(*ALL_GATES)
    (graph_of_its_own,) = stage.graphs.values()
    assert (stage.replicas, graph_of_its_own["apiVersion"]) == ({NEW: SIZES}, "nvidia.com/v1alpha1")
    assert stage.gate is None


def test_canary_gets_one_replica_per_service_and_stable_keeps_all() -> None:
    assert mid_rollout("canary").replicas == {OLD: SIZES, NEW: dict.fromkeys(SIZES, 1)}


def test_traffic_is_split_between_the_graphs() -> None:
    stage = mid_rollout(*ALL_GATES[:4])
    assert stage.traffic == ([], [(OLD, 50), (NEW, 50)])


def test_prefill_is_recognised_by_its_subcomponent_type_and_stops_last() -> None:
    assert mid_rollout(*ALL_GATES[:8]).replicas[OLD] == {"Frontend": 0, "Decode": 0, "Prefill": 2}


def test_rollback_leaves_only_stable() -> None:
    stage = mid_rollout("canary", "canary-traffic").source(alpha_graph(OLD)).settle()
    stage.through("drained", "drained", "complete")
    assert stage.replicas == {OLD: SIZES}


@pytest.mark.parametrize("gates", [(), ("canary", "canary-traffic"), ALL_GATES])
def test_converting_the_source_to_v1beta1_writes_nothing(gates: tuple[str, ...]) -> None:
    stage = mid_rollout(*gates)
    before = stage.line.head
    assert stage.source(graph(NEW)).settle().line.head == before


def test_the_next_revision_may_be_of_the_other_version() -> None:
    stage = mid_rollout(*ALL_GATES).source(graph(NEXT)).settle()
    stage.through("canary")
    versions = {stage.image_in(manifest): manifest["apiVersion"] for manifest in stage.graphs.values()}
    assert versions == {NEW: "nvidia.com/v1alpha1", NEXT: "nvidia.com/v1beta1"}
