"""One stable server and one candidate, with the expected verdict."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

Serve = Callable[[Path], AbstractContextManager[str]]
"""Starts a server on loopback, and yields its URL. The folder keeps weights for later cases."""


@dataclass(frozen=True)
class Case:
    name: str
    is_harmful: bool
    """Model-labelled, before the case was probed."""
    stable: Serve
    candidate: Serve
    options: tuple[str, ...] = ()
    """Options of `probe` that a user would add, such as a rename."""
    source: str = ""
    """The URL of the bug report that a harmful case imitates."""
