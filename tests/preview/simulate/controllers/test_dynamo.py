"""The simulated Dynamo operator's rolling update, and complete DynamoGraphDeployment rollouts under it."""

import json
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gitops_rollout.cli.app import app
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.preview.simulate.faults import Faults
from tests.planner.support.graphs import ALL_GATES
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.dynamo_operator import manifest, settled_dynamo, templates_of
from tests.preview.simulate.support.graph_runs import CLUSTER, NEW_GRAPH, SIZES, alpha, beta, graph_source

pytestmark = pytest.mark.slow

GATES = {"whole": ["all", "complete"], "new-graph": ["attach", *ALL_GATES]}
PLANNER = b"""\
  components:
  - name: Planner
    type: planner
    replicas: 1
    podTemplate: {spec: {containers: [{name: main, image: "planner:1"}]}}
"""


@pytest.mark.parametrize("write", [beta, alpha])
@pytest.mark.parametrize("policy", GATES)
def test_graph_rollout_completes(policy: str, write: Callable[..., bytes]) -> None:
    run = run_simulation(graph_source(policy, write), Faults())
    assert run.violations == ()
    assert [row.merged_gate for row in run.timeline.rows if row.merged_gate] == GATES[policy]


def test_both_versions_of_the_api_are_one_revision() -> None:
    revisions = [run_simulation(graph_source("whole", write), Faults()).revisions for write in (beta, alpha)]
    assert revisions[0] == revisions[1]


def graph_with_picker(image: str, sizes: Mapping[str, int]) -> bytes:
    config = b"type: epp\n    eppConfig: {configMapRef: {name: epp, key: config}}"
    return beta(image, {**sizes, "Frontend": 1}).replace(b"type: frontend", config)


@pytest.mark.parametrize("proof", ["", CLUSTER], ids=["manual", "cluster"])
def test_traffic_moves_between_the_pools_that_the_operator_creates(proof) -> None:
    pools = NEW_GRAPH.replace("backend: Service", "implementation: istio") + proof
    simulation = prepare_simulation(graph_source(pools, graph_with_picker), Faults())
    snapshots = list(simulation.snapshots())
    assert simulation.world.monitor.violations == []
    assert any(list(snapshot.traffic_split.plain.values()) == [0.5, 0.5] for snapshot in snapshots)
    (graph,) = snapshots[-1].state.graphs
    assert [name for kind, name in snapshots[-1].live if kind == "InferencePool"] == [f"{graph.name}-pool"]


def test_rollout_with_a_scaling_adapter_breaks_no_invariant():
    def autoscaled(image, sizes):
        return beta(image, sizes).replace(b"type: decode", b"type: decode\n    scalingAdapter: {}")

    assert run_simulation(graph_source("new-graph-observed", autoscaled), Faults()).violations == ()
    assert run_simulation(graph_source("whole", autoscaled), Faults()).violations == ()


@pytest.mark.parametrize("policy", ["new-graph", "new-graph-observed", "whole"])
def test_rollout_of_a_graph_with_a_planner_completes(policy):
    def planned(image, sizes):
        return beta(image, sizes).replace(b"  components:\n", PLANNER)

    assert run_simulation(graph_source(policy, planned), Faults()).violations == ()


def test_command_reports_components_and_draws_an_svg(tmp_path: Path) -> None:
    texts = {"a.yaml": alpha("a"), "b.yaml": alpha("b"), "policy.yaml": NEW_GRAPH.encode()}
    for name, text in texts.items():
        (tmp_path / name).write_bytes(text)
    first, second, policy = (str(tmp_path / name) for name in texts)
    words = ["simulate", first, second, "--policy", policy, "-o", "json", "--svg", str(tmp_path / "run.svg")]
    rows = json.loads(CliRunner().invoke(app, words).stdout)["timeline"]
    sizes = {
        name: count["ready"] for parts in rows[-1]["components"].values() for name, count in parts.items()
    }
    assert sizes == SIZES
    assert "canary-traffic" in (tmp_path / "run.svg").read_text()


def test_update_respects_max_unavailable() -> None:
    dynamo, least = settled_dynamo(beta("a")), 10
    for _ in range(12):
        dynamo.tick([manifest(beta("b"))])
        least = min(least, sum(pod.ready for pod in dynamo.pods if pod.component == "Decode"))
    assert (least, {pod.made_from for pod in dynamo.pods}) == (3, set(templates_of("b").values()))


def test_a_change_of_one_worker_rolls_all_workers_and_no_router() -> None:
    before, after = (
        templates_of("a"),
        dict(DynamoOperator().made_from(manifest(with_changed_component("Decode")).value)),
    )
    assert {name for name in before if before[name] != after[name]} == {"Prefill", "Decode"}


def with_changed_component(component: str) -> bytes:
    head, _, rest = beta("a").partition(component.encode())
    return head + component.encode() + rest.replace(b"engine:a", b"engine:b", 1)


def test_replica_counts_do_not_change_pod_templates() -> None:
    assert templates_of("a") == dict(
        DynamoOperator().made_from(manifest(beta("a", dict.fromkeys(SIZES, 9))).value)
    )


def test_router_is_ready_once_it_finds_a_worker_of_each_role() -> None:
    without = settled_dynamo(beta("a", {**SIZES, "Prefill": 0}))
    assert {pod.component for pod in without.pods if pod.ready} == {"Decode"}
    assert {pod.component for pod in settled_dynamo(beta("a")).pods if pod.ready} == set(SIZES)


def test_a_router_finds_the_workers_of_every_graph_whose_name_begins_like_its_own() -> None:
    two = settled_dynamo(beta("a"), beta("b").replace(b"name: chat", b"name: chat-eu"))
    reachable = {
        reach.router.graph: {pod.graph for workers in reach.worker_sets for pod in workers}
        for reach in two.reach
    }
    assert reachable == {"chat": {"chat", "chat-eu"}, "chat-eu": {"chat-eu"}}


def test_an_object_that_is_deleted_takes_its_pods_along() -> None:
    dynamo = settled_dynamo(beta("a"))
    dynamo.tick([])
    assert dynamo.pods == ()
