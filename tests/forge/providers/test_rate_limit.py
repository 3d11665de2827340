"""The rate-limit budget of a forge credential: as it runs out, the least urgent requests are held
back first.
"""

import pytest

from gitops_rollout.api.errors import ForgeUnavailable
from gitops_rollout.forge.providers.rate_limit import (
    MAX_CACHED_RESPONSES,
    ForgeAccount,
    ForgeResponse,
    Urgency,
    urgency,
)

MERGE, GATE = ("PUT", "/repos/a/b/pulls/1/merge"), ("POST", "/repos/a/b/pulls")
STATUS, COMMENT = ("POST", "/repos/a/b/statuses/f00"), ("POST", "/repos/a/b/issues/1/comments")
ALL = {"merge": MERGE, "gate": GATE, "status": STATUS, "comment": COMMENT}


def rate_limit_headers(left: int, until: int = 2000) -> dict[str, str]:
    return {"X-RateLimit-Limit": "1000", "X-RateLimit-Remaining": f"{left}", "X-RateLimit-Reset": f"{until}"}


def admitted_requests(account: ForgeAccount) -> set[str]:
    names = set()
    for name, request in ALL.items():
        try:
            account.admit(*request)
        except ForgeUnavailable:
            continue
        names.add(name)
    return names


@pytest.mark.parametrize(
    ("left", "may"),
    [
        (251, {"merge", "gate", "status", "comment"}),
        (250, {"merge", "gate", "status"}),
        (150, {"merge", "gate"}),
        (50, {"merge"}),
        (0, set()),
    ],
)
def test_least_urgent_requests_are_held_back_first(left: int, may: set[str]) -> None:
    account = ForgeAccount(clock=lambda: 1000.0)
    account.record_response("/repos", rate_limit_headers(left), None)
    assert admitted_requests(account) == may


def test_neither_merges_nor_comments_use_up_the_writes_for_an_abort() -> None:
    account = ForgeAccount(write_limits=((3600, 500),), clock=lambda: 1000.0)
    while admitted_requests(account):
        pass
    account.admit(*COMMENT, urgent=True)
    account.record_response("/repos", rate_limit_headers(1), None)
    account.admit("GET", COMMENT[1], urgent=True)


def test_budget_is_restored_at_the_reset_time() -> None:
    now = [1000.0]
    account = ForgeAccount(clock=lambda: now[0])
    account.record_response("/repos", rate_limit_headers(0), None)
    now[0] = 2000.0
    assert admitted_requests(account) == set(ALL)


def test_graphql_has_a_budget_of_its_own() -> None:
    account = ForgeAccount(clock=lambda: 1000.0)
    account.record_response("/graphql", rate_limit_headers(0), None)
    assert admitted_requests(account) == set(ALL)
    with pytest.raises(ForgeUnavailable):
        account.admit("POST", "/graphql")


def test_retry_after_blocks_all_requests_until_it_expires() -> None:
    now = [1000.0]
    account = ForgeAccount(clock=lambda: now[0])
    account.record_response("/repos", {}, 30.0)
    with pytest.raises(ForgeUnavailable) as refused:
        account.admit(*MERGE)
    assert refused.value.retry_after == 30.0
    now[0] = 1030.0
    assert admitted_requests(account) == set(ALL)


def test_writes_are_paced_without_rate_limit_headers() -> None:
    now = [1000.0]
    account = ForgeAccount(write_limits=((60, 4),), clock=lambda: now[0])
    for _ in range(3):
        account.admit(*COMMENT)
    assert admitted_requests(account) == {"merge"}
    account.admit("GET", "/repos/a/b/pulls")
    now[0] = 1060.0
    account.admit(*COMMENT)


def test_reading_comments_is_as_urgent_as_updating_a_gate() -> None:
    assert urgency("GET", COMMENT[1]) is Urgency.GATE


def test_response_cache_evicts_the_oldest_entry_at_its_limit() -> None:
    account = ForgeAccount()
    for number in range(MAX_CACHED_RESPONSES + 1):
        account.cache_response(f"{number}", ForgeResponse(200, None, {}))
    assert account.cached_response("0") is None
    assert account.cached_response("1") is not None
