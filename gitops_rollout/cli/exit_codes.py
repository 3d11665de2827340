"""The exit codes of all commands. Scripts depend on them."""

from enum import IntEnum


class ExitCode(IntEnum):
    """An exit code. A waiting workload is no error, and a blocked one only for a command that must act."""

    FINE = 0
    FAILED = 1
    """The command failed, for example because a remote is unreachable or an abort cannot be carried out."""
    USAGE = 2
    """Bad usage or settings."""
    REFUSED = 3
    """Some input was refused; everything else was processed."""
    RESTARTS = 4
    """`diff --exit-code`, `doctor upgrade`: something would restart."""
    PROBE_FAILED = 5
    """`probe`: the server fails a test."""
    ANSWERS_CHANGED = 6
    """`probe`: its answers are sound, but unlike stable's."""
    UNDECIDED = 7
    """`probe`: the servers answer, but allow no verdict."""
    INTERRUPTED = 130
    """Interrupted by Ctrl-C: 128 + SIGINT, as shells report it."""
