"""Back off from pull requests whose preview the forge refused, such as locked ones.

Refusals are kept in a cache file. An unchanged pull request is retried after exponentially more passes, and a
changed one at once.
"""

from collections.abc import Collection
from dataclasses import astuple, dataclass, field
from pathlib import Path

from gitops_rollout.cache.files import CacheFile

_MAX_BACKOFF_PASSES = 32
"""Retries are kept rare because each costs a simulation and one of the forge's rate-limited writes."""
_Stored = dict[int, tuple[str, str, int]]


@dataclass
class PreviewFailure:
    """The forge's refusal of one preview."""

    message: str = ""
    request_version: str = ""
    """The pull request's head commit and update time when it was refused."""
    passes_since: int = 0


@dataclass
class PreviewBackoff:
    """The refusals by pull request number."""

    path: Path
    by_number: dict[int, PreviewFailure] = field(default_factory=dict)

    @classmethod
    def read(cls, path: Path) -> PreviewBackoff:
        """Read the cache file. A missing or damaged file is treated as empty."""
        rows = CacheFile(path, _Stored).load() or {}
        return cls(path, {number: PreviewFailure(*row) for number, row in rows.items()})

    def begin_pass(self, unfinished: Collection[int]) -> None:
        """Count a pass, and forget the pull requests that need no preview any more."""
        self.by_number = {
            number: failure for number, failure in self.by_number.items() if number in unfinished
        }
        for failure in self.by_number.values():
            failure.passes_since += 1

    def is_paused(self, number: int, version: str) -> bool:
        """Return whether to skip a pull request; an unchanged one is retried in pass 1, 2, 4 and so on."""
        failure = self.by_number.get(number)
        if failure is None or failure.request_version != version:
            return False
        is_power_of_two = failure.passes_since.bit_count() == 1
        return not is_power_of_two and failure.passes_since % _MAX_BACKOFF_PASSES != 0

    def record_refusal(self, number: int, version: str, message: str) -> None:
        before = self.by_number.get(number)
        self.by_number[number] = PreviewFailure(message, version, before.passes_since if before else 0)

    def record_outage(self, number: int) -> None:
        """Record an outage, which is retried in every pass and reported elsewhere."""
        self.by_number[number] = PreviewFailure()

    @property
    def messages(self) -> list[str]:
        return [failure.message for failure in self.by_number.values() if failure.message]

    def write(self) -> None:
        """Write the cache file; if that fails, the next pass retries everything."""
        rows = {number: astuple(failure) for number, failure in self.by_number.items()}
        CacheFile(self.path, _Stored).save(rows or None)
