"""Decide which replies to commands are genuine.

A reply's hidden marker makes the service treat a command as handled, and anyone who can comment can copy such
a marker. Replies therefore count only if they come from the current account, from a user with write access,
or from the bot that opened the pull request.
"""

import re
from collections.abc import Sequence
from dataclasses import replace

from gitops_rollout.api.errors import ForgeRefused
from gitops_rollout.api.pull_request import Comment, PullRequest
from gitops_rollout.forge.commands.comments import has_reply_marker
from gitops_rollout.infra.ports import Forge

_BOT = re.compile(r"\[bot\]$|^(project|group)_\d+_bot")
"""Logins that a permission check would reject although they were the service's: a GitHub App is not a
collaborator, and the account of a GitLab access token ends when the token does.
"""


def read_conversation(forge: Forge, request: PullRequest) -> Sequence[Comment]:
    """Read a gate's comments, and set `ours` on those whose author wrote a trusted reply.

    The service may have replied from a different account than the one reading now: its token was replaced, or
    the reader is a user running the CLI. Ignoring those replies would execute old commands again.
    """
    comments = forge.comments(request)
    authors = {comment.author for comment in comments if not comment.ours and has_reply_marker(comment)}
    trusted = {author for author in authors if _may_answer(forge, request, author)}
    return [replace(comment, ours=True) if comment.author in trusted else comment for comment in comments]


def _may_answer(forge: Forge, request: PullRequest, author: str) -> bool:
    opened_it = author == request.author
    try:
        return (opened_it and _BOT.search(author) is not None) or forge.may_write(author)
    except ForgeRefused:
        return opened_it  # Gitea shows permissions only to administrators
