"""Who sent a webhook, told by the secret that both sides know. Pure.

| forge | header | holds |
|---|---|---|
| GitHub | X-Hub-Signature-256 | `sha256=` and HMAC-SHA256 of the body, hexadecimal |
| Gitea, Forgejo | X-Gitea-Signature, X-Forgejo-Signature | the same without `sha256=` |
| GitLab, with a signing token | webhook-signature | HMAC-SHA256 of id, time and body (standardwebhooks.com) |
| GitLab, with a secret token | X-Gitlab-Token | the secret itself |
"""

import base64
import binascii
import hmac
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from gitops_rollout.api.values import natural

_MINUTES = 5
"""So old, or so far ahead, a delivery may be that tells its time."""
_HEXADECIMAL = ("X-Hub-Signature-256", "X-Gitea-Signature", "X-Forgejo-Signature")


class Proof:
    """What a delivery says of itself, checked while its body comes: nothing of it is kept."""

    def __init__(self, headers: Mapping[str, str], secrets: Sequence[str], now: float) -> None:
        """Read the headers; `secrets` are all that count now, `now` is in seconds since 1970."""
        token = headers.get("X-Gitlab-Token", "")
        self._token_matches = [_same(token.encode(), secret.encode()) for secret in secrets]
        self._sums = [
            (hmac.new(key, begin, "sha256"), signature)
            for secret in secrets
            for key, begin, signature in _signatures(headers, secret, now)
        ]

    @property
    def claimed(self) -> bool:
        """Say whether it can hold at all: who claims nothing need not be read."""
        return any(self._token_matches) or bool(self._sums)

    def add(self, part: bytes) -> None:
        """Take the next part of the body."""
        for found, _ in self._sums:
            found.update(part)

    @property
    def holds(self) -> bool:
        """Say whether one of the secrets fits; as soon as the body is whole."""
        return any(
            [*self._token_matches, *(_same(found.digest(), signature) for found, signature in self._sums)]
        )


def _signatures(headers: Mapping[str, str], secret: str, now: float) -> Iterator[tuple[bytes, bytes, bytes]]:
    """Give for each signature its key, what is signed before the body, and the signature."""
    for name in _HEXADECIMAL:
        with suppress(ValueError):
            if signature := headers.get(name, "").removeprefix("sha256="):
                yield secret.encode(), b"", bytes.fromhex(signature)
    sent, number = headers.get("webhook-timestamp", ""), headers.get("webhook-id", "")
    at = natural(sent)
    if at is None or abs(now - at) > _MINUTES * 60:
        return
    for signature in headers.get("webhook-signature", "").split():
        with suppress(binascii.Error, ValueError):
            key = base64.b64decode(secret.removeprefix("whsec_"), validate=True)
            yield (
                key,
                f"{number}.{sent}.".encode(),
                base64.b64decode(signature.removeprefix("v1,"), validate=True),
            )


def _same(one: bytes, other: bytes) -> bool:
    """Compare in a time that tells nothing; an empty one is never the same."""
    return hmac.compare_digest(one, other) and bool(one)
