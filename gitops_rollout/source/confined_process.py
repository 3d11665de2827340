"""Run kustomize or helm on files of the source: without the service's environment, and within limits.

Unless it fetches a chart, the program has no network, because the proxies point to a closed port. It finds no
other program and no plugin, because PATH and HOME are an empty folder.
"""

import os
import resource
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path

_DEAD_PROXY = "http://127.0.0.1:9"
_PROXIES = ("HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy", "ALL_PROXY", "all_proxy")
_NETWORK_SETTINGS = (*_PROXIES, "NO_PROXY", "no_proxy", "SSL_CERT_FILE", "SSL_CERT_DIR")
_MAX_ERROR_BYTES = 1 << 16
_MIN_MEMORY_LIMIT = 2**30
"""A few YAML aliases or a loop in a template can ask for any amount of memory, so it is limited."""
_MEMORY_PER_OUTPUT_BYTE = 256
_deadline = ContextVar("deadline", default=float("inf"))


class OutOfTime(Exception):
    """The time of `limit_total_time` is used up. This says nothing about the files."""


@contextmanager
def limit_total_time(seconds: float) -> Iterator[None]:
    """Stop the programs that run within this block after `seconds` in total, and raise OutOfTime."""
    token = _deadline.set(time.monotonic() + seconds)
    try:
        yield
    finally:
        _deadline.reset(token)


@dataclass(frozen=True, slots=True)
class Finished:
    """The result of a run. Output that exceeds the limit is cut one byte after it."""

    status: int
    output: bytes
    errors: bytes
    timed_out: bool
    out_of_memory: bool = False
    """Whether it reached the memory limit. `errors` then says so, in place of Go's stack dump."""


def identify_binary(binary: Path) -> str:
    """Return a string that changes when a program does, without running it. Raises OSError."""
    status = binary.stat()
    return f"{binary} {status.st_size} {status.st_mtime_ns}"


def run_confined(
    command: Sequence[str], empty_folder: Path, timeout: float, max_bytes: int, *, has_network: bool = False
) -> Finished:
    """Run a program in `empty_folder`, and kill it when it exceeds a limit. Raises OSError."""
    environment = dict.fromkeys(("PATH", "HOME", "TMPDIR"), str(empty_folder)) | {"LC_ALL": "C", "TZ": "UTC"}
    if has_network:
        environment |= {name: os.environ[name] for name in _NETWORK_SETTINGS if name in os.environ}
    else:
        environment |= dict.fromkeys(_PROXIES, _DEAD_PROXY)
    environment["GOMAXPROCS"] = "4"  # the stack of every thread counts against the memory limit
    remaining = _deadline.get() - time.monotonic()
    memory = max(_MIN_MEMORY_LIMIT, _MEMORY_PER_OUTPUT_BYTE * max_bytes)
    with (
        tempfile.TemporaryFile() as errors,
        subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
            cwd=empty_folder,
            env=environment,
            start_new_session=True,
        ) as process,
    ):
        _limit_memory(process.pid, memory)
        output, timed_out = _read_output(process, min(timeout, remaining), max_bytes)
        errors.seek(0)
        message = errors.read(_MAX_ERROR_BYTES)
    if timed_out and remaining < timeout:
        raise OutOfTime
    if out_of_memory := _is_out_of_memory(message):
        message = f"it needs more than {memory >> 20} MiB of memory; look for aliases or loops".encode()
    return Finished(process.returncode, output, message, timed_out, out_of_memory)


def _limit_memory(pid: int, limit: int) -> None:
    if sys.platform == "linux":
        # The process may have ended, or have a lower limit already.
        with suppress(OSError, ValueError):
            resource.prlimit(pid, resource.RLIMIT_DATA, (limit, limit))


def _is_out_of_memory(errors: bytes) -> bool:
    """Return whether this is the stack dump of a Go program that ran out of memory."""
    return b"goroutine " in errors and (b"out of memory" in errors or b"cannot allocate memory" in errors)


def _read_output(process: subprocess.Popen[bytes], timeout: float, max_bytes: int) -> tuple[bytes, bool]:
    """Read the output, up to one byte beyond `max_bytes`. Return it, and whether the process timed out."""
    timed_out, ended, deadline = threading.Event(), threading.Event(), time.monotonic() + timeout

    def stop_at_deadline() -> None:
        # In some builds of Python, a timed wait ends early when the wall clock is set forward.
        while (remaining := deadline - time.monotonic()) > 0:
            if ended.wait(remaining):
                return
        timed_out.set()
        _kill(process)

    threading.Thread(target=stop_at_deadline).start()
    try:
        output = process.stdout.read(max_bytes + 1) if process.stdout else b""
        if len(output) > max_bytes:
            _kill(process)
        process.wait()
    finally:
        ended.set()
        _kill(process)
    return output, timed_out.is_set()


def _kill(process: subprocess.Popen[bytes]) -> None:
    if process.poll() is None:
        # It may end just now, and be reaped by the other thread.
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
