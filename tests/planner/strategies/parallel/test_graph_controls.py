"""Parallel graphs with scaling, pauses, partitions, scaling adapters and manual edits."""

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from tests.planner.support.graphs import ALL_GATES, attached, graph, mid_rollout, policy, sizes
from tests.planner.support.routed import step

OLD, NEW = "engine:1.0.0", "engine:2.0.0"


def test_scaling_keeps_the_percentage_of_a_step() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic", "drained")
    stage.source(graph(NEW, {"Frontend": 4, "Decode": 8, "Prefill": 8})).settle()
    assert stage.sizes == {
        OLD: {"Frontend": 2, "Decode": 4, "Prefill": 4},
        NEW: {"Frontend": 2, "Decode": 4, "Prefill": 4},
    }


def test_traffic_is_lowered_when_scaling_shrinks_the_candidates_share() -> None:
    counted = policy(step(2, weight=25, name="two"), step("100%", weight=100, name="all"))
    stage = mid_rollout("two", "two-traffic", terms=counted)
    stage.source(graph(NEW, {"Frontend": 20, "Decode": 4, "Prefill": 4})).settle()
    assert stage.traffic == ([], [(OLD, 90), (NEW, 10)])


def test_no_gate_opens_until_a_pending_scale_up_is_published() -> None:
    counted = policy(step(2, weight=25, name="two"), step("100%", weight=100, name="all"))
    stage = mid_rollout("two", terms=counted)
    stage.merge(settle=False).source(graph(NEW, {"Frontend": 20, "Decode": 4, "Prefill": 4})).run_pass()
    assert stage.gate is None
    stage.run_pass()
    assert (stage.sizes[OLD]["Frontend"], stage.sizes[NEW]["Frontend"]) == (18, 2)


def test_paused_candidate_keeps_its_count_and_stable_takes_the_difference() -> None:
    paused: Object = {"components": [{"name": "Decode", "paused": True}]}
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic", "drained")
    stage.source(graph(NEW, {"Frontend": 2, "Decode": 6, "Prefill": 4}, paused)).settle()
    assert stage.gate is None
    assert stage.sizes[NEW]["Decode"] == 2
    assert (stage.traffic, stage.sizes[OLD]["Decode"]) == (([], [(OLD, 67), (NEW, 33)]), 5)


def test_a_paused_component_holds_its_whole_group() -> None:
    paused: Object = {"components": [{"name": "Decode", "paused": True}]}
    stage = mid_rollout("canary").source(graph(NEW, rollout=paused)).settle()
    assert stage.gate is None
    assert stage.source(graph(NEW)).settle().gate is not None


def test_pause_does_not_block_a_rollback() -> None:
    paused: Object = {"components": [{"name": "Decode", "paused": True}]}
    stage = mid_rollout("canary", "canary-traffic").source(graph(OLD, rollout=paused)).settle()
    assert stage.traffic == ([], [(OLD, 100)])


def test_partition_in_the_source_is_respected() -> None:
    kept: Object = {"components": [{"name": "Decode", "partition": 3}]}
    stage = attached().source(graph(NEW, rollout=kept)).settle()
    while stage.gate is not None:
        assert int(str(stage.sizes[OLD]["Decode"])) >= 3
        stage.merge()
    assert stage.sizes[NEW]["Decode"] == 1
    assert stage.sizes[OLD]["Decode"] == 3


def adapted(image: str) -> Object:
    """Build a graph whose Decode component has a scaling adapter and no replica count."""
    value = graph(image, changed={"Decode": {"scalingAdapter": {}}})
    for component in map(mapping, sequence(at(value, "spec", "components"))):
        if component["name"] == "Decode":
            del component["replicas"]
    return value


def test_replicas_that_a_scaling_adapter_owns_are_never_written() -> None:
    stage = attached(wanted=adapted(OLD))
    stage.source(adapted(NEW)).settle().through("canary")
    assert [sizes(manifest)["Decode"] for manifest in stage.graphs.values()] == [None, None]


def test_leftover_count_under_an_adapter_does_not_keep_the_old_graph() -> None:
    old, new = (graph(image, changed={"Decode": {"scalingAdapter": {}}}) for image in (OLD, NEW))
    stage = attached(wanted=old).source(new).settle()
    for _ in ALL_GATES:
        stage.merge()
    assert (stage.steps_asked[-2:], stage.steps_asked.count("drained")) == (["complete", "replicas"], 3)


def test_rollout_is_not_complete_until_the_old_graph_is_drained() -> None:
    stage = mid_rollout(*ALL_GATES[:7])
    assert stage.gate is not None
    assert (stage.gate.step, stage.state.stable) == ("drained", stage.revision_of(OLD))


def test_step_that_moves_nothing_gets_no_gate() -> None:
    steps = policy(step(1, weight=20), step("20%", weight=20), step("100%", weight=100))
    stage = attached(steps, graph(OLD, {"Frontend": 2, "Decode": 2}))
    stage.source(graph(NEW, {"Frontend": 2, "Decode": 2})).settle()
    while stage.gate is not None:
        stage.merge()
    assert stage.steps_asked == [
        "attach",
        "20pct",
        "20pct-traffic",
        "100pct",
        "100pct-traffic",
        "drained",
        "complete",
    ]


def test_restart_id_is_published_only_on_the_existing_graph() -> None:
    stage = attached(wanted=graph(OLD, restart={"id": "one"}))
    stage.source(graph(NEW, restart={"id": "one"})).settle().through("canary")
    orders = {
        stage.image_in(manifest): at(manifest, "spec", "restart", "id") for manifest in stage.graphs.values()
    }
    assert orders == {OLD: "one", NEW: None}


def test_manually_scaled_candidate_approves_the_matching_step() -> None:
    stage = mid_rollout("canary", "canary-traffic").by_hand(NEW, {"Frontend": 1, "Decode": 2, "Prefill": 2})
    assert "STEP_SKIPPED" in stage.all_codes
    assert (stage.state.published.step, stage.sizes[NEW]["Decode"]) == ("half", 2)
    assert stage.steps_asked[-1] == "half-traffic"


def test_manual_edit_of_stable_or_of_a_template_is_undone() -> None:
    stage = mid_rollout("canary", "canary-traffic").by_hand(OLD, {"Frontend": 1, "Decode": 1, "Prefill": 1})
    assert (stage.state.published.step, stage.sizes[OLD]["Decode"]) == ("canary", 4)
    stage.by_hand(NEW, {"Frontend": 2, "Decode": 4, "Prefill": 4}, "engine:3.0.0")
    assert (stage.state.published.step, stage.sizes[NEW]["Decode"]) == ("canary", 1)
