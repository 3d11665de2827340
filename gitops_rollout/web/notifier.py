"""Tells a receiver what has moved since it was told last.

What it was told is written after each message that was taken: who dies in between sends that one again,
under its old id.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Protocol

from gitops_rollout.api.settings import NewsForm
from gitops_rollout.reconcile.memory import keep
from gitops_rollout.web.news import TYPES, body, news, stamp
from gitops_rollout.web.rows import Row


class Recipient(Protocol):
    """Who takes messages; raises ReceiverUnavailable where one is not taken."""

    def send(self, name: str, raw: bytes, kind: str, now: datetime) -> None:
        """Take a message of this id, body and content type."""
        ...


class Note(Protocol):
    """Where it is kept what a receiver was told."""

    def read(self) -> dict[str, str] | None:
        """Give what was kept, None when nothing was."""
        ...

    def keep(self, note: Mapping[str, str]) -> None:
        """Keep this in place of what was kept."""
        ...


@dataclass(frozen=True, slots=True)
class FileNote:
    """A note in the cache of this process. One that is damaged is none."""

    path: Path

    def read(self) -> dict[str, str] | None:
        """Give what was kept, None when nothing was."""
        try:
            kept = json.loads(self.path.read_text(encoding="utf-8"))
            return {str(name): str(stamped) for name, stamped in kept.items()}
        except (OSError, ValueError, AttributeError):
            return None

    def keep(self, note: Mapping[str, str]) -> None:
        """Keep this in place of what was kept; raises OSError."""
        keep(self.path, note)


@dataclass(frozen=True, slots=True)
class Notifier:
    """Tells one receiver. `note` holds what it was told."""

    receiver: Recipient
    form: NewsForm
    note: Note

    def notify(self, rows: Sequence[Row], now: datetime) -> None:
        """Send what is new. A receiver that was never told anything begins with what comes next."""
        sent = self.note.read()
        if sent is None:
            self.note.keep({row.place: stamp(row) for row in rows})
            return
        for one in news(sent, rows):
            self.receiver.send(one.id, body(self.form, one, now), TYPES[self.form], now)
            sent[one.row.place] = stamp(one.row)
            self.note.keep(sent)
