"""The judge accepts a right history and objects to its wrong twin. No product code runs here."""

from collections import Counter

import pytest

from tests.stories.judge import Judge, Outcome, Rule
from tests.stories.published import View
from tests.stories.shrink import shrink
from tests.stories.source import Values, Wanted
from tests.stories.story import Setup, Story

OLD, BAD, FIX = Values(1), Values(2), Values(3)
STILL_BAD = Values(2, flag=1)
LOCAL = Values(1, local=1)
AFTER = {"staging": (), "eu": ("staging",), "us": ("staging",)}
IDS = {values: f"r{number}" for number, values in enumerate((OLD, BAD, FIX, STILL_BAD, LOCAL))}


def view(stable, offered=None, pods=0, replicas=4):
    counts = Counter({stable: replicas}) + Counter({offered: pods})
    return View(stable, offered, counts, frozenset(counts), IDS)


class History:
    """Three pipelines on OLD, and then `BAD` committed and stable in the pipelines that are named."""

    def __init__(self, *completed):
        self.judge = Judge(setup=Setup())
        self.commit(OLD)
        for name in AFTER:
            self.publish(name, view(OLD))
        self.commit(BAD)
        for name in completed:
            self.publish(name, view(OLD, BAD, 4), view(BAD))

    def commit(self, values, replicas=4, after=AFTER):
        self.judge.record_commit(dict.fromkeys(after, Wanted(values, replicas)), after)

    def publish(self, name, *views):
        self.judge.judge_pass(self.judge.sites[name], views)

    def merge(self, name, stable, offered, text=""):
        self.publish(name, view(stable, offered))
        self.judge.judge_merge(self.judge.sites[name], text, view(stable, offered, 2))

    def run(self, name, verb, after, text="r0 serves", **options):
        outcome = Outcome(verb, after is not None, text, (after,) if after else (), **options)
        self.judge.judge_command(self.judge.sites[name], outcome)


def abort_in_eu(queued=None):
    history = History("staging")
    history.merge("eu", OLD, BAD)
    if queued:
        history.commit(queued)
        history.publish("staging", view(BAD, queued, 4), view(queued))
    history.run("eu", "abort", view(OLD))
    return history


def held(is_wrong):
    history = abort_in_eu(queued=STILL_BAD)
    if not is_wrong:
        history.run("eu", "retry", view(OLD, STILL_BAD))
    history.merge("us", OLD, STILL_BAD, "aborted in eu")
    return history


def merged(is_wrong):
    history = abort_in_eu()
    history.commit(STILL_BAD)
    history.publish("staging", view(BAD, STILL_BAD, 4), view(STILL_BAD))
    if is_wrong:
        history.publish("us", view(OLD, STILL_BAD, 2))
    else:
        history.merge("us", OLD, STILL_BAD, "aborted in eu")
    return history


def verdict_text(is_wrong):
    history = History()
    history.merge("staging", OLD, BAD)
    history.run("staging", "abort", view(OLD))
    history.commit(STILL_BAD)
    history.merge("staging", OLD, STILL_BAD, "To abort: run ..." if is_wrong else "It was aborted")
    return history


def finishes(is_wrong):
    history = History("staging")
    history.run("staging", "rollback", view(BAD, OLD, 4), now=True)
    history.commit(FIX)
    history.publish("staging", view(BAD if is_wrong else OLD, FIX))
    return history


def effect(is_wrong):
    history = History("staging")
    history.commit(FIX)
    history.publish("staging", view(BAD, FIX))
    history.run("staging", "rollback", view(BAD) if is_wrong else view(BAD, OLD, 4), now=True)
    return history


def possible(is_wrong):
    history = History("staging")
    history.run("staging" if is_wrong else "eu", "rollback", None)
    return history


def command_text(is_wrong):
    history = History("staging")
    history.run("staging", "rollback", view(BAD, OLD, 4), "r1 serves" if is_wrong else "r0 serves")
    return history


def count(is_wrong):
    history = History()
    history.commit(FIX if is_wrong else BAD, replicas=2)
    history.publish("eu", view(OLD, replicas=2))
    return history


def order(is_wrong):
    history = History() if is_wrong else History("staging")
    history.merge("eu", OLD, BAD)
    return history


def untried_text(is_wrong):
    history = History()
    history.commit(LOCAL)
    history.merge("eu", OLD, LOCAL, "" if is_wrong else "It has run nowhere else")
    return history


def first(is_wrong):
    history = History("staging")
    history.commit(FIX, after=AFTER | {"asia": ("staging",)})
    history.publish("asia", view(OLD if is_wrong else BAD))
    return history


def progress(is_wrong):
    history = History("staging") if is_wrong else History()
    history.judge.judge_rest(history.judge.sites["eu"])
    return history


def end(is_wrong):
    history = History("staging", "eu") if is_wrong else History(*AFTER)
    history.judge.judge_end()
    return history


@pytest.mark.parametrize(
    "rule", [rule for rule in Rule if rule is not Rule.NO_ERROR], ids=lambda rule: rule.name
)
def test_rule_tells_a_wrong_history_from_a_right_one(rule):
    write_history = globals()[rule.name.lower()]
    assert list(write_history(is_wrong=True).judge.broken) == [rule]
    assert write_history(is_wrong=False).judge.broken == {}


def test_shrinking_keeps_only_the_parts_that_break_the_rule():
    story = Story.parse(
        """
        pipelines staging, eu after staging, us after staging
        with strategy=InPlace gate=Once
        commit image=2, no pass
        wait
        approve us
        abort eu
        end
        """
    )

    def play(story):
        verbs = [line.split()[0] for line in story.events]
        return [Rule.HELD] if {"commit", "abort"} <= set(verbs) and story.setup.gate == "Once" else []

    assert str(shrink(story, Rule.HELD, play)).splitlines() == [
        "pipelines staging, eu after staging",
        "with gate=Once",
        "commit image=2",
        "abort eu",
    ]
