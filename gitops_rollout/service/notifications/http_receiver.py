"""Send notifications to an HTTP endpoint at the pace it accepts, signed as Standard Webhooks 1.0 says."""

import base64
import binascii
import hashlib
import hmac
from datetime import datetime
from pathlib import Path

from gitops_rollout.api.errors import BadSettings, ReceiverUnavailable
from gitops_rollout.api.settings.integrations import NotificationFormat, NotifySettings
from gitops_rollout.infra.net.http import HttpRequest, Unanswered, open_session, send_request
from gitops_rollout.infra.net.retry_after import Pauses, parse_retry_after
from gitops_rollout.infra.net.secrets import SecretReader

_BASE64_PREFIX = "whsec_"
"""Marks a base64-encoded secret in Standard Webhooks."""
_SLACK_SECONDS = 1.0
"""An incoming webhook of Slack takes one message a second, and may drop bursts."""
_LONGEST_WAIT = 2.0
"""The longest pause to wait out, in seconds. After a longer one, a later round sends the message."""
PAUSES = Pauses()
"""Rate-limit pauses by URL. They are process-wide, because each round of notifications opens a new client."""


class HttpReceiver:
    """The HTTP client for one `notify` entry of the settings.

    Its URL and secret are read for each message.
    """

    def __init__(self, settings: NotifySettings, timeout_seconds: float) -> None:
        self._settings, self._timeout = settings, timeout_seconds
        self._session = open_session()

    def send(self, name: str, raw: bytes, kind: str, now: datetime) -> None:
        """Post the body `raw` with the id `name` and the content type `kind`, without retrying.

        Raises ReceiverUnavailable if the message is not accepted.
        """
        url = self._settings.url
        if self._settings.url_file:  # a chat's webhook URL is itself a secret
            url = SecretReader(Path(self._settings.url_file)).read()
        if not PAUSES.wait(url, deadline=PAUSES.clock() + _LONGEST_WAIT):
            raise ReceiverUnavailable(
                f"{self._settings.name}: messages pause until its Retry-After has passed"
            )
        headers = {"Content-Type": kind, **self._signature_headers(name, raw, now)}
        request = HttpRequest("POST", url, raw, headers=headers, ca_file=self._settings.ca_file)
        try:
            response = send_request(self._session, request, self._timeout)
        except Unanswered as error:
            raise ReceiverUnavailable(f"{self._settings.name}: {error}") from None
        if self._settings.form is NotificationFormat.SLACK:
            PAUSES.start(url, _SLACK_SECONDS)
        if not 200 <= response.status < 300:
            pause = parse_retry_after(
                response.headers.get("Retry-After", ""), response.headers.get("Date", "")
            )
            PAUSES.start(url, pause or 0)
            raise ReceiverUnavailable(f"{self._settings.name}: it answers with {response.status}")

    def close(self) -> None:
        self._session.close()

    def _signature_headers(self, message_id: str, raw: bytes, now: datetime) -> dict[str, str]:
        """Return headers that sign the id, time and body, so a receiver can reject replays and tampering."""
        if self._settings.secret_file is None:
            return {}
        timestamp = str(int(now.timestamp()))
        signed = hmac.new(self._key(), f"{message_id}.{timestamp}.".encode() + raw, hashlib.sha256).digest()
        headers = {"webhook-id": message_id, "webhook-timestamp": timestamp}
        return {**headers, "webhook-signature": f"v1,{base64.b64encode(signed).decode()}"}

    def _key(self) -> bytes:
        secret = SecretReader(Path(self._settings.secret_file or "")).read()
        if not secret.startswith(_BASE64_PREFIX):
            return secret.encode()
        try:
            return base64.b64decode(secret.removeprefix(_BASE64_PREFIX), validate=True)
        except binascii.Error:
            raise BadSettings(
                f"notify: the secret of {self._settings.name} is not base64 after {_BASE64_PREFIX}"
            ) from None
