"""Drawn stories break no rule. The long suite draws more, and with `SEED=fresh` new ones."""

import pytest

from tests.drawn import LONG, SEED
from tests.stories.draw import draw_story
from tests.stories.player import play_story
from tests.stories.story import Story

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", range(SEED + 1, SEED + 1 + (500 if LONG else 36)))
def test_story_breaks_no_rule(seed):
    story, broken = draw_story(seed)
    assert broken == {}, f"to shrink it: python -m tests.stories --seeds {seed}\n{story}"


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_printed_story_replays_the_drawn_one(seed):
    drawn = []
    replayed = []
    story, _ = draw_story(seed, drawn.append)
    play_story(Story.parse(str(story)), replayed.append)
    assert replayed == drawn


@pytest.mark.parametrize("seed", [6142, 6176])
def test_a_rollback_behind_a_leaving_candidate_outlasts_an_earlier_commit(seed):
    assert draw_story(seed)[1] == {}


@pytest.mark.parametrize("seed", [6021, 6293])
def test_a_rollback_after_an_aborted_one_holds_the_commits_between_them(seed):
    assert draw_story(seed)[1] == {}


def test_a_rollback_may_hold_the_values_of_a_superseded_candidate():
    assert draw_story(8207)[1] == {}
