"""Behaviour specific to GitLab: approvals, merge trains, repeated statuses, reviewers and draft titles."""

from collections.abc import Iterator
from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.pull_request import CommitState, PullRequest, PullRequestContent
from tests.forge.support.fake_testbeds import GitLabTestbed, on_gitlab
from tests.forge.support.testbed import MEL

GATE = "gitops-rollout/gate/serving/ms-chat/1-25pct-0a1b2c3d"
CONTENT = PullRequestContent("serving/chat 1/3", "**Merge this** to approve.\n")


@pytest.fixture
def gitlab(tmp_path: Path) -> Iterator[GitLabTestbed]:
    with on_gitlab(tmp_path) as testbed:
        yield testbed


def propose_gate(gitlab: GitLabTestbed, says: PullRequestContent = CONTENT) -> PullRequest:
    gitlab.push(GATE)
    return gitlab.forge.propose(GATE, says)


def test_missing_approval_blocks_the_merge(gitlab: GitLabTestbed) -> None:
    gitlab.server.approved = False
    assert gitlab.forge.merge(propose_gate(gitlab)) == "an approval is missing"


def test_merge_request_is_added_to_the_merge_train_once(gitlab: GitLabTestbed) -> None:
    gitlab.server.trains = True
    request, before = propose_gate(gitlab), gitlab.head()
    assert all(gitlab.forge.merge(request) for _ in range(2))
    assert (gitlab.server.on_train, gitlab.head()) == ([request.number], before)


def test_pending_status_can_be_set_twice(gitlab: GitLabTestbed) -> None:
    commit = propose_gate(gitlab).commit
    for words in ("soaks until noon", "soaks until one"):
        gitlab.forge.set_status(commit, "gitops-rollout/proofs", CommitState.PENDING, words)
    assert gitlab.hosted.statuses[commit, "gitops-rollout/proofs"][0] == "pending"


def test_reviewers_chosen_by_a_user_are_kept(gitlab: GitLabTestbed) -> None:
    request = propose_gate(gitlab)
    gitlab.hosted.requests[request.number].asked = ["stranger"]
    (found,) = gitlab.forge.latest()
    gitlab.forge.revise(found, replace(CONTENT, reviewers=frozenset({MEL})))
    assert gitlab.hosted.requests[request.number].asked == ["stranger"]


@pytest.mark.parametrize("prefix", ["Draft: ", "[Draft] ", "(draft) "])
def test_every_draft_title_prefix_is_recognized(gitlab: GitLabTestbed, prefix: str) -> None:
    request = propose_gate(gitlab)
    gitlab.edit(MEL, request.number, f"{prefix}{CONTENT.title}", CONTENT.body)
    (found,) = gitlab.forge.latest()
    assert found.content == replace(CONTENT, draft=True)
