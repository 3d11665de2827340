"""The parts of the Forge protocol that several providers implement alike.

The protocol documents the methods. In them, `says` is the title, body, labels and reviewers to set.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from datetime import datetime
from functools import cached_property
from urllib.parse import quote

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.pull_request import Comment, PullRequest, PullRequestContent, PullRequestState
from gitops_rollout.forge.providers.api_client import PAGE_SIZE, ForgeApi
from gitops_rollout.forge.providers.issue_comments import int_field, post_comment, user_login
from gitops_rollout.forge.providers.open_requests import OpenRequests

_EXPIRY_LOOKUP_SECONDS = 3600
_WITHDRAWN_MARK = "\n\n<!-- closed by gitops-rollout -->"
"""Tells the service's closing from a person's, who may use the same account. Reopening rewrites the body."""


class ForgeClient(ABC):
    def __init__(self, api: ForgeApi, requests_path: str, base: str, *, forks: bool) -> None:
        self._api, self._requests_path, self._base, self._forks = api, requests_path, base, forks

    def own_login(self) -> str:
        return self._own_login

    def urgently(self) -> AbstractContextManager[None]:
        return self._api.urgently()

    def token_expiry(self) -> datetime | None:
        account = self._api.account
        token = self._api.token.read()
        known_token, read_at, expiry = account.expiry
        if token != known_token or account.clock() - read_at > _EXPIRY_LOOKUP_SECONDS:
            expiry = expiry if token == known_token else None
            # A token that has expired can no longer ask, so its last answer stays.
            with suppress(ForgeChanged, ForgeRefused, ForgeUnavailable):
                expiry = self._read_token_expiry()
            account.expiry = (token, account.clock(), expiry)
        return expiry

    def _read_token_expiry(self) -> datetime | None:
        return None

    def close(self) -> None:
        self._api.close()

    @cached_property
    @abstractmethod
    def _own_login(self) -> str: ...

    def _path(self, request: PullRequest) -> str:
        return f"{self._requests_path}/{request.number}"

    @staticmethod
    def _withdrawn_body(request: PullRequest) -> str:
        return request.content.body.removesuffix(_WITHDRAWN_MARK) + _WITHDRAWN_MARK

    def _is_withdrawn(self, request: PullRequest, closer: str) -> bool:
        return _WITHDRAWN_MARK.strip() in request.content.body and closer == self._own_login

    def _with_open_requests(
        self,
        page: Sequence[Json],
        parsed: Sequence[PullRequest],
        list_open: Callable[[], Iterable[PullRequest]],
    ) -> Sequence[PullRequest]:
        """Return the page of the last updated pull requests, and the open ones from the later pages."""
        if len(page) < PAGE_SIZE:
            return parsed
        account = self._api.account
        key = (self._requests_path, self._base, self._forks)
        known = account.open_requests.get(key, OpenRequests())
        current = known.refresh(page, parsed, list_open, account.clock())
        account.open_requests[key] = current
        return tuple({request.number: request for request in (*parsed, *current.requests)}.values())


class GitHubStyleClient(ForgeClient):
    """The endpoints that Gitea has taken over from GitHub."""

    _repo_path: str

    def comment(self, request: PullRequest, body: str, instead: Comment | None = None) -> Comment:
        return post_comment(self._api, self._repo_path, request, body, instead)

    def merged_by(self, request: PullRequest) -> str | None:
        pull = self._api.get(self._path(request))
        return text(at(pull, "merged_by", "login")) or None

    def ref(self, request: PullRequest) -> str:
        return f"refs/pull/{request.number}/head"

    def _reviews(self, request: PullRequest) -> Iterator[Json]:
        return self._api.pages(f"{self._path(request)}/reviews")

    def _branch(self) -> Object:
        path = f"{self._repo_path}/branches/{quote(self._base, safe='')}"
        return mapping(self._api.get(path, tolerate=(404,)))


def parse_pull(value: Object, *, is_merged: bool) -> PullRequest:
    """Parse a pull request in GitHub's format. Its reviewers are only the users, without teams."""
    unmerged_state = PullRequestState.CLOSED if value.get("state") == "closed" else PullRequestState.OPEN
    return PullRequest(
        number=int_field(value, "number"),
        url=text(value.get("html_url")),
        branch=text(at(value, "head", "ref")),
        commit=text(at(value, "head", "sha")),
        state=PullRequestState.MERGED if is_merged else unmerged_state,
        content=PullRequestContent(
            text(value.get("title")),
            text(value.get("body")),
            value.get("draft") is True,
            frozenset(text(at(label, "name")) for label in sequence(value.get("labels"))),
            frozenset(text(at(user, "login")) for user in sequence(value.get("requested_reviewers"))),
        ),
        updated=text(value.get("updated_at")),
        author=user_login(value),
        locked=value.get("locked") is True,
    )


def current_request(requests: Iterable[PullRequest]) -> PullRequest | None:
    """Return the open one of a branch's pull requests, or else the newest."""
    return max(requests, key=lambda pull: (pull.state is PullRequestState.OPEN, pull.number), default=None)


def first_merged(requests: Iterable[PullRequest]) -> PullRequest | None:
    return next((request for request in requests if request.state is PullRequestState.MERGED), None)
