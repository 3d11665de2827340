"""Shorten the start of the process, because imports take most of a command's time."""

import atexit
import gc
import sys
from collections.abc import Sequence

_SERVERS = ("run", "router")
"""These commands load all of their code at once, so that no abort or request waits for an import."""


def begin_startup(arguments: Sequence[str]) -> None:
    """Pause the garbage collector until `end_startup`, and from Python 3.15 on, import on first use."""
    gc.disable()
    # Most objects are in no cycle, so young ones are collected less often than by default. A parsed source
    # is in one, so old objects are collected more often.
    gc.set_threshold(10_000, 2, 2)
    atexit.register(gc.freeze)  # skips the final collection
    is_server = bool(arguments) and arguments[0] in _SERVERS
    if sys.version_info >= (3, 15) and not is_server:
        sys.set_lazy_imports_filter(lambda importer, *_: str(importer).startswith("gitops_rollout."))
        sys.set_lazy_imports("all")


def end_startup() -> None:
    """Resume garbage collection, without the objects that the imports have created."""
    if not gc.isenabled():
        gc.freeze()
        gc.enable()
