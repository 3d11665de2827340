"""Let long work name its current activity, for a command that shows progress on a terminal.

Without a listener, as in the service, reporting does nothing.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

_LISTENERS: list[Callable[[str], None]] = []


def report_progress(activity: str) -> None:
    """Announce the activity that begins now, such as `Fetching the source`."""
    for listener in tuple(_LISTENERS):
        listener(activity)


@contextmanager
def listening(listener: Callable[[str], None]) -> Iterator[None]:
    """Call `listener` with each activity that is reported within the block, from any thread."""
    _LISTENERS.append(listener)
    try:
        yield
    finally:
        _LISTENERS.remove(listener)
