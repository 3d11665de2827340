"""Handing replicas over to the cluster: a published count is removed only by merging the `replicas` gate."""

from copy import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import render_gate_message
from gitops_rollout.planner.state.inputs import Command
from tests.drawn import drawn
from tests.planner.support.graphs import GraphStage, attached, graph, sizes
from tests.planner.support.stage import Stage, groups, role_of, roles, steps

SOURCE = steps("25%", "100%")
CLUSTER = replace(SOURCE, replicas_from=ReplicasFrom.CLUSTER)
ADAPTED: Object = {"scalingAdapter": {}}
WHOLE = Policy(steps=SOURCE.steps[-1:])


def chat(replicas: int | None = 4, image: str = "engine:a") -> Object:
    value = groups(image, replicas or 4)
    if replicas is None:
        del mapping(value["spec"])["replicas"]
    return value


def count(stage: Stage) -> Json:
    return at(stage.published, "spec", "replicas")


def open_gate(stage: Stage) -> str | None:
    return stage.gate.step if stage.gate else None


def gate_text(stage: Stage) -> str:
    assert stage.gate is not None
    assert stage.last is not None
    kind = stage.kind.under(stage.state.strategy)
    context = GateContext(stage.state, None, "", "ms/chat -n serving", kind, stage.last.plan.pruned_history)
    return render_gate_message(stage.key, context, stage.gate, "main:out")


def switched_to_cluster(replicas: int | None = 4) -> Stage:
    """Return a running workload whose policy was just switched to `replicasFrom: Cluster`."""
    stage = Stage(chat(), SOURCE).settle()
    stage.policy = CLUSTER
    return stage.source(chat(replicas)).settle()


@pytest.mark.parametrize("replicas", [4, 6, None])
def test_last_count_stays_published_whatever_the_source_sets(replicas: int | None) -> None:
    stage = switched_to_cluster(replicas)
    assert (count(stage), open_gate(stage)) == (4, "replicas")


def test_switch_to_cluster_ownership_is_reported() -> None:
    stage = Stage(chat(), SOURCE).settle()
    stage.policy = CLUSTER
    stage.run_pass()
    assert "REPLICAS_UNSEEN" in stage.codes


def test_merging_the_gate_removes_the_count_for_good() -> None:
    stage = switched_to_cluster().through("replicas").source(chat(9)).settle()
    assert (count(stage), open_gate(stage)) == (None, None)


def test_a_first_publication_writes_what_the_source_writes() -> None:
    stage = Stage(chat(), CLUSTER).settle()
    assert (count(stage), open_gate(stage)) == (4, "replicas")
    assert open_gate(Stage(chat(None), CLUSTER).settle()) is None


def test_default_count_is_removed_without_a_gate() -> None:
    stage = Stage(chat(1), SOURCE).settle()
    stage.policy = CLUSTER
    stage.settle()
    assert (count(stage), open_gate(stage)) == (None, None)


def test_switching_back_publishes_the_source_count_and_reports_it() -> None:
    stage = switched_to_cluster().through("replicas").source(chat(6))
    stage.policy = SOURCE
    stage.run_pass()
    assert (count(stage), "REPLICAS_WRITTEN" in stage.codes) == (6, True)


def test_switching_back_closes_the_open_gate() -> None:
    stage = switched_to_cluster()
    stage.policy = SOURCE
    stage.settle()
    assert (count(stage), open_gate(stage)) == (4, None)


def test_stale_gate_for_another_count_removes_nothing() -> None:
    stage = switched_to_cluster()
    stale = dict(stage.gate_changes)
    stage.policy = SOURCE
    stage.source(chat(6)).settle()
    stage.policy = CLUSTER
    stage.settle()
    stage.line.commit(stale)
    stage.run_pass()
    assert (count(stage), open_gate(stage)) == (6, "replicas")


def test_replicas_gate_waits_for_the_end_of_a_rollout() -> None:
    stage = Stage(chat(), SOURCE).settle()
    stage.policy = CLUSTER
    stage.source(chat(image="engine:b")).settle().through("25pct", "100pct", "complete")
    assert (count(stage), open_gate(stage)) == (4, "replicas")


def test_switch_in_mid_rollout_is_deferred() -> None:
    stage = Stage(chat(), SOURCE).settle().source(chat(image="engine:b")).settle().through("25pct")
    stage.policy = CLUSTER
    stage.run_pass()
    assert (count(stage), stage.partition, "POLICY_FROZEN" in stage.codes) == (4, 3, True)


def test_count_removed_from_the_source_is_kept_and_reported() -> None:
    stage = Stage(chat(), SOURCE).settle().source(chat(None))
    stage.run_pass()
    assert (count(stage), open_gate(stage), stage.codes) == (4, None, {"REPLICAS_KEPT"})
    assert count(stage.source(chat(1)).settle()) == 1


def test_component_count_removed_from_the_source_is_kept_and_reported() -> None:
    stage = GraphStage(graph("engine:1.0.0"), WHOLE)
    stage.settle()
    stage.source(without_decode_count(graph("engine:1.0.0"))).settle()
    assert (decode(stage), open_gate(stage), stage.codes) == ([4], None, {"REPLICAS_KEPT"})


def test_role_count_removed_from_the_source_is_defaulted_and_reported() -> None:
    two, none = (
        roles({"decode": {"image": "engine:a", **count}}, by_role=False) for count in ({"replicas": 2}, {})
    )
    stage = Stage(two, SOURCE).settle().source(none)
    stage.run_pass()
    assert "REPLICAS_DEFAULTED" in stage.codes


def test_role_replicas_stay_in_git_with_a_note() -> None:
    two = roles({"decode": {"image": "engine:a", "replicas": 2}}, by_role=False)
    stage = Stage(two, SOURCE).settle()
    stage.policy = CLUSTER
    stage.run_pass()
    assert "ROLE_REPLICAS_WRITTEN" in stage.codes
    assert role_of(stage.published, "decode")["replicas"] == 2


@drawn(60)
@given(
    st.lists(
        st.tuples(st.sampled_from([SOURCE, CLUSTER]), st.sampled_from([None, 1, 3, 5]), st.booleans()),
        max_size=8,
    )
)
def test_cluster_owned_count_changes_only_by_a_merge(moves: list[tuple[Policy, int | None, bool]]) -> None:
    stage = Stage(chat(), SOURCE).settle()
    for policy, replicas, merges in moves:
        before = count(stage)
        if merges and stage.gate is not None:
            stage.merge()
            assert count(stage) is None
            continue
        stage.policy = policy
        stage.source(chat(replicas)).settle()
        stays = None if before == 1 else before  # a count equal to the default is dropped without a gate
        assert count(stage) == (stays if policy is CLUSTER or replicas is None else replicas)


def test_gate_names_the_default_the_loss_and_how_to_check_the_owner() -> None:
    text = gate_text(switched_to_cluster())
    assert "- replicas: 4 → 1, the default, unless another manager owns it" in text
    assert "3 pods and 0 GPUs are removed" in text
    assert (
        "kubectl -n serving get modelserving.workload.serving.volcano.sh chat -o yaml --show-managed-fields"
        in text
    )
    assert '"spec": {"replicas": 4}' in text


def test_replicas_gate_cannot_be_declined() -> None:
    assert "replicasFrom: Source" in switched_to_cluster().refusal(Command.DECLINE)


def decode(stage: GraphStage) -> list[Json]:
    """Return the Decode replicas of each published graph."""
    return [sizes(manifest).get("Decode") for manifest in stage.graphs.values()]


def adapted(image: str = "engine:1.0.0", **changed: Json) -> Object:
    return graph(image, changed={"Decode": {**ADAPTED, **changed}})


def test_count_under_an_adapter_is_published_until_the_gate_is_merged() -> None:
    stage = GraphStage(adapted(), WHOLE)
    stage.settle()
    assert (decode(stage), open_gate(stage)) == ([4], "replicas")
    stage.through("replicas")
    assert (decode(stage), open_gate(stage)) == ([None], None)


def test_released_count_stays_absent_through_a_rollout() -> None:
    stage = GraphStage(adapted(), WHOLE)
    stage.settle()
    stage.through("replicas").source(adapted("engine:2.0.0")).settle()
    stage.through("100pct", "complete")
    assert (decode(stage), open_gate(stage)) == ([None], None)


def without_decode_count(value: Object) -> Object:
    """Remove the replica count of Decode."""
    for component in map(mapping, sequence(at(value, "spec", "components"))):
        if component["name"] == "Decode":
            del component["replicas"]
    return value


def test_source_may_omit_the_count_under_an_adapter() -> None:
    stage = GraphStage(adapted(), WHOLE)
    stage.settle()
    stage.source(without_decode_count(adapted())).settle()
    assert (decode(stage), open_gate(stage)) == ([4], "replicas")


def test_removing_an_adapter_returns_the_count_to_git() -> None:
    stage = GraphStage(adapted(), WHOLE)
    stage.settle()
    stage.through("replicas").source(graph("engine:1.0.0")).settle()
    assert decode(stage) == [4]


def test_new_graph_starts_with_the_full_count_and_its_gate_says_so() -> None:
    stage = attached(wanted=adapted()).through("replicas")
    stage.source(adapted("engine:2.0.0")).settle()
    assert "- Decode: 0 → 4 pods at once, 0 GPUs: its replicas are scaled in the cluster" in gate_text(stage)
    stage.through("canary")
    assert sorted(map(str, decode(stage))) == ["4", "None"]


def test_a_graph_whose_components_the_cluster_owns_keeps_every_count_until_the_gate() -> None:
    stage = GraphStage(graph("engine:1.0.0"), WHOLE)
    stage.settle()
    stage.policy = replace(WHOLE, replicas_from=ReplicasFrom.CLUSTER)
    stage.settle()
    assert (decode(stage), open_gate(stage)) == ([4], "replicas")
    stage.through("replicas")
    assert decode(stage) == [None]
