"""Tests of which failures to apply to the cluster make a command fail."""

from dataclasses import replace

import pytest

from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.command_result import command_result
from gitops_rollout.reconcile.report.pass_report import Report
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, key

CHAT = "rollouts/serving/chat/capacity/modelserving.yaml"


@pytest.fixture(scope="module")
def reports(tmp_path_factory: pytest.TempPathFactory) -> tuple[Report, Report]:
    """The reports of a decline and of the abort that follows it."""
    world = World(tmp_path_factory.mktemp("results"))
    for image in ("engine:1", "engine:2"):
        world.commit({"specs/chat.yaml": serving(image=image)})
        world.poll()
    return world.poll(Command.DECLINE), world.poll(Command.ABORT)


@pytest.mark.parametrize(
    ("application", "done"),
    [
        (ApplyResult(), True),
        (ApplyResult(unreachable_error="429"), False),
        (ApplyResult(deferred=("serving/chat",)), False),
        (ApplyResult(deferred=("serving/chat-2",)), True),
        (ApplyResult(problems=(Problem(CHAT, code="NOT_TAKEN", message="no"),)), False),
        (ApplyResult(problems=(Problem(CHAT.replace("chat", "chat-2"), code="NOT_TAKEN"),)), True),
        (ApplyResult(problems=(Problem(CHAT, code="LEFT_BEHIND"),)), True),
    ],
)
def test_an_abort_fails_only_for_its_own_objects(
    reports: tuple[Report, Report], application: ApplyResult, done: bool
) -> None:
    result = command_result(replace(reports[1], apply_result=application), key(), Command.ABORT, "rollouts")
    assert (result.took_effect, result.apply_failed) == (done, not done)


def test_a_decline_needs_no_cluster(reports: tuple[Report, Report]) -> None:
    report = replace(reports[0], apply_result=ApplyResult(unreachable_error="429"))
    assert command_result(report, key(), Command.DECLINE, "rollouts").took_effect
