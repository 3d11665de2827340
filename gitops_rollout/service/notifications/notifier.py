"""Send a receiver the changes since its last message.

Each delivery is recorded after the receiver accepted it. A crash in between repeats that message with the
same id.

The record holds a stamp, a short summary of the state last reported, for each rollout and for each failing
component of a pipeline.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import islice
from pathlib import Path
from typing import Protocol

from gitops_rollout.api.failures import Failure
from gitops_rollout.api.settings.integrations import NotificationFormat
from gitops_rollout.infra.cache.files import CacheFile, write_json_atomically
from gitops_rollout.service.dashboard.rows import Row
from gitops_rollout.service.notifications.messages import (
    CONTENT_TYPES,
    Message,
    SentStamps,
    StopNotification,
    encode_message,
    failure_key,
    failure_notifications,
    list_stamps,
    rollout_notifications,
    rollout_stamp,
)

_PENDING = "pending"
"""Recorded under the name of a pipeline whose rollouts were not known yet when the record began."""
_SLACK_BATCH = 20
"""Messages per round for Slack. It accepts one a second, and a shutdown waits for the round to end."""


class Recipient(Protocol):
    """A destination for notifications."""

    def send(self, name: str, raw: bytes, kind: str, now: datetime) -> None:
        """Deliver the body `raw` with id `name` and content type `kind`, or raise ReceiverUnavailable."""
        ...


class DeliveryRecord(Protocol):
    """Persistent storage for the stamps last sent to one receiver."""

    def read(self) -> dict[str, str] | None:
        """Return the stored stamps, or None if nothing is stored."""
        ...

    def keep(self, note: Mapping[str, str]) -> None:
        """Replace the stored stamps."""
        ...


@dataclass(frozen=True, slots=True)
class FileDeliveryRecord:
    """A delivery record in a JSON file in the local cache. A damaged file counts as missing."""

    path: Path

    def read(self) -> dict[str, str] | None:
        """Return the stored stamps, or None if the file is missing or damaged."""
        return CacheFile(self.path, dict[str, str]).load()

    def keep(self, note: Mapping[str, str]) -> None:
        """Replace the stored stamps. Raises OSError."""
        write_json_atomically(self.path, note)


@dataclass(frozen=True, slots=True)
class Notifier:
    """Sends notifications to one receiver. `delivery_record` holds those that it already has."""

    receiver: Recipient
    message_format: NotificationFormat
    delivery_record: DeliveryRecord

    def notify(
        self,
        rows: Sequence[Row],
        now: datetime,
        failures: Mapping[str, Sequence[Failure]] | None = None,
        pending: Collection[str] = (),
    ) -> None:
        """Send the notifications that are due.

        `failures` are listed by pipeline, and `pending` names the pipelines that have had no pass yet. A
        receiver without a record gets the current failures, but only later changes of rollouts.
        """
        rows = [row for row in rows if row.pipeline not in pending]
        recorded = self.delivery_record.read()
        sent = _with_baseline(recorded, rows, pending)
        if sent != recorded:
            self.delivery_record.keep(sent)
        limit = _SLACK_BATCH if self.message_format is NotificationFormat.SLACK else None
        for stamps, message in islice(_unsent(sent, rows, failures or {}), limit):
            _send(self.receiver, self.message_format, message, now)
            sent.update(stamps)
            self.delivery_record.keep(sent)


def send_stops(
    receiver: Recipient, message_format: NotificationFormat, stops: Iterable[StopNotification], now: datetime
) -> None:
    """Send one round's stops. They need no delivery record, because their outbox has its own."""
    for count, message in enumerate(stops):
        if message_format is NotificationFormat.SLACK and count == _SLACK_BATCH:
            return
        _send(receiver, message_format, message, now)


def _send(receiver: Recipient, message_format: NotificationFormat, message: Message, now: datetime) -> None:
    receiver.send(
        message.id, encode_message(message_format, message, now), CONTENT_TYPES[message_format], now
    )


def _with_baseline(
    recorded: SentStamps | None, rows: Sequence[Row], pending: Collection[str]
) -> dict[str, str]:
    """Return the record, with the first known state of each pipeline's rollouts counted as already sent.

    This spares a new receiver one message per existing rollout. A pipeline that has had no pass when the
    record begins is marked `_PENDING`; after its first pass, its rollouts' stamps replace the mark.
    """
    first_stables = {
        key: stamp for row in rows for key, stamp in list_stamps(row).items() if key != row.place and stamp
    }
    if recorded is None:
        stamps = {row.place: rollout_stamp(row) for row in rows}
        return first_stables | stamps | dict.fromkeys(pending, _PENDING)
    arrived = {name for name, stamp in recorded.items() if stamp == _PENDING and name not in pending}
    baseline = {row.place: rollout_stamp(row) for row in rows if row.pipeline in arrived}
    return first_stables | {key: stamp for key, stamp in recorded.items() if key not in arrived} | baseline


def _unsent(
    sent: SentStamps, rows: Sequence[Row], failures: Mapping[str, Sequence[Failure]]
) -> Iterator[tuple[SentStamps, Message]]:
    """Yield each message that is due, failures first, with the stamps that record it."""
    for failing in failure_notifications(sent, failures):
        yield {failure_key(failing.pipeline, failing.component): failing.stamp}, failing
    for changed in rollout_notifications(sent, rows):
        yield list_stamps(changed.row), changed
