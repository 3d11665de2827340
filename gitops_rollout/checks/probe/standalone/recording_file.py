"""The file with a server's recorded answers. It holds what a rollout records before stable stops."""

import json
import math
import os
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from pathlib import Path

from pydantic import TypeAdapter

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import at, parse_json
from gitops_rollout.api.policy.probe import ProbeRequest
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.checks.probe.grading import Grade
from gitops_rollout.planner.state.stable_answers import StableAnswers, fingerprint

_KIND = "ProbeRecording"
_FORMAT = 1
_MAX_BYTES = 16 * 2**20


@dataclass(frozen=True, slots=True)
class Recording:
    url: str
    answers: StableAnswers
    requests: tuple[str, ...] = ()
    """The fingerprints of the ProbeRequests that it has answered."""
    has_schema: bool = True
    """Whether it got the requests with a JSON schema."""
    padding: int = 0
    """The length of the longest built-in prompt that it has answered."""

    @property
    def has_logprobs(self) -> bool:
        return any(reading.logprobs for reading in self.answers.readings)

    def list_missing(self, requests: Iterable[ProbeRequest]) -> list[str]:
        """Return the names of the requests that it has no answer to."""
        return [request.name for request in requests if fingerprint(request.to_json()) not in self.requests]


def read_recording(file: Path) -> Recording:
    """Raises BadSettings."""
    try:
        raw = _read(file)
    except OSError as error:
        raise BadSettings(f"{file}: {error.strerror}; name a server's URL, or a file from --record") from None
    document = parse_json(raw)
    if at(document, "kind") != _KIND:
        raise BadSettings(f"{file} is no recording, or is incomplete; write one with --record")
    if at(document, "format") != _FORMAT:
        raise BadSettings(f"{file} was recorded by another release; use that one, or record it again")
    try:
        recording = TypeAdapter(Recording).validate_python(document)
        _check_values(recording.answers)
    except ValueError:
        raise BadSettings(f"{file} is damaged; record it again") from None
    return recording


def check_destination(file: Path) -> None:
    """Raise BadSettings unless a recording can be written there without replacing another kind of file."""
    try:
        earlier = _read(file) if file.exists() else ""
    except OSError as error:
        raise BadSettings(f"{file}: {error.strerror}; name a file for the recording") from None
    if (file.exists() and not file.is_file()) or (earlier and at(parse_json(earlier), "kind") != _KIND):
        raise BadSettings(f"{file} exists and is no recording; name another file")
    if not os.access(file.resolve().parent, os.W_OK):
        raise BadSettings(f"{file}: its folder does not exist or cannot be written")


def write_recording(file: Path, recording: Recording) -> None:
    """Replace the file in one step, so that a crash leaves the earlier recording. Raises BadSettings."""
    file = file.resolve()
    temporary = file.with_name(f".{file.name}.{os.getpid()}")
    try:
        document = {"kind": _KIND, "format": _FORMAT, **asdict(recording)}
        temporary.write_text(json.dumps(document, indent=1) + "\n", encoding="utf-8")
        temporary.replace(file)
    except OSError as error:
        temporary.unlink(missing_ok=True)
        raise BadSettings(f"{file}: {error.strerror}") from None


def _read(file: Path) -> str:
    if file.exists() and not (file.is_file() or file.is_dir() or file.is_fifo()):
        return "-"
    with file.open("rb") as stream:
        return decode(stream.read(_MAX_BYTES), "replace")


def _check_values(answers: StableAnswers) -> None:
    """Raise ValueError for a value that the probe never records."""
    if not (answers.models and answers.replies and answers.readings):
        raise ValueError("it is empty")
    for reading in answers.readings:
        vectors = reading.vectors
        sketch = [*map(float, " ".join((vectors.sketch, *vectors.sketches)).split())] if vectors else []
        if vectors and not vectors.flaw and not vectors.sketch.strip():
            raise ValueError("a summary of vectors is empty")
        has_samples = len(reading.samples) in (0, len(reading.grades))
        if not has_samples or not {*reading.grades} <= {*Grade} or not all(map(math.isfinite, sketch)):
            raise ValueError("a reading is damaged")
