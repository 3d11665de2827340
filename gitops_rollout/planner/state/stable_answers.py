"""Stable's answers to a probe, stored in the rollout file because stable stops before the candidate starts.

No error message is stored, and no answer to a user's request.
"""

import hashlib
import json
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.api.policy.short_form import SHORT_PROBE


@dataclass(frozen=True, slots=True)
class Vectors:
    """A summary of the embeddings or scores of one reply."""

    count: int
    length: int
    flaw: str
    """Completes "it returns …" if they are unusable."""
    sketch: str
    """Numbers between spaces: the scores, or a projection of the embeddings."""
    sketches: tuple[str, ...] = ()
    """A projection of each embedding."""


@dataclass(frozen=True, slots=True)
class RecordedReading:
    """Stable's answers to the built-in questions or texts, for one model and length of prompt."""

    request: str
    millis: int = 0
    """The time of the slowest answer."""
    grades: tuple[str, ...] = ()
    samples: tuple[str, ...] = ()
    """The start of each answer, for the first model only."""
    vectors: Vectors | None = None
    forms: tuple[str, ...] = ()
    """The form of each answer, as marks between spaces."""
    promptTokens: int = 0  # noqa: N815
    logprobs: tuple[str, ...] = ()
    texts: tuple[str, ...] = ()
    """The text and the prompt's tokens of each scored answer, also without log-probabilities."""


@dataclass(frozen=True, slots=True)
class ModelReport:
    """An engine's own numbers for one model."""

    model: str
    """The fingerprint of its name."""
    context: int = 0
    gpuPercent: int | None = None  # noqa: N815


@dataclass(frozen=True, slots=True)
class RecordedReply:
    """Stable's reply to one request."""

    request: str
    """The fingerprint of the request and its model."""
    passed: bool
    status: int
    tokens: int
    millis: int
    firstTokenMillis: int  # noqa: N815
    sound: bool = False
    """Whether it had usable text, vectors or scores."""
    refusedFields: tuple[str, ...] = ()  # noqa: N815
    """The fields that it was sent without, because its API had refused them."""


@dataclass(frozen=True, slots=True)
class StableAnswers:
    """The record for one probe. It has no replies if stable had no Ready pod."""

    check: str
    attempt: int
    probe: str
    """The fingerprint of the probe's settings."""
    models: tuple[str, ...] = ()
    replies: tuple[RecordedReply, ...] = ()
    readings: tuple[RecordedReading, ...] = ()
    at: str = field(default="", compare=False)
    """When it was stored."""
    openPorts: tuple[str, ...] = ()  # noqa: N815
    """The ports of Services that led to an answer, such as `chat:80`."""
    modelReports: tuple[ModelReport, ...] = ()  # noqa: N815
    obstacle: str = ""
    """Why only stable's ports could be tested. The candidate's probe would get no verdict either."""


def fingerprint(value: Json) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]


def probe_fingerprint(probe: Probe) -> str:
    """Identify a probe's settings. The short form keeps the answers that earlier releases recorded valid."""
    return fingerprint(SHORT_PROBE.shorten(probe.to_json()))
