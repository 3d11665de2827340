"""With a cluster, gates ask to confirm nothing, and one comment follows the rollout to its end."""

import shutil
from copy import replace

import pytest

from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.team import results
from tests.forge.support.testbed import MEL

pytestmark = pytest.mark.slow


def connect(stage, ground):
    """Move the stage's empty output repository to a forge."""

    def with_forge(runner):
        runner.pipeline = replace(runner.pipeline, forge=ground.terms)
        return runner

    shutil.rmtree(stage.team.output)
    stage.team.output.symlink_to(ground.bare)
    stage.reaching = with_forge


def test_the_progress_comment_becomes_the_result(groups, tmp_path):
    (tmp_path / "forge").mkdir()
    with on_github(tmp_path / "forge") as ground:
        connect(groups, ground)
        groups.change("[1, 50%, 100%]", "[100%]", "policy.yaml")
        groups.until("Stable")
        groups.change("0.10.1", "0.10.2")
        groups.until("WaitingForGate", merges=0)
        (request,) = ground.forge.latest()
        assert "was checked automatically" in request.content.body
        assert "you confirm" not in request.content.body
        ground.merge(MEL, request.number)
        groups.once()
        ((_, progress),) = results(ground.forge)
        groups.until("Stable", merges=0)
        ((_, result),) = results(ground.forge)
    assert progress.startswith("- **In progress:**")
    assert "is at step 1 of 1" in progress
    assert result.startswith("- **Completed:**")
