"""The git commands that contact a remote (ls-remote, fetch and push), with failures mapped to exceptions."""

import math
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.errors import RemoteUnavailable
from gitops_rollout.infra.git import push_errors
from gitops_rollout.infra.git.process import GitCommand, GitResult
from gitops_rollout.infra.git.ref_names import parse_ls_remote
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.net.tracing import span
from gitops_rollout.infra.ports import RefUpdate

_SHALLOW = "shallow roots are not allowed"
_NOT_ATOMIC = "does not support --atomic"
_TIMEOUT_LIMIT: ContextVar[float] = ContextVar("timeout_limit", default=math.inf)


@contextmanager
def limit_timeouts(seconds: float) -> Iterator[None]:
    """Shorten the timeout of the requests that this thread sends to remotes."""
    token = _TIMEOUT_LIMIT.set(seconds)
    try:
        yield
    finally:
        _TIMEOUT_LIMIT.reset(token)


@dataclass(frozen=True, slots=True)
class Transport:
    """Transfers refs and objects between one remote and its clone.

    Raises CredentialsRefused if access is denied, RemoteUnavailable if the remote is unreachable, times out
    or disconnects, and RepositoryUnfit if it is owned by another user or is a shallow clone.
    """

    remote: Remote
    git_dir: str
    askpass: Path

    def refs(self, *patterns: str) -> dict[str, str]:
        """List the remote's matching refs, as a map from full name to commit."""
        # Run without the clone, so that damage to it cannot look like a failure of the remote.
        listed = self._run_git(os.devnull, "ls-remote", "--", self.remote.address, *patterns)
        if listed.status:
            raise self.remote.error_from_stderr(listed.stderr)
        refs = parse_ls_remote(listed.output.decode("utf-8", "surrogateescape"), patterns)
        if any(len(oid) != 40 for oid in refs.values()):
            raise self.remote.sha256_error()
        return refs

    def default_branch(self) -> str:
        """Return the branch that the remote's HEAD names; empty if that branch does not exist."""
        listed = self._run_git(os.devnull, "ls-remote", "--symref", "--", self.remote.address, "HEAD")
        if listed.status:
            raise self.remote.error_from_stderr(listed.stderr)
        first = listed.output.decode(errors="replace").partition("\tHEAD\n")[0]
        return first.removeprefix("ref: refs/heads/") if first.startswith("ref: refs/heads/") else ""

    def fetch(self, refspecs: Sequence[str]) -> bool:
        """Fetch into the clone.

        Return False if that fails for a reason that may be the remote or the clone.
        """
        options = ("--quiet", "--no-tags", "--no-write-fetch-head", "--no-recurse-submodules", "--stdin")
        wanted = "".join(f"{refspec}\n" for refspec in refspecs).encode()
        fetched = self._run_git(self.git_dir, "fetch", *options, "--", self.remote.address, stdin=wanted)
        if _SHALLOW in fetched.stderr:  # git skips the ref but still exits with success
            raise self.remote.shallow_clone_error()
        if fetched.status == 0:
            return True
        error = self.remote.error_from_stderr(fetched.stderr)
        if not isinstance(error, RemoteUnavailable):
            raise error
        return False

    def push(self, updates: Sequence[RefUpdate]) -> None:
        """Push all refs atomically with `--force-with-lease`, or one by one if the server lacks atomic
        pushes.

        Also raises PushRejected and BranchProtected.
        """
        # The lease makes git skip its own fast-forward check: callers check before they push.
        leases = [f"--force-with-lease={update.ref}:{update.old or ''}" for update in updates]
        refspecs = [f"{update.new or ''}:{update.ref}" for update in updates]
        atomic = ["--atomic"] if len(updates) > 1 else []
        options = ("--porcelain", "--no-verify", "--no-follow-tags", "--no-recurse-submodules", "--no-signed")
        arguments = (*options, *atomic, *leases, "--", self.remote.address, *refspecs)
        pushed = self._run_git(self.git_dir, "push", *arguments)
        if pushed.status == 0:
            return
        if atomic and _NOT_ATOMIC in pushed.stderr:
            for update in updates:
                self.push([update])
            return
        server_message = self.remote.sanitize(push_errors.server_messages(pushed.stderr))
        refused = push_errors.parse_push_error(pushed.output.decode(errors="replace"), server_message)
        raise refused or self.remote.error_from_stderr(pushed.stderr)

    def _run_git(self, git_dir: str, *arguments: str, stdin: bytes = b"") -> GitResult:
        """Run a git command with the remote's credentials and timeout."""
        timeout = min(self.remote.timeout_seconds, _TIMEOUT_LIMIT.get())
        command = GitCommand(git_dir, timeout, self.remote.environment(self.askpass))
        with span(f"git {arguments[0]}", remote=str(self.remote)):
            try:
                return command.run(*arguments, stdin=stdin)
            except TimeoutError as error:
                raise RemoteUnavailable(f"{self.remote} does not answer in time: {error}") from None
