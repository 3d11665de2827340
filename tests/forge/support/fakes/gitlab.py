"""A fake GitLab with one project.

Its requests and responses are validated against the types of GitLab's Go client.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.forge.support.api_specs import description
from tests.forge.support.api_specs.description import ApiDescription
from tests.forge.support.fakes.http_server import ApiRequest, ApiResponse, FakeApi, Handler, Refused
from tests.forge.support.fakes.repository import FakePullRequest, FakeRepository, Note

HERE = Path(description.__file__).parent
PROJECT = "platform/serving/rollouts"
_HOME, _FORK = 1, 2
_PROJECT_PATH = "/projects/{id}"
_REQUESTS = f"{_PROJECT_PATH}/merge_requests"
_REQUEST = f"{_REQUESTS}/{{iid}}"
_LEVELS = {"read": 20, "write": 30, "admin": 40}
_NOT_ALLOWED = {"message": "405 Method Not Allowed"}
_QUICK_ACTION = re.compile(r"^/(close|merge|approve|label)\b.*\n?", re.MULTILINE)


@dataclass
class FakeGitLab:
    """GitLab's endpoints on top of a FakeRepository. `tokens` maps each token to its username."""

    hosted: FakeRepository
    tokens: dict[str, str]
    trains: bool = False
    on_train: list[int] = field(default_factory=list)
    approved: bool = True
    robots: set[str] = field(default_factory=set)
    squash_option: str = "default_off"
    scopes: list[str] = field(default_factory=lambda: ["api", "write_repository"])
    protected_branches: list[dict[str, Any]] = field(default_factory=list)
    approval_rules: list[dict[str, Any]] | None = field(default_factory=list)
    """None in the Community Edition. These rules are only reported; `hosted` decides about merges."""
    expires_at: str | None = None
    is_free_plan: bool = False
    """As on GitLab.com, which stores approval rules that it does not enforce."""

    def speaker(self) -> FakeApi:
        """Build the HTTP API."""
        handlers: dict[tuple[str, str], Handler] = {
            ("GET", _PROJECT_PATH): self.project,
            ("GET", _REQUESTS): self.listed,
            ("POST", _REQUESTS): self.opened,
            ("GET", _REQUEST): lambda ask: ApiResponse(self.request(self.found(ask))),
            ("PUT", _REQUEST): self.edited,
            ("PUT", f"{_REQUEST}/merge"): self.merged,
            ("POST", f"{_PROJECT_PATH}/merge_trains/merge_requests/{{iid}}"): self.train,
            ("GET", f"{_PROJECT_PATH}/merge_trains/merge_requests/{{iid}}"): self.train_car,
            ("GET", f"{_REQUEST}/approvals"): self.approvals,
            ("PUT", f"{_REQUEST}/rebase"): self.rebase,
            ("GET", f"{_PROJECT_PATH}/repository/commits/{{sha}}"): self.commit,
            ("GET", f"{_PROJECT_PATH}/repository/commits/{{sha}}/merge_requests"): self.requests_of_commit,
            ("GET", f"{_REQUEST}/notes"): self.notes,
            ("POST", f"{_REQUEST}/notes"): self.note,
            ("PUT", f"{_REQUEST}/notes/{{note}}"): self.note_again,
            ("POST", f"{_PROJECT_PATH}/statuses/{{sha}}"): self.status,
            ("GET", f"{_PROJECT_PATH}/repository/commits/{{sha}}/statuses"): self.statuses,
            ("GET", f"{_PROJECT_PATH}/members/all/{{user}}"): self.member,
            ("GET", f"{_PROJECT_PATH}/repository/branches/{{branch}}"): lambda _: ApiResponse(
                {"can_push": True}
            ),
            ("GET", f"{_PROJECT_PATH}/protected_branches"): lambda _: ApiResponse(self.protected_branches),
            ("POST", f"{_PROJECT_PATH}/protected_branches"): self.protect,
            ("DELETE", f"{_PROJECT_PATH}/protected_branches/{{branch}}"): self.unprotect,
            ("GET", f"{_PROJECT_PATH}/approval_rules"): lambda _: ApiResponse(self.premium_rules()),
            ("POST", f"{_PROJECT_PATH}/approval_rules"): self.save_approval_rule,
            ("PUT", f"{_PROJECT_PATH}/approval_rules/{{rule}}"): self.save_approval_rule,
            ("POST", f"{_PROJECT_PATH}/approvals"): lambda _: ApiResponse({}, 201),
            ("GET", "/personal_access_tokens/self"): lambda _: ApiResponse(
                {"scopes": self.scopes, "expires_at": self.expires_at}
            ),
            ("GET", "/users"): self.users,
            ("GET", "/users/{user}"): lambda ask: ApiResponse(self.person(self.named(ask.names["user"]))),
            ("GET", "/user"): lambda ask: ApiResponse(self.person(ask.who)),
        }
        described = ApiDescription(HERE / "gitlab.json")
        return FakeApi(described, "/api/v4", handlers, self.who, self.hosted)

    def who(self, headers: Mapping[str, str]) -> str:
        """Return the username for the request's token."""
        return self.tokens.get(headers.get("Authorization", "").removeprefix("Bearer "), "")

    def project(self, _ask: ApiRequest) -> ApiResponse:
        settings = {"merge_trains_enabled": self.trains, "squash_option": self.squash_option}
        if self.approval_rules is not None and not self.is_free_plan:
            settings["approvals_before_merge"] = 0
        return ApiResponse(
            {"id": _HOME, "only_allow_merge_if_pipeline_succeeds": bool(self.hosted.required), **settings}
        )

    def protect(self, ask: ApiRequest) -> ApiResponse:
        if any(rule["name"] == ask.body["name"] for rule in self.protected_branches):
            raise Refused(409, {"message": "Protected branch already exists"})
        levels = [{"id": self.hosted.next(), "access_level": ask.body["push_access_level"]}]
        rule = {"id": self.hosted.next(), "name": ask.body["name"], "push_access_levels": levels}
        self.protected_branches.append(rule)
        return ApiResponse(rule, 201)

    def unprotect(self, ask: ApiRequest) -> ApiResponse:
        kept = [rule for rule in self.protected_branches if rule["name"] != ask.names["branch"]]
        if kept == self.protected_branches:
            raise Refused(404, {"message": "404 Not found"})
        self.protected_branches = kept
        return ApiResponse(None, 204)

    def premium_rules(self) -> list[dict[str, Any]]:
        if self.approval_rules is None:
            raise Refused(404, {"error": "404 Not Found"})
        return self.approval_rules

    def save_approval_rule(self, ask: ApiRequest) -> ApiResponse:
        rules, body = self.premium_rules(), dict(ask.body)
        if "rule" not in ask.names and any(rule.get("rule_type") == "any_approver" for rule in rules):
            raise Refused(400, {"message": "only one rule may cover all members"})
        wanted = body.pop("protected_branch_ids")
        branches = [branch for branch in self.protected_branches if branch["id"] in wanted]
        rule = {"id": ask.names.get("rule") or self.hosted.next(), **body, "protected_branches": branches}
        self.approval_rules = [*(other for other in rules if other["id"] != rule["id"]), rule]
        return ApiResponse(rule, 200 if "rule" in ask.names else 201)

    def users(self, ask: ApiRequest) -> ApiResponse:
        wanted = ask.names.get("username") or ask.names["search"].removesuffix("@example.test")
        return ApiResponse([self.person(name) for name in self.hosted.people if name == wanted])

    def notes(self, ask: ApiRequest) -> ApiResponse:
        """List comments; review summaries and comments on the diff are among them."""
        request = self.found(ask)
        notes = list(request.notes)
        for review in request.reviews:
            notes += [Note(review.number, review.author, review.body)] if review.body else []
            notes += review.inline
        return ApiResponse([_note_json(note) for note in sorted(notes, key=lambda note: note.number)])

    def approvals(self, ask: ApiRequest) -> ApiResponse:
        approvers = [{"user": {"username": name}} for name in self.found(ask).approvers]
        return ApiResponse({"approvals_required": self.hosted.required_approvals, "approved_by": approvers})

    def rebase(self, ask: ApiRequest) -> ApiResponse:
        self.hosted.update(self.found(ask), "rebase")
        return ApiResponse({"rebase_in_progress": True}, 202)

    def commit(self, ask: ApiRequest) -> ApiResponse:
        author, _, message = self.hosted.git("log", "-1", "--format=%ae%n%B", ask.names["sha"]).partition(
            "\n"
        )
        return ApiResponse({"author_email": author, "message": message})

    def requests_of_commit(self, ask: ApiRequest) -> ApiResponse:
        requests, commit = self.hosted.requests.values(), ask.names["sha"]
        return ApiResponse(
            [
                self.request(request)
                for request in requests
                if commit in (request.commit, request.merge_commit)
            ]
        )

    def train_car(self, ask: ApiRequest) -> ApiResponse:
        if self.found(ask).number not in self.on_train:
            raise Refused(404, {"message": "404 Merge Train Merge Request Not Found"})
        return ApiResponse({"status": "fresh"})

    def named(self, number: int) -> str:
        """Return the username for a user ID."""
        return [*self.hosted.people][number - 1]

    def person(self, name: str) -> dict[str, Any]:
        """Serialize a user."""
        return {"id": [*self.hosted.people].index(name) + 1, "username": name, "bot": name in self.robots}

    def found(self, ask: ApiRequest) -> FakePullRequest:
        """Return the merge request that the path names, or respond with 404."""
        if ask.names["id"] != PROJECT or ask.names["iid"] not in self.hosted.requests:
            raise Refused(404, {"message": "404 Not found"})
        return self.hosted.requests[ask.names["iid"]]

    def request(self, request: FakePullRequest) -> dict[str, Any]:
        """Serialize a merge request in GitLab's format."""
        numbers = {name: number for number, name in enumerate(self.hosted.people, 1)}
        people = {name: {"id": number, "username": name} for name, number in numbers.items()}
        return {
            "iid": request.number,
            "web_url": f"https://gitlab.test/{PROJECT}/-/merge_requests/{request.number}",
            "title": request.title,
            "draft": _is_draft(request),
            "description": request.body,
            "state": {"open": "opened"}.get(request.state, request.state),
            "updated_at": self.hosted.moment(request),
            "author": people[request.author],
            "closed_by": people.get(request.closer),
            "merge_user": people.get(request.merger),
            "discussion_locked": request.locked,
            "labels": request.labels,
            "reviewers": [people[name] for name in request.asked],
            "source_branch": request.branch,
            "target_branch": request.base,
            "source_project_id": _FORK if request.home else _HOME,
            "target_project_id": _HOME,
            "sha": request.commit,
            "detailed_merge_status": self.standing(request),
        }

    def standing(self, request: FakePullRequest) -> str:
        """Return the merge request's `detailed_merge_status`."""
        rows = {
            "not_open": request.state != "open",
            "draft_status": _is_draft(request),
            "ci_must_pass": bool(self.hosted.failing(request)),
            "not_approved": not self.approved or self.hosted.lacks_approvals(request),
            "need_rebase": self.hosted.is_outdated(request),
        }
        return next((name for name, holds in rows.items() if holds), "mergeable")

    def listed(self, ask: ApiRequest) -> ApiResponse:
        """Return one page of merge requests."""
        query = {"state": "all", "page": 1, "per_page": 20, **ask.names}
        matching = [
            request
            for request in self.hosted.requests.values()
            if query["state"] in ("all", {"open": "opened"}.get(request.state, request.state))
            and query.get("target_branch") in (None, request.base)
            and query.get("source_branch") in (None, request.branch)
        ]
        by_touch = query.get("order_by") == "updated_at"
        matching.sort(
            key=lambda request: request.touched if by_touch else request.number,
            reverse=query.get("sort", "desc") == "desc",
        )
        begin = (query["page"] - 1) * query["per_page"]
        return ApiResponse([self.request(request) for request in matching[begin : begin + query["per_page"]]])

    def opened(self, ask: ApiRequest) -> ApiResponse:
        """Create a merge request, unless the branch already has an open one."""
        body = ask.body
        request = self.hosted.propose(ask.who, body["source_branch"], body["target_branch"])
        if existing := self.hosted.open(request):
            message = f"Another open merge request already exists for this source branch: !{existing.number}"
            raise Refused(409, {"message": [message]})
        self._say(request, body, ask.who)
        return ApiResponse(self.request(request), 201)

    def edited(self, ask: ApiRequest) -> ApiResponse:
        """Edit, close or reopen a merge request."""
        request, event = self.found(ask), ask.body.get("state_event")
        if event == "close" and request.state == "open":
            self.hosted.shut(request, ask.who)
        elif event == "reopen" and request.state == "closed" and self.hosted.head(request.branch):
            request.state, request.closer = "open", ""
        self._say(request, ask.body, ask.who)
        return ApiResponse(self.request(request))

    def _say(self, request: FakePullRequest, body: Mapping[str, Any], who: str) -> None:
        request.title = body.get("title", request.title)
        request.body = self.obeyed(request, body.get("description", request.body), who)
        labels = filter(None, f"{body.get('labels', '')},{body.get('add_labels', '')}".split(","))
        request.labels += [name for name in labels if name not in request.labels]
        if "reviewer_ids" in body:
            request.asked = [self.named(number) for number in body["reviewer_ids"]]
        self.hosted.touch(request)

    def obeyed(self, request: FakePullRequest, words: str, who: str) -> str:
        """Strip quick actions such as `/merge` from a text.

        Any of them closes the merge request, so tests notice.
        """
        if _QUICK_ACTION.search(words):
            self.hosted.shut(request, who)
        return _QUICK_ACTION.sub("", words)

    def merged(self, ask: ApiRequest) -> ApiResponse:
        """Merge a merge request if the rules allow it."""
        request = self.found(ask)
        if self.standing(request) != "mergeable" or self.trains:
            raise Refused(405, _NOT_ALLOWED)
        if ask.body.get("sha", request.commit) != request.commit:
            raise Refused(409, {"message": "SHA does not match HEAD of source branch"})
        if self.squash_option == "always" and not ask.body.get("squash"):
            raise Refused(
                422, {"message": "This project requires squashing commits when merge requests are accepted."}
            )
        self.hosted.merge(request, "squash" if ask.body.get("squash") else "merge", ask.who)
        return ApiResponse(self.request(request))

    def train(self, ask: ApiRequest) -> ApiResponse:
        """Add a merge request to the merge train."""
        request = self.found(ask)
        if not self.trains or request.number in self.on_train or ask.body["sha"] != request.commit:
            raise Refused(400, {"message": "Merge request is already on a merge train"})
        self.on_train.append(request.number)
        return ApiResponse([], 201)

    def note(self, ask: ApiRequest) -> ApiResponse:
        """Create a comment."""
        request = self.found(ask)
        if request.locked:
            raise Refused(403, {"message": "403 Forbidden"})
        note = Note(self.hosted.next(), ask.who, self.obeyed(request, ask.body["body"], ask.who))
        request.notes.append(note)
        self.hosted.touch(request)
        return ApiResponse(_note_json(note), 201)

    def note_again(self, ask: ApiRequest) -> ApiResponse:
        """Replace a comment's body."""
        request = self.found(ask)
        note = next(note for note in request.notes if note.number == ask.names["note"])
        note.body = self.obeyed(request, ask.body["body"], ask.who)
        return ApiResponse(_note_json(note))

    def status(self, ask: ApiRequest) -> ApiResponse:
        """Set a commit status. Like GitLab, refuse to go from pending to pending."""
        body, key = ask.body, (ask.names["sha"], ask.body["name"])
        before, _ = self.hosted.statuses.get(key, ("", ""))
        if before == body["state"] == "pending":
            raise Refused(400, {"message": "Cannot transition status via :enqueue from :pending"})
        self.hosted.statuses[key] = body["state"], body["description"]
        shown = {name: body.get(name, "") for name in ("name", "description", "target_url")}
        self.hosted.log_status(key[0], {**shown, "status": body["state"], "author": {"username": ask.who}})
        return ApiResponse({"name": body["name"], "status": body["state"]}, 201)

    def statuses(self, ask: ApiRequest) -> ApiResponse:
        """List the latest status of each name on a commit."""
        latest = {status["name"]: status for status in self.hosted.status_log.get(ask.names["sha"], [])}
        return ApiResponse([status for name, status in latest.items() if ask.names.get("name", name) == name])

    def member(self, ask: ApiRequest) -> ApiResponse:
        """Return a user's access level."""
        name = self.named(ask.names["user"])
        return ApiResponse({"username": name, "access_level": _LEVELS[self.hosted.people[name]]})


def _note_json(note: Note) -> dict[str, Any]:
    author = {"username": note.author}
    return {
        "id": note.number,
        "body": note.body,
        "author": author,
        "system": False,
        "updated_at": note.written,
    }


def _is_draft(request: FakePullRequest) -> bool:
    return request.title.lower().startswith(("draft:", "[draft]", "(draft)"))
