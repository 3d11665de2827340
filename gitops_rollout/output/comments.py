"""What people say in comments: `/rollout abort`, at the begin of a line. Pure."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.pull_request import Comment

_COMMAND = re.compile(r"/rollout(?:[ \t]+(\S+))?[ \t]*")
_FENCE = re.compile(r" {0,3}(```|~~~)")
_HEARD = re.compile(r"^<!-- heard (\d+) -->$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Command:
    """One order in a comment; `word` is as it was written."""

    comment: int
    author: str
    word: str


def commands(comments: Sequence[Comment]) -> tuple[Command, ...]:
    """Give the orders that were not answered yet, the oldest first."""
    heard = max(
        (int(found[1]) for one in comments if one.ours for found in _HEARD.finditer(one.body)), default=0
    )
    theirs = (one for one in comments if not one.ours and one.number > heard)
    return tuple(Command(one.number, one.author, word) for one in theirs for word in _words(one.body))


def _words(body: str) -> Iterator[str]:
    """Give the orders of a comment; what stands in a block of code or in a quotation is none."""
    quoted = False
    for line in body.splitlines():
        if _FENCE.match(line):
            quoted = not quoted
        elif not quoted and (found := _COMMAND.fullmatch(line)):
            yield (found[1] or "")[:40]


def answer(said: Sequence[tuple[Command, str]]) -> str:
    """Give the comment that answers orders. It names nobody with an @: they know that they asked."""
    lines = [f"- `/rollout {_plain(one.word)}` of {_plain(one.author)}: {words}" for one, words in said]
    return "\n".join([*lines, "", f"<!-- heard {max(one.comment for one, _ in said)} -->"])


def _plain(word: str) -> str:
    return re.sub(r"[^\w.-]", "", word)


def ours(comments: Sequence[Comment]) -> Comment | None:
    """Find the one comment of ours that answers."""
    return next((one for one in comments if one.ours and _HEARD.search(one.body)), None)
