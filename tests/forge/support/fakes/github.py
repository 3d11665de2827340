"""A fake GitHub with one repository.

Its requests and responses are validated against GitHub's OpenAPI description. The service's account has only
the permissions of the App in docs/guides/forges.md. Contrary to GitHub's reference, but as its users report,
creating a label needs the permission for issues.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import jwt
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey

from tests.forge.support.api_specs import description
from tests.forge.support.api_specs.description import ApiDescription
from tests.forge.support.fakes.github_graphql import MergeRules, execute_graphql, merge_state
from tests.forge.support.fakes.http_server import ApiRequest, ApiResponse, FakeApi, Handler, Refused
from tests.forge.support.fakes.repository import FakePullRequest, FakeRepository, Note
from tests.project.checkout import ROOT

HERE = Path(description.__file__).parent
OWNER, NAME = "platform", "rollouts"
APP_ID = 4711
_NOT_ACCESSIBLE = "Resource not accessible by integration"
_HOME, _FORK = 1, 2
_SKIP_TIME_CHECKS: Any = {"verify_exp": False, "verify_iat": False}
_REPOSITORY = "/repos/{owner}/{repo}"
_PULLS, _ISSUES = f"{_REPOSITORY}/pulls", f"{_REPOSITORY}/issues"
_PULL, _ISSUE = f"{_PULLS}/{{pull_number}}", f"{_ISSUES}/{{issue_number}}"
_PERMISSION_BY_PATH = {
    r"/(installation|access_tokens|permission|rules/.*|rulesets/.*)$": "metadata",
    r"/statuses": "statuses",
    r"/(merge|branches/\{branch}|commits/\{ref})$": "contents",
    r"/(pulls|comments|labels)": "pull_requests",
}
"""The permission for the first pattern that a path template matches. A new endpoint needs a row."""


def documented_permissions() -> dict[str, str]:
    """Return the permissions that the guide's link gives a new App."""
    guide = (ROOT / "docs/guides/forges.md").read_text(encoding="utf-8")
    (query,) = re.findall(r"/apps/new\?(\S+)", guide)
    return {
        "metadata": "read",
        **{name: value for name, value in parse_qsl(query) if value in ("read", "write")},
    }


@dataclass
class FakeGitHub:
    """GitHub's endpoints on top of a FakeRepository. `tokens` maps each token to its login."""

    hosted: FakeRepository
    tokens: dict[str, str]
    rules: MergeRules = field(default_factory=MergeRules)
    given: dict[int, list[str]] = field(default_factory=dict)
    """The logins that have reviewed, by pull request number."""
    merged_by: list[str] = field(default_factory=list)
    """The merge method of each merge so far."""
    app_key: RSAPublicKey | None = None
    """The key that verifies the App's JWTs; None if no App is installed."""
    claims: list[dict[str, Any]] = field(default_factory=list)
    """The claims of each App JWT received."""
    rulesets: dict[int, dict[str, Any]] = field(default_factory=dict)
    """The rulesets by ID. They are only reported; `hosted` and `rules` decide about merges."""
    permissions: dict[str, str] = field(default_factory=documented_permissions)
    labels: set[str] = field(default_factory=lambda: {"gitops-rollout"})
    """The labels that exist. The guide has an administrator create this one."""

    def speaker(self) -> FakeApi:
        """Build the HTTP API, at the paths that GitHub Enterprise Server uses."""
        handlers: dict[tuple[str, str], Handler] = {
            ("GET", _PULLS): self.listed,
            ("POST", _PULLS): self.opened,
            ("GET", _PULL): self.details,
            ("PATCH", _PULL): self.edited,
            ("PUT", f"{_PULL}/merge"): self.merged,
            ("GET", f"{_PULL}/reviews"): self.reviews,
            ("POST", f"{_PULL}/requested_reviewers"): self.ask_reviewers,
            ("GET", f"{_PULL}/comments"): self.inline_comments,
            ("PUT", f"{_PULL}/update-branch"): self.update_branch,
            ("GET", f"{_REPOSITORY}/commits/{{ref}}"): self.commit,
            ("GET", f"{_REPOSITORY}/commits/{{commit_sha}}/pulls"): self.pulls_of_commit,
            ("GET", f"{_REPOSITORY}/labels/{{name}}"): self.find_label,
            ("POST", f"{_ISSUE}/labels"): self.label,
            ("GET", f"{_ISSUE}/comments"): self.comments,
            ("POST", f"{_ISSUE}/comments"): self.comment,
            ("PATCH", f"{_ISSUES}/comments/{{comment_id}}"): self.comment_again,
            ("POST", f"{_REPOSITORY}/statuses/{{sha}}"): self.status,
            ("GET", f"{_REPOSITORY}/commits/{{ref}}/statuses"): self.statuses,
            ("GET", f"{_REPOSITORY}/collaborators/{{username}}/permission"): self.permission,
            ("GET", f"{_REPOSITORY}/branches/{{branch}}"): self.branch,
            ("GET", f"{_REPOSITORY}/rules/branches/{{branch}}"): self.branch_rules,
            ("GET", f"{_REPOSITORY}/rulesets/{{ruleset_id}}"): self.ruleset,
            ("GET", f"{_REPOSITORY}/installation"): lambda _: ApiResponse({"id": 7, "account": None}),
            ("POST", "/app/installations/{installation_id}/access_tokens"): self.token,
            ("POST", "/api/graphql"): self.graphql,
        }
        described = ApiDescription(HERE / "github.json")
        return FakeApi(
            described, "/api/v3", handlers, self.who, self.hosted, forbid=self.forbid, is_304_free=True
        )

    def forbid(self, method: str, template: str, ask: ApiRequest) -> ApiResponse | None:
        """Refuse a request of the service that its permissions do not cover."""
        if ask.who != self.hosted.us:
            return None
        name = next(name for pattern, name in _PERMISSION_BY_PATH.items() if re.search(pattern, template))
        needed = [(name, "read" if method == "GET" else "write")]
        if not all(map(self.known_label, ask.body.get("labels", ()))):
            needed.append(("issues", "write"))
        if ask.body.get("team_reviewers"):
            needed.append(("members", "read"))
        for name, access in needed:
            if self.permissions.get(name) not in (access, "write"):
                accepted = {"X-Accepted-GitHub-Permissions": f"{name}={access}"}
                return ApiResponse({"message": _NOT_ACCESSIBLE}, 403, accepted)
        return None

    def graphql(self, ask: ApiRequest) -> ApiResponse:
        query = ask.body["query"]
        name = "merge_queues" if "enqueuePullRequest" in query else "pull_requests"
        allowed = ("write",) if query.startswith("mutation") else ("read", "write")
        if ask.who == self.hosted.us and "ullRequest" in query and self.permissions.get(name) not in allowed:
            return ApiResponse({"data": None, "errors": [{"type": "FORBIDDEN", "message": _NOT_ACCESSIBLE}]})
        return ApiResponse(execute_graphql(self.hosted, self.rules, ask))

    def run_queue(self) -> None:
        """Merge the queued pull requests whose commit in the queue has the required statuses."""
        self.hosted.refresh()
        for number, commit in list(self.hosted.queue.items()):
            request = self.hosted.requests[number]
            if not self.hosted.failing(replace(request, commit=commit)):
                self.hosted.merge(request, "merge")

    def who(self, headers: Mapping[str, str]) -> str:
        """Return the login for the request's token, and check the API version header."""
        assert headers.get("X-GitHub-Api-Version") == "2022-11-28"
        token = headers.get("Authorization", "").removeprefix("Bearer ")
        if token.count(".") == 2 and self.app_key is not None:
            key = jwt.PyJWK(jwt.get_algorithm_by_name("RS256").to_jwk(self.app_key, as_dict=True), "RS256")
            self.claims.append(jwt.decode(token, key, ["RS256"], options=_SKIP_TIME_CHECKS))
            return "an App"
        return self.tokens.get(token, "")

    def found(self, ask: ApiRequest) -> FakePullRequest:
        """Return the pull request that the path names, or respond with 404."""
        number = ask.names.get("pull_number", ask.names.get("issue_number"))
        if ask.names["owner"] != OWNER or ask.names["repo"] != NAME or number not in self.hosted.requests:
            raise Refused(404, {"message": "Not Found"})
        return self.hosted.requests[number]

    def pull(self, request: FakePullRequest) -> dict[str, Any]:
        """Serialize a pull request in GitHub's format."""
        here = {"id": _HOME, "full_name": f"{OWNER}/{NAME}"}
        there = {"id": _FORK, "full_name": f"{request.home}/{NAME}"} if request.home else here
        moment = self.hosted.moment(request)
        return {
            "number": request.number,
            "node_id": f"PR_{request.number}",
            "html_url": f"https://github.test/{OWNER}/{NAME}/pull/{request.number}",
            "title": request.title,
            "body": request.body,
            "draft": request.draft,
            "state": "open" if request.state == "open" else "closed",
            "merged_at": moment if request.state == "merged" else None,
            "updated_at": moment,
            "user": {"login": request.author},
            "locked": request.locked,
            "labels": [{"name": name} for name in request.labels],
            "requested_reviewers": [{"login": name} for name in request.asked if "/" not in name],
            "requested_teams": [{"slug": name.partition("/")[2]} for name in request.asked if "/" in name],
            "head": {"ref": request.branch, "sha": request.commit, "repo": there},
            "base": {"ref": request.base, "repo": here},
        }

    def details(self, ask: ApiRequest) -> ApiResponse:
        """Return a pull request with the fields that lists leave out."""
        request = self.found(ask)
        merger = {"login": request.merger} if request.merger else None
        mergeable = merge_state(self.hosted, self.rules, request).lower()
        return ApiResponse({**self.pull(request), "merged_by": merger, "mergeable_state": mergeable})

    def update_branch(self, ask: ApiRequest) -> ApiResponse:
        request = self.found(ask)
        if ask.body["expected_head_sha"] != request.commit:
            raise _validation_error(None, "custom", "expected head sha didn't match current head ref.")
        self.hosted.update(request, "merge")
        return ApiResponse({"message": "Updating pull request branch."}, 202)

    def commit(self, ask: ApiRequest) -> ApiResponse:
        author = self.hosted.author_of(ask.names["ref"])
        details = {"message": self.hosted.git("log", "-1", "--format=%B", ask.names["ref"])}
        return ApiResponse(
            {"sha": ask.names["ref"], "author": {"login": author} if author else None, "commit": details}
        )

    def pulls_of_commit(self, ask: ApiRequest) -> ApiResponse:
        requests, commit = self.hosted.requests.values(), ask.names["commit_sha"]
        return ApiResponse(
            [self.pull(request) for request in requests if commit in (request.commit, request.merge_commit)]
        )

    def listed(self, ask: ApiRequest) -> ApiResponse:
        """Return one page of pull requests."""
        query = {"state": "open", "page": 1, "per_page": 30, **ask.names}
        matching = [
            request
            for request in self.hosted.requests.values()
            if query["state"] in ("all", "open" if request.state == "open" else "closed")
            and query.get("base") in (None, request.base)
            and query.get("head") in (None, f"{request.home or OWNER}:{request.branch}")
        ]
        by_touch = query.get("sort") == "updated"
        matching.sort(
            key=lambda request: request.touched if by_touch else request.number,
            reverse=query.get("direction", "desc") == "desc",
        )
        begin, end = (query["page"] - 1) * query["per_page"], query["page"] * query["per_page"]
        more = {"Link": '<https://github.test/next>; rel="next"'} if len(matching) > end else {}
        page = [self.pull(request) for request in matching[begin:end]]
        return ApiResponse(page, headers=more)

    def opened(self, ask: ApiRequest) -> ApiResponse:
        """Create a pull request, unless the branch already has an open one."""
        body = ask.body
        home, _, branch = str(body["head"]).rpartition(":")
        request = self.hosted.propose(ask.who, branch, str(body["base"]), "" if home == OWNER else home)
        if not request.commit:
            raise _validation_error("head", "invalid", None)
        request.title, request.body, request.draft = (
            body["title"],
            body.get("body", ""),
            body.get("draft", False),
        )
        if self.hosted.open(request) is not None:
            raise _validation_error(None, "custom", f"A pull request already exists for {body['head']}.")
        return ApiResponse(self.pull(request), 201)

    def edited(self, ask: ApiRequest) -> ApiResponse:
        """Edit, close or reopen a pull request."""
        request, wanted = self.found(ask), ask.body.get("state")
        if wanted == "open" and request.state != "open":
            if self.hosted.head(request.branch) != request.commit:
                raise _validation_error(
                    "state", "custom", "state cannot be changed. The branch has been deleted."
                )
            request.state, request.closer = "open", ""
        elif wanted == "closed" and request.state == "open":
            self.hosted.shut(request, ask.who)
        request.title, request.body = ask.body.get("title", request.title), ask.body.get("body", request.body)
        self.hosted.touch(request)
        return ApiResponse(self.pull(request))

    def merged(self, ask: ApiRequest) -> ApiResponse:
        """Merge a pull request if the rules allow it."""
        request, how = self.found(ask), ask.body.get("merge_method", "merge")
        if ask.body.get("sha", request.commit) != request.commit:
            raise Refused(409, {"message": "Head branch was modified. Review and try the merge again."})
        if request.state != "open" or request.draft or how not in self.rules.allowed or self.rules.queue:
            raise Refused(405, {"message": "Pull Request is not mergeable"})
        if missing := self.hosted.failing(request):
            raise Refused(405, {"message": f'Required status check "{missing[0]}" is expected.'})
        self.hosted.merge(request, how, ask.who)
        self.merged_by.append(how)
        return ApiResponse({"merged": True, "sha": self.hosted.head(request.base), "message": "merged"})

    def reviews(self, ask: ApiRequest) -> ApiResponse:
        request = self.found(ask)
        given = [{"user": {"login": name}} for name in self.given.get(request.number, [])]
        reviews = [
            {
                **_comment_json(Note(review.number, review.author, review.body)),
                "state": review.state,
                "commit_id": review.commit,
            }
            for review in request.reviews
        ]
        return ApiResponse([*given, *reviews])

    def inline_comments(self, ask: ApiRequest) -> ApiResponse:
        reviews = self.found(ask).reviews
        return ApiResponse(
            [
                {**self.note(note), "pull_request_review_id": review.number}
                for review in reviews
                for note in review.inline
            ]
        )

    def note(self, note: Note) -> dict[str, Any]:
        return {**_comment_json(note), "updated_at": note.written}

    def ask_reviewers(self, ask: ApiRequest) -> ApiResponse:
        """Request reviews from users and teams."""
        request, people = self.found(ask), ask.body.get("reviewers", [])
        if request.author in people or not set(people) <= self.hosted.people.keys():
            raise _validation_error(
                "reviewers", "invalid", "Reviews may only be requested from collaborators."
            )
        teams = [f"{OWNER}/{slug}" for slug in ask.body.get("team_reviewers", [])]
        request.asked += [name for name in (*people, *teams) if name not in request.asked]
        self.hosted.touch(request)
        return ApiResponse(self.pull(request), 201)

    def known_label(self, name: str) -> str | None:
        return next((label for label in self.labels if label.lower() == name.lower()), None)

    def find_label(self, ask: ApiRequest) -> ApiResponse:
        if (name := self.known_label(ask.names["name"])) is None:
            raise Refused(404, {"message": "Not Found"})
        return ApiResponse({"name": name})

    def label(self, ask: ApiRequest) -> ApiResponse:
        """Add labels. GitHub matches their names in any case, and creates those that do not exist."""
        request = self.found(ask)
        names = [self.known_label(name) or name for name in ask.body["labels"]]
        self.labels.update(names)
        request.labels += [name for name in names if name not in request.labels]
        self.hosted.touch(request)
        return ApiResponse([{"name": name} for name in request.labels])

    def comments(self, ask: ApiRequest) -> ApiResponse:
        return ApiResponse([self.note(note) for note in self.found(ask).notes])

    def comment(self, ask: ApiRequest) -> ApiResponse:
        """Create a comment."""
        request, note = self.found(ask), Note(self.hosted.next(), ask.who, ask.body["body"])
        if request.locked:
            raise Refused(403, {"message": "Unable to create comment because issue is locked."})
        request.notes.append(note)
        self.hosted.touch(request)
        return ApiResponse(_comment_json(note), 201)

    def comment_again(self, ask: ApiRequest) -> ApiResponse:
        """Replace a comment's body."""
        notes = [note for request in self.hosted.requests.values() for note in request.notes]
        note = next(note for note in notes if note.number == ask.names["comment_id"])
        note.body = ask.body["body"]
        return ApiResponse(_comment_json(note))

    def status(self, ask: ApiRequest) -> ApiResponse:
        """Create a commit status."""
        body = ask.body
        self.hosted.statuses[ask.names["sha"], body["context"]] = body["state"], body["description"]
        assert len(body["description"]) <= 140  # GitHub's limit, missing from its API description
        self.hosted.log_status(ask.names["sha"], {"target_url": None, **body, "creator": {"login": ask.who}})
        return ApiResponse({"state": body["state"], "context": body["context"]}, 201)

    def statuses(self, ask: ApiRequest) -> ApiResponse:
        """List every status of a commit, the newest first."""
        return ApiResponse(self.hosted.status_log.get(ask.names["ref"], [])[::-1])

    def permission(self, ask: ApiRequest) -> ApiResponse:
        """Return a user's permission on the repository."""
        if ask.names["username"] not in self.hosted.people:
            raise Refused(404, {"message": "Not Found"})
        return ApiResponse({"permission": self.hosted.people[ask.names["username"]]})

    def branch(self, ask: ApiRequest) -> ApiResponse:
        """Report whether the branch is protected. GitHub shows most details only to administrators."""
        name, hosted = ask.names["branch"], self.hosted
        if not hosted.head(name):
            raise Refused(404, {"message": "Branch not found"})
        classic = name == "main" and bool(hosted.required or hosted.required_approvals)
        checks = {"contexts": sorted(hosted.required) if classic else [], "checks": []}
        protection = {"enabled": classic, "required_status_checks": checks}
        protected = classic or bool(self.branch_rules(ask).value)
        return ApiResponse({"name": name, "protected": protected, "protection": protection})

    def branch_rules(self, ask: ApiRequest) -> ApiResponse:
        """List the rules of the rulesets that name a branch."""
        rules = [
            {**rule, "ruleset_id": number}
            for number, ruleset in self.rulesets.items()
            if {"~ALL", f"refs/heads/{ask.names['branch']}"} & {*ruleset["conditions"]["ref_name"]["include"]}
            for rule in ruleset["rules"]
        ]
        return ApiResponse(rules)

    def ruleset(self, ask: ApiRequest) -> ApiResponse:
        actors = self.rulesets[ask.names["ruleset_id"]].get("bypass_actors", [])
        modes = [actor["bypass_mode"] for actor in actors if actor["actor_id"] == APP_ID]
        return ApiResponse({"current_user_can_bypass": modes[0] if modes else "never"})

    def token(self, ask: ApiRequest) -> ApiResponse:
        """Issue an installation token to the App."""
        assert (ask.who, ask.names["installation_id"]) == ("an App", 7)
        assert ask.body == {"repositories": [NAME]}
        token = f"ghs_{self.hosted.next()}"
        self.tokens[token] = "gitops-rollout[bot]"
        return ApiResponse(
            {"token": token, "expires_at": "2026-01-01T01:00:00Z", "permissions": self.permissions}, 201
        )


def _comment_json(note: Note) -> dict[str, Any]:
    return {"id": note.number, "body": note.body, "user": {"login": note.author}}


def _validation_error(field: str | None, code: str, message: str | None) -> Refused:
    details = {"resource": "PullRequest", "code": code, "field": field, "message": message}
    error = {name: value for name, value in details.items() if value is not None}
    return Refused(422, {"message": "Validation Failed", "errors": [error], "documentation_url": ""})
