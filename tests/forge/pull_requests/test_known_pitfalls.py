"""Mistakes that other pull request bots have made, checked on each forge."""

from copy import replace
from datetime import datetime, timedelta

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.forge.support.team import Team
from tests.forge.support.testbed import MEL
from tests.reconcile.support.specs import policy
from tests.reconcile.support.world import codes, image

pytestmark = pytest.mark.slow


def test_closed_gate_stays_closed_until_the_next_revision(asked: Team) -> None:
    asked.on.shut(MEL, asked.request().number)
    for _ in range(3):
        asked.poll()
        asked.later(minutes=1)
    assert len(asked.requests(None)) == 1
    assert image(asked) == "vllm:1"
    asked.offer("vllm:3")
    asked.settle()
    assert "vllm 3" in asked.request().content.title


def test_gate_merged_outside_the_forge_is_not_proposed_again(asked: Team) -> None:
    first = asked.request()
    gitrepo.squash(asked.output, "main", first.branch)
    asked.settle()
    assert image(asked) == "vllm:2"
    assert asked.request().number != first.number


def test_conflicting_gate_branch_is_rebuilt_in_the_same_pull_request(asked: Team) -> None:
    first = asked.request()
    asked.commit({"specs/policy.yaml": policy(spec="{steps: [1, 50%, 100%], revisionHistoryLimit: 5}")})
    asked.settle()
    again = asked.request()
    assert (again.number, again.branch) == (first.number, first.branch)
    assert again.commit != first.commit
    asked.on.merge(MEL, again.number)
    asked.settle()
    assert image(asked) == "vllm:2"


def test_edited_gate_branch_is_kept_and_the_next_gate_uses_a_new_one(asked: Team) -> None:
    first = asked.request()
    theirs = asked.on.push(first.branch, "by hand\n", on=first.branch)
    asked.offer("vllm:3")
    asked.settle()
    assert asked.on.head(first.branch) == theirs
    assert asked.request().branch != first.branch
    assert "vllm 3" in asked.request().content.title


def test_forgotten_gate_gets_one_reminder_across_replicas(asked: Team) -> None:
    assert asked.pipeline.forge is not None
    asked.configure(forge=replace(asked.pipeline.forge, remind_after=86_400))
    asked.now = datetime.fromisoformat(asked.request().updated) + timedelta(hours=23)
    assert "GATE_FORGOTTEN" not in codes(asked.poll())
    asked.later(days=30)
    warned = ["GATE_FORGOTTEN" in codes(instance.poll()) for instance in (asked, asked, asked.replica())]
    (reminder,) = asked.on.forge.comments(asked.request())
    assert (warned, "has waited for more than" in reminder.body) == ([True, False, False], True)


def test_conflict_on_an_edited_gate_is_reported_and_left_unresolved(asked: Team) -> None:
    first = asked.request()
    theirs = asked.on.push(first.branch, "by hand\n", on=first.branch)
    assert "MERGE_BLOCKED_BY_CONFLICT" not in codes(asked.settle())
    asked.commit({"specs/policy.yaml": policy(spec="{steps: [1, 50%, 100%], revisionHistoryLimit: 5}")})
    (chat,) = asked.settle().workloads
    (blocked,) = (
        condition for condition in status_of(chat).conditions if condition.type == "MergeBlockedByConflict"
    )
    assert "has changed rollouts/serving/chat/rollout.yaml, too" in blocked.message
    assert (asked.on.head(first.branch), asked.request().branch) == (theirs, f"{first.branch}-2")
