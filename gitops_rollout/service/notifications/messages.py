"""Decide which notifications are due, and format them as CloudEvents, Slack or Teams messages. No I/O.

The state of each rollout, and of each component that can fail, is reduced to a short string called a stamp. A
notification is due when the stamp differs from the one last sent to the receiver.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from urllib.parse import quote

from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.integrations import NotificationFormat
from gitops_rollout.api.text.controls import printable_json, single_line
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.due_rollback import SYNC_PAUSED
from gitops_rollout.reconcile.report.merge_reasons import MERGE_REASONS
from gitops_rollout.reconcile.report.reasons import SERVICE, Health, Trait, reasons_with
from gitops_rollout.reconcile.report.workload_view import Change
from gitops_rollout.service.dashboard.rows import AT_REST, PASS_DUE, Row
from gitops_rollout.service.dashboard.wording import describe_failing, describe_next_action, list_commands
from gitops_rollout.service.history.stops import RecordedStop
from gitops_rollout.workloads.registry import kind_named

SentStamps = Mapping[str, str]
"""The last stamp sent to a receiver, by `Row.place` or `failure_key`."""

SILENT_STATES = reasons_with(Trait.SILENT)
_ANNOUNCED_FAILURES = reasons_with(Trait.REPORTS_FAILURE)
_FAILED_SUFFIX = " failed"
_ROLLBACK_STUCK = "ROLLBACK_STUCK"
_DECISIVE_WARNINGS = (
    _ROLLBACK_STUCK,
    SYNC_PAUSED,
    "TRAFFIC_REFUSED",
    "MERGE_REFUSED",
    "ANSWERS_CHANGED",
    "VECTORS_CHANGED",
    "CHECK_INCONCLUSIVE",
    *MERGE_REASONS,
)
"""The warnings that say why a person is needed."""
_MAX_LISTED_FAILURES = 3
"""The maximum number of failures that one chat message lists."""


@dataclass(frozen=True, slots=True)
class RolloutNotification:
    """A notification that a rollout's state has changed. `id` stays the same if it is sent again."""

    id: str
    row: Row
    has_completed: bool = False
    """Whether another revision has become stable. The row may already show the next rollout."""

    @property
    def headline(self) -> str:
        row = self.row
        return f"{row.namespace}/{row.name} in pipeline {row.pipeline}: {row.cause}"

    @property
    def detail_lines(self) -> tuple[str, ...]:
        """Return the lines below the headline: the state, the change, the pull request and the commands."""
        row = self.row
        step = f", step {row.position.number} of {len(row.position.steps)}" if row.position else ""
        commands = list_commands(row)
        first, last = (commands, []) if row.due_rollback else ([], commands)
        lines = (
            *first,
            ("Completed", f"{row.stable} is now stable" if self.has_completed else ""),
            ("Health", f"{row.health.replace('-', ' ')} ({row.state}){step}"),
            ("Status", row.message if row.health is Health.FAILED else ""),
            ("Change", row.change.summary if row.change else ""),
            ("Revision", "" if row.change or self.has_completed else row.stable),
            ("Published", _describe_split(row)),
            ("Commit", _describe_commit(row.change) if row.change else ""),
            *(("Problem", problem) for problem in row.problems[:_MAX_LISTED_FAILURES]),
            *(("Warning", warning) for warning in _list_warnings(row, *_DECISIVE_WARNINGS)),
            ("Pod", _describe_crash(row)),
            ("Room", row.room.message if row.room else ""),
            ("Pull request", row.link),
            ("Next", describe_next_action(row)),
            *last,
        )
        return tuple(f"{label}: {text}" for label, text in lines if text)

    @property
    def event_attributes(self) -> Object:
        """Return the CloudEvents attributes that depend on the kind of message."""
        return {
            "source": f"/gitops-rollout/{self.row.pipeline}",
            "type": "io.gitops-rollout.rollout.changed",
            "subject": self.row.place,
            "data": self.row.to_json(),
        }


@dataclass(frozen=True, slots=True)
class FailureNotification:
    """A notification that the failures of a pipeline's component changed. No failures means it recovered."""

    pipeline: str
    component: Component
    failures: tuple[Failure, ...]
    previous_stamp: str
    """The stamp that was sent last; empty if the component worked."""

    @property
    def stamp(self) -> str:
        """Return a digest of the failures followed by their earliest start time; empty if there are none."""
        if not self.failures:
            return ""
        identities = sorted({failure.identity for failure in self.failures})
        return f"{_digest(repr(identities))} {min(failure.since for failure in self.failures)}"

    @property
    def id(self) -> str:
        return _digest(f"{self.pipeline} {self.component} {self.previous_stamp} {self.stamp}")

    @property
    def headline(self) -> str:
        return f"{self.pipeline}: {describe_failing(self.component, recovered=not self.failures)}"

    @property
    def detail_lines(self) -> tuple[str, ...]:
        """Return the lines below the headline."""
        lines = [str(failure.problem) for failure in self.failures]
        if rest := lines[_MAX_LISTED_FAILURES:]:
            lines[_MAX_LISTED_FAILURES:] = [f"and {len(rest)} more"]
        return tuple(lines)

    @property
    def event_attributes(self) -> Object:
        """Return the CloudEvents attributes that depend on the kind of message."""
        return {
            "source": f"/gitops-rollout/{quote(self.pipeline)}",
            "type": f"io.gitops-rollout.pipeline.{'failing' if self.failures else 'recovered'}",
            "subject": f"{self.pipeline}/{self.component}",
            "data": {
                "pipeline": self.pipeline,
                "component": self.component.value,
                "failures": [failure.to_json() for failure in self.failures],
            },
        }


@dataclass(frozen=True, slots=True)
class StopNotification:
    """A notification of an abort or a rollback. The workload may have moved on since."""

    pipeline: str
    recorded: RecordedStop

    @property
    def id(self) -> str:
        return _digest(f"{self.pipeline} {self.recorded.key} {self.recorded.commit.commit}")

    @property
    def headline(self) -> str:
        key = self.recorded.key
        return f"{key.namespace}/{key.name} in pipeline {self.pipeline}: {self.recorded.stop.summary}"

    @property
    def detail_lines(self) -> tuple[str, ...]:
        return (f"Recorded: {self._recorded_at}, in commit {self.recorded.commit.commit[:10]}",)

    @property
    def event_attributes(self) -> Object:
        """Return the CloudEvents attributes that depend on the kind of message."""
        key = self.recorded.key
        kind = known.short if (known := kind_named(key.kind)) else key.kind
        return {
            "source": f"/gitops-rollout/{quote(self.pipeline)}",
            "type": "io.gitops-rollout.rollout.stopped",
            "subject": f"{self.pipeline}/{key.namespace}/{kind}/{key.name}",
            "data": {
                "pipeline": self.pipeline,
                "kind": kind,
                "namespace": key.namespace,
                "name": key.name,
                **asdict(self.recorded.stop),
                "commit": self.recorded.commit.commit,
                "at": self._recorded_at,
            },
        }

    @property
    def _recorded_at(self) -> str:
        return format_timestamp(datetime.fromtimestamp(self.recorded.commit.committed, UTC))


Message = RolloutNotification | FailureNotification | StopNotification


def failure_key(pipeline: str, component: Component) -> str:
    """Return the key of a component in `SentStamps`. It cannot collide with the key of a rollout."""
    return f"{pipeline}:{component}"


def failure_notifications(
    sent: SentStamps, failures: Mapping[str, Sequence[Failure]]
) -> Iterator[FailureNotification]:
    """Yield a message for each component whose failures differ from those sent last.

    Start times are not compared, because a restart or another replica sees the same failure anew.
    """
    for pipeline, pipeline_failures in failures.items():
        for component in Component:
            own = tuple(failure for failure in pipeline_failures if failure.component is component)
            message = FailureNotification(
                pipeline, component, own, sent.get(failure_key(pipeline, component), "")
            )
            if message.stamp.partition(" ")[0] != message.previous_stamp.partition(" ")[0]:
                yield message


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def _describe_crash(row: Row) -> str:
    return next((f"{pod.name}: {pod.crash}" for pod in row.pods or () if pod.crash), "")


def _describe_split(row: Row) -> str:
    if not row.extent:
        return "the new revision has no pods and no traffic" if row.candidate and row.replicas is None else ""
    traffic = "" if row.requests is None else f" and {row.requests}% of traffic"
    return f"the new revision has {row.extent.replace('everything', 'all replicas')}{traffic}"


def _describe_commit(change: Change) -> str:
    by = f" by {change.author}" if change.author else ""
    return f"{change.commit[:10]}{by}: {change.subject}" if change.subject else ""


def _list_warnings(row: Row, *codes: str) -> list[str]:
    return [warning.message for warning in row.warning_details if warning.code in codes]


def rollout_stamp(row: Row) -> str:
    """Return a rollout's state, candidate and gate branch, and whether it is down, fails or is stuck.

    The message is left out: new wording is no change.
    """
    stamp = " ".join((row.state, row.candidate.partition(" ")[0], row.branch))
    if (due := row.due_rollback) is not None:  # each new command is a change
        return f"{stamp} due {due.weight} {_digest(repr([step.purpose for step in due.steps]))}"
    if paused := _list_warnings(row, SYNC_PAUSED):
        stamp += f" paused {_digest(repr(paused))}"
    if row.outage:
        return f"{stamp} outage"
    if _list_warnings(row, _ROLLBACK_STUCK):
        return f"{stamp} stuck"
    fails = row.health is Health.FAILED and row.state not in _ANNOUNCED_FAILURES
    return stamp + _FAILED_SUFFIX if fails and (row.candidate or row.state in SILENT_STATES) else stamp


def list_stamps(row: Row) -> dict[str, str]:
    """Return the entries of `SentStamps` for a rollout: its stamp, and its stable revision."""
    return {row.place: rollout_stamp(row), _stable_key(row): row.stable.partition(" ")[0]}


def _stable_key(row: Row) -> str:
    return f"{row.place} stable"


def rollout_notifications(sent: SentStamps, rows: Iterable[Row]) -> Iterator[RolloutNotification]:
    """Yield a notification for each rollout that has completed, or whose new stamp is of interest.

    A workload that is at rest when it is first seen gets none. The end of a failure is no change by itself,
    because a crashing pod would repeat it.
    """
    for row in rows:
        current, stable = list_stamps(row).values()
        has_completed = (
            row.state != PASS_DUE and bool(stable) and sent.get(_stable_key(row)) not in (None, "", stable)
        )
        new_and_at_rest = row.place not in sent and row.urgency == AT_REST
        is_sent = sent.get(row.place) in (current, current + _FAILED_SUFFIX)
        if has_completed or (_is_result_or_needs_person(row) and not new_and_at_rest and not is_sent):
            since = row.waiting.since if row.waiting else ""
            identity = f"{row.place} {current} {stable} {since}{row.since if row.outage else ''}"
            yield RolloutNotification(_digest(identity), row, has_completed)


def _is_result_or_needs_person(row: Row) -> bool:
    if row.state == PASS_DUE:
        return False
    if row.health is Health.FAILED or row.outage or _list_warnings(row, _ROLLBACK_STUCK, SYNC_PAUSED):
        return True
    return row.state not in SILENT_STATES and (row.waiting is None or row.waiting.who != SERVICE)


def _cloud_event(message: Message, now: datetime) -> object:
    """Format a message as a CloudEvent 1.0 in structured mode."""
    return {
        "specversion": "1.0",
        "id": message.id,
        "time": format_timestamp(now),
        "datacontenttype": "application/json",
        **message.event_attributes,
    }


def _slack_message(message: Message, _now: datetime) -> object:
    lines = [f"*{_escape_slack(message.headline)}*", *map(_escape_slack, message.detail_lines)]
    return {"text": "\n".join(lines), "unfurl_links": False}


def _escape_slack(text: str) -> str:
    """Escape Slack's control characters, so that text from a spec cannot mention anyone."""
    return single_line(text).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


def _teams_message(message: Message, _now: datetime) -> object:
    """Format a message as an Adaptive Card for a Teams workflow."""
    lines = [
        {"type": "TextBlock", "wrap": True, "text": _escape_markdown(text)}
        for text in (message.headline, *message.detail_lines)
    ]
    card = {"type": "AdaptiveCard", "version": "1.4", "body": [{**lines[0], "weight": "Bolder"}, *lines[1:]]}
    attached = {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
    return {"type": "message", "attachments": [attached]}


def _escape_markdown(text: str) -> str:
    """Escape Markdown, so that text from a spec cannot add links or emphasis to a card."""
    return "".join(f"\\{letter}" if letter in "\\[]*_`<" else letter for letter in single_line(text))


_FORMATTERS: Mapping[NotificationFormat, Callable[[Message, datetime], object]] = {
    NotificationFormat.CLOUD_EVENTS: _cloud_event,
    NotificationFormat.SLACK: _slack_message,
    NotificationFormat.TEAMS: _teams_message,
}


CONTENT_TYPES: Mapping[NotificationFormat, str] = {
    NotificationFormat.CLOUD_EVENTS: "application/cloudevents+json; charset=utf-8",
    NotificationFormat.SLACK: "application/json",
    NotificationFormat.TEAMS: "application/json",
}
"""The content type of each format."""


def encode_message(message_format: NotificationFormat, message: Message, now: datetime) -> bytes:
    """Encode a message as the request body for a receiver of the given format."""
    return printable_json(_FORMATTERS[message_format](message, now)).encode()
