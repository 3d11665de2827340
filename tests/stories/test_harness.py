"""The stories really roll out, and the stand-in for kustomize leads to the same revisions as the program."""

import pytest

from gitops_rollout.service.pipeline.runner import PipelineRunner
from tests.stories.judge import Rule
from tests.stories.player import start_story
from tests.stories.source import Values
from tests.stories.story import Story

pytestmark = pytest.mark.slow
PAIR = Story.parse("pipelines staging, eu after staging")


def list_states(story):
    """Roll out an image, and return the view of `eu` after each event."""
    states = []
    with start_story(story) as player:
        for line in ("commit image=2", "finish staging", *["approve eu"] * 16):
            player.play(line)
            states.append(player.sites["eu"].view)
        assert player.judge.broken == {}
    return states


@pytest.mark.parametrize("gate", ["Merge", "Once", "Automatic"])
@pytest.mark.parametrize("strategy", ["Parallel", "Routed", "InPlace", "Recreate"])
def test_judge_sees_a_candidate_that_then_becomes_stable(strategy, gate):
    views = list_states(PAIR.with_setup(strategy=strategy, gate=gate, check="external"))
    running = [view for view in views if view.candidate == Values(2)]
    in_rounds = strategy in ("Parallel", "Routed") and gate != "Merge"  # the cluster shows no spare GPU
    assert running[0].pods[Values(2)] == (4 if strategy == "Recreate" else 1 if in_rounds else 2)
    assert (Values(2) in running[0].traffic) == (strategy != "Routed")
    assert (views[-1].stable, views[-1].pods, views[-1].traffic) == (Values(2), {Values(2): 4}, {Values(2)})


@pytest.mark.real
@pytest.mark.parametrize("tags", ["base", "overlay"])
def test_stand_in_agrees_with_real_kustomize(tags):
    story = PAIR.with_setup(tags=tags, strategy="Routed")
    assert list_states(story) == list_states(story.with_setup(kustomize="real"))


def test_error_in_a_pass_breaks_a_rule(monkeypatch):
    with start_story(PAIR) as player:
        monkeypatch.setattr(PipelineRunner, "run_pass", lambda *_: 1 / 0)
        player.play("commit image=2")
    assert "ZeroDivisionError" in player.judge.broken[Rule.NO_ERROR]
