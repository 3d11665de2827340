"""Behaviour specific to GitHub: merge methods, merge queues, team reviewers, ETags and API URLs."""

from collections.abc import Iterator
from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.errors import ForgeUnavailable
from gitops_rollout.api.pull_request import PullRequest, PullRequestContent
from gitops_rollout.forge.providers.github import api_url, rest_prefix
from tests.forge.support.fake_testbeds import GitHubTestbed, on_github
from tests.forge.support.fakes.http_server import ApiResponse
from tests.forge.support.testbed import MEL, OUTPUT

GATE = "gitops-rollout/gate/serving/ms-chat/1-25pct-0a1b2c3d"
CONTENT = PullRequestContent("serving/chat 1/3", "**Merge this** to approve.\n")


@pytest.fixture
def github(tmp_path: Path) -> Iterator[GitHubTestbed]:
    with on_github(tmp_path) as testbed:
        yield testbed


def propose_gate(github: GitHubTestbed, says: PullRequestContent = CONTENT) -> PullRequest:
    github.push(GATE)
    return github.forge.propose(GATE, says)


@pytest.mark.parametrize(
    ("allowed", "in_ruleset", "linear", "how"),
    [
        (("merge", "squash", "rebase"), (), False, "merge"),
        (("squash", "rebase"), (), False, "squash"),
        (("rebase",), (), False, "rebase"),
        (("merge", "squash"), (), True, "squash"),
        (("merge", "squash", "rebase"), ("rebase",), False, "rebase"),
    ],
)
def test_merge_uses_a_method_that_the_repository_allows(
    github: GitHubTestbed, allowed: tuple[str, ...], in_ruleset: tuple[str, ...], linear: bool, how: str
) -> None:
    rules = github.server.rules
    rules.allowed, rules.in_ruleset, rules.linear = allowed, in_ruleset, linear
    assert github.forge.merge(propose_gate(github)) == ""
    assert github.server.merged_by == [how]


def test_pull_request_is_added_to_the_merge_queue_once(github: GitHubTestbed) -> None:
    github.server.rules.queue = True
    request, before = propose_gate(github), github.head()
    assert [github.forge.merge(request) for _ in range(2)] == ["it is in the merge queue"] * 2
    assert (list(github.hosted.queue), github.head()) == ([request.number], before)


def test_required_review_is_respected_even_if_the_service_could_bypass_it(github: GitHubTestbed) -> None:
    github.server.rules.review = "REVIEW_REQUIRED"
    before = github.head()
    assert github.forge.merge(propose_gate(github)) == "a review is required"
    assert github.head() == before


def test_reviews_are_requested_from_teams_and_not_again_from_past_reviewers(github: GitHubTestbed) -> None:
    says = replace(CONTENT, reviewers=frozenset({MEL, "platform/sre"}))
    request = propose_gate(github, says)
    assert request.content == says
    stored = github.server.hosted.requests[request.number]
    stored.asked.remove(MEL)
    github.server.given[request.number] = [MEL]
    (found,) = github.forge.latest()
    github.forge.revise(found, says)
    assert stored.asked == ["platform/sre"]


def test_unchanged_list_is_served_from_the_etag_cache(github: GitHubTestbed) -> None:
    propose_gate(github)
    first = github.forge.latest()
    assert github.forge.latest() == first
    assert github.speaker.asked[-1].endswith(" 304")


@pytest.mark.slow
def test_old_open_pull_request_is_listed_despite_many_newer_closed_ones(github: GitHubTestbed) -> None:
    old = propose_gate(github)
    for number in range(51):
        github.shut(MEL, github.propose(MEL, OUTPUT))
        assert number < 51
    assert old.number in {pull.number for pull in github.forge.latest()}


@pytest.mark.parametrize(
    ("server", "url"),
    [
        ("https://github.com", "https://api.github.com/repos"),
        ("https://acme.ghe.com", "https://api.acme.ghe.com/repos"),
        ("https://git.example.com:8443", "https://git.example.com:8443/api/v3/repos"),
    ],
)
def test_api_url_is_derived_for_each_github_edition(server: str, url: str) -> None:
    assert f"{api_url(server)}{rest_prefix(api_url(server))}/repos" == url


@pytest.mark.parametrize("ground", ["github"], indirect=True)
@pytest.mark.parametrize("error", ["RATE_LIMITED", "RATE_LIMIT"])
def test_a_used_up_graphql_quota_is_an_outage(ground, error):
    ground.speaker.instead = [ApiResponse({"errors": [{"type": error, "message": "Too many"}]})]
    with pytest.raises(ForgeUnavailable):
        ground.forge.own_login()
