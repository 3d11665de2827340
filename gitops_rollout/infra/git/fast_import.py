"""Write commits through `git fast-import`.

No work tree or index is needed, so the cost depends on the size of the change, not of the repository. Nothing
in the stream comes from the clock or the machine, so the same input always produces the same commit IDs.
"""

import hashlib
import re
import subprocess
import unicodedata
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import IO, cast

from gitops_rollout.api.errors import BadSettings, CloneDamaged
from gitops_rollout.infra.git.process import GitCommand, GitResult, stop_process
from gitops_rollout.infra.ports import Content, NewCommit, StoredBlob

# fast-import needs a ref to commit to. It is reset after each commit, so it never appears in the clone.
_SCRATCH_REF = "refs/gitops-rollout/writing"
_DOT_GIT = re.compile(r"\.git[ .]*(:.*)?|git~\d+", re.IGNORECASE)
"""Matches the names that some file system treats as `.git`, such as `.GIT.` and `git~1`."""


@dataclass(frozen=True, slots=True)
class CommitIdentity:
    """The author and committer of the service's commits.

    Raises BadSettings if git could not store it as is.
    """

    name: str
    mail: str

    def __post_init__(self) -> None:
        for value in (self.name, self.mail):
            if (
                not value.strip()
                or value != value.strip()
                or not value.isprintable()
                or set(value) & set("<>")
            ):
                raise BadSettings(f"not a valid commit author: {value!r}")

    def __str__(self) -> str:
        return f"{self.name} <{self.mail}>"


class FastImporter:
    """A `git fast-import` process that receives files one by one, and then the commits that contain them.

    Nothing can be read until `finish` has completed the pack, and closing earlier discards everything. Raises
    CloneDamaged if the process fails.
    """

    def __init__(self, command: GitCommand, identity: CommitIdentity) -> None:
        self._command = command
        self._identity = identity
        self._process: subprocess.Popen[bytes] | None = None

    def store(self, content: bytes) -> StoredBlob:
        """Send a file's content, and return its object ID for use in a commit."""
        self._feed((b"blob\n", _data(content)))
        return StoredBlob(hashlib.sha1(b"blob %d\0" % len(content) + content).hexdigest())  # noqa: S324

    def finish(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        """Send the commits, wait for the process to exit, and return the commit IDs.

        Raises ValueError for an unsafe path, which indicates a bug in the caller.
        """
        for number, commit in enumerate(commits, 1):
            self._feed(_commit_commands(commit, number, self._identity))
        # Request the IDs last: nothing reads the output while commits are being sent, so it could block.
        id_requests = "".join(f"get-mark :{number}\n" for number in range(1, len(commits) + 1))
        result = self._end(f"{id_requests}done\n".encode())
        if result.status != 0:
            raise CloneDamaged(f"{self._command.git_dir}: git fast-import: {result.stderr[:300]}")
        return tuple(result.output.decode().split())

    def close(self) -> None:
        """Stop the process and discard everything that it received."""
        if self._process is not None:
            stop_process(self._process)
            self._process = None

    def _feed(self, commands: Iterable[bytes]) -> None:
        if self._process is None:
            self._process = self._command.start("fast-import", "--quiet", "--done")
        pipe = cast(IO[bytes], self._process.stdin)
        try:
            pipe.writelines(commands)
        except BrokenPipeError:
            why = self._end(b"").stderr[:300]
            raise CloneDamaged(f"{self._command.git_dir}: git fast-import ended early: {why}") from None

    def _end(self, final_input: bytes) -> GitResult:
        process, self._process = self._process, None
        if process is None:
            process = self._command.start("fast-import", "--quiet", "--done")
        try:
            return self._command.finish("fast-import", process, final_input)
        except (TimeoutError, BrokenPipeError) as error:
            raise CloneDamaged(f"{self._command.git_dir}: {error}") from None


def _commit_commands(commit: NewCommit, mark: int, identity: CommitIdentity) -> Iterator[bytes]:
    """Yield the fast-import commands that write `commit` without leaving a ref behind."""
    signature = f"{identity} {commit.date:d} +0000\n".encode()
    yield f"commit {_SCRATCH_REF}\nmark :{mark}\n".encode()
    yield b"author " + signature + b"committer " + signature + _data(commit.message.encode())
    for keyword, parent in zip(("from", "merge"), commit.parents, strict=False):
        yield f"{keyword} {parent}\n".encode()
    # Deletions go first, because a file may be replaced by a directory of the same name.
    for deletions in (True, False):
        for path, content in commit.changes.items():
            if (content is None) == deletions:
                yield _file_command(quote_path(checked_path(path)), content)
    yield f"\nreset {_SCRATCH_REF}\nfrom {'0' * 40}\n\n".encode()


def _file_command(name: bytes, content: Content | None) -> bytes:
    if content is None:
        return b"D " + name + b"\n"
    if isinstance(content, StoredBlob):
        return b"M 100644 " + content.oid.encode() + b" " + name + b"\n"
    return b"M 100644 inline " + name + b"\n" + _data(content)


def checked_path(path: str) -> str:
    """Return `path`. Raises ValueError unless Git treats it as an ordinary file on every operating system."""
    for name in path.split("/"):
        # Unicode category Cf holds invisible characters, which HFS+ ignores in names.
        visible = (
            name if name.isascii() else "".join(char for char in name if unicodedata.category(char) != "Cf")
        )
        if name in ("", ".", "..") or _DOT_GIT.fullmatch(visible) or "\\" in name:
            raise ValueError(f"not a path that may be published: {path!r}")
    # Cc are control characters, and Cs are surrogates, which stand for invalid UTF-8.
    if not path.isprintable() and any(unicodedata.category(char) in ("Cc", "Cs") for char in path):
        raise ValueError(f"not a path that may be published: {path!r}")
    return path


def quote_path(path: str) -> bytes:
    """Quote a checked path as fast-import reads it."""
    return b'"' + path.encode().replace(b'"', b'\\"') + b'"'


def _data(content: bytes) -> bytes:
    return f"data {len(content)}\n".encode() + content + b"\n"
