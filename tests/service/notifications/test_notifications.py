"""Test notifications: each change is sent once, in the receiver's format, signed and within its
rate limit.
"""

import base64
import hashlib
import hmac
import json
from collections.abc import Iterator
from contextlib import closing
from copy import replace
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from types import SimpleNamespace

import pytest

from gitops_rollout.api.errors import ReceiverUnavailable
from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.integrations import NotificationFormat, NotifySettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.net.retry_after import Pauses
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import SERVICE, Health
from gitops_rollout.reconcile.report.workload_status import Waiting
from gitops_rollout.reconcile.report.workload_view import Change
from gitops_rollout.service.dashboard.rows import NEEDS_USER, Row, build_row
from gitops_rollout.service.notifications import http_receiver as receiver_module
from gitops_rollout.service.notifications.http_receiver import HttpReceiver
from gitops_rollout.service.notifications.messages import RolloutNotification, encode_message
from gitops_rollout.service.notifications.notifier import FileDeliveryRecord, Notifier

NOW = datetime(2026, 5, 1, tzinfo=UTC)
STABLE_ROW = replace(
    build_row("default", WorkloadReport(WorkloadKey("serving", "ModelServing", "chat"))),
    state="Stable",
    health=Health.HEALTHY,
)


def waiting_row(gate: str) -> Row:
    return replace(
        STABLE_ROW,
        state="WaitingForGate",
        urgency=NEEDS_USER,
        branch=f"gate/{gate}",
        cause="<!here> may go",
    )


@dataclass
class RecordingReceiver:
    """A receiver that records message ids, and fails while `well` is False."""

    ids: list[str] = field(default_factory=list)
    well: bool = True

    def send(self, name: str, raw: bytes, kind: str, now: datetime) -> None:
        if not self.well:
            raise ReceiverUnavailable("away")
        self.ids.append(name)


def test_each_change_is_sent_once(tmp_path: Path) -> None:
    recorder = RecordingReceiver()
    for rows in (
        [STABLE_ROW],
        [waiting_row("1")],
        [waiting_row("1")],
        [waiting_row("2")],
        [replace(STABLE_ROW, cause="in other words")],
    ):
        Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told")).notify(rows, NOW)
    assert len(set(recorder.ids)) == len(recorder.ids) == 3


def test_failed_delivery_is_retried(tmp_path: Path) -> None:
    recorder = RecordingReceiver()
    notifier = Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told"))
    notifier.notify([STABLE_ROW], NOW)
    recorder.well = False
    with pytest.raises(ReceiverUnavailable):
        notifier.notify([waiting_row("1")], NOW)
    recorder.well = True
    notifier.notify([waiting_row("1")], NOW)
    assert len(recorder.ids) == 1


def test_states_that_need_no_action_are_not_sent(tmp_path: Path) -> None:
    recorder = RecordingReceiver()
    for state in ("Stable", "Soaking", "WaitingForProof"):
        Notifier(recorder, NotificationFormat.TEAMS, FileDeliveryRecord(tmp_path / "told")).notify(
            [replace(STABLE_ROW, state=state)], NOW
        )
    assert recorder.ids == []


@pytest.mark.parametrize(
    ("state", "worse"),
    [
        ("WaitingForGate", {"health": Health.FAILED}),
        ("WaitingForCheck", {"health": Health.FAILED}),
        (
            "RollingBack",
            {"health": Health.FAILED, "warning_details": (Problem(code="ROLLBACK_STUCK", message="a pod"),)},
        ),
    ],
)
def test_a_rollout_that_fails_while_it_waits_is_sent_once(tmp_path, state, worse):
    recorder, waiting = RecordingReceiver(), replace(waiting_row("1"), state=state, candidate="r2")
    notifier = Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told"))
    failing = replace(waiting, **worse)
    for row in (waiting, failing, replace(failing, state="PassDue"), failing):
        notifier.notify([row], NOW)
    assert len(recorder.ids) == 1


def test_a_crashing_pod_does_not_repeat_the_notification_of_an_open_gate(tmp_path):
    recorder, waiting = RecordingReceiver(), replace(waiting_row("1"), candidate="r2")
    notifier = Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told"))
    for health in (Health.NEEDS_APPROVAL, Health.FAILED) * 3:
        notifier.notify([replace(waiting, health=health)], NOW)
    assert len(recorder.ids) == 1


def test_a_failure_during_a_silent_state_is_sent_once(tmp_path: Path) -> None:
    recorder = RecordingReceiver()
    notifier = Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told"))
    for health in (Health.PROGRESSING, Health.FAILED, Health.PROGRESSING, Health.FAILED):
        notifier.notify([replace(STABLE_ROW, state="WaitingForProof", health=health)], NOW)
    assert len(recorder.ids) == 1


@pytest.mark.slow
def test_chat_message_names_the_pipeline_the_change_and_the_commands(page) -> None:
    row = replace(page.board.row("default/serving/ms/chat"), link="https://git.example.test/pulls/7")
    text = json.loads(encode_message(NotificationFormat.SLACK, RolloutNotification("1", row), NOW))["text"]
    assert text.startswith("*serving/chat in pipeline default: needs approval")
    assert {
        "Health: needs approval (WaitingForGate), step 2 of 3",
        "Change: engine 1 → 2",
        "Pull request: https://git.example.test/pulls/7",
        "Abort: gitops-rollout abort ms/chat -n serving",
    } <= set(text.splitlines())


def test_mentions_and_links_are_escaped_in_chat_messages() -> None:
    message = json.loads(
        encode_message(NotificationFormat.SLACK, RolloutNotification("1", waiting_row("1")), NOW)
    )
    assert "<!here>" not in message["text"]
    assert "&lt;!here&gt;" in message["text"]
    card = encode_message(
        NotificationFormat.TEAMS,
        RolloutNotification("1", replace(STABLE_ROW, cause="[x](http://evil)")),
        NOW,
    )
    assert "\\[x\\](" in json.loads(card)["attachments"][0]["content"]["body"][0]["text"]


@pytest.fixture
def hub() -> Iterator[tuple[str, list[tuple[dict[str, str], bytes]]]]:
    """The URL of a local HTTP receiver, and the headers and body of each request to it."""
    received: list[tuple[dict[str, str], bytes]] = []

    class Hub(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            received.append((dict(self.headers), self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response({"/ok": 204, "/busy": 429}.get(self.path, 302))
            self.send_header("Retry-After", "30" if self.path == "/busy" else "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Hub) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", received
        server.shutdown()


def test_a_message_is_signed_over_id_time_and_body(
    hub: tuple[str, list[tuple[dict[str, str], bytes]]], tmp_path: Path
) -> None:
    secret = tmp_path / "secret"
    secret.write_text("whsec_" + base64.b64encode(b"key").decode())
    settings = NotifySettings(
        name="hub", form=NotificationFormat.CLOUD_EVENTS, url=f"{hub[0]}/ok", secret_file=str(secret)
    )
    raw = encode_message(NotificationFormat.CLOUD_EVENTS, RolloutNotification("abc", STABLE_ROW), NOW)
    with closing(HttpReceiver(settings, 10)) as receiver:
        receiver.send("abc", raw, "application/cloudevents+json", NOW)
    ((headers, body),) = hub[1]
    expected = hmac.new(b"key", b"abc.%d." % NOW.timestamp() + body, hashlib.sha256).digest()
    assert headers["webhook-signature"] == "v1," + base64.b64encode(expected).decode()
    assert (body, json.loads(body)["specversion"]) == (raw, "1.0")


def test_a_redirect_is_not_followed(hub: tuple[str, list[tuple[dict[str, str], bytes]]]) -> None:
    settings = NotifySettings(name="hub", form=NotificationFormat.SLACK, url=f"{hub[0]}/moved")
    with closing(HttpReceiver(settings, 10)) as receiver, pytest.raises(ReceiverUnavailable, match="302"):
        receiver.send("abc", b"{}", "application/json", NOW)


@pytest.mark.parametrize("scheme", ["http", "unknown"])
def test_a_failed_delivery_does_not_reveal_the_url(hub, tmp_path, scheme):
    (tmp_path / "url").write_text(f"{hub[0].replace('http', scheme)}/hunter2")
    settings = NotifySettings(name="hub", form=NotificationFormat.TEAMS, url_file=str(tmp_path / "url"))
    with closing(HttpReceiver(settings, 10)) as receiver, pytest.raises(ReceiverUnavailable) as raised:
        receiver.send("abc", b"{}", "application/json", NOW)
    assert "hunter2" not in str(raised.value)


@pytest.fixture
def clock(monkeypatch):
    """A fake clock, in seconds, for the receivers' rate limits. Sleeping advances it."""
    seconds = [0.0]

    def sleep(duration):
        seconds[0] += duration

    monkeypatch.setattr(receiver_module, "PAUSES", Pauses(lambda: seconds[0], sleep))
    return seconds


@pytest.mark.parametrize(
    ("form", "waited"), [(NotificationFormat.SLACK, 2), (NotificationFormat.CLOUD_EVENTS, 0)]
)
def test_slack_gets_one_message_a_second(hub, clock, form, waited):
    for _ in range(3):
        with closing(HttpReceiver(NotifySettings(name="hub", form=form, url=f"{hub[0]}/ok"), 10)) as receiver:
            receiver.send("abc", b"{}", "application/json", NOW)
    assert (len(hub[1]), clock[0]) == (3, waited)


def test_nothing_is_sent_before_retry_after_has_passed(hub, clock):
    settings, requests = NotifySettings(name="hub", form=NotificationFormat.TEAMS, url=f"{hub[0]}/busy"), []
    for second in (0, 10, 31):
        clock[0] = second
        with closing(HttpReceiver(settings, 10)) as receiver, pytest.raises(ReceiverUnavailable):
            receiver.send("abc", b"{}", "application/json", NOW)
        requests.append(len(hub[1]))
    assert requests == [1, 1, 2]


def test_a_burst_for_slack_is_spread_over_several_rounds(tmp_path):
    recorder, rows = (
        RecordingReceiver(),
        [replace(waiting_row("1"), name=f"model-{number}") for number in range(30)],
    )
    notifier, counts = Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told")), []
    for listed in ([], rows, rows):
        notifier.notify(listed, NOW)
        counts.append(len(recorder.ids))
    assert counts == [0, 20, 30]


def test_a_pipeline_without_a_first_pass_delays_no_other_and_repeats_no_old_gate(tmp_path):
    recorder, lab = RecordingReceiver(), replace(waiting_row("1"), pipeline="lab")
    notifier, counts = Notifier(recorder, NotificationFormat.TEAMS, FileDeliveryRecord(tmp_path / "told")), []
    rounds = (
        ([STABLE_ROW], ["lab"]),
        ([waiting_row("1")], ["lab"]),
        ([waiting_row("1"), lab], []),
        ([waiting_row("1"), replace(lab, branch="gate/2")], []),
    )
    for rows, pending in rounds:
        notifier.notify(rows, NOW, pending=pending)
        counts.append(len(recorder.ids))
    assert counts == [0, 1, 1, 2]


def test_a_failure_is_sent_when_it_begins_and_ends_but_not_after_a_restart(tmp_path):
    failure = replace(Failure.from_error(ReceiverUnavailable("502"), Component.FORGE), since="noon")
    reworded = replace(failure, problem=replace(failure.problem, message="503"), since="later")
    recorder, counts = RecordingReceiver(), []
    for failures in ({"p": [failure]}, {}, {"p": [reworded]}, {"p": []}, {"p": []}, {"p": [reworded]}):
        Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told")).notify(
            [], NOW, failures
        )
        counts.append(len(set(recorder.ids)))
    assert counts == [1, 1, 1, 2, 2, 3]


def test_a_rollout_that_ends_into_a_queued_one_is_announced_once(tmp_path: Path) -> None:
    recorder = RecordingReceiver()
    running = replace(waiting_row("complete"), stable="r1", candidate="r2 (new image)")
    queued = replace(STABLE_ROW, state="Soaking", stable="r2 (new image)", candidate="r3")
    for row in (STABLE_ROW, running, queued, queued):
        Notifier(recorder, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "told")).notify([row], NOW)
    assert len(recorder.ids) == 2


def notify_of(tmp_path, *rows):
    """Return the Slack messages for the states that follow the first one."""
    texts = []
    receiver = SimpleNamespace(send=lambda _id, raw, *_: texts.append(json.loads(raw)["text"]))
    notifier = Notifier(receiver, NotificationFormat.SLACK, FileDeliveryRecord(tmp_path / "sent"))
    for row in rows:
        notifier.notify([row], NOW)
    return texts


def test_an_unattended_rollout_sends_only_its_result(tmp_path):
    before = replace(waiting_row("1"), state="Stable", stable="r1", candidate="", waiting=None, branch="")
    automatic = Waiting("the cluster", "", SERVICE, "", "")
    steps = [
        replace(before, state=state, candidate="r2", waiting=automatic)
        for state in ("Attaching", "WaitingForCheck", "WaitingForGate", "Soaking")
    ]
    after = replace(before, stable="r2")
    (text,) = notify_of(tmp_path, before, *steps, after, after)
    assert "Completed: r2 is now stable" in text


def test_a_notification_names_the_author_and_the_warning_that_needs_a_person(tmp_path):
    refusal = Problem(code="TRAFFIC_REFUSED", message="remove maxSurge")
    change = Change("r2", "vllm 1 → 2", "0123456789abcdef", "Upgrade vLLM", "mel")
    refused = replace(waiting_row("1"), state="TrafficRefused", change=change, warning_details=(refusal,))
    (text,) = notify_of(tmp_path, waiting_row("1"), refused)
    assert {"Commit: 0123456789 by mel: Upgrade vLLM", "Warning: remove maxSurge"} <= {*text.splitlines()}
