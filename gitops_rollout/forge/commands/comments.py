"""Find `/rollout` commands in pull request comments, and format and parse the service's replies. Pure.

The replies are the only durable record of which commands were handled. Each line of a reply ends with a
hidden HTML marker that identifies one command line of one comment by a hash of its text. A command is
therefore new until a marker names it, and editing a line makes it a new command.
"""

import hashlib
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from gitops_rollout.api.pull_request import Comment, CommentKind
from gitops_rollout.api.text.markdown import escape_markdown

_COMMAND = re.compile(r"/rollout(?P<suffix>[^\s/]*)(?:\s+(?P<word>\S+)\s*(?P<arguments>.*))?", re.IGNORECASE)
_CODE_FENCE = re.compile(r" {0,3}(`{3,}(?=[^`]*$)|~{3,})")
_CODE_SPAN = re.compile(r"(`+)([^`]+)\1")
_REPLY_MARKER = re.compile(
    r"^- (.*) <!-- answers (\S+) (done|refused|pending)(?: (\w+))? -->\r?$", re.MULTILINE
)
"""Matches a reply line: `- TEXT <!-- answers COMMAND_KEY RESULT [GATE_ID] -->`."""
_LEGACY_MARKER = re.compile(r"^<!-- heard (\d+) -->\r?$", re.MULTILINE)
"""The marker that earlier releases wrote: every conversation comment up to this ID has been answered."""
_REPLY_TEXT = re.compile(
    r"`/rollout (?P<word>[\w.-]*)` of (?P<author>\S*): (?:\*\*Not done.*?\*\* )?(?P<words>.*)"
)
"""Splits the TEXT of a reply line, such as: `/rollout abort` of alice: **Not done:** MESSAGE.

Do not reword it: a replica or a command-line client of an earlier release must recognize the reply.
"""
_ESCAPE = re.compile(r"\\([`\[\]\\])|\u2060")
"""Matches the backslashes and invisible word joiners that `escape_markdown` inserts."""
_MAX_REPLY_CHARS = 1500
MERGED = "merged"
"""The first word of the reply to a `/rollout promote` that merged its pull request."""


class ReplyResult(StrEnum):
    DONE = "done"
    REFUSED = "refused"
    """The command had no effect and will not be retried."""
    PENDING = "pending"
    """The command has not taken effect yet. Every pass retries it, and another reply follows."""


_RESULT_PREFIXES = {
    ReplyResult.DONE: "",
    ReplyResult.REFUSED: "**Not done:** ",
    ReplyResult.PENDING: "**Not done yet:** ",
}


@dataclass(frozen=True, slots=True)
class Reply:
    """The service's reply to one command; `message` is the text shown to the user."""

    result: ReplyResult
    message: str
    awaited_gate_id: str = ""
    """For a pending promote, the `gate_identity` of the gate that it is waiting to merge."""


@dataclass(frozen=True, slots=True)
class CommentCommand:
    """One `/rollout` line in a comment. `verb` is in lower case."""

    comment_id: int
    author: str
    verb: str
    arguments: str = ""
    key: str = ""
    """Identifies this line of this comment in the markers of replies."""
    written_at: str = ""
    """When the comment was created or last edited (RFC 3339)."""
    invalid_reason: str = ""
    """Why the line gets a reply but is never executed, such as being in a code block.

    Empty if it is valid.
    """
    pending_reply: Reply | None = None
    """The service's earlier reply, if that reply said that the command will be retried."""


def unanswered_commands(comments: Sequence[Comment]) -> tuple[CommentCommand, ...]:
    """Return the command lines that have no final reply yet, in comment order."""
    own_comments = [comment for comment in comments if comment.ours]
    answered_up_to = max(
        (int(match[1]) for comment in own_comments for match in _LEGACY_MARKER.finditer(comment.body)),
        default=0,
    )
    replies = read_replies(own_comments)
    # The service may use a person's account, so its own comments are searched too. That is safe because no
    # line that the service writes starts with `/rollout`.
    return tuple(
        replace(command, pending_reply=replies.get(command.key))
        for comment in comments
        if comment.kind is not CommentKind.CONVERSATION or comment.number > answered_up_to
        for command in commands_in(comment)
        if command.key not in replies or replies[command.key].result is ReplyResult.PENDING
    )


def commands_in(comment: Comment) -> Iterator[CommentCommand]:
    """Yield every command line of a comment. Quoted lines (`> /rollout abort`) are ignored."""
    occurrences: Counter[str] = Counter()
    for line, in_code in _lines(comment.body):
        match = _COMMAND.fullmatch(line)
        if match is None:
            continue
        invalid_reason = (
            "it is formatted as code; write it as plain text on a line of its own" if in_code else ""
        )
        invalid_reason = "a command begins with `/rollout` and a space" if match["suffix"] else invalid_reason
        occurrences[line] += 1
        digest = hashlib.sha256(f"{occurrences[line]} {in_code} {line}".encode(errors="replace")).hexdigest()[
            :12
        ]
        key = f"{comment.kind}-{comment.number}-{digest}"
        verb, arguments = (match["word"] or "").lower().rstrip(".,:;!")[:40], match["arguments"] or ""
        yield CommentCommand(
            comment.number, comment.author, verb, arguments, key, comment.updated, invalid_reason
        )


def _lines(body: str) -> Iterator[tuple[str, bool]]:
    """Yield each stripped line, and whether Markdown renders it as code."""
    fence = ""
    for line in body.splitlines():
        match = _CODE_FENCE.match(line)
        if match is not None and (not fence or match[1].startswith(fence)):
            fence = "" if fence else match[1]
        elif span := _CODE_SPAN.fullmatch(line.strip()):
            yield span[2].strip(), True
        else:
            yield line.strip().lstrip("\ufeff\u200b\u2060"), bool(fence) or line.expandtabs(4)[:4].isspace()


def format_replies(replies: Sequence[tuple[CommentCommand, Reply | str]]) -> str:
    """Format one comment that replies to several commands, without @-mentioning anyone.

    A plain string in place of a Reply means that the command succeeded.
    """
    return "\n".join(
        _reply_line(command, Reply(ReplyResult.DONE, reply) if isinstance(reply, str) else reply)
        for command, reply in replies
    )


def _reply_line(command: CommentCommand, reply: Reply) -> str:
    message = escape_markdown(" ".join(reply.message.split())[:_MAX_REPLY_CHARS])
    mark = " ".join(filter(None, (command.key, reply.result, reply.awaited_gate_id)))
    subject = f"`/rollout {_sanitize(command.verb)}` of {_sanitize(command.author)}"
    return f"- {subject}: {_RESULT_PREFIXES[reply.result]}{message} <!-- answers {mark} -->"


def _sanitize(word: str) -> str:
    return re.sub(r"[^\w.-]", "", word)


def read_replies(trusted_comments: Iterable[Comment]) -> dict[str, Reply]:
    """Return the newest reply to each command, by command key.

    Anyone can forge a marker, so pass only comments from trusted authors.
    """
    # The marker's groups are: 1 the visible text, 2 the command key, 3 the result, 4 the gate ID.
    return {
        mark[2]: Reply(ReplyResult(mark[3]), _unescape(line["words"]), mark[4] or "")
        for comment in trusted_comments
        for mark in _REPLY_MARKER.finditer(comment.body)
        if (line := _REPLY_TEXT.fullmatch(mark[1])) is not None
    }


def _unescape(message: str) -> str:
    return _ESCAPE.sub(lambda match: match[1] or "", message).replace("&lt;", "<").replace("&amp;", "&")


def promoted_by(comments: Sequence[Comment]) -> str:
    """Return the login whose `/rollout promote` merged the pull request, or "" if there is none."""
    lines = (line for comment in comments if comment.ours for line in comment.body.splitlines())
    answers = filter(None, (_REPLY_TEXT.match(line.removeprefix("- ")) for line in lines))
    merges = (match for match in answers if match["word"] == "promote" and match["words"].startswith(MERGED))
    return next((match["author"] for match in merges), "")


def has_reply_marker(comment: Comment) -> bool:
    """Check whether a comment contains reply markers, regardless of its author."""
    return bool(_REPLY_MARKER.search(comment.body) or _LEGACY_MARKER.search(comment.body))
