"""The entry point: run the command line, and turn errors into messages and exit codes."""

import errno
import io
import os
import sys

import typer

from gitops_rollout.api.errors import (
    BadSettings,
    BranchProtected,
    CloneBusy,
    CredentialsRefused,
    PushRejected,
    RemoteUnavailable,
    RolloutError,
)
from gitops_rollout.api.text.controls import replace_controls, single_line
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.startup import begin_startup

DEFAULT_REMEDIES = {
    BranchProtected.reason: "let the configured identity push the output branch and gitops-rollout/gate/*; "
    "if commits must be signed, set signing",
    CredentialsRefused.reason: "name a passwordFile, or an SSH key, under credentials in the settings; "
    "to use your own token, add --token-file FILE",
    RemoteUnavailable.reason: "check the URL and the network, then try again; nothing was taken for deleted",
    CloneBusy.reason: "try again in a moment, or give this command a --cache of its own",
    PushRejected.reason: "somebody else writes all the time; try again",
}
"""The default remedy for each error reason, printed if the error carries no notes of its own."""


def main() -> None:
    """Run one command. A RolloutError is printed as a short message; anything unexpected as a traceback."""
    for stream in (sys.stdout, sys.stderr):
        # escape characters, such as arrows, that the terminal cannot encode
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")
    try:
        _run()
    except KeyboardInterrupt:
        # Stopping at any point is safe: the next pass finishes whatever this one did not.
        sys.exit(ExitCode.INTERRUPTED)
    except BadSettings as error:
        _print_error(error)
        sys.exit(ExitCode.USAGE)
    except RolloutError as error:
        _print_error(error)
        sys.exit(ExitCode.FAILED)
    except OSError as error:
        if error.errno not in _OUTPUT_ERRNOS:
            raise
        _exit_on_lost_output(error)


def _run() -> None:
    begin_startup(sys.argv[1:])
    # Importing here lets `main` handle a Ctrl-C during the imports too.
    from gitops_rollout.cli.app import app  # noqa: PLC0415

    try:
        app()
    finally:
        sys.stdout.flush()


_OUTPUT_ERRNOS = (errno.ENOSPC, errno.EPIPE)


def _exit_on_lost_output(error: OSError) -> None:
    """Exit after standard output failed. A full disk is an error; a closed pipe is not."""
    # Redirect to /dev/null, or flushing the buffer would fail again when Python exits.
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    if error.errno == errno.EPIPE:
        sys.exit(ExitCode.FINE)
    typer.echo(f"error: the output cannot be written: {error.strerror}", err=True)
    sys.exit(ExitCode.FAILED)


def _print_error(error: RolloutError) -> None:
    """Print an error with its remedies: its own notes, or else the default for its reason."""
    for line in str(error).splitlines() or [""]:
        typer.echo(f"error: {single_line(line)} [{error.reason}]", err=True)
    for remedy in getattr(error, "__notes__", None) or filter(None, [DEFAULT_REMEDIES.get(error.reason)]):
        typer.echo(f"to do: {replace_controls(remedy)}", err=True)


if __name__ == "__main__":
    main()
