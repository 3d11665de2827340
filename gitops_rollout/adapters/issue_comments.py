"""Comments as GitHub and Gitea keep them: a pull request is an issue there, and has the comments of one."""

from collections.abc import Iterable, Sequence

from gitops_rollout.adapters.forge_api import ForgeApi
from gitops_rollout.api.pull_request import Comment, PullRequest
from gitops_rollout.api.values import Json, Object, at, mapping, text


def read(found: Iterable[Json], us: str) -> Sequence[Comment]:
    """Read comments; `us` is our own login."""
    comments = map(mapping, found)
    return tuple(
        Comment(number(one, "id"), login(one), text(one.get("body")), login(one) == us) for one in comments
    )


def write(
    api: ForgeApi, at_repository: str, request: PullRequest, body: str, instead: Comment | None
) -> None:
    """Write a comment, or put these words in place of one."""
    if instead is None:
        api.ask("POST", f"{at_repository}/issues/{request.number}/comments", {"body": body})
    else:
        api.ask("PATCH", f"{at_repository}/issues/comments/{instead.number}", {"body": body})


def login(value: Json) -> str:
    """Name who wrote, opened or reviewed something."""
    return text(at(value, "user", "login"))


def number(value: Object, name: str) -> int:
    """Give a whole number, 0 where there is none."""
    found = value.get(name)
    return found if isinstance(found, int) else 0
