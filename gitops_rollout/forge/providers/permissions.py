"""Find the permissions that the service's account lacks on each forge. No request here changes anything."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable
from urllib.parse import quote

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.pull_request import MissingPermission
from gitops_rollout.forge.providers.api_client import ForgeApi
from gitops_rollout.forge.providers.issue_comments import int_field

_GITLAB_DEVELOPER = 30
_GITEA_SCOPES = (
    ("write:repository", "to open and merge gates", "PATCH", "{repository}/pulls/0"),
    ("write:issue", "to read and answer comments", "PATCH", "{repository}/issues/comments/0"),
    ("read:user", "to recognise its own comments", "GET", "/api/v1/user"),
)
"""Gitea does not list a token's scopes, but checks them before it finds that number 0 does not exist."""


@runtime_checkable
class AppPermissions(Protocol):
    """A token that comes with the list of its permissions, as a GitHub App's does."""

    def permissions(self) -> Object | None: ...


def of_github_app(
    granted: Object, absent_labels: Sequence[str], reviewers: Sequence[str], *, has_queue: bool
) -> list[MissingPermission]:
    needed = {
        "contents": MissingPermission("Contents: write", "to push and merge"),
        "pull_requests": MissingPermission("Pull requests: write", "to open gates"),
        "statuses": MissingPermission("Commit statuses: write", "to set the status of gates"),
    }
    if has_queue:
        needed["merge_queues"] = MissingPermission("Merge queues: write", "to join the merge queue", False)
    missing = [permission for key, permission in needed.items() if granted.get(key) != "write"]
    if "members" not in granted and any("/" in name for name in reviewers):
        missing.append(MissingPermission("Members: read", "to request reviews from teams", False))
    if absent_labels and granted.get("issues") != "write":
        purpose = f"to create the label {', '.join(absent_labels)} (or create it yourself)"
        missing.append(MissingPermission("Issues: write", purpose, False))
    return missing


def of_github_user(api: ForgeApi, repo_path: str, login: str) -> list[MissingPermission] | None:
    """Check a user's role, and the scopes of a classic token. A fine-grained token reveals nothing."""
    path = f"{repo_path}/collaborators/{quote(login, safe='')}/permission"
    response = api.request("GET", path, tolerate=(403, 404))
    scopes, missing = response.headers.get("X-OAuth-Scopes"), []
    if scopes is not None and {"repo", "public_repo"}.isdisjoint(scopes.replace(",", " ").split()):
        missing.append(MissingPermission("the scope repo", "to push, and to open and merge gates"))
    role = at(response.value, "permission")
    # Only writers may ask for a role, but a token's own limits cause the same refusal.
    if role in ("read", "none") or (role is None and scopes is not None and not missing):
        missing.append(MissingPermission("the role Write", "to push, and to merge gates"))
    return missing if missing or scopes is not None else None


def of_gitlab(api: ForgeApi, project_path: str) -> list[MissingPermission] | None:
    token = api.request("GET", "/api/v4/personal_access_tokens/self", tolerate=(400, 403, 404))
    if token.status == 200 and "api" not in sequence(at(token.value, "scopes")):
        return [MissingPermission("the scope api", "to open and merge gates")]
    user = mapping(api.get("/api/v4/user"))
    member = api.get(f"{project_path}/members/all/{int_field(user, 'id')}", tolerate=(404,))
    if int_field(mapping(member), "access_level") < _GITLAB_DEVELOPER and user.get("is_admin") is not True:
        return [MissingPermission("the role Developer or higher", "to push, and to merge gates")]
    return [] if token.status == 200 else None


def of_gitea(api: ForgeApi, repo_path: str) -> list[MissingPermission]:
    repository = api.request("GET", repo_path, tolerate=(403,))
    access, missing = mapping(at(repository.value, "permissions")), []
    if access and access.get("push") is not True:
        # Without it, the requests below are refused whatever the scopes are.
        return [MissingPermission("write access to the repository", "to push, and to merge gates")]
    for scope, purpose, method, path in _GITEA_SCOPES:
        body: Object | None = None if method == "GET" else {}
        if (
            api.request(method, path.format(repository=repo_path), body, tolerate=(403, 404, 422)).status
            == 403
        ):
            missing.append(MissingPermission(f"the scope {scope}", purpose))
    if access and access.get("admin") is not True:
        purpose = "to check who may use comment commands, and to update outdated gates"
        missing.append(MissingPermission("administrator access to the repository", purpose, False))
    return missing
