"""What is told to others of rollouts that have moved, and in which form each of them reads it. Pure."""

import hashlib
import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime

from gitops_rollout.api.settings import NewsForm
from gitops_rollout.rollout.state.draft import instant
from gitops_rollout.web.rows import RESTS, Row

Sent = Mapping[str, str]
"""What was told last of each rollout, by its place: `stamp`."""

QUIET = frozenset({"Soaking", "Closed", "Following", "WaitingForProof", "Draining", "PassDue"})
"""Where a rollout goes on by itself: nobody needs to hear of it."""


@dataclass(frozen=True, slots=True)
class News:
    """One rollout that stands elsewhere than when it was told last. `id` stays when it is told again."""

    id: str
    row: Row

    @property
    def line(self) -> str:
        """Say it in one line."""
        return f"{self.row.typed}: {self.row.state}, {self.row.message}"

    @property
    def moves(self) -> tuple[str, ...]:
        """Say whose move it is, and which commands there are."""
        waiting = self.row.waiting
        if waiting is None:
            return ()
        back = [f"to abort: {waiting.back}"] if waiting.back else []
        return str(waiting), *back


def stamp(row: Row) -> str:
    """Give what tells one stand of a rollout from another; a message that is worded anew is no news."""
    return " ".join((row.state, row.candidate.partition(" ")[0], row.branch))


def news(sent: Sent, rows: Iterable[Row]) -> Iterator[News]:
    """Give what has changed since it was told; of a rollout that is seen first, only what needs somebody."""
    for row in rows:
        now = stamp(row)
        first = row.place not in sent and row.urgency == RESTS
        if row.state not in QUIET and not first and sent.get(row.place) != now:
            named = f"{row.place} {now} {row.waiting.since if row.waiting else ''}"
            yield News(hashlib.sha256(named.encode()).hexdigest()[:32], row)


def _cloud_event(one: News, now: datetime) -> object:
    """CloudEvents 1.0, structured mode."""
    return {
        "specversion": "1.0",
        "id": one.id,
        "source": f"/gitops-rollout/{one.row.pipeline}",
        "type": "io.gitops-rollout.rollout.changed",
        "subject": one.row.place,
        "time": instant(now),
        "datacontenttype": "application/json",
        "data": one.row.to_json(),
    }


def _slack(one: News, _now: datetime) -> object:
    lines = [f"*{_plain(one.line)}*", *map(_plain, one.moves)]
    return {"text": "\n".join(lines), "unfurl_links": False}


def _plain(words: str) -> str:
    """Slack reads these three as marks: a spec mentions nobody."""
    return words.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


def _teams(one: News, _now: datetime) -> object:
    """An Adaptive Card, as a Teams workflow takes it."""
    lines = [{"type": "TextBlock", "wrap": True, "text": _escaped(words)} for words in (one.line, *one.moves)]
    card = {"type": "AdaptiveCard", "version": "1.4", "body": [{**lines[0], "weight": "Bolder"}, *lines[1:]]}
    attached = {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
    return {"type": "message", "attachments": [attached]}


def _escaped(words: str) -> str:
    """A card reads Markdown: no link and no emphasis comes from a spec."""
    return "".join(f"\\{letter}" if letter in "\\[]*_`<" else letter for letter in words)


_FORMS: Mapping[NewsForm, Callable[[News, datetime], object]] = {
    NewsForm.CLOUD_EVENTS: _cloud_event,
    NewsForm.SLACK: _slack,
    NewsForm.TEAMS: _teams,
}


TYPES: Mapping[NewsForm, str] = {
    NewsForm.CLOUD_EVENTS: "application/cloudevents+json; charset=utf-8",
    NewsForm.SLACK: "application/json",
    NewsForm.TEAMS: "application/json",
}
"""The content type of each form."""


def body(form: NewsForm, one: News, now: datetime) -> bytes:
    """Write news as a receiver reads it."""
    return json.dumps(_FORMS[form](one, now), ensure_ascii=False).encode()
