"""Cases from the shared test data, run against parallel rollouts of a DynamoGraphDeployment.

Test names start with the number of the case and of its item. A, B and C are successive images.
"""

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.planner.support import observed
from tests.planner.support.graphs import GraphStage, graph, policy, sizes
from tests.planner.support.memory_branch import Changes
from tests.planner.support.routed import ROUTE, step
from tests.planner.support.stage import FILE, HOME, accepted
from tests.planner.support.traffic_simulation import parse_yaml
from tests.workloads.dynamograph.manifests import affected_components

pytestmark = pytest.mark.slow

GRAPH = "nvidia.com/dynamo-graph-deployment-name"
A, B, C = "engine:1.4.0", "engine:1.5.0", "engine:1.6.0"
REPLICAS = {"Frontend": 2, "Prefill": 4, "Decode": 8}
HALF = ("canary", "canary-traffic", "half", "half-traffic", "drained")
PAUSED: Object = {"components": [{"name": "Decode", "paused": True}]}


def sample_graph(image: str, rollout: Json = None, **counts: int) -> Object:
    return graph(image, {**REPLICAS, **counts}, rollout)


def rollout_after(*gates: str, terms: Policy | None = None) -> GraphStage:
    """Return a rollout from A to B with these gates merged."""
    stage = GraphStage(sample_graph(A), terms or policy()).settle()
    stage.through("attach").source(sample_graph(B)).settle()
    stage.through(*gates)
    return stage


def half_way(terms: Policy | None = None) -> GraphStage:
    """Return a rollout in which A and B each have half of the replicas and of the traffic."""
    return rollout_after(*HALF, terms=terms)


def merge_all_gates(stage: GraphStage) -> GraphStage:
    """Merge gates until none is open."""
    while stage.gate is not None:
        stage.merge()
    return stage


def published_history(stage: GraphStage) -> list[tuple[dict[str, int], dict[str, int]]]:
    """Return the Decode replicas and traffic shares by image, for each output commit with a route."""
    return [(_decode(files), _shares(files)) for files in stage.line.versions if ROUTE in files]


def _decode(files: dict[str, bytes]) -> dict[str, int]:
    graphs = [parse_yaml(files[path]) for path in files if path.startswith(f"{HOME}/capacity/dgd")]
    return {GraphStage.image_in(manifest): int(str(sizes(manifest)["Decode"])) for manifest in graphs}


def _shares(files: dict[str, bytes]) -> dict[str, int]:
    """Return each image's weight for requests without the canary header."""
    objects = [parse_yaml(files[path]) for path in files if "/capacity/dgd" in path or "/service-" in path]
    named = {text(at(manifest, "metadata", "name")): manifest for manifest in objects}
    *_, default = sequence(at(parse_yaml(files[ROUTE]), "spec", "rules"))
    weights = {}
    for ref in sequence(at(default, "backendRefs")):
        name = text(at(named[text(at(ref, "name"))], "spec", "selector", GRAPH))
        weights[GraphStage.image_in(named[name])] = int(str(at(ref, "weight")))
    return weights


# Back to A while B is halfway


def test_37_1_reverting_to_a_reuses_its_revision_and_keeps_b_recorded() -> None:
    stage = half_way()
    before = stage.recorded
    stage.source(sample_graph(A)).settle()
    assert (stage.recorded, stage.state.offered) == (before, None)
    assert merge_all_gates(stage).sizes == {A: REPLICAS}


def test_37_2_traffic_leaves_b_before_its_replicas_do() -> None:
    stage = half_way()
    since = len(published_history(stage))
    merge_all_gates(stage.source(sample_graph(A)).settle())
    history = published_history(stage)[since:]
    without_requests = next(index for index, (_, shares) in enumerate(history) if B not in shares)
    smaller = next(index for index, (decode, _) in enumerate(history) if decode.get(B, 0) < 4)
    assert 0 < without_requests < smaller
    assert [decode.get(A) for decode, _ in history] == [8] * len(history)


def test_37_2_b_is_scaled_down_only_after_it_is_drained() -> None:
    stage = half_way()
    stage.source(sample_graph(A)).settle().through("stable-traffic")
    assert stage.settle().sizes[B] == {"Frontend": 1, "Prefill": 2, "Decode": 4}
    assert stage.through("drained").sizes[B] == {"Frontend": 0, "Prefill": 2, "Decode": 0}


@pytest.mark.parametrize(
    "capacity", [Capacity(), Capacity(max_surge=Amount(25, percent=True), max_unavailable=Amount(1))]
)
def test_37_3_serving_replicas_never_fall_under_the_budget(capacity: Capacity) -> None:
    stage = rollout_after(terms=policy(capacity=capacity))
    while stage.gate is not None and stage.traffic[1][-1] != (B, 50):
        stage.merge()
    merge_all_gates(stage.source(sample_graph(A)).settle())
    for decode, shares in published_history(stage):
        assert all(decode[image] >= decode_needed(share, capacity) for image, share in shares.items())


def decode_needed(share: int, capacity: Capacity) -> int:
    return -(-8 * share // 100) - capacity.max_unavailable.rounded_down(8)


def test_37_4_a_late_merge_of_a_gate_of_b_has_no_effect() -> None:
    stage = half_way()
    late = stage.gate_changes
    stage.source(sample_graph(A)).settle()
    before = (stage.sizes, stage.traffic)
    force_stale_merge(stage, late)
    assert "GATE_STALE" in stage.all_codes
    assert (stage.sizes, stage.traffic) == before
    assert merge_all_gates(stage).sizes == {A: REPLICAS}


def force_stale_merge(stage: GraphStage, late: Changes) -> None:
    """Merge a stale gate, resolving the conflict in its favour for the approval, fence and graph."""
    ours, gate = parse_yaml(stage.line.files[FILE]), parse_yaml(late[FILE])
    value = {**ours, "fence": gate["fence"], "approved": gate["approved"]}
    stage.line.commit({**late, FILE: emit(value, sort=False).encode()})
    stage.settle()


# C arrives while B is halfway


def test_38_5_b_has_left_before_c_gets_anything() -> None:
    stage = merge_all_gates(half_way().source(sample_graph(C)).settle())
    for decode, shares in published_history(stage):
        assert len(decode) <= 2
        assert len(shares) <= 2
        assert not {B, C} <= decode.keys()
    assert stage.sizes == {C: REPLICAS}


def test_38_1_stable_stays_a_until_c_is_complete() -> None:
    stage = half_way().source(sample_graph(C)).settle()
    while stage.gate is not None:
        assert stage.image_of(stage.state.stable) == A
        stage.merge()
    assert stage.image_of(stage.state.stable) == C


def test_38_3_b_stays_recorded_while_published_and_is_pruned_afterwards() -> None:
    stage = half_way(policy(revision_history_limit=0))
    gone = stage.revision_of(B)
    stage.source(sample_graph(C)).settle()
    while B in stage.sizes:
        assert gone in stage.recorded
        stage.merge()
    assert gone not in merge_all_gates(stage).recorded


def test_38_4_an_approval_for_b_does_not_count_for_c() -> None:
    stage = half_way()
    late = stage.gate_changes
    stage.source(sample_graph(C)).settle().through("stable-traffic", "drained", "drained", "complete")
    assert stage.gate is not None
    assert (stage.gate.step, stage.gate.revision) == ("canary", stage.revision_of(C))
    force_stale_merge(stage, late)
    # The graph from the late merge is treated as a user's file: no kustomization lists it.
    assert b"dgd-" not in stage.line.files[f"{HOME}/capacity/kustomization.yaml"]
    assert "GATE_STALE" in stage.all_codes


# Rolling back a broken B


@pytest.mark.parametrize("gates", [("canary",), ("canary", "canary-traffic"), HALF[:3]])
def test_41_no_gate_of_b_is_needed_and_nothing_of_stable_is_touched(gates: tuple[str, ...]) -> None:
    stage = rollout_after(*gates)
    since, merged = len(stage.line.versions), len(stage.asked)
    before = stable_file(stage.line.versions[-1])
    stage.source(sample_graph(A)).settle().later(minutes=11).settle().later(minutes=11).settle()
    assert stage.sizes == {A: REPLICAS, B: dict.fromkeys(REPLICAS, 0)}
    assert stage.traffic == ([], [(A, 100)])
    assert {stable_file(files) for files in stage.line.versions[since:]} == {before}
    assert {gate.revision for gate, _ in stage.asked[merged:]} == {stage.revision_of(A)}


def stable_file(files: dict[str, bytes]) -> bytes:
    """Return the original graph's file without the lines that gitops-rollout stamps on it."""
    lines = files[f"{HOME}/capacity/dgd.yaml"].splitlines()
    return b"\n".join(line for line in lines if b"gitops-rollout.io/" not in line)


def test_41_an_unroutable_candidate_does_not_block_its_rollback() -> None:
    stage = observed.mid_rollout("canary")
    broken = stage.revision_of(observed.NEW)
    stage.no = frozenset({Fact(FactType.ROUTABLE, broken)})
    stage.source(graph(observed.OLD)).run(times=25)
    assert (stage.state.candidate, [*stage.sizes]) == (None, [observed.OLD])


# Scaling while the rollout is paused


@pytest.mark.parametrize(
    ("count", "stable", "candidate", "shares"),
    [(10, 6, 4, [(A, 60), (B, 40)]), (8, 4, 4, [(A, 50), (B, 50)]), (16, 12, 4, [(A, 75), (B, 25)])],
)
def test_44_5_paused_the_candidate_keeps_its_count_and_stable_takes_the_rest(
    count: int, stable: int, candidate: int, shares: list[tuple[str, int]]
) -> None:
    stage = half_way().source(sample_graph(B, PAUSED, Decode=count)).settle()
    assert (stage.sizes[A]["Decode"], stage.sizes[B]["Decode"]) == (stable, candidate)
    assert (stage.traffic, stage.gate) == (([], shares), None)


def test_44_4_scaling_ends_no_pause() -> None:
    stage = half_way().source(sample_graph(B, PAUSED)).settle()
    assert stage.source(sample_graph(B, PAUSED, Decode=10)).settle().gate is None
    assert merge_all_gates(stage.source(sample_graph(B, Decode=10)).settle()).sizes == {
        B: {**REPLICAS, "Decode": 10}
    }


def test_44_scaling_never_takes_stable_below_the_partition() -> None:
    kept: Object = {"components": [{"name": "Decode", "partition": 3}]}
    stage = half_way()
    for count in (10, 4):
        stage.source(sample_graph(B, kept, Decode=count)).settle()
        assert int(str(stage.sizes[A]["Decode"])) >= 3


def test_44_3_scaling_to_zero_and_back_restores_the_split_by_its_gates() -> None:
    stage = half_way()
    stage.source(graph(B, dict.fromkeys(REPLICAS, 0))).settle()
    assert stage.sizes == {A: dict.fromkeys(REPLICAS, 0), B: dict.fromkeys(REPLICAS, 0)}
    stage.source(graph(B, dict.fromkeys(REPLICAS, 2))).settle()
    # Nothing shows yet that the candidate has a ready pod again, so its traffic waits for the step's gate.
    assert stage.sizes == {A: dict.fromkeys(REPLICAS, 2), B: dict.fromkeys(REPLICAS, 1)}
    assert stage.traffic == ([], [(A, 100)])
    stage.through("half-traffic").through("drained")
    assert stage.sizes == {A: dict.fromkeys(REPLICAS, 1), B: dict.fromkeys(REPLICAS, 1)}
    assert stage.traffic == ([], [(A, 50), (B, 50)])


# Small replica counts


@pytest.mark.parametrize(("count", "expected"), [(1, [0]), (2, [1, 0]), (3, [2, 1, 0]), (10, [7, 5, 2, 0])])
def test_46_every_step_moves_replicas_and_equal_steps_are_merged(count: int, expected: list[int]) -> None:
    quarters = policy(*(step(f"{share}%", name=f"to-{share}") for share in (25, 50, 75, 100)))
    stage = GraphStage(graph(A, dict.fromkeys(REPLICAS, count)), quarters).settle()
    merge_all_gates(stage.through("attach").source(graph(B, dict.fromkeys(REPLICAS, count))).settle())
    partitions = [gate.partition for gate, _ in stage.asked if gate.partition is not None]
    assert partitions == [dict.fromkeys(REPLICAS, number) for number in expected]
    assert stage.sizes == {B: dict.fromkeys(REPLICAS, count)}


# Replicas and template change in one commit


def test_47_the_report_has_two_parts_and_asks_for_two_commits() -> None:
    before, after = (
        accepted(sample_graph(A), DYNAMO_GRAPH),
        accepted(sample_graph(B, Prefill=2, Decode=10), DYNAMO_GRAPH),
    )
    impact = DYNAMO_GRAPH.impact(before, after)
    assert impact.verdict is Verdict.RESTART
    assert {"COMBINED_CHANGE"} <= {warning.code for warning in impact.warnings}
    assert {change.path for change in impact.changes} >= {"Decode/replicas", "Decode/containers[main]/image"}
    assert affected_components(impact)["Decode"] == ("RESTART", 10, 0)


def test_47_replicas_follow_at_once_and_the_template_by_its_gates() -> None:
    stage = rollout_after().source(sample_graph(B, Decode=10, Prefill=2)).settle()
    assert stage.sizes == {A: {"Frontend": 2, "Prefill": 2, "Decode": 10}}
    assert merge_all_gates(stage).sizes == {B: {"Frontend": 2, "Prefill": 2, "Decode": 10}}
