"""The Forge implementation for gitlab.com and self-managed GitLab (REST API v4).

A draft is a merge request whose title starts with `Draft:`, and commit statuses appear as jobs of a CI
pipeline. GitLab executes a line that starts with a slash as a quick action, such as `/merge`, so such lines
are escaped in every text that is sent and unescaped when read.

The API description omits quick actions and two more behaviours, which are known only from documentation and
issue trackers. Setting a pending status again is answered with 400. Deleting a branch closes its merge
request (unverified).
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from fnmatch import fnmatchcase
from functools import cached_property
from urllib.parse import quote

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.pull_request import (
    BranchRules,
    Comment,
    CommitState,
    CommitStatus,
    MissingPermission,
    PullRequest,
    PullRequestContent,
    PullRequestState,
    ReviewApproval,
    parse_time,
)
from gitops_rollout.forge.merge_refusals import InQueue, JoinedQueue, MergeWait, StillChecking
from gitops_rollout.forge.providers import permissions
from gitops_rollout.forge.providers.api_client import PAGE_SIZE, ForgeApi, Query
from gitops_rollout.forge.providers.base import ForgeClient, current_request, first_merged
from gitops_rollout.forge.providers.commit_statuses import parse_statuses
from gitops_rollout.forge.providers.issue_comments import explaining_lock, int_field

_DRAFT = "Draft: "
_DRAFT_PREFIXES = re.compile(r"^\s*(\[draft\]|draft:|\(draft\))\s*", re.IGNORECASE)
_DEVELOPER = 30
"""The access level of the Developer role, the lowest that may push."""
_MAX_STATUS_CHARS = 255
_TOUCH_INTERVAL = timedelta(minutes=1)
"""For this long after a merge request is updated, a new comment does not change its `updated_at`."""
_STATES = {"merged": PullRequestState.MERGED, "closed": PullRequestState.CLOSED}
_OUTCOMES = {CommitState.PENDING: "pending", CommitState.SUCCESS: "success", CommitState.FAILURE: "failed"}
_MERGEABLE_STATUSES = ("", "mergeable")
_MERGE_BLOCKERS = {
    "approvals_syncing": StillChecking("GitLab is still checking its approvals"),
    "checking": StillChecking("GitLab is still checking whether it can be merged"),
    "ci_must_pass": "its pipeline has not passed",
    "ci_still_running": MergeWait("its pipeline is running"),
    "conflict": "it conflicts with the branch",
    "discussions_not_resolved": "a thread is not resolved",
    "draft_status": MergeWait("it is a draft"),
    "need_rebase": MergeWait("the branch is behind, and the project wants it up to date"),
    "not_approved": MergeWait("an approval is missing"),
    "preparing": StillChecking("GitLab is still checking whether it can be merged"),
    "requested_changes": "a reviewer wants changes",
    "status_checks_must_pass": "an external status check has not passed",
    "unchecked": StillChecking("GitLab is still checking whether it can be merged"),
}
_PRIVATE_MAIL = re.compile(r"\d+-([\w.-]+)@users\.noreply\.")
_QUICK_ACTION = re.compile(r"^/", re.MULTILINE)
_ESCAPED_QUICK_ACTION = re.compile(r"^\u2060/", re.MULTILINE)
"""A slash preceded by an invisible word joiner, which GitLab does not treat as a quick action."""


def auth_headers(token: str) -> dict[str, str]:
    """Return the authentication header, which is the same for personal, project and group tokens."""
    return {"Authorization": f"Bearer {token}"}


class GitLab(ForgeClient):
    """The merge requests into the branch `base` of one GitLab project."""

    def __init__(self, api: ForgeApi, repository: str, base: str, *, forks: bool = False) -> None:
        """`repository` is the project's full path, including its groups. No request is sent yet."""
        self._project_path = f"/api/v4/projects/{quote(repository, safe='')}"
        super().__init__(api, f"{self._project_path}/merge_requests", base, forks=forks)

    def latest(self) -> Sequence[PullRequest]:
        order: Query = {"order_by": "updated_at", "sort": "desc", "per_page": PAGE_SIZE}
        query: Query = {"state": "all", "target_branch": self._base, **order}
        page = sequence(self._api.get(self._requests_path, query=query))
        parsed = tuple(self._parse_matching(page))
        return self._with_open_requests(page, parsed, lambda: self._list_requests(state="opened"))

    def all_requests(self) -> Iterator[PullRequest]:
        return self._list_requests(state="all", order_by="updated_at", sort="desc")

    def merged_request(self, commit: str) -> PullRequest | None:
        items = self._api.request(
            "GET", f"{self._project_path}/repository/commits/{commit}/merge_requests", tolerate=(404,)
        )
        into_base = (value for value in sequence(items.value) if at(value, "target_branch") == self._base)
        return first_merged(self._parse_matching(into_base))

    def find(self, branch: str) -> PullRequest | None:
        return current_request(self._list_requests(state="all", source_branch=branch))

    def propose(self, branch: str, says: PullRequestContent) -> PullRequest:
        payload = {"source_branch": branch, "target_branch": self._base, **_request_fields(says)}
        response = self._api.request("POST", self._requests_path, payload, tolerate=(409,))
        if response.status != 409:
            return self.revise(_parse_request(mapping(response.value)), says)
        existing = self.find(branch)
        if existing is None or existing.state is not PullRequestState.OPEN:
            raise ForgeRefused(f"it says that {branch} has a merge request, and shows none")
        return self.revise(existing, says)

    def revise(self, request: PullRequest, says: PullRequestContent) -> PullRequest:
        current, changes = request.content, Object()
        if (current.title, current.draft, current.body) != (says.title, says.draft, says.body):
            changes |= _request_fields(says)
        if missing := current.missing_labels(says.labels):
            changes["add_labels"] = ",".join(sorted(missing))
        if says.reviewers:
            self.request_reviews(request, says.reviewers)
        path = self._path(request)
        if changes:
            return _parse_request(mapping(self._api.request("PUT", path, changes).value))
        return _parse_request(mapping(self._api.get(path)))

    def withdraw(self, request: PullRequest) -> None:
        body = _escape_quick_actions(self._withdrawn_body(request))
        self._api.request("PUT", self._path(request), {"state_event": "close", "description": body})

    def reopen(self, request: PullRequest) -> bool:
        path, refusals = self._path(request), (400, 409, 422)
        response = self._api.request("PUT", path, {"state_event": "reopen"}, tolerate=refusals)
        return text(at(response.value, "state")) == "opened"

    def closed_by(self, request: PullRequest) -> str | None:
        closer = mapping(at(self._api.get(self._path(request)), "closed_by"))
        name = text(closer.get("username"))
        if not name or self._is_withdrawn(request, name):
            return None
        # A user who is hidden or deleted counts as a person.
        user = self._api.get(f"/api/v4/users/{int_field(closer, 'id')}", tolerate=(403, 404))
        return None if at(user, "bot") is True else name

    def comments(self, request: PullRequest) -> Sequence[Comment]:
        order = {"order_by": "created_at", "sort": "asc"}
        notes = map(mapping, self._api.pages(f"{self._path(request)}/notes", **order))
        return tuple(
            _parse_comment(note, _author(note) == self._own_login)
            for note in notes
            if note.get("system") is not True
        )

    def comment(self, request: PullRequest, body: str, instead: Comment | None = None) -> Comment:
        path, payload = f"{self._path(request)}/notes", {"body": _escape_quick_actions(body)}
        with explaining_lock(request):
            if instead is None:
                response = self._api.request("POST", path, payload)
            else:
                response = self._api.request("PUT", f"{path}/{instead.number}", payload)
        return _parse_comment(mapping(response.value), True)

    def review_comments(self, request: PullRequest) -> Sequence[Comment]:  # noqa: ARG002
        return ()  # `comments` already returns review summaries and diff comments, as notes

    def commented_since(self, requests: Sequence[PullRequest], since: datetime) -> frozenset[int]:
        updated = {request.number: parse_time(request.updated) for request in requests}
        return frozenset(
            key for key, moment in updated.items() if moment and moment + _TOUCH_INTERVAL > since
        )

    def request_reviews(self, request: PullRequest, reviewers: frozenset[str]) -> Mapping[str, str]:
        if request.content.reviewers:  # some editions take only one reviewer: keep whoever was chosen
            return {}
        users = {name: self._find_user(name) for name in sorted(reviewers)}
        if numbers := [int_field(user_record, "id") for user_record in users.values() if user_record]:
            self._api.request("PUT", self._path(request), {"reviewer_ids": numbers})
        return {name: "there is no such user" for name, user_record in users.items() if not user_record}

    def approvals(self, request: PullRequest) -> Sequence[ReviewApproval]:
        approvers = sequence(self._approval_state(request).get("approved_by"))
        names = (text(at(approver, "user", "username")) for approver in approvers)
        return [ReviewApproval(name, "") for name in names if self.may_write(name)]

    def dismissed_approvers(self, request: PullRequest) -> frozenset[str]:  # noqa: ARG002
        return frozenset()  # the REST API neither lists reset approvals nor requests a review again

    def requires_review(self, request: PullRequest) -> bool:
        return int_field(self._approval_state(request), "approvals_required") > 0

    def merged_by(self, request: PullRequest) -> str | None:
        merge_request = self._api.get(self._path(request))
        return text(at(merge_request, "merge_user", "username")) or None

    def commit_authors(self, commit: str) -> frozenset[str]:
        details = self._api.get(f"{self._project_path}/repository/commits/{commit}", tolerate=(404,))
        mail = text(at(details, "author_email"))
        if private := _PRIVATE_MAIL.match(mail):
            return frozenset({private[1]})
        if "@" not in mail:
            return frozenset()
        # A search for a full address matches exactly: a user's public address, or any for administrators.
        users = sequence(self._api.get("/api/v4/users", query={"search": mail}))
        return frozenset(text(at(user, "username")) for user in users)

    def needs_update(self, request: PullRequest) -> bool:
        merge_request = self._api.get(self._path(request))
        return at(merge_request, "detailed_merge_status") == "need_rebase"

    def update_branch(self, request: PullRequest) -> None:
        # 409: a rebase is already in progress.
        self._api.request("PUT", f"{self._path(request)}/rebase", {}, tolerate=(409,))

    def set_status(self, commit: str, name: str, outcome: CommitState, words: str, link: str = "") -> None:
        payload = {"name": name, "state": _OUTCOMES[outcome], "description": words[:_MAX_STATUS_CHARS]}
        payload |= {"target_url": link} if link else {}
        response = self._api.request(
            "POST", f"{self._project_path}/statuses/{commit}", payload, tolerate=(400,)
        )
        if response.status == 400 and self._status_state(commit, name) != payload["state"]:
            raise ForgeRefused(
                f"it refuses a status for {commit[:10]}: {self._error_message(response.value)}"
            )

    def statuses(self, commit: str) -> Sequence[CommitStatus]:
        return parse_statuses(self._api.pages(f"{self._project_path}/repository/commits/{commit}/statuses"))

    def merge(self, request: PullRequest) -> str:
        path = self._path(request)
        current = mapping(self._api.get(path))
        if text(current.get("sha")) != request.commit:
            raise ForgeChanged(f"the branch of !{request.number} has moved")
        if (status := text(current.get("detailed_merge_status"))) not in _MERGEABLE_STATUSES:
            return _MERGE_BLOCKERS.get(status, f"GitLab says {status.replace('_', ' ')}")
        project = mapping(self._api.get(self._project_path))
        payload = Object(sha=request.commit)
        if project.get("squash_option") == "always":
            payload["squash"] = True
        if project.get("merge_trains_enabled") is True:
            return self._join_train(request, payload)
        response = self._api.request("PUT", f"{path}/merge", payload, tolerate=(401, 405, 406, 422))
        if response.status == 401:
            raise ForgeRefused(f"our account may not merge into {self._base}")
        return "" if response.status < 300 else self._error_message(response.value)

    def ref(self, request: PullRequest) -> str:
        return f"refs/merge-requests/{request.number}/head"

    def may_write(self, login: str) -> bool:
        if not (user_record := self._find_user(login)):
            return False
        member = self._api.get(
            f"{self._project_path}/members/all/{int_field(user_record, 'id')}", tolerate=(404,)
        )
        return int_field(mapping(member), "access_level") >= _DEVELOPER

    def may_publish(self) -> bool | None:
        path = f"{self._project_path}/repository/branches/{quote(self._base, safe='')}"
        can_push = at(self._api.get(path, tolerate=(404,)), "can_push")
        return can_push if isinstance(can_push, bool) else None

    def missing_permissions(
        self,
        labels: Sequence[str],  # noqa: ARG002
        reviewers: Sequence[str],  # noqa: ARG002
    ) -> Sequence[MissingPermission] | None:
        return permissions.of_gitlab(self._api, self._project_path)

    def forbids_deletion(self) -> bool:
        return self.branch_rules().protected

    def branch_rules(self) -> BranchRules:
        project = mapping(self._api.get(self._project_path))
        protections = self._covering(self._api.pages(f"{self._project_path}/protected_branches"))
        # Of several rules for one branch, the most permissive applies.
        push_levels = [level for rule in protections for level in sequence(at(rule, "push_access_levels"))]
        return BranchRules(
            protected=bool(protections),
            writers_may_push=any(map(_is_developer_role, push_levels)),
            # GitLab.com stores and lists rules on every plan. Only a plan that enforces them has this field.
            requires_review="approvals_before_merge" in project and self._approval_rule_applies(),
            requires_pipeline=project.get("only_allow_merge_if_pipeline_succeeds") is True,
            has_queue=project.get("merge_trains_enabled") is True,
        )

    @cached_property
    def _own_login(self) -> str:
        return text(at(self._api.get("/api/v4/user"), "username"))

    def _read_token_expiry(self) -> datetime | None:
        token = self._api.get("/api/v4/personal_access_tokens/self", tolerate=(400, 403, 404))
        return parse_time(f"{text(at(token, 'expires_at'))}T00:00Z")  # it ends as that day begins

    def _list_requests(self, **query: str) -> Iterator[PullRequest]:
        return self._parse_matching(self._api.pages(self._requests_path, target_branch=self._base, **query))

    def _parse_matching(self, items: Iterable[Json]) -> Iterator[PullRequest]:
        """Parse merge requests, skipping those from forks unless `forks` is set."""
        for value in map(mapping, items):
            if self._forks or value.get("source_project_id") == value.get("target_project_id"):
                yield _parse_request(value)

    def _covering(self, protected_branches: Iterable[Json]) -> list[Json]:
        """Select the protected branches whose name or wildcard matches the branch."""
        return [rule for rule in protected_branches if fnmatchcase(self._base, text(at(rule, "name")))]

    def _approval_rule_applies(self) -> bool | None:
        """Check whether an approval rule requires an approval on the branch; None if the rules are hidden."""
        path = f"{self._project_path}/approval_rules"
        response = self._api.request("GET", path, query={"per_page": 100}, tolerate=(403, 404))
        if response.status == 403:
            return None
        for rule in map(mapping, sequence(response.value)):  # the Community Edition has none: 404
            branches = sequence(rule.get("protected_branches"))
            if int_field(rule, "approvals_required") and (not branches or self._covering(branches)):
                return True
        return False

    def _approval_state(self, request: PullRequest) -> Object:
        return mapping(self._api.get(f"{self._path(request)}/approvals"))

    def _join_train(self, request: PullRequest, payload: Object) -> str:
        train = f"{self._project_path}/merge_trains/merge_requests/{request.number}"
        if self._api.request("GET", train, tolerate=(404,)).status == 404:
            response = self._api.request("POST", train, payload, tolerate=(400,))
            if response.status == 400:
                return self._error_message(response.value)
            return JoinedQueue("it is on the merge train")
        return InQueue("it is on the merge train")

    def _find_user(self, login: str) -> Object:
        """Find a user by login; return an empty object if there is none."""
        users = map(mapping, sequence(self._api.get("/api/v4/users", query={"username": login})))
        return next((user for user in users if text(user.get("username")).lower() == login.lower()), {})

    def _status_state(self, commit: str, name: str) -> str:
        """Return a status's current state.

        GitLab answers 400 when a status is set to the state it already has.
        """
        path = f"{self._project_path}/repository/commits/{commit}/statuses"
        statuses = sequence(self._api.get(path, query={"name": name}))
        return text(at(statuses[0], "status")) if statuses else ""

    def _error_message(self, value: Json) -> str:
        message = at(value, "message") or at(value, "error")
        return (
            self._api.sanitize("; ".join(map(str, message)) if isinstance(message, list) else message)
            or "it waits"
        )


def _is_developer_role(level: Json) -> bool:
    """Check whether an entry of an access list is the Developer role, not one user, group or key."""
    names_someone = any(at(level, key) for key in ("user_id", "group_id", "deploy_key_id"))
    return at(level, "access_level") == _DEVELOPER and not names_someone


def _request_fields(content: PullRequestContent) -> Object:
    return {
        "title": f"{_DRAFT if content.draft else ''}{content.title}",
        "description": _escape_quick_actions(content.body),
    }


def _escape_quick_actions(body: str) -> str:
    return _QUICK_ACTION.sub("\u2060/", body)


def _unescape_quick_actions(body: Json) -> str:
    return _ESCAPED_QUICK_ACTION.sub("/", text(body))


def _parse_request(value: Object) -> PullRequest:
    title = text(value.get("title"))
    content = PullRequestContent(
        _DRAFT_PREFIXES.sub("", title),
        _unescape_quick_actions(value.get("description")),
        value.get("draft") is True,
        frozenset(map(text, sequence(value.get("labels")))),
        frozenset(text(at(user, "username")) for user in sequence(value.get("reviewers"))),
    )
    state = _STATES.get(text(value.get("state")), PullRequestState.OPEN)
    number, url = int_field(value, "iid"), text(value.get("web_url"))
    branch, commit = text(value.get("source_branch")), text(value.get("sha"))
    updated, locked = text(value.get("updated_at")), value.get("discussion_locked") is True
    return PullRequest(number, url, branch, commit, state, content, updated, _author(value), locked)


def _parse_comment(note: Object, ours: bool) -> Comment:
    body, updated = _unescape_quick_actions(note.get("body")), text(note.get("updated_at"))
    return Comment(int_field(note, "id"), _author(note), body, ours, updated=updated)


def _author(note: Object) -> str:
    return text(at(note, "author", "username"))
