"""Approving a gate by command merges it, unless the gate is outdated or holds manual commits."""

import pytest

from gitops_rollout.api.errors import PushRejected, Refused
from gitops_rollout.reconcile.gate_approval import Approver, GateToMerge, merge_gate
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from tests import gitrepo
from tests.reconcile.support.moments import Moments
from tests.reconcile.support.scenarios import two_changes
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import RepositoryWrapper, World, image, unwrapped

pytestmark = pytest.mark.slow


@pytest.fixture
def asked(world: World) -> World:
    """A world with two open gates."""
    two_changes(world)
    world.settle()
    return world


def approve(world: World, name: str = "chat", around: RepositoryWrapper = unwrapped) -> str:
    """Merge the open gate of a workload as the approve command does, and return the merge commit."""
    with world.open(around) as pipeline:
        report = next(
            workload for workload in pipeline.preview(world.now).workloads if workload.key.name == name
        )
        return merge_gate(
            pipeline.output,
            pipeline.pipeline,
            GateToMerge(report.gate_branch, [report.key]),
            pipeline.committer,
            Approver("Mel <mel@example.com>", world.now),
        )


def preview_chat(world: World) -> WorkloadReport:
    with world.open() as pipeline:
        return next(
            workload for workload in pipeline.preview(world.now).workloads if workload.key.name == "chat"
        )


def test_an_approved_gate_is_merged_and_acted_upon(asked: World) -> None:
    merge = approve(asked)
    assert gitrepo.git(asked.output, "log", "-1", "--format=%P", merge).count(" ") == 1
    asked.settle()
    assert (image(asked), image(asked, name="b")) == ("engine:2", "engine:1")


def test_two_gates_are_approved_one_after_the_other_without_a_pass_between(asked: World) -> None:
    approve(asked, "b")
    approve(asked, "chat")
    asked.settle()
    assert (image(asked), image(asked, name="b")) == ("engine:2", "engine:2")


def test_user_files_survive_an_approval(asked: World) -> None:
    asked.edit({"README.md": "words"})
    approve(asked)
    assert asked.read("README.md") == "words"


def test_a_gate_with_a_manual_commit_is_not_approved_by_command(asked: World) -> None:
    gitrepo.commit_files(asked.output, asked.gate(), {"NOTES.md": "looked at it"})
    with pytest.raises(Refused, match="holds manual commits"):
        approve(asked)


def test_an_outdated_gate_is_not_approved(asked: World) -> None:
    old = preview_chat(asked)
    asked.commit({"specs/chat.yaml": serving(replicas=9, image="engine:2")})
    asked.settle()
    with asked.open() as pipeline, pytest.raises(Refused):
        merge_gate(
            pipeline.output,
            pipeline.pipeline,
            GateToMerge(old.gate_branch, [old.key]),
            pipeline.committer,
            Approver("Mel <mel@example.com>", asked.now),
        )


def test_an_approval_that_loses_a_race_approves_nothing(asked: World) -> None:
    rival = Moments(lambda: asked.edit({"RIVAL.txt": "theirs"}))
    rival.at = _moment_before_push(asked)
    with pytest.raises(PushRejected):
        approve(asked, around=rival)
    assert image(asked) == "engine:1"


def _moment_before_push(world: World) -> int:
    """Return the moment just before an approval's push, found by approving once and undoing it."""
    counted = Moments(lambda: None)
    before = world.head()
    approve(world, around=counted)
    gitrepo.point(world.output, "main", before)
    return counted.passed - 2
