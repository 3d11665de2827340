"""Stable's answers to a probe, stored in the rollout file because stable stops before the candidate starts.

Only model names, statuses and timings are stored: no generated text and no error message.
"""

import hashlib
import json
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json


@dataclass(frozen=True, slots=True)
class RecordedReply:
    """Stable's last reply to one request."""

    request: str
    """The fingerprint of the request and its model."""
    passed: bool
    status: int
    tokens: int
    millis: int
    firstTokenMillis: int  # noqa: N815


@dataclass(frozen=True, slots=True)
class StableAnswers:
    """The record for one probe. It has no replies if stable had no Ready pod."""

    check: str
    attempt: int
    probe: str
    """The fingerprint of the probe's settings."""
    models: tuple[str, ...] = ()
    replies: tuple[RecordedReply, ...] = ()


def fingerprint(value: Json) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]
