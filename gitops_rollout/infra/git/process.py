"""Run git on a clone as an isolated subprocess: no shell, fixed options and a minimal environment.

Only GitPython's process launcher is used, because its command runner would add this process's whole
environment. That way the caller's GIT_DIR, GIT_CONFIG_*, LD_PRELOAD and .netrc never reach git. Each command
runs in its own process group, so a timeout also kills its helpers.
"""

import os
import re
import signal
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.infra.git.clone import CacheUnwritable

# The variables that may be needed to reach a server: PATH, trusted certificates, proxies and the SSH agent.
_INHERITED_VARIABLES = (
    "PATH", "SSH_AUTH_SOCK", "SSL_CERT_DIR", "GIT_SSL_CAINFO", "GIT_SSL_CAPATH",
    "HTTPS_PROXY", "https_proxy", "http_proxy", "ALL_PROXY", "all_proxy", "NO_PROXY", "no_proxy",
)  # fmt: skip

_FIXED_VARIABLES = {
    "HOME": "/dev/null",  # libcurl would read .netrc there
    "LC_ALL": "C",
    "LANGUAGE": "C",
    "GIT_CONFIG_NOSYSTEM": "1",
    "GIT_CONFIG_GLOBAL": "/dev/null",
    "GIT_ATTR_NOSYSTEM": "1",
    "GIT_TERMINAL_PROMPT": "0",
    "GIT_OPTIONAL_LOCKS": "0",
    "GIT_NO_REPLACE_OBJECTS": "1",
    "GIT_ALLOW_PROTOCOL": "",
    # Otherwise glibc returns zlib's buffers to the kernel after each object, which can double git's CPU time.
    "MALLOC_TOP_PAD_": str(2**20),
}

_OPTIONS = (
    "core.hooksPath=/dev/null",
    "core.fsmonitor=false",
    "core.fsync=none",  # the clone is disposable: if a power cut corrupts it, it is fetched again
    "credential.helper=",
    "protocol.ext.allow=never",
    "http.followRedirects=initial",
    "transfer.fsckObjects=true",
    # Old tools left these defects in many histories. They are harmless and cannot be fixed.
    "fetch.fsck.zeroPaddedFilemode=ignore",
    "fetch.fsck.badTimezone=ignore",
    "fetch.fsck.missingSpaceBeforeDate=ignore",
    # Store fetched and written objects as one pack, which is either complete or absent.
    "fetch.unpackLimit=1",
    "fastimport.unpackLimit=1",
    "fetch.writeCommitGraph=false",
    # To label a fetch as forced, git would visit every commit since the base of a merged gate.
    "fetch.showForcedUpdates=false",
    "advice.fetchShowForcedUpdates=false",
    # The defaults map whole packs and cache 96 MB of delta bases, which counts against a container's limit.
    "core.packedGitWindowSize=256k",
    "core.packedGitLimit=2m",
    "core.deltaBaseCacheLimit=2m",
    "pack.threads=1",
    "pack.deltaCacheSize=4m",
    # Collect garbage only on request, never in the background.
    "gc.auto=0",
    "gc.autoDetach=false",
    "maintenance.auto=false",
)
_GIT = ("git", *(word for option in _OPTIONS for word in ("-c", option)))

_KILL_WAIT_SECONDS = 5.0
_BUFFER_BYTES = 2**16
"""As much as a pipe holds. Each write wakes git, which takes longer than sending a file."""
_DISK_ERROR = re.compile(
    r"^(?!remote:).*(No space left on device|Disk quota exceeded|Read-only file system|Out of diskspace)",
    re.MULTILINE,
)


@dataclass(frozen=True, slots=True)
class GitResult:
    """The exit status and output of a finished git command."""

    status: int
    output: bytes
    stderr: str


@dataclass(frozen=True, slots=True)
class GitCommand:
    """Runs git in one repository, with extra environment variables and a timeout."""

    git_dir: str
    timeout_seconds: float
    environment: Mapping[str, str] = field(default_factory=dict)

    def run(self, *arguments: str, stdin: bytes = b"") -> GitResult:
        """Run one command to completion.

        Raises TimeoutError, after killing the command and its children, if it exceeds the timeout.
        Raises CacheUnwritable if it fails because the clone's disk is full or read-only.
        """
        return self.finish(arguments[0], self.start(*arguments), stdin)

    def finish(self, name: str, process: subprocess.Popen[bytes], stdin: bytes) -> GitResult:
        """Send the remaining input to the started command `name`, and wait for it as `run` does."""
        try:
            output, stderr = process.communicate(stdin, self.timeout_seconds)
        except subprocess.TimeoutExpired:
            _kill_group(process)
            # The pipes close once the last process of the group has exited.
            with suppress(subprocess.TimeoutExpired):
                process.communicate(timeout=_KILL_WAIT_SECONDS)
            raise TimeoutError(f"git {name} took longer than {self.timeout_seconds:g} seconds") from None
        finally:
            stop_process(process)
        result = GitResult(process.returncode, output, stderr.decode(errors="replace"))
        # A push writes nothing locally, so a full disk that it reports is the server's.
        if result.status and name != "push" and (full := _DISK_ERROR.search(result.stderr)):
            raise CacheUnwritable(Path(self.git_dir), full[1])
        return result

    def start(self, *arguments: str) -> subprocess.Popen[bytes]:
        """Start a command in its own process group. The caller must end it with `stop_process`.

        Raises BadSettings if git is not installed.
        """
        inherited = {name: os.environ[name] for name in _INHERITED_VARIABLES if name in os.environ}
        environment = (
            inherited
            | _FIXED_VARIABLES
            | _certificates()
            | {"GIT_DIR": self.git_dir}
            | dict(self.environment)
        )
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE) | {"bufsize": _BUFFER_BYTES}
        try:
            # Imported lazily: GitPython is slow to load, and CLI commands that only read files never run git.
            from git.cmd import safer_popen  # noqa: PLC0415

            return safer_popen([*_GIT, *arguments], env=environment, cwd="/", start_new_session=True, **pipes)
        except FileNotFoundError, ImportError:  # GitPython looks for git when it is imported
            raise BadSettings("git is not on the PATH: install git 2.39 or newer") from None


def stop_process(process: subprocess.Popen[bytes]) -> None:
    """Kill what is left of the command's process group and close its pipes."""
    if process.poll() is None:
        _kill_group(process)
        process.wait()
    for pipe in (process.stdin, process.stdout, process.stderr):
        # Closing flushes buffered input, which no longer has a reader.
        with suppress(BrokenPipeError):
            if pipe is not None:
                pipe.close()


def _kill_group(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def _certificates() -> dict[str, str]:
    # Not every build of git reads OpenSSL's SSL_CERT_FILE. GIT_SSL_CAINFO wins if both are set.
    bundle = os.environ.get("GIT_SSL_CAINFO") or os.environ.get("SSL_CERT_FILE")
    return {"GIT_SSL_CAINFO": bundle} if bundle else {}
