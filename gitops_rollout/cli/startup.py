"""Shorten the start of the process, because imports take most of a command's time."""

import atexit
import gc
import sys
from collections.abc import Sequence

_SERVERS = ("run", "router")
"""These commands load all of their code at once, so that no abort or request waits for an import."""


def begin_startup(arguments: Sequence[str]) -> None:
    """Pause the garbage collector until `end_startup`, and from Python 3.15 on, import on first use."""
    # Imports and specs create many objects but few cycles. Freezing at exit skips the final collection.
    gc.disable()
    gc.set_threshold(max(20_000, gc.get_threshold()[0]))
    atexit.register(gc.freeze)
    is_server = bool(arguments) and arguments[0] in _SERVERS
    if sys.version_info >= (3, 15) and not is_server:
        sys.set_lazy_imports_filter(lambda importer, *_: str(importer).startswith("gitops_rollout."))
        sys.set_lazy_imports("all")


def end_startup() -> None:
    """Resume garbage collection, without the objects that the imports have created."""
    if not gc.isenabled():
        gc.freeze()
        gc.enable()
