"""Whoever is told what has moved, over HTTP; signed as Standard Webhooks 1.0 says."""

import base64
import binascii
import hashlib
import hmac
from datetime import datetime
from pathlib import Path

from requests import Session

from gitops_rollout.adapters.http import Question, Unanswered, ask
from gitops_rollout.adapters.secrets import Secret
from gitops_rollout.api.settings import NotifySettings
from gitops_rollout.errors import BadSettings, ReceiverUnavailable

_PREFIX = "whsec_"


class Receiver:
    """One address of the settings. Its URL and its secret are read for each message."""

    def __init__(self, place: NotifySettings, seconds: float) -> None:
        self._place, self._seconds = place, seconds
        self._session = Session()

    def send(self, name: str, raw: bytes, kind: str, now: datetime) -> None:
        """Send a message once; raises ReceiverUnavailable where it is not taken."""
        headers = {"Content-Type": kind, **self._signature(name, raw, now)}
        question = Question("POST", self._url(), raw, signed=headers, ca_file=self._place.ca_file)
        try:
            status = ask(self._session, question, self._seconds).status
        except Unanswered as error:
            raise ReceiverUnavailable(f"{self._place.name}: {error}") from None
        if not 200 <= status < 300:
            raise ReceiverUnavailable(f"{self._place.name}: it answers with {status}")

    def close(self) -> None:
        """Let go of the connections."""
        self._session.close()

    def _url(self) -> str:
        """Give the address; that of a chat is a secret itself."""
        return Secret(Path(self._place.url_file)).read() if self._place.url_file else self._place.url

    def _signature(self, name: str, raw: bytes, now: datetime) -> dict[str, str]:
        """Sign id, time and raw body: a receiver refuses what is old or was changed."""
        if self._place.secret_file is None:
            return {}
        at = str(int(now.timestamp()))
        signed = hmac.new(self._key(), f"{name}.{at}.".encode() + raw, hashlib.sha256).digest()
        headers = {"webhook-id": name, "webhook-timestamp": at}
        return {**headers, "webhook-signature": f"v1,{base64.b64encode(signed).decode()}"}

    def _key(self) -> bytes:
        secret = Secret(Path(self._place.secret_file or "")).read()
        if not secret.startswith(_PREFIX):
            return secret.encode()
        try:
            return base64.b64decode(secret.removeprefix(_PREFIX), validate=True)
        except binascii.Error:
            raise BadSettings(
                f"notify: the secret of {self._place.name} is not base64 after {_PREFIX}"
            ) from None
