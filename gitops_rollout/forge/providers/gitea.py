"""The Forge implementation for Gitea and Forgejo (API v1).

Gitea differs from GitHub in three ways that matter here. A draft is a pull request whose title starts with
`WIP:`. Labels are set by ID, so a missing label is created first. A branch may have had several pull
requests, but a lookup by branch returns only one of them.
"""

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from fnmatch import fnmatchcase
from functools import cached_property
from urllib.parse import quote

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.pull_request import (
    BranchRules,
    Comment,
    CommentKind,
    CommitState,
    CommitStatus,
    MissingPermission,
    PullRequest,
    PullRequestContent,
    ReviewApproval,
    parse_time,
)
from gitops_rollout.forge.merge_refusals import MergeWait, StillChecking
from gitops_rollout.forge.providers import issue_comments, permissions
from gitops_rollout.forge.providers.api_client import PAGE_SIZE, ForgeApi, Query
from gitops_rollout.forge.providers.base import GitHubStyleClient, current_request, parse_pull
from gitops_rollout.forge.providers.commit_statuses import parse_statuses
from gitops_rollout.forge.providers.issue_comments import int_field, user_login
from gitops_rollout.forge.providers.reviews import latest_verdicts, submitted_reviews

DRAFT = "WIP: "
_DRAFT_PREFIXES = ("WIP:", "[WIP]")
_MIN_PAGE_SIZE = 10
"""A server may cap the page size, but is assumed to allow at least this many items."""
_MERGE_TRIES, _MERGE_PAUSE = 6, 0.5
"""After every push, Gitea rechecks pull requests for conflicts and briefly refuses merges."""
_COLOR = "#1f6feb"
_MERGE_STYLES = {
    "merge": "allow_merge_commits",
    "squash": "allow_squash_merge",
    "rebase": "allow_rebase",
    "rebase-merge": "allow_rebase_explicit",
    "fast-forward-only": "allow_fast_forward_only_merge",
}
"""In order of preference, each with the setting of the repository that allows it."""
_WRITE_PERMISSIONS = ("write", "admin", "owner")
_RECENT_ACTIVITY = timedelta(days=1)


def auth_headers(token: str) -> dict[str, str]:
    return {"Authorization": f"token {token}"}


class Gitea(GitHubStyleClient):
    """The pull requests into the branch `base` of one Gitea or Forgejo repository."""

    def __init__(self, api: ForgeApi, repository: str, base: str, *, forks: bool = False) -> None:
        """`repository` is `owner/name`. No request is sent yet."""
        self._repo_path = "/api/v1/repos/" + "/".join(quote(part, safe="") for part in repository.split("/"))
        super().__init__(api, f"{self._repo_path}/pulls", base, forks=forks)

    def latest(self) -> Sequence[PullRequest]:
        query: Query = {"state": "all", "sort": "recentupdate", "limit": PAGE_SIZE}
        response = self._api.request("GET", self._requests_path, query=query, tolerate=(404,))
        if response.status == 404:
            # A repository without commits has no list of pull requests yet.
            if at(self._api.get(self._repo_path), "empty") is True:
                return ()
            raise ForgeRefused("pull requests are switched off there, or our account may not see them")
        page = sequence(response.value)
        by_number = {request.number: request for request in self._parse_matching(page)}
        if len(page) >= _MIN_PAGE_SIZE:  # the page may be full, and open pull requests may be on later ones
            by_number |= {request.number: request for request in self._list_requests("open")}
        return tuple(by_number.values())

    def all_requests(self) -> Iterator[PullRequest]:
        return self._list_requests("all")

    def merged_request(self, commit: str) -> PullRequest | None:
        response = self._api.request("GET", f"{self._repo_path}/commits/{commit}/pull", tolerate=(404,))
        return next(self._parse_matching([response.value]), None)

    def find(self, branch: str) -> PullRequest | None:
        path = f"{self._repo_path}/pulls/{quote(self._base, safe='')}/{quote(branch)}"
        response = self._api.request("GET", path, tolerate=(404,))
        if response.status == 404:
            return None
        # The lookup returns any one of the branch's pull requests. The list is sorted by last update, so
        # reading it down to that one finds all that were updated later.
        looked_up, candidates = _parse_request(mapping(response.value)), []
        for request in self._list_requests("all"):
            candidates += [request] if request.branch == branch else []
            if request.number == looked_up.number:
                break
        return current_request(candidates)

    def propose(self, branch: str, says: PullRequestContent) -> PullRequest:
        payload = {"base": self._base, "head": branch, "title": _title(says), "body": says.body}
        response = self._api.request("POST", self._requests_path, payload, tolerate=(409,))
        # Concurrent calls each create a pull request (seen on Gitea 1.25). Keep the oldest.
        open_requests = sorted(
            (request for request in self._list_requests("open") if request.branch == branch),
            key=lambda request: request.number,
        )
        for duplicate in open_requests[1:]:
            # Not `withdraw`: Gitea fails one of two concurrent edits of a body.
            self._api.request("PATCH", self._path(duplicate), {"state": "closed"}, tolerate=(412,))
        if open_requests:
            return self.revise(open_requests[0], says)
        if response.status == 409:
            raise ForgeRefused(f"it says that {branch} has a pull request, and shows none")
        raise ForgeChanged(f"the pull request of {branch} was closed at once")

    def revise(self, request: PullRequest, says: PullRequestContent) -> PullRequest:
        current, path = request.content, self._path(request)
        changes: Object = {}
        if (current.title, current.draft) != (says.title, says.draft):
            changes["title"] = _title(says)
        if current.body != says.body:
            changes["body"] = says.body
        if changes:
            self._api.request("PATCH", path, changes)
        if missing := current.missing_labels(says.labels):
            numbers = [self._ensure_label(name) for name in sorted(missing)]
            self._api.request(
                "POST", f"{self._repo_path}/issues/{request.number}/labels", {"labels": numbers}
            )
        if missing := says.reviewers - current.reviewers:
            self.request_reviews(request, missing)
        return _parse_request(mapping(self._api.get(path)))

    def withdraw(self, request: PullRequest) -> None:
        changes = {"state": "closed", "body": self._withdrawn_body(request)}
        self._api.request("PATCH", self._path(request), changes, tolerate=(412,))

    def reopen(self, request: PullRequest) -> bool:
        # Reopened, it would keep its old head and that head's approvals.
        if self._branch_head(request) != request.commit:
            return False
        path = self._path(request)
        return self._api.request("PATCH", path, {"state": "open"}, tolerate=(409, 412, 422)).status < 300

    def closed_by(self, request: PullRequest) -> str | None:
        closing: Json = None
        for event in self._api.pages(f"{self._repo_path}/issues/{request.number}/timeline"):
            if at(event, "type") == "close":
                closing = event
            elif at(event, "type") == "delete_branch" and _is_simultaneous(closing, event):
                closing = None  # Gitea closed it in the name of the user who deleted the branch
        login = user_login(closing)
        if login == self._own_login and not self._branch_head(request):
            return None  # the deletion's event is still to come
        return None if not login or self._is_withdrawn(request, login) else login

    def comments(self, request: PullRequest) -> Sequence[Comment]:
        items = self._api.get(f"{self._repo_path}/issues/{request.number}/comments")
        return issue_comments.parse_comments(sequence(items), self._own_login)

    def review_comments(self, request: PullRequest) -> Sequence[Comment]:
        reviews = list(submitted_reviews(self._reviews(request)))
        comments = list(issue_comments.parse_comments(reviews, self._own_login, CommentKind.REVIEW))
        for review in reviews:
            if int_field(review, "comments_count"):
                path = f"{self._path(request)}/reviews/{int_field(review, 'id')}/comments"
                inline = sequence(self._api.get(path))
                comments += issue_comments.parse_comments(inline, self._own_login, CommentKind.INLINE)
        return comments

    def commented_since(self, requests: Sequence[PullRequest], since: datetime) -> frozenset[int]:
        # Editing a comment does not count as an update of its pull request.
        comments = self._api.pages(
            f"{self._repo_path}/issues/comments", since=since.isoformat(timespec="seconds")
        )
        urls = {text(at(comment, "pull_request_url")) for comment in comments}
        return frozenset(request.number for request in requests if request.url in urls)

    def request_reviews(self, request: PullRequest, reviewers: frozenset[str]) -> Mapping[str, str]:
        valid = (review for review in self._reviews(request) if at(review, "dismissed") is not True)
        need_no_request = {name.lower() for name in (request.author, *map(user_login, valid))}
        path, refused = f"{self._path(request)}/requested_reviewers", {}
        # One at a time, because Gitea stops at the first name that it refuses.
        for name in sorted(name for name in reviewers if name.lower() not in need_no_request):
            team = name.partition("/")[2]
            payload = {"team_reviewers": [team]} if team else {"reviewers": [name]}
            response = self._api.request("POST", path, payload, tolerate=(403, 404, 422))
            if response.status >= 300:
                refused[name] = self._api.sanitize(at(response.value, "message"))
        return refused

    def approvals(self, request: PullRequest) -> Sequence[ReviewApproval]:
        return [
            ReviewApproval(name, text(review.get("commit_id")))
            for name, review in latest_verdicts(self._reviews(request)).items()
            if review.get("state") == "APPROVED" and review.get("official") and not review.get("dismissed")
        ]

    def dismissed_approvers(self, request: PullRequest) -> frozenset[str]:
        return frozenset(
            name
            for name, review in latest_verdicts(self._reviews(request)).items()
            if review.get("state") == "APPROVED" and review.get("dismissed") and review.get("stale")
        )

    def requires_review(self, request: PullRequest) -> bool:  # noqa: ARG002
        return int_field(self._branch(), "required_approvals") > 0

    def commit_authors(self, commit: str) -> frozenset[str]:
        query = dict.fromkeys(("stat", "verification", "files"), "false")
        details = self._api.get(f"{self._repo_path}/git/commits/{commit}", query=query, tolerate=(404, 422))
        return frozenset(filter(None, [text(at(details, "author", "login"))]))

    def needs_update(self, request: PullRequest) -> bool:  # noqa: ARG002
        # Only administrators see the rule.
        if rule := text(self._branch().get("effective_branch_protection_name")):
            path = f"{self._repo_path}/branch_protections/{quote(rule, safe='')}"
            if at(self._api.get(path, tolerate=(403, 404)), "block_on_outdated_branch") is True:
                return True
        return self._merge_style() == "fast-forward-only"

    def update_branch(self, request: PullRequest) -> None:
        self._api.request("POST", f"{self._path(request)}/update", query={"style": "merge"})

    def set_status(self, commit: str, name: str, outcome: CommitState, words: str, link: str = "") -> None:
        payload = {"context": name, "state": str(outcome), "description": words, "target_url": link}
        self._api.request("POST", f"{self._repo_path}/statuses/{commit}", payload)

    def statuses(self, commit: str) -> Sequence[CommitStatus]:
        return parse_statuses(self._api.pages(f"{self._repo_path}/statuses/{commit}"))

    def merge(self, request: PullRequest) -> str:
        if missing := self._unmet_rule(request):
            return missing
        payload = {"Do": self._merge_style(), "head_commit_id": request.commit}
        for _ in range(_MERGE_TRIES):
            response = self._api.request("POST", f"{self._path(request)}/merge", payload, tolerate=(405,))
            if response.status != 405:
                return ""
            blocker = self._api.sanitize(at(response.value, "message")) or "it waits"
            if "try again later" not in blocker:
                return blocker
            self._api.get(self._path(request))  # this restarts a check for conflicts that Gitea has lost
            time.sleep(_MERGE_PAUSE)
        return StillChecking("Gitea is still checking it, or it conflicts with the branch")

    def may_write(self, login: str) -> bool:
        path = f"{self._repo_path}/collaborators/{quote(login, safe='')}/permission"
        response = self._api.request("GET", path, tolerate=(404,))
        if text(at(response.value, "permission")) in _WRITE_PERMISSIONS:
            return True
        return response.status != 404 and _GiteaTeams(self._api, self._repo_path).allow_push(login)

    def may_publish(self) -> bool | None:
        can_push = self._branch().get("user_can_push")
        return can_push if isinstance(can_push, bool) else None

    def missing_permissions(
        self,
        labels: Sequence[str],  # noqa: ARG002
        reviewers: Sequence[str],  # noqa: ARG002
    ) -> Sequence[MissingPermission] | None:
        return permissions.of_gitea(self._api, self._repo_path)

    def forbids_deletion(self) -> bool:
        return self.branch_rules().protected

    def branch_rules(self) -> BranchRules:
        # Everyone sees a summary on an existing branch. Only administrators see the rule itself.
        summary = self._branch()
        response = self._api.request(
            "GET", f"{self._repo_path}/branch_protections", tolerate=(403,) if "name" in summary else ()
        )
        rules = list(map(mapping, sequence(response.value)))  # in order of priority
        if "name" not in summary:
            summary = rule = next((rule for rule in rules if _covers(rule, self._base)), {})
        elif summary.get("protected") is True:
            name = summary.get("effective_branch_protection_name")
            rule = next((rule for rule in rules if rule.get("rule_name") == name), {})
        else:
            return BranchRules()
        statuses = summary.get("status_check_contexts") if summary.get("enable_status_check") else None
        return BranchRules(
            protected=bool(summary),
            writers_may_push=rule.get("enable_push") is True and not rule.get("enable_push_whitelist"),
            requires_review=int_field(summary, "required_approvals") > 0,
            required_statuses=frozenset(map(text, sequence(statuses))),
        )

    @cached_property
    def _own_login(self) -> str:
        return text(at(self._api.get("/api/v1/user"), "login"))

    def _list_requests(self, state: str) -> Iterator[PullRequest]:
        query = {"state": state, "sort": "recentupdate"}
        return self._parse_matching(self._api.pages(self._requests_path, **query))

    def _parse_matching(self, items: Iterable[Json]) -> Iterator[PullRequest]:
        """Parse the pull requests into the base branch, skipping those from forks unless `forks` is set."""
        for value in map(mapping, items):
            included = self._forks or at(value, "head", "repo_id") == at(value, "base", "repo_id")
            if included and text(at(value, "base", "ref")) == self._base:
                yield _parse_request(value)

    def _branch_head(self, request: PullRequest) -> str:
        branch = self._api.get(f"{self._repo_path}/branches/{quote(request.branch)}", tolerate=(404,))
        return text(at(branch, "commit", "id"))

    def _ensure_label(self, name: str) -> int:
        """Return a label's ID, creating the label if it does not exist."""
        for label in map(mapping, self._api.pages(f"{self._repo_path}/labels")):
            if text(label.get("name")).casefold() == name.casefold():
                return int_field(label, "id")
        created = self._api.request(
            "POST", f"{self._repo_path}/labels", {"name": name, "color": _COLOR}
        ).value
        return int_field(mapping(created), "id")

    def _merge_style(self) -> str:
        settings = mapping(self._api.get(self._repo_path))
        return next((style for style, allows in _MERGE_STYLES.items() if settings.get(allows)), "merge")

    def _unmet_rule(self, request: PullRequest) -> str:
        """Describe a missing approval or required status, or return "".

        This only reads, so a gate that is waiting does not use up the write limit with failed merges.
        """
        rules = self._branch()
        required = int_field(rules, "required_approvals")
        if required and (approved := len(self.approvals(request))) < required:
            return MergeWait(f"it has {approved} of {required} required approvals")
        if rules.get("enable_status_check") is not True:
            return ""
        items = map(mapping, self._api.pages(f"{self._repo_path}/statuses/{request.commit}"))
        oldest_first = sorted(items, key=lambda status: int_field(status, "id"))
        states = {text(status.get("context")): status.get("status") for status in oldest_first}
        for pattern in map(text, sequence(rules.get("status_check_contexts"))):
            matching = [state for name, state in states.items() if fnmatchcase(name, pattern)]
            # Gitea's patterns support more syntax than fnmatch. Leave such patterns for Gitea to check.
            absent = not matching and not any(char in pattern for char in "{[\\")
            if absent or any(state in ("pending", "failure", "error") for state in matching):
                return f"the required status {pattern} has not passed"
        return ""


def _is_simultaneous(first: Json, second: Json) -> bool:
    """Check whether two events come from one action. Their times have a resolution of one second."""
    before, after = (parse_time(text(at(event, "created_at"))) for event in (first, second))
    return before is not None and after is not None and (after - before).total_seconds() <= 2


def _covers(rule: Object, branch: str) -> bool:
    """Check whether a protection rule matches a branch. Only `**` matches a slash."""
    pattern = text(rule.get("rule_name"))
    return fnmatchcase(branch, pattern) and ("**" in pattern or pattern.count("/") == branch.count("/"))


def _title(content: PullRequestContent) -> str:
    return f"{DRAFT if content.draft else ''}{content.title}"


def _parse_request(value: Object) -> PullRequest:
    request = parse_pull(value, is_merged=value.get("merged") is True)
    title = request.content.title
    prefix = next((marker for marker in _DRAFT_PREFIXES if title.upper().startswith(marker)), "")
    return replace(
        request,
        branch=text(at(value, "head", "label")) or request.branch,
        content=replace(request.content, title=title[len(prefix) :].lstrip(), draft=bool(prefix)),
        locked=value.get("is_locked") is True,
    )


# Decide whether a user may push to a Gitea repository through a team. Gitea's permission endpoint ignores
# teams with per-unit permissions, and only a team's members and the organisation's owners may list its
# members. For teams that the service's account cannot see into, membership is deduced from the repository's
# list of possible assignees. If that is ambiguous, a recent merge or official review by the user is accepted
# as evidence.


@dataclass(frozen=True, slots=True)
class _GiteaTeams:
    """The teams of one repository; `repository_path` is its path in the API."""

    api: ForgeApi
    repository_path: str

    def allow_push(self, login: str) -> bool:
        """Check whether a team lets the user push. Raises ForgeRefused if Gitea does not reveal enough."""
        # 405: the repository belongs to a user and has no teams.
        listed = self.api.get(f"{self.repository_path}/teams", tolerate=(404, 405))
        teams = [team for team in map(mapping, sequence(listed)) if _makes_assignable(team)]
        if not any(map(_may_push, teams)) or not self._is_assignable(login):
            return False
        membership = [(team, self._has_member(team, login)) for team in teams]
        if any(member and _may_push(team) for team, member in membership):
            return True
        # No visible membership allows a push. The user is assignable, so is taken to be in one of the teams
        # that have not been ruled out. If all of those may push, it does not matter which.
        possible_teams = [team for team, member in membership if member is not False]
        push_teams = [text(team.get("name")) for team in possible_teams if _may_push(team)]
        if not push_teams:
            return False
        if len(push_teams) == len(possible_teams) or login in self._recent_writers():
            return True
        raise ForgeRefused(
            f"Gitea does not show our account who is in team {', '.join(push_teams)}. Write the command in a "
            "'Request changes' review, or add our account to the team and read:organization to its token"
        )

    def _is_assignable(self, login: str) -> bool:
        assignees = sequence(self.api.get(f"{self.repository_path}/assignees"))
        return any(text(at(user, "login")) == login for user in assignees)

    def _has_member(self, team: Object, login: str) -> bool | None:
        """Check team membership. Return None if the service's account may not list the members."""
        try:
            members = self.api.pages(f"/api/v1/teams/{int_field(team, 'id')}/members")
            return any(text(at(user, "login")) == login for user in members)
        except ForgeRefused:
            return None

    def _recent_writers(self) -> Iterator[str]:
        """Yield the users who merged a pull request or submitted an official review within the last day."""
        query: Query = {"state": "all", "sort": "recentupdate", "limit": PAGE_SIZE}
        page = sequence(self.api.get(f"{self.repository_path}/pulls", query=query))
        requests = [request for request in map(mapping, page) if _is_recent(request.get("updated_at"))]
        for request in requests:
            if _is_recent(request.get("merged_at")):
                yield text(at(request, "merged_by", "login"))
        for request in requests:
            reviews = self.api.pages(f"{self.repository_path}/pulls/{int_field(request, 'number')}/reviews")
            for review in latest_verdicts(reviews).values():
                # A review request is marked official if the requester may write, which says nothing about the
                # reviewer.
                is_official = review.get("state") != "REQUEST_REVIEW" and review.get("official") is True
                if is_official and _is_recent(review.get("submitted_at")):
                    yield user_login(review)


def _may_push(team: Object) -> bool:
    return at(team, "units_map", "repo.code") in _WRITE_PERMISSIONS


def _makes_assignable(team: Object) -> bool:
    """Check whether Gitea lists a team's members as assignees.

    Administrator teams are excluded, because the permission endpoint already reports their members.
    """
    units = mapping(team.get("units_map"))
    assignable = units.get("repo.pulls") == "read" or any(
        right in _WRITE_PERMISSIONS for right in units.values()
    )
    return assignable and team.get("permission") not in ("admin", "owner")


def _is_recent(timestamp: Json) -> bool:
    moment = parse_time(text(timestamp))
    return moment is not None and datetime.now(UTC) - moment < _RECENT_ACTIVITY
