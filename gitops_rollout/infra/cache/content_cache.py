"""The interface of the cache for parsed source files, and an in-memory implementation.

A key covers the file's content (its Git object id), the version of the parser and the parser's options.
Entries therefore never go stale, and a cache may be shared and kept indefinitely. It may also drop any entry
at any time.
"""

from collections.abc import MutableMapping
from dataclasses import dataclass, field
from typing import Protocol


class Cache(Protocol):
    """A store of bytes by key. Keys are short and consist of plain characters."""

    def get(self, key: str) -> bytes | None:
        """Return the cached value, or None if it was never stored or has been dropped."""
        ...

    def put(self, key: str, value: bytes) -> None: ...


@dataclass(frozen=True, slots=True)
class MemoryCache:
    """A cache that lasts as long as the process."""

    entries: MutableMapping[str, bytes] = field(default_factory=dict)

    def get(self, key: str) -> bytes | None:
        """Return the cached value, or None."""
        return self.entries.get(key)

    def put(self, key: str, value: bytes) -> None:
        """Store a value."""
        self.entries[key] = value
