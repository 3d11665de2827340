"""The list of open pull requests is read in full only if its first page may leave out an update."""

from datetime import UTC, datetime

import pytest

from gitops_rollout.api.pull_request import PullRequest, PullRequestContent, PullRequestState
from gitops_rollout.forge.providers.open_requests import OpenRequests


def request(number, state=PullRequestState.OPEN):
    return PullRequest(number, "", "", "", state, PullRequestContent("", ""))


@pytest.mark.parametrize(
    ("newest_known", "oldest_on_page", "now", "numbers"),
    [
        pytest.param(5000, 4000, 10_030, [1, 3], id="the page overlaps the list"),
        pytest.param(5000, 5000, 10_030, [9], id="the whole page is new"),
        pytest.param(9990, 9900, 10_030, [9], id="a later page may still change"),
        pytest.param(5000, 4000, 13_600, [9], id="the list is an hour old"),
    ],
)
def test_later_pages_are_read_only_when_needed(newest_known, oldest_on_page, now, numbers):
    known = OpenRequests((request(1), request(2)), newest_known, read_at=10_000, fully_listed_at=10_000)
    page = [{"updated_at": datetime.fromtimestamp(at, UTC).isoformat()} for at in (10_010, oldest_on_page)]
    parsed = [request(2, PullRequestState.MERGED), request(3)]
    current = known.refresh(page, parsed, lambda: [request(9)], now)
    assert [listed.number for listed in current.requests] == numbers
