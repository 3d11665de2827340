"""The contract of the Forge protocol, which the clients for Gitea, GitHub and GitLab must all satisfy."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from copy import replace

import pytest

from gitops_rollout.api.errors import ForgeChanged
from gitops_rollout.api.pull_request import (
    CommitState,
    PullRequest,
    PullRequestContent,
    PullRequestState,
    ReviewApproval,
)
from tests.forge.support.testbed import MEL, OUTPUT, STRANGER, ForgeTestbed, eventually

GATE = "gitops-rollout/gate/serving/ms-chat/1-25pct-0a1b2c3d"
CONTENT = PullRequestContent(
    "serving/chat 1/3: one replica → vllm 0.10.2",
    "**Merge this** to approve.\n\n- `a: 1 → 2`\n\n<!-- a marker -->\n",
    labels=frozenset({"gitops-rollout"}),
    reviewers=frozenset({MEL}),
)


def open_requests(ground: ForgeTestbed) -> list[PullRequest]:
    return [pull for pull in ground.forge.latest() if pull.state is PullRequestState.OPEN]


def test_proposed_pull_request_has_the_given_content(ground: ForgeTestbed) -> None:
    commit = ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    assert (request.branch, request.commit, request.state, request.content) == (
        GATE,
        commit,
        PullRequestState.OPEN,
        CONTENT,
    )
    assert open_requests(ground) == [request]
    assert ground.forge.find(GATE) == request


def test_find_returns_none_for_a_branch_without_a_pull_request(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    assert ground.forge.find(GATE) is None
    assert not open_requests(ground)


def test_proposing_again_updates_the_existing_pull_request(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    first = ground.forge.propose(GATE, replace(CONTENT, title="Something else"))
    again = ground.forge.propose(GATE, CONTENT)
    assert (again.number, again.content) == (first.number, CONTENT)


def test_concurrent_proposals_create_one_pull_request(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    with ThreadPoolExecutor(2) as both:
        numbers = list(both.map(lambda _: ground.forge.propose(GATE, CONTENT).number, range(2)))
    assert numbers == [open_requests(ground)[0].number] * 2


def test_propose_adopts_a_pull_request_that_a_user_opened(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    number = ground.propose(MEL, GATE)
    assert ground.forge.propose(GATE, CONTENT).number == number


def test_draft_can_be_marked_ready_and_converted_back(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    draft = replace(CONTENT, draft=True)
    request = ground.forge.propose(GATE, draft)
    assert request.content == draft
    ready = ground.forge.revise(request, CONTENT)
    assert ready.content == CONTENT
    assert ground.forge.revise(ready, draft).content == draft


def test_revise_reverts_user_edits_but_keeps_their_labels(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    number = ground.forge.propose(GATE, CONTENT).number
    ground.edit(MEL, number, "Mine", "Nothing to see")
    ground.label(MEL, number, "urgent")
    (found,) = open_requests(ground)
    assert found.content.title == "Mine"
    assert ground.forge.revise(found, CONTENT).content == replace(CONTENT, labels=CONTENT.labels | {"urgent"})


def test_closed_by_names_the_user_who_closed_it(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    ground.shut(MEL, request.number)
    found = ground.forge.find(GATE)
    assert found is not None
    assert (found.state, ground.forge.closed_by(found)) == (PullRequestState.CLOSED, MEL)
    assert list(ground.forge.latest()) == [found]


def test_closed_by_is_none_when_the_service_closed_it(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    ground.forge.withdraw(request)
    ground.forge.withdraw(request)
    found = ground.forge.find(GATE)
    assert found is not None
    assert (found.state, ground.forge.closed_by(found)) == (PullRequestState.CLOSED, None)


def test_closed_by_is_none_when_the_service_deleted_the_branch(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    ground.remove(GATE)
    eventually(lambda: not open_requests(ground))
    assert ground.forge.closed_by(request) is None


def test_closed_pull_request_can_be_reopened(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    ground.forge.withdraw(request)
    assert ground.forge.reopen(request)
    assert [pull.number for pull in open_requests(ground)] == [request.number]


@pytest.mark.parametrize("how", ["merge", "squash", "rebase"])
def test_merged_pull_request_is_reported_with_its_commit_and_merger(ground: ForgeTestbed, how: str) -> None:
    ground.push(GATE)
    ground.merge(MEL, ground.forge.propose(GATE, CONTENT).number, how)
    found = ground.forge.find(GATE)
    assert found is not None
    assert found.state is PullRequestState.MERGED
    merged = ground.forge.merged_request(ground.head())
    # Gitea goes on updating a pull request in the background after its merge.
    assert (replace(merged, updated=found.updated), ground.forge.merged_by(found)) == (found, MEL)


def test_a_direct_commit_has_an_author_and_no_pull_request(ground: ForgeTestbed) -> None:
    commit = ground.push(OUTPUT, "another line\n", who=MEL)
    assert ground.forge.commit_authors(commit) == {MEL}
    assert ground.forge.merged_request(commit) is None


def test_only_the_latest_review_of_a_writer_counts_as_an_approval(ground: ForgeTestbed) -> None:
    commit = ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    assert request.author == ground.forge.own_login()
    assert not ground.forge.requires_review(request)
    ground.require_approvals(1)
    assert ground.forge.requires_review(request)
    ground.approve(STRANGER, request.number)
    assert not ground.forge.approvals(request)
    assert ground.forge.merge(request)
    ground.approve(MEL, request.number)
    assert list(ground.forge.approvals(request)) in ([ReviewApproval(MEL, commit)], [ReviewApproval(MEL, "")])
    ground.request_changes(MEL, request.number, "Too slow.", inline="Here.")
    assert not ground.forge.approvals(request)
    written = (*ground.forge.comments(request), *ground.forge.review_comments(request))
    assert {comment.body for comment in written if comment.body} == {"Too slow.", "Here."}


@pytest.mark.parametrize("how", ["squash", "rebase"])
def test_merge_uses_the_only_allowed_method(ground: ForgeTestbed, how: str) -> None:
    ground.allow_only(how)
    ground.push(GATE, "another line\n")
    request = ground.forge.propose(GATE, CONTENT)
    eventually(lambda: ground.forge.merge(request) == "")
    assert ground.forge.merged_by(request) == ground.forge.own_login()


def test_merge_fails_if_the_branch_moved_since_it_was_read(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    request, before = ground.forge.propose(GATE, CONTENT), ground.head()
    ground.push(GATE, "another line\n")
    with pytest.raises(ForgeChanged):
        ground.forge.merge(request)
    assert ground.head() == before
    eventually(lambda: ground.forge.merge(open_requests(ground)[0]) == "")
    assert ground.head() != before


def test_a_draft_is_not_merged(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    before = ground.head()
    assert ground.forge.merge(ground.forge.propose(GATE, replace(CONTENT, draft=True)))
    assert ground.head() == before


def test_required_status_blocks_the_merge_until_it_succeeds(ground: ForgeTestbed) -> None:
    ground.require("gitops-rollout/proofs")
    commit = ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    ground.forge.set_status(commit, "gitops-rollout/proofs", CommitState.PENDING, "soaks until noon")
    assert ground.forge.merge(request)
    ground.forge.set_status(commit, "gitops-rollout/proofs", CommitState.SUCCESS, "all of them are in")
    eventually(lambda: ground.forge.merge(request) == "")


def test_comments_are_listed_in_order_and_own_comments_can_be_edited(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    request = ground.forge.propose(GATE, CONTENT)
    ground.comment(MEL, request.number, "/rollout abort")
    ground.forge.comment(request, "It is on its way back.")
    theirs, ours = ground.forge.comments(request)
    assert (theirs.author, theirs.body, theirs.ours, ours.ours) == (MEL, "/rollout abort", False, True)
    ground.forge.comment(request, "It is back.", ours)
    assert [comment.body for comment in ground.forge.comments(request)] == ["/rollout abort", "It is back."]


def test_bodies_and_comments_trigger_no_quick_actions(ground: ForgeTestbed) -> None:
    quick_actions = "It runs\n/close\n/merge\n```\n/approve\n```\n"
    ground.push(GATE)
    request = ground.forge.propose(GATE, replace(CONTENT, body=quick_actions))
    ground.forge.comment(request, quick_actions)
    assert [pull.content.body for pull in open_requests(ground)] == [quick_actions]
    assert [comment.body for comment in ground.forge.comments(request)] == [quick_actions]


def test_may_write_is_true_only_for_users_with_push_access(ground: ForgeTestbed) -> None:
    logins = (MEL, STRANGER, "nobody-of-this-name")
    assert [ground.forge.may_write(who) for who in logins] == [True, False, False]


def test_may_publish_is_true_for_an_unprotected_branch(ground: ForgeTestbed) -> None:
    assert ground.forge.may_publish() is True


def test_pull_request_ref_points_to_its_head_commit(ground: ForgeTestbed) -> None:
    commit = ground.push(GATE)
    ref = ground.forge.ref(ground.forge.propose(GATE, CONTENT))
    command = ["git", "--git-dir", str(ground.bare), "for-each-ref", "--format=%(objectname)", ref]
    eventually(lambda: subprocess.check_output(command, text=True).strip() == commit)


def test_pull_requests_of_forks_and_into_other_branches_are_not_seen(ground: ForgeTestbed) -> None:
    ground.push(GATE)
    ground.push("release")
    ground.propose(MEL, GATE, "release")
    ground.propose(STRANGER, GATE, fork=True)
    assert not open_requests(ground)
    assert ground.forge.find(GATE) is None
