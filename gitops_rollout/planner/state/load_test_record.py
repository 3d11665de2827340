"""The record of the test requests that a probe has sent to a candidate before its traffic."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class LoadTest:
    """It is kept while its revision is stable, so that the next rollout's baseline can leave it out."""

    passed: int
    """The number of requests, if their failures were within the limit; otherwise 0."""
    revision: str = ""
    attempt: int = 0
    start: str = ""
    end: str = ""
    """Both are RFC 3339 in UTC, and enclose the probe's other requests too."""
