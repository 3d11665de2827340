"""An InPlace rollout lowers the partitions of one graph step by step, with a gate for each step."""

import pytest

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.workloads.revisions.history import ROLE_LABEL
from tests.planner.support.graphs import graph
from tests.planner.support.in_place import all_pods_on, components, graph_changing, mid_rollout, resting
from tests.planner.support.observed import NEW, OLD
from tests.workloads.dynamograph.manifests import alpha_graph, service


def test_a_graph_at_rest_is_published_as_it_was_written() -> None:
    stage = resting()
    assert stage.published["spec"] == graph(OLD)["spec"]
    assert stage.state.graphs == ()


def test_rollout_block_of_the_source_is_published_unchanged() -> None:
    stage = resting(wanted=graph(OLD, rollout={"components": [{"name": "Decode", "partition": 2}]}))
    assert at(stage.published, "spec", "rollout") == {"components": [{"name": "Decode", "partition": 2}]}


def test_nothing_of_a_candidate_is_published_before_its_first_gate() -> None:
    stage = mid_rollout()
    assert stage.published["spec"] == graph(OLD)["spec"]
    assert stage.gate is not None
    assert stage.gate.step == "1"


@pytest.mark.parametrize(
    ("gates", "kept"),
    [
        (("1",), {"Frontend": 1, "Decode": 3, "Prefill": 3}),
        (("1", "50pct"), {"Frontend": 1, "Decode": 2, "Prefill": 2}),
    ],
)
def test_step_sets_each_partition_to_the_remaining_replicas(
    gates: tuple[str, ...], kept: dict[str, int]
) -> None:
    assert mid_rollout(*gates).partitions == kept


def test_full_rollout_ends_with_all_pods_on_the_candidate() -> None:
    stage = mid_rollout("1", "50pct", "100pct")
    assert (stage.pods, stage.state.stable) == (all_pods_on(NEW), stage.revision_of(NEW))
    assert (stage.partitions, stage.gate) == ({}, None)


def test_v1alpha1_graph_rolls_out_in_place() -> None:
    old, new = (
        alpha_graph(
            {"router": service("frontend", image, replicas=2), "decode": service("worker", image, replicas=4)}
        )
        for image in (OLD, NEW)
    )
    stage = resting(wanted=old).source(new).settle().through("1")
    assert stage.pods == {"router": {OLD: 1, NEW: 1}, "decode": {OLD: 3, NEW: 1}}
    stage.run(times=3).through("50pct").run(times=3).through("100pct").run()
    assert stage.pods == {"router": {NEW: 2}, "decode": {NEW: 4}}


def test_each_pod_is_replaced_exactly_once() -> None:
    stage = mid_rollout("1", "50pct", "100pct")
    assert stage.operator.deaths == {"Frontend": 2, "Decode": 4, "Prefill": 4}


def test_the_graph_keeps_its_name_and_every_component_its_replicas() -> None:
    stage = mid_rollout("1")
    assert [*stage.graphs] == ["chat"]
    assert stage.sizes == {NEW: {"Frontend": 2, "Decode": 4, "Prefill": 4}}


def test_a_component_that_did_not_change_keeps_every_byte() -> None:
    stage = resting()
    before = components(stage.published)["Frontend"]
    stage.source(graph_changing(NEW, "Decode", "Prefill")).settle()
    for gate in ("1", "50pct", "100pct"):
        stage.through(gate).run(times=3)
        assert components(stage.published)["Frontend"] == before
    assert stage.operator.deaths["Frontend"] == 0


def label_of(component: Object) -> Json:
    return at(component, "podTemplate", "metadata", "labels", ROLE_LABEL)


def test_component_label_changes_only_with_that_component() -> None:
    stage = mid_rollout("1", "50pct", "100pct", wanted=graph_changing(NEW, "Decode", "Prefill"))
    labels = {name: label_of(component) for name, component in components(stage.published).items()}
    assert labels["Frontend"] is None
    assert labels["Decode"]
    stage.source(graph(NEW)).settle().through("50pct", "100pct").run()
    after = {name: label_of(component) for name, component in components(stage.published).items()}
    assert (after["Decode"], after["Prefill"]) == (labels["Decode"], labels["Prefill"])
    assert after["Frontend"]


def test_unchanged_workers_get_a_full_partition() -> None:
    stage = mid_rollout("1", wanted=graph_changing(NEW, "Decode"))
    assert stage.partitions == {"Decode": 3, "Prefill": 4}


@pytest.mark.parametrize("about", [FactType.KEPT, FactType.LIVE, FactType.ROUTABLE])
def test_unknown_fact_blocks_the_first_gate(about: FactType) -> None:
    stage = resting()
    stage.unknown = frozenset({about})
    stage.source(graph(NEW)).run(times=4)
    assert (stage.gate, stage.pods) == (None, all_pods_on(OLD))
