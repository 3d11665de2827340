"""The Forge implementation for github.com and GitHub Enterprise Cloud and Server.

It uses the REST API (version 2022-11-28), and GraphQL for what REST cannot do. GitHub itself requests reviews
from the base branch's CODEOWNERS only. Branch rules are checked before a merge and respected, even if the
service's account could bypass them.

Three behaviours are known only from documentation and issue trackers, not from the API description. An App
learns its own login only through GraphQL's `viewer`. A secondary rate limit requires a pause of one minute.
A pull request cannot be reopened after its branch was re-created.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import cached_property
from urllib.parse import quote, urlsplit

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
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
    PullRequestState,
    ReviewApproval,
    parse_time,
)
from gitops_rollout.forge.merge_refusals import InQueue, JoinedQueue, MergeWait, StillChecking
from gitops_rollout.forge.providers import github_graphql as queries
from gitops_rollout.forge.providers import issue_comments, permissions
from gitops_rollout.forge.providers.api_client import PAGE_SIZE, ForgeApi, Query
from gitops_rollout.forge.providers.base import GitHubStyleClient, current_request, first_merged, parse_pull
from gitops_rollout.forge.providers.commit_statuses import parse_statuses
from gitops_rollout.forge.providers.issue_comments import int_field, user_login
from gitops_rollout.forge.providers.reviews import latest_verdicts, submitted_reviews

_VERSION = "2022-11-28"
_MAX_STATUS_CHARS = 140
_INSTALLATION_TOKEN_PREFIX = "ghs_"  # noqa: S105
"""The short-lived token of an App or of a workflow run, which nobody has to replace."""
_BYPASS_MODES = ("always", "exempt")
_RULES_THAT_STOP_PUSHES = ("pull_request", "required_status_checks", "merge_queue", "update")
_CHECK_RULES = {
    "workflows": "workflows",
    "required_deployments": "deployments",
    "code_scanning": "code scanning",
}
_MERGE_STATE_BLOCKERS = {
    "BEHIND": MergeWait("the branch is behind, and the rules want it up to date"),
    "DIRTY": "it conflicts with the branch",
    "UNKNOWN": StillChecking("GitHub is still checking whether it can be merged"),
}
_REVIEW_BLOCKERS = {
    "REVIEW_REQUIRED": MergeWait("a review is required"),
    "CHANGES_REQUESTED": "a reviewer wants changes",
}


def auth_headers(token: str) -> dict[str, str]:
    """Return the headers that authenticate a request and select the API version."""
    return {
        "Authorization": f"Bearer {token}",
        "Accept": "application/vnd.github+json",
        "X-GitHub-Api-Version": _VERSION,
    }


def api_url(server: str) -> str:
    """Return the API's base URL: the `api.` subdomain in GitHub's cloud, otherwise the server itself."""
    parts = urlsplit(server)
    cloud = parts.hostname == "github.com" or (parts.hostname or "").endswith(".ghe.com")
    return f"{parts.scheme}://api.{parts.netloc}" if cloud else server


def is_cloud(url: str) -> bool:
    """Check whether an API URL is hosted by GitHub rather than by an Enterprise Server."""
    host = urlsplit(url).hostname or ""
    return host == "api.github.com" or host.endswith(".ghe.com")


def rest_prefix(url: str) -> str:
    return "" if is_cloud(url) else "/api/v3"


def repository_path(url: str, repository: str) -> str:
    owner, _, name = repository.partition("/")
    return f"{rest_prefix(url)}/repos/{quote(owner, safe='')}/{quote(name, safe='')}"


class GitHub(GitHubStyleClient):
    """The pull requests into the branch `base` of one GitHub repository."""

    def __init__(self, api: ForgeApi, repository: str, base: str, *, forks: bool = False) -> None:
        """`repository` is `owner/name`. No request is sent yet."""
        self._owner, _, self._name = repository.partition("/")
        self._repo_path = repository_path(api.url, repository)
        super().__init__(api, f"{self._repo_path}/pulls", base, forks=forks)

    def latest(self) -> Sequence[PullRequest]:
        order: Query = {"sort": "updated", "direction": "desc", "per_page": PAGE_SIZE}
        query: Query = {"state": "all", "base": self._base, **order}
        page = sequence(self._api.get(self._requests_path, query=query))
        parsed = tuple(self._parse_matching(page))
        return self._with_open_requests(page, parsed, lambda: self._list_requests(state="open"))

    def all_requests(self) -> Iterator[PullRequest]:
        return self._list_requests(state="all", sort="updated", direction="desc")

    def merged_request(self, commit: str) -> PullRequest | None:
        items = self._api.get(f"{self._repo_path}/commits/{commit}/pulls", tolerate=(404, 409, 422))
        return first_merged(self._parse_matching(sequence(items)))

    def find(self, branch: str) -> PullRequest | None:
        requests = self._list_requests(state="all", head=f"{self._owner}:{branch}")
        return current_request(request for request in requests if request.branch == branch)

    def propose(self, branch: str, says: PullRequestContent) -> PullRequest:
        payload = {
            "base": self._base,
            "head": branch,
            "title": says.title,
            "body": says.body,
            "draft": says.draft,
        }
        response = self._api.request("POST", self._requests_path, payload, tolerate=(422,))
        if response.status != 422:
            return self.revise(self._parse_request(mapping(response.value)), says)
        existing = self.find(branch)
        if existing is None or existing.state is not PullRequestState.OPEN:
            raise ForgeRefused(
                f"it refuses a pull request for {branch}: {self._error_message(response.value)}"
            )
        return self.revise(existing, says)

    def revise(self, request: PullRequest, says: PullRequestContent) -> PullRequest:
        current, path = request.content, self._path(request)
        changes = {"title": says.title} if current.title != says.title else {}
        changes |= {"body": says.body} if current.body != says.body else {}
        try:
            if changes:
                self._api.request("PATCH", path, changes)
        finally:  # a merge depends on the draft state, but not on the text
            if current.draft != says.draft:
                node_id = text(at(self._api.get(path), "node_id"))
                self._graphql(queries.DRAFT if says.draft else queries.READY, id=node_id)
        if missing := current.missing_labels(says.labels):
            self._api.request(
                "POST", f"{self._repo_path}/issues/{request.number}/labels", {"labels": sorted(missing)}
            )
        if missing := says.reviewers - current.reviewers:
            self.request_reviews(request, missing)
        return self._parse_request(mapping(self._api.get(path)))

    def withdraw(self, request: PullRequest) -> None:
        changes = {"state": "closed", "body": self._withdrawn_body(request)}
        self._api.request("PATCH", self._path(request), changes, tolerate=(422,))

    def reopen(self, request: PullRequest) -> bool:
        # GitHub cannot reopen a pull request whose branch was deleted or force-pushed after it was closed.
        response = self._api.request("PATCH", self._path(request), {"state": "open"}, tolerate=(422,))
        return response.status < 300

    def closed_by(self, request: PullRequest) -> str | None:
        # The REST API shows the closer only with the permission to read issues.
        data = self._graphql(queries.CLOSER, owner=self._owner, name=self._name, number=request.number)
        events = sequence(at(data, "repository", "pullRequest", "timelineItems", "nodes"))
        closer = at(events[-1], "actor") if events else None
        login = text(at(closer, "login"))
        if at(closer, "__typename") == "Bot" or self._is_withdrawn(request, login):
            return None
        return login or None

    def comments(self, request: PullRequest) -> Sequence[Comment]:
        items = self._api.pages(f"{self._repo_path}/issues/{request.number}/comments")
        return issue_comments.parse_comments(items, self._own_login)

    def review_comments(self, request: PullRequest) -> Sequence[Comment]:
        reviews = list(submitted_reviews(self._reviews(request)))
        if not reviews:  # every inline comment belongs to a review
            return ()
        review_ids = {int_field(review, "id") for review in reviews}
        items = map(mapping, self._api.pages(f"{self._path(request)}/comments"))
        inline = [comment for comment in items if int_field(comment, "pull_request_review_id") in review_ids]
        return (
            *issue_comments.parse_comments(reviews, self._own_login, CommentKind.REVIEW),
            *issue_comments.parse_comments(inline, self._own_login, CommentKind.INLINE),
        )

    def commented_since(self, requests: Sequence[PullRequest], since: datetime) -> frozenset[int]:  # noqa: ARG002
        return frozenset()  # GitHub needs no lookup beyond the pull request's update time

    def request_reviews(self, request: PullRequest, reviewers: frozenset[str]) -> Mapping[str, str]:
        reviews = list(self._reviews(request))
        dismissed = _dismissed_reviewers(reviews, request)
        reviewed = (name for name in map(user_login, reviews) if name not in dismissed)
        need_no_request = {name.lower() for name in (request.author, *request.content.reviewers, *reviewed)}
        return self._request_reviewers(
            request, sorted(name for name in reviewers if name.lower() not in need_no_request)
        )

    def approvals(self, request: PullRequest) -> Sequence[ReviewApproval]:
        return [
            ReviewApproval(name, text(review.get("commit_id")))
            for name, review in latest_verdicts(self._reviews(request)).items()
            if review.get("state") == "APPROVED" and self.may_write(name)
        ]

    def dismissed_approvers(self, request: PullRequest) -> frozenset[str]:
        return _dismissed_reviewers(self._reviews(request), request) - request.content.reviewers

    def requires_review(self, request: PullRequest) -> bool:
        data = self._graphql(queries.REVIEW_RULES, owner=self._owner, name=self._name, number=request.number)
        pull = at(data, "repository", "pullRequest")
        rulesets = (at(rule, "parameters") for rule in sequence(at(pull, "baseRef", "rules", "nodes")))
        return at(pull, "reviewDecision") == "REVIEW_REQUIRED" or any(
            any(mapping(rule).values()) for rule in (at(pull, "baseRef", "refUpdateRule"), *rulesets)
        )

    def commit_authors(self, commit: str) -> frozenset[str]:
        details = self._api.get(f"{self._repo_path}/commits/{commit}", tolerate=(404, 422))
        return frozenset(filter(None, [text(at(details, "author", "login"))]))

    def needs_update(self, request: PullRequest) -> bool:
        pull = self._api.get(self._path(request))
        return at(pull, "mergeable_state") == "behind"

    def update_branch(self, request: PullRequest) -> None:
        path = f"{self._path(request)}/update-branch"
        self._api.request("PUT", path, {"expected_head_sha": request.commit})

    def set_status(self, commit: str, name: str, outcome: CommitState, words: str, link: str = "") -> None:
        payload = {"context": name, "state": str(outcome), "description": words[:_MAX_STATUS_CHARS]}
        self._api.request(
            "POST", f"{self._repo_path}/statuses/{commit}", {**payload, "target_url": link or None}
        )

    def statuses(self, commit: str) -> Sequence[CommitStatus]:
        return parse_statuses(self._api.pages(f"{self._repo_path}/commits/{commit}/statuses"))

    def merge(self, request: PullRequest) -> str:
        path = self._path(request)
        blockers = self._api.account.merge_blockers
        updated, blocker = blockers.pop(path, ("", ""))
        # Unlike the GraphQL query, this request is free while the pull request does not change.
        if blocker and updated == request.updated and at(self._api.get(path), "mergeable_state") == "blocked":
            blockers[path] = (updated, blocker)
            return blocker
        repository = {"owner": self._owner, "name": self._name}
        settings = at(self._graphql(queries.MERGE_STATE, **repository, number=request.number), "repository")
        pull = mapping(at(settings, "pullRequest"))
        if text(pull.get("headRefOid")) != request.commit:
            raise ForgeChanged(f"the branch of #{request.number} has moved")
        if pull.get("isMergeQueueEnabled") is True:
            return self._enqueue(request, pull)
        if blocker := _merge_blocker(pull):
            if pull.get("mergeStateStatus") == "BLOCKED":
                # Under a ruleset, `reviewDecision` may be empty although a review is missing.
                if not pull.get("reviewDecision") and self.requires_review(request):
                    blocker = blocker if self.approvals(request) else _REVIEW_BLOCKERS["REVIEW_REQUIRED"]
                blockers[path] = (request.updated, blocker)
            return blocker
        payload = {"sha": request.commit, "merge_method": _merge_method(mapping(settings))}
        response = self._api.request("PUT", f"{path}/merge", payload, tolerate=(405,))
        return self._error_message(response.value) if response.status == 405 else ""

    def may_write(self, login: str) -> bool:
        path = f"{self._repo_path}/collaborators/{quote(login, safe='')}/permission"
        permission = text(at(self._api.get(path, tolerate=(404,)), "permission"))
        return permission in ("admin", "write")

    def may_publish(self) -> bool | None:
        branch = self._branch()
        if branch.get("protected") is False:
            return True
        # GitHub tells only administrators whether an account may bypass a classic protection rule.
        if at(branch, "protection", "enabled") is True:
            return None
        with suppress(ForgeRefused):
            rulesets = {int_field(rule, "ruleset_id") for rule in self._ruleset_rules()}
            if rulesets and all(map(self._may_bypass, rulesets)):
                return True
        return None

    def missing_permissions(
        self, labels: Sequence[str], reviewers: Sequence[str]
    ) -> Sequence[MissingPermission] | None:
        if not isinstance(self._api.token, permissions.AppPermissions):
            return permissions.of_github_user(self._api, self._repo_path, self._own_login)
        has_queue = False
        with suppress(ForgeRefused):  # some plans have no rulesets
            has_queue = any(rule.get("type") == "merge_queue" for rule in self._ruleset_rules())
        granted = self._api.token.permissions()
        if granted is None:
            return None
        absent_labels = [name for name in labels if self._lacks_label(name)]
        return permissions.of_github_app(granted, absent_labels, reviewers, has_queue=has_queue)

    def forbids_deletion(self) -> bool:
        rules = (rule for rule in self._ruleset_rules() if rule.get("type") == "deletion")
        return not all(self._may_bypass(int_field(rule, "ruleset_id")) for rule in rules)

    def branch_rules(self) -> BranchRules:
        classic, rules = mapping(self._branch().get("protection")), self._ruleset_rules()
        parameters = [mapping(rule.get("parameters")) for rule in rules]
        statuses = set(map(text, sequence(at(classic, "required_status_checks", "contexts"))))
        for values in parameters:
            statuses |= {
                text(at(check, "context")) for check in sequence(values.get("required_status_checks"))
            }
        reviewed: bool | None = any(
            values.get("required_approving_review_count") or values.get("require_last_push_approval")
            for values in parameters
        )
        is_classic = classic.get("enabled") is True
        if is_classic and not reviewed:
            names = {"owner": self._owner, "name": self._name, "ref": f"refs/heads/{self._base}"}
            rule = at(self._graphql(queries.CLASSIC_RULE, **names), "repository", "ref", "refUpdateRule")
            # It shows only what is enforced on our account, so "none" proves nothing about other writers.
            reviewed = True if at(rule, "requiredApprovingReviewCount") else None
        stops_pushes = is_classic or any(rule.get("type") in _RULES_THAT_STOP_PUSHES for rule in rules)
        protected = is_classic or bool(rules)
        types = {text(rule.get("type")) for rule in rules}
        return BranchRules(
            protected,
            protected and not stops_pushes,
            reviewed,
            frozenset(statuses),
            has_queue="merge_queue" in types,
            other_checks=frozenset(_CHECK_RULES[name] for name in types & _CHECK_RULES.keys()),
        )

    @cached_property
    def _own_login(self) -> str:
        # GraphQL has no conditional requests, so the answer is kept for as long as the token.
        token = self._api.token.read()
        known_token, login = self._api.account.login
        if token != known_token or not login:
            login = text(at(self._graphql(queries.VIEWER), "viewer", "login"))
            self._api.account.login = (token, login)
        return login

    def _read_token_expiry(self) -> datetime | None:
        if self._api.token.read().startswith(_INSTALLATION_TOKEN_PREFIX):
            return None
        response = self._api.request("GET", self._requests_path, query={"per_page": 1}, conditional=False)
        moment, _, zone = response.headers.get("GitHub-Authentication-Token-Expiration", "").rpartition(" ")
        expiry = parse_time(moment + zone.replace("UTC", "Z"))
        # For some fine-grained tokens, GitHub has sent the current time instead.
        return expiry if expiry and expiry.timestamp() > self._api.account.clock() + 300 else None

    def _may_bypass(self, ruleset: int) -> bool:
        details = self._api.get(f"{self._repo_path}/rulesets/{ruleset}")
        return at(details, "current_user_can_bypass") in _BYPASS_MODES

    def _lacks_label(self, name: str) -> bool:
        path = f"{self._repo_path}/labels/{quote(name, safe='')}"
        return self._api.request("GET", path, tolerate=(403, 404)).status == 404

    def _ruleset_rules(self) -> list[Object]:
        """Read the active rules of all rulesets for the branch, which need not exist."""
        path = f"{self._repo_path}/rules/branches/{quote(self._base, safe='')}"
        return list(map(mapping, self._api.pages(path)))

    def _list_requests(self, **query: str) -> Iterator[PullRequest]:
        return self._parse_matching(self._api.pages(self._requests_path, base=self._base, **query))

    def _parse_matching(self, items: Iterable[Json]) -> Iterator[PullRequest]:
        """Parse the pull requests into the base branch, skipping those from forks unless `forks` is set."""
        for value in map(mapping, items):
            included = self._forks or at(value, "head", "repo", "id") == at(value, "base", "repo", "id")
            if included and text(at(value, "base", "ref")) == self._base:
                yield self._parse_request(value)

    def _parse_request(self, value: Object) -> PullRequest:
        request = parse_pull(value, is_merged=value.get("merged_at") is not None)
        teams = {f"{self._owner}/{text(at(team, 'slug'))}" for team in sequence(value.get("requested_teams"))}
        return replace(request, content=replace(request.content, reviewers=request.content.reviewers | teams))

    def _request_reviewers(self, request: PullRequest, names: Sequence[str]) -> dict[str, str]:
        """Request reviews, and return the reason for each name that GitHub refuses.

        GitHub refuses the whole request if one name is invalid, so each name is then retried on its own.
        """
        if not names:
            return {}
        payload = {
            "reviewers": [name for name in names if "/" not in name],
            "team_reviewers": [name.partition("/")[2] for name in names if "/" in name],
        }
        path = f"{self._path(request)}/requested_reviewers"
        response = self._api.request("POST", path, payload, tolerate=(422,))
        if response.status != 422:
            return {}
        if len(names) == 1:
            return {names[0]: self._error_message(response.value)}
        return {name: why for name in names for why in self._request_reviewers(request, [name]).values()}

    def _enqueue(self, request: PullRequest, pull: Object) -> str:
        """Add a pull request to the merge queue unless it is blocked, and return why it is not merged yet.

        The queue merges it once its checks have passed on top of the entries ahead of it.
        """
        if pull.get("mergeQueueEntry") is None:
            if pull.get("isDraft") is True or pull.get("mergeStateStatus") == "DIRTY":
                return _merge_blocker(pull)
            if missing := _REVIEW_BLOCKERS.get(text(pull.get("reviewDecision"))):
                return missing
            try:
                self._graphql(queries.ENQUEUE, id=text(pull.get("id")), head=request.commit)
            except ForgeRefused as error:
                return _merge_blocker(pull) or str(error)
            return JoinedQueue("it is in the merge queue")
        return InQueue("it is in the merge queue")

    def _graphql(self, query: str, **variables: str | int) -> Json:
        path = "/graphql" if is_cloud(self._api.url) else "/api/graphql"
        response = self._api.request("POST", path, {"query": query, "variables": variables}).value
        for error in sequence(at(response, "errors")):
            if text(at(error, "type")) in ("RATE_LIMITED", "RATE_LIMIT"):
                raise ForgeUnavailable("it limits our requests: the GraphQL quota is used up")
            raise ForgeRefused(self._api.sanitize(at(error, "message")))
        return at(response, "data")

    def _error_message(self, value: Json) -> str:
        """Extract the reason from an error response, preferring its detailed errors to its general
        message.
        """
        details = (text(at(error, "message")) for error in sequence(at(value, "errors")))
        return self._api.sanitize("; ".join(filter(None, details)) or at(value, "message")) or "it waits"


def _dismissed_reviewers(reviews: Iterable[Json], request: PullRequest) -> frozenset[str]:
    """Return the users whose latest review was of an earlier head and has been dismissed."""
    return frozenset(
        name
        for name, review in latest_verdicts(reviews).items()
        if review.get("state") == "DISMISSED" and review.get("commit_id") != request.commit
    )


def _merge_blocker(pull: Object) -> str:
    """Return the reason why a pull request cannot be merged yet, or ""."""
    if pull.get("isDraft") is True:
        return MergeWait("it is a draft")
    if pull.get("mergeStateStatus") == "BLOCKED":
        return _REVIEW_BLOCKERS.get(
            text(pull.get("reviewDecision")), "a required check or another rule has not passed"
        )
    return _MERGE_STATE_BLOCKERS.get(text(pull.get("mergeStateStatus")), "")


def _merge_method(settings: Object) -> str:
    """Choose the first of merge, squash and rebase that the repository and the branch rules allow."""
    base = at(settings, "pullRequest", "baseRef")
    allowed = [name for name, setting in _MERGE_METHOD_SETTINGS.items() if settings.get(setting) is True]
    linear = at(base, "refUpdateRule", "requiresLinearHistory") is True
    for rule in sequence(at(base, "rules", "nodes")):
        linear = linear or text(at(rule, "type")) == "REQUIRED_LINEAR_HISTORY"
        if named := sequence(at(rule, "parameters", "allowedMergeMethods")):
            allowed = [name for name in allowed if name.upper() in named]
    fitting = [name for name in allowed if not (linear and name == "merge")]
    return fitting[0] if fitting else "merge"


_MERGE_METHOD_SETTINGS = {
    "merge": "mergeCommitAllowed",
    "squash": "squashMergeAllowed",
    "rebase": "rebaseMergeAllowed",
}
