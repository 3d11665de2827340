"""Read and write comments on GitHub and Gitea, where a pull request's comments are issue comments."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager

from gitops_rollout.api.errors import ForgeRefused
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.pull_request import Comment, CommentKind, PullRequest
from gitops_rollout.forge.providers.api_client import ForgeApi


def parse_comments(
    items: Iterable[Json], own_login: str, kind: CommentKind = CommentKind.CONVERSATION
) -> Sequence[Comment]:
    """Parse comments, or reviews as comments.

    Those by `own_login`, the service's account, are marked as its own.
    """
    return tuple(_parse(value, user_login(value) == own_login, kind) for value in map(mapping, items))


def post_comment(
    api: ForgeApi, repository_path: str, request: PullRequest, body: str, existing: Comment | None
) -> Comment:
    """Post a comment, or edit `existing` if it is given. `repository_path` is the path in the API."""
    issues, payload = f"{repository_path}/issues", {"body": body}
    with explaining_lock(request):
        if existing is None:
            response = api.request("POST", f"{issues}/{request.number}/comments", payload)
        else:
            response = api.request("PATCH", f"{issues}/comments/{existing.number}", payload)
    return _parse(mapping(response.value), True, CommentKind.CONVERSATION)


@contextmanager
def explaining_lock(request: PullRequest) -> Iterator[None]:
    """Name a locked conversation as the cause of a refused comment; the forge's own error does not."""
    try:
        yield
    except ForgeRefused as error:
        if not request.locked:
            raise
        raise ForgeRefused(f"the conversation of {request.url} is locked; unlock it ({error})") from None


def _parse(value: Object, ours: bool, kind: CommentKind) -> Comment:
    updated = text(value.get("updated_at") or value.get("submitted_at"))
    return Comment(int_field(value, "id"), user_login(value), text(value.get("body")), ours, kind, updated)


def user_login(value: Json) -> str:
    """Return the login of the author of a comment, review, event or pull request."""
    return text(at(value, "user", "login"))


def int_field(value: Object, name: str) -> int:
    """Return an integer field, or 0 if it is missing or not an integer."""
    field_value = value.get(name)
    return field_value if isinstance(field_value, int) else 0
