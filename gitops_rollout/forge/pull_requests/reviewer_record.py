"""Record the requested reviewers in a hidden comment in the pull request's body. Pure.

The record prevents requesting a review twice. The forge's own list is not enough: it omits refused requests,
and GitHub drops a team once one of its members has reviewed.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass

_RECORD = re.compile(r"\n<!-- reviewers asked: ([^;\n]*); refused: ([^;\n]*) -->\s*\Z")


@dataclass(frozen=True, slots=True)
class ReviewerRecord:
    """The reviewers whose review was requested, and those among them that the forge refused."""

    requested: frozenset[str] = frozenset()
    refused: frozenset[str] = frozenset()

    @classmethod
    def read(cls, body: str) -> ReviewerRecord:
        """Read the record at the end of a body."""
        match = _RECORD.search(body)
        return cls(frozenset(match[1].split()), frozenset(match[2].split())) if match else cls()

    def write(self, body: str) -> str:
        """Return `body` with its record replaced by this one."""
        record = f"\n<!-- reviewers asked: {_join(self.requested)}; refused: {_join(self.refused)} -->"
        return _RECORD.sub("", body) + (record if self.requested else "")


def _join(names: Iterable[str]) -> str:
    return " ".join(sorted(names))
