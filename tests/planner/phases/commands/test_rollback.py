"""`rollback` finds its target by id, by number or by default, and `--now` skips the gate."""

from copy import replace

import pytest

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.inputs import Command, CommandKind, Presence
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER
from tests.planner.support import graphs, parallel_serving
from tests.planner.support.stage import Stage, groups, steps
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.sweep import SHAPES, sweep_source

pytestmark = pytest.mark.slow

BACK = Command(CommandKind.ROLLBACK)
NOW = replace(BACK, immediate=True)


def released(*images, window=3):
    stage = Stage(groups(images[0]), replace(steps(1, "100%"), rollback_window=window)).settle()
    for image in images[1:]:
        stage.source(groups(image)).settle().through("1", "100pct", "complete")
    return stage


def test_without_a_target_it_offers_the_previous_stable_through_a_gate():
    stage = released("a", "b", "c").run_command(BACK)
    assert (stage.image, stage.gate.step) == ("c", "all")
    assert stage.merge().image == "b"


def test_repeating_it_goes_no_further_back():
    assert (
        released("a", "b", "c").run_command(BACK).run_command(BACK).run_command(NOW).run_command(NOW).image
        == "b"
    )


def test_during_a_rollout_it_returns_to_stable_at_once():
    stage = released("a", "b").source(groups("c")).settle().through("1").run_command(BACK)
    assert stage.image == "b"
    assert stage.run_command(BACK).image == "b"


def test_a_merged_complete_gate_counts_before_the_target_is_chosen():
    stage = released("a", "b").source(groups("c")).settle().through("1", "100pct").merge(settle=False)
    assert stage.run_command(NOW).image == "b"


@pytest.mark.parametrize(("name", "image"), [("1", "a"), ("2", "b"), ("#2", "b"), (" 02 ", "b")])
def test_history_numbers_name_revisions(name, image):
    assert released("a", "b", "c").run_command(replace(NOW, revision=name)).image == image


@pytest.mark.parametrize("name", ["0", "9", "²", "r0000000000"])
def test_an_unknown_target_lists_ids_and_numbers(name):
    stage = released("a", "b")
    assert f"the revisions are {stage.state.stable} (2)" in stage.refusal(replace(BACK, revision=name))


def test_the_first_revision_has_no_previous_one():
    assert "no earlier stable revision" in released("a").refusal(BACK)


def test_now_publishes_what_the_gate_would_have():
    merged, now = released("a", "b").run_command(BACK).merge(), released("a", "b").run_command(NOW)
    assert (now.published["spec"], now.gate.step) == (merged.published["spec"], "complete")
    assert now.merge().state.stable == merged.merge().state.stable


def test_now_works_while_the_source_is_unreadable():
    stage = released("a", "b").source(None)
    stage.presence = Presence.UNSEEN
    assert stage.run_command(NOW).image == "a"


def test_now_replaces_a_candidate_with_an_older_stable():
    stage = released("a", "b").source(groups("c")).settle().through("1")
    assert (stage.run_command(replace(NOW, revision="1")).image, stage.partition or 0) == ("a", 0)


@pytest.mark.parametrize(("window", "target"), [(0, "2"), (1, "1")])
def test_now_is_refused_beyond_the_window(window, target):
    stage = released("a", "b", "c", window=window)
    assert "rollbackWindow" in stage.refusal(replace(NOW, revision=target))


def test_now_is_refused_for_a_revision_that_was_never_stable():
    stage = released("a").source(groups("b")).settle().source(groups("c")).settle()
    assert "rollbackWindow" in stage.refusal(replace(NOW, revision="2"))


def test_repeating_now_stops_no_serving_pods_of_a_parallel_workload():
    stage = parallel_serving.rolling(
        policy=replace(parallel_serving.PARALLEL, capacity=Capacity(max_surge=Amount(1)))
    )
    while stage.gate is not None:
        stage.merge()
    sizes = {parallel_serving.NEW: 4, parallel_serving.OLD: 1}
    assert [stage.run_command(NOW).sizes for _ in range(3)] == [sizes] * 3


def test_now_is_refused_where_a_parallel_candidate_has_to_drain_first():
    stage = graphs.attached().source(graphs.graph("engine:2.0.0")).settle()
    while stage.gate is not None:
        stage.merge()
    stage.source(graphs.graph("engine:3.0.0")).settle().merge()
    assert "must be removed first" in stage.refusal(replace(NOW, revision="1"))


@pytest.mark.parametrize("shape", SHAPES)
def test_now_restores_the_previous_stable_under_every_strategy(shape):
    play = prepare_simulation(sweep_source(shape, "bare"), Faults())
    list(play._calm())
    world, previous = play.world, play.world.snapshot.state.stable
    world.source_state = world.source.state(AFTER)
    list(play._calm())
    assert world.snapshot.state.stable != previous
    command = play.actors.command_process
    command.begin_pass(world.source_state, world.now, NOW, play.actors.observer.observe())
    while command.has_pushes:
        command.push()
    world.monitor.ledger = replace(
        world.monitor.ledger, careless_user=True
    )  # the command approves this commit, not a merge
    world.step("command", "rollback")
    world.monitor.ledger = replace(world.monitor.ledger, careless_user=False)
    assert world.snapshot.state.candidate == previous
    list(play._calm())
    assert (world.monitor.violations, world.snapshot.state.stable, world.snapshot.state.candidate) == (
        [],
        previous,
        None,
    )
