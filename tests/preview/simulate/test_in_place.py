"""Simulated InPlace graph rollouts.

The operator honours per-component partitions unless the CRD prunes them.
"""

import re
from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.run import Outcome
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.source import AFTER
from tests.preview.simulate.judge import in_place_checks as laws
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.dynamo_operator import manifest, settled_dynamo, templates_of
from tests.preview.simulate.support.fault_groups import FAULT_GROUPS
from tests.preview.simulate.support.graph_runs import beta, graph_source
from tests.preview.simulate.support.runs import sample_findings

pytestmark = pytest.mark.slow

PRUNED = Faults(pruned_field=1.0)


def partitioned_graph(image: str, **manifests: int) -> bytes:
    """Build a graph whose partitions keep the given number of replicas on the previous revision."""
    entries = ", ".join(f"{{name: {name}, partition: {count}}}" for name, count in manifests.items())
    return beta(image) + f"  rollout: {{components: [{entries}]}}\n".encode()


def split(dynamo: DynamoOperator, component: str) -> tuple[int, int]:
    """Count the pods of a component that run the old image, and the new one."""
    pods = [pod.made_from for pod in dynamo.pods if pod.component == component]
    return pods.count(templates_of("a")[component]), pods.count(templates_of("b")[component])


def reconcile_to(dynamo: DynamoOperator, text: bytes, ticks: int = 12) -> DynamoOperator:
    for _ in range(ticks):
        dynamo.tick([manifest(text)])
    return dynamo


def test_in_place_rollout_completes() -> None:
    run = run_simulation(graph_source("in-place"), Faults())
    assert run.violations == ()
    assert [row.merged_gate for row in run.timeline.rows if row.merged_gate] == ["canary", "half", "all"]


@pytest.mark.law
@pytest.mark.parametrize("group", [name for name in FAULT_GROUPS if name != "routers"])
def test_no_fault_breaks_an_invariant_of_a_graph_in_place(group: str) -> None:
    assert sample_findings("in-place", FAULT_GROUPS[group]) == []


@pytest.mark.parametrize(
    ("policy", "merged"),
    [("in-place-told", "canary half all"), ("in-place-routers", "canary half-traffic all-traffic")],
)
def test_in_place_rollout_with_managed_routers_completes(policy: str, merged: str) -> None:
    run = run_simulation(graph_source(policy), Faults())
    assert run.violations == ()
    assert [row.merged_gate for row in run.timeline.rows if row.merged_gate] == merged.split()


@pytest.mark.law
@pytest.mark.parametrize("policy", ["in-place-told", "in-place-routers"])
def test_no_fault_breaks_an_invariant_with_managed_routers(policy: str) -> None:
    assert sample_findings(policy, "all") == []


def test_no_router_idles_while_the_traffic_sync_is_stalled() -> None:
    simulation = prepare_simulation(graph_source("in-place-told"), Faults())
    world, snapshots = simulation.world, simulation.snapshots()
    next(each for each in snapshots if each.state and each.state.candidate)
    (traffic,) = (agent for agent in world.sync_agents if agent.folder.endswith("/traffic"))
    traffic.stall(world.now + timedelta(minutes=20))

    next(each for each in snapshots if each.state.published.has_traffic)

    assert world.monitor.violations == []


def test_partition_keeps_replicas_on_the_previous_revision() -> None:
    dynamo = reconcile_to(settled_dynamo(beta("a")), partitioned_graph("b", Decode=3, Prefill=4, Frontend=0))
    assert [split(dynamo, name) for name in ("Decode", "Prefill", "Frontend")] == [(3, 1), (4, 0), (0, 2)]


def test_raising_a_partition_reverts_pods() -> None:
    dynamo = reconcile_to(settled_dynamo(beta("a")), partitioned_graph("b", Decode=1, Prefill=1, Frontend=1))
    assert split(reconcile_to(dynamo, partitioned_graph("b", Decode=4, Prefill=4, Frontend=2)), "Decode") == (
        4,
        0,
    )


def test_removing_the_partition_makes_the_new_revision_current() -> None:
    dynamo = reconcile_to(settled_dynamo(beta("a")), partitioned_graph("b", Decode=0, Prefill=0, Frontend=0))
    dynamo = reconcile_to(dynamo, beta("b"))
    assert split(reconcile_to(dynamo, partitioned_graph("a", Decode=3, Prefill=3, Frontend=1)), "Decode") == (
        1,
        3,
    )


def test_a_paused_component_keeps_its_split() -> None:
    dynamo = reconcile_to(settled_dynamo(beta("a")), partitioned_graph("b", Decode=2, Prefill=2, Frontend=1))
    paused = partitioned_graph("b", Decode=0, Prefill=0, Frontend=0).replace(
        b"{name: Decode,", b"{name: Decode, paused: true,"
    )
    assert split(reconcile_to(dynamo, paused), "Decode") == (2, 2)


def test_partitioned_update_respects_max_unavailable() -> None:
    dynamo, least = settled_dynamo(beta("a")), 10
    for _ in range(12):
        dynamo.tick([manifest(partitioned_graph("b", Decode=1, Prefill=1, Frontend=1))])
        least = min(least, sum(pod.ready for pod in dynamo.pods if pod.component == "Decode"))
    assert least == 3


def test_a_field_that_is_pruned_holds_nothing_back() -> None:
    dynamo = settled_dynamo(beta("a"))
    dynamo.prunes = True
    assert split(reconcile_to(dynamo, partitioned_graph("b", Decode=3, Prefill=3, Frontend=1)), "Decode") == (
        0,
        4,
    )


def test_nothing_of_a_candidate_is_published_while_the_field_is_pruned() -> None:
    simulation = prepare_simulation(graph_source("in-place"), PRUNED)
    pruned = [
        moment for moment in simulation.snapshots() if moment.crd_drops_partition and moment.head is not None
    ]
    shown = {
        simulation.world.revision_of(workload)
        for moment in pruned
        if moment.head
        for workload in moment.head.workloads
    }
    assert len(shown) == 1
    assert shown == {revision for moment in pruned for revision in moment.component_counts}
    assert (simulation.world.monitor.violations, simulation.world.snapshot.crd_drops_partition) == ([], False)


def mid_rollout_moment() -> WorldSnapshot:
    """Return the first moment at which both revisions run."""
    moments = prepare_simulation(graph_source("in-place"), Faults()).snapshots()
    return next(
        moment
        for moment in moments
        if len(moment.component_counts) == 2 and moment.state and moment.state.candidate
    )


def test_a_candidate_beside_a_pruned_field_is_a_finding() -> None:
    assert "runs" in laws.nothing_runs_where_the_field_is_pruned(
        mid_rollout_moment(), replace(mid_rollout_moment(), crd_drops_partition=True)
    )


def test_fewer_stable_pods_than_the_partition_is_a_finding() -> None:
    moment = mid_rollout_moment()
    high = replace(moment, ledger=replace(moment.ledger, lowest_partitions={"Decode": 4}))
    assert laws.components_keep_their_partition(moment, moment) == ""
    assert re.fullmatch(
        r"Decode has \d stable replicas, but its partition is 4",
        laws.components_keep_their_partition(moment, high),
    )


SOURCE_PARTITION = b"  rollout: {components: [{name: Decode, partition: 3}]}\n"


@pytest.mark.parametrize("policy", ["in-place", "in-place-told"])
def test_source_partition_holds_the_rollout_with_stable_able_to_serve(policy: str) -> None:
    source = graph_source(policy)
    manifests = {
        name: text + (SOURCE_PARTITION if name == AFTER else b"") for name, text in source.manifests.items()
    }
    run = run_simulation(replace(source, manifests=manifests, states={}), Faults())
    assert (run.violations, run.outcome, "holds" in run.reason) == ((), Outcome.HELD, True)
