"""A query that a stop has deferred is no evidence, and its answer still counts when it comes."""

from dataclasses import replace

from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.planner.state.abort import Stage
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.routed import ALL_GATES, RoutedStage, routed_policy
from tests.planner.support.stage import KEY, groups


class SeeingStage(RoutedStage):
    observation = Observation()

    def plan_input(self, command=None):
        return replace(super().plan_input(command), observation=self.observation)


class Unasked:
    def at(self, *_):
        raise AssertionError("a deferred query was sent")

    samples = at


def observe_deferring(stage, seen):
    observer = MetricsObserver(Unasked())
    with observer.deferring() as deferred:
        inputs = observer.add_drain_status(replace(stage.plan_input(), observation=seen), stage.head())
    assert deferred.drains == {KEY}
    return inputs.observation


def test_a_repeated_abort_ends_no_drain_that_it_has_not_measured():
    stage = SeeingStage(groups("vllm:1"), routed_policy()).settle().through("attach")
    stage.source(groups("vllm:2")).settle().through(*ALL_GATES[:2]).run_command(Command.ABORT)
    assert stage.state.abort.stage is Stage.DRAINING
    drained = Fact(FactType.DRAINED, stage.state.candidate)
    stage.later(hours=1)

    stage.observation = observe_deferring(stage, Observation({drained: Answer.YES}))
    assert stage.observation.answer_to(drained) is Answer.NO
    stage.run_pass(Command.ABORT)
    assert stage.state.abort.stage is Stage.DRAINING

    stage.observation = Observation()
    stage.run_pass(Command.ABORT)
    assert stage.state.abort.stage is Stage.STOPPING
