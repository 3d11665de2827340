"""Every forge client turns outages, refusals and malformed responses into the known forge errors."""

import json
from collections.abc import Callable, Iterator
from contextlib import suppress

import pytest

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.api.pull_request import (
    Comment,
    CommitState,
    PullRequest,
    PullRequestContent,
    PullRequestState,
)
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers import factory
from gitops_rollout.infra.ports import Forge
from tests.servers import canned_http
from tests.servers.canned_http import AnswerServer, Reply

CONTENT = PullRequestContent("Let it", "A body", labels=frozenset({"ours"}), reviewers=frozenset({"mel"}))
REQUEST = PullRequest(
    7, "https://forge/7", "gate", "c" * 40, PullRequestState.OPEN, PullRequestContent("Old", "old"), ""
)
CALLS: dict[str, Callable[[Forge], object]] = {
    "latest": lambda forge: forge.latest(),
    "find": lambda forge: forge.find("gate"),
    "propose": lambda forge: forge.propose("gate", CONTENT),
    "revise": lambda forge: forge.revise(REQUEST, CONTENT),
    "withdraw": lambda forge: forge.withdraw(REQUEST),
    "reopen": lambda forge: forge.reopen(REQUEST),
    "closed_by": lambda forge: forge.closed_by(REQUEST),
    "comments": lambda forge: forge.comments(REQUEST),
    "comment": lambda forge: forge.comment(REQUEST, "words"),
    "comment anew": lambda forge: forge.comment(REQUEST, "words", Comment(3, "bot", "old", ours=True)),
    "set_status": lambda forge: forge.set_status("c" * 40, "ours", CommitState.SUCCESS, "fine"),
    "statuses": lambda forge: forge.statuses("c" * 40),
    "merge": lambda forge: forge.merge(REQUEST),
    "approvals": lambda forge: forge.approvals(REQUEST),
    "merged_request": lambda forge: forge.merged_request("c" * 40),
    "requires_review": lambda forge: forge.requires_review(REQUEST),
    "request_reviews": lambda forge: forge.request_reviews(REQUEST, CONTENT.reviewers),
    "may_write": lambda forge: forge.may_write("mel"),
    "may_publish": lambda forge: forge.may_publish(),
    "branch_rules": lambda forge: forge.branch_rules(),
    "missing_permissions": lambda forge: forge.missing_permissions(["ours"], []),
}
OUTAGES = [Reply(status, b'{"message": "no"}') for status in (429, 500, 502, 503, 504)]
OUTAGES += [
    Reply(200, b'{"number": 7, "ti'),
    Reply(200, b"<html>a proxy</html>"),
    Reply(200, b"{}" * 9, cut=5),
]
REFUSALS = [Reply(status, b'{"message": "no"}') for status in (401, 403, 404, 409, 422)]
UNEXPECTED_BODIES: list[object] = [
    None,
    [],
    {},
    "words",
    7,
    [7],
    [None],
    [[[]]],
    {"head": 7, "data": []},
    [{"user": "mel", "id": "x"}],
]


@pytest.fixture(scope="module")
def answer_server() -> Iterator[AnswerServer]:
    with canned_http.serve() as server:
        yield server


@pytest.fixture(params=[ForgeKind.GITEA, ForgeKind.GITHUB, ForgeKind.GITLAB])
def fresh(
    request: pytest.FixtureRequest, answer_server: AnswerServer, monkeypatch: pytest.MonkeyPatch
) -> Callable[[], Forge]:
    """A factory for clients without cached responses or rate-limit state."""
    monkeypatch.setenv("TOKEN_OF_TESTS", "t0ken")
    terms = ForgeSettings(
        url=answer_server.url,
        repository="platform/rollouts",
        token=Secret(env="TOKEN_OF_TESTS"),
        kind=request.param,
        labels=(),
        remind_after=0,
    )

    def new_client() -> Forge:
        factory._shared_account.cache_clear()
        return factory.open_forge(terms, "main", 5)

    return new_client


@pytest.mark.parametrize("name", CALLS)
def test_outage_or_truncated_response_raises_forge_unavailable(
    name: str, fresh: Callable[[], Forge], answer_server: AnswerServer
) -> None:
    for answer_server.reply in OUTAGES:
        with pytest.raises(ForgeUnavailable):
            CALLS[name](fresh())


@pytest.mark.parametrize("name", CALLS)
def test_refusals_and_unexpected_bodies_raise_only_forge_errors(
    name: str, fresh: Callable[[], Forge], answer_server: AnswerServer
) -> None:
    strange = [Reply(200, json.dumps(value).encode()) for value in UNEXPECTED_BODIES]
    for answer_server.reply in (*REFUSALS, *strange):
        with suppress(ForgeUnavailable, ForgeRefused, ForgeChanged):
            CALLS[name](fresh())


def test_unexpected_body_never_grants_write_permission(
    fresh: Callable[[], Forge], answer_server: AnswerServer
) -> None:
    for value in UNEXPECTED_BODIES:
        answer_server.reply = Reply(200, json.dumps(value).encode())
        with suppress(ForgeUnavailable, ForgeRefused, ForgeChanged):
            assert not fresh().may_write("mel")
