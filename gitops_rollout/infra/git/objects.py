"""Read Git objects through one long-lived `git cat-file --batch`, instead of one process per read."""

import subprocess
import sys
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from threading import Lock
from typing import IO, cast

from gitops_rollout.api.errors import CloneDamaged
from gitops_rollout.infra.git.process import GitCommand, GitResult, stop_process
from gitops_rollout.infra.ports import FOLDER, SUBMODULE, CommitInfo, Entry

_CACHE_SIZE = 1024  # parsed trees and commits; objects are immutable, so entries never go stale
_MAX_REMEMBERED_ENTRIES = 16_384  # successive commits of a source list nearly the same files
_MAX_READ_AHEAD = 96  # their IDs fit into the smallest pipe, so sending them never blocks


class ObjectReader:
    """Reads the objects of one clone. Thread-safe.

    Raises CloneDamaged if an object is missing, corrupt or of the wrong type.
    """

    def __init__(self, command: GitCommand) -> None:
        self._command = command
        self._process: subprocess.Popen[bytes] | None = None
        self._requested: deque[str] = deque()  # the objects whose responses are still to be read
        self._lock = Lock()
        self._tree = lru_cache(_CACHE_SIZE)(self._read_tree)
        self.commit = lru_cache(_CACHE_SIZE)(self._read_commit)

    def has(self, oid: str) -> bool:
        """Check whether the object exists and is readable."""
        try:
            return self._get(oid) is not None
        except CloneDamaged:
            return False

    def blob(self, oid: str) -> bytes:
        """Return a file's content by object ID."""
        return self._read_typed(oid, b"blob")

    def read_ahead(self, oids: Sequence[str]) -> None:
        """Let git unpack the objects that will be read next, in this order. Those reads report any error."""
        with self._lock, suppress(OSError):
            if oids and not self._requested:
                self._send(oids[:_MAX_READ_AHEAD])

    def entry(self, commit: str, path: str) -> Entry | None:
        """Return the tree entry at `path`, or None if there is none. The empty path is the root."""
        current = Entry("", FOLDER, self.commit(commit).tree)
        for name in path.split("/") if path else ():
            if not current.is_folder:
                return None
            entry = self._tree(current.oid).get(name)
            if entry is None:
                return None
            current = Entry(f"{current.path}/{name}" if current.path else name, *entry)
        return current

    def folder(self, commit: str, path: str) -> tuple[Entry, ...]:
        """List the direct children of a directory; empty if `path` is not a directory."""
        entry = self.entry(commit, path)
        if entry is None or not entry.is_folder:
            return ()
        prefix = f"{entry.path}/" if entry.path else ""
        return tuple(Entry(prefix + name, *entry) for name, entry in self._tree(entry.oid).items())

    def walk(self, commit: str, path: str) -> Iterator[Entry]:
        """List every file below the folder at `path`, with sizes."""
        entry = self.entry(commit, path)
        if entry is None or not entry.is_folder:
            return iter(())
        listed = run_in_clone(self._command, "ls-tree", "-r", "-l", "-z", "--full-tree", entry.oid).output
        return parse_listing(listed, f"{entry.path}/" if entry.path else "")

    def read(self, commit: str, path: str) -> bytes | None:
        """Return the content of the file at `path`, or a symbolic link's target name; None if there is
        neither.
        """
        entry = self.entry(commit, path)
        return None if entry is None or entry.mode in (FOLDER, SUBMODULE) else self.blob(entry.oid)

    def close(self) -> None:
        """End the process; the next read starts another one."""
        with self._lock:
            self._stop()

    def reset(self) -> None:
        """Close the process and clear the caches, before the clone is rebuilt."""
        self.close()
        self._tree.cache_clear()
        self.commit.cache_clear()

    def _read_commit(self, oid: str) -> CommitInfo:
        return parse_commit(oid, self._read_typed(oid, b"commit"))

    def _read_tree(self, oid: str) -> dict[str, tuple[str, str]]:
        return parse_tree(self._read_typed(oid, b"tree"))

    def _read_typed(self, oid: str, kind: bytes) -> bytes:
        typed_content = self._get(oid)
        if typed_content is None or typed_content[0] != kind:
            raise CloneDamaged(f"the {kind.decode()} {oid} is not in the clone")
        return typed_content[1]

    def _get(self, oid: str) -> tuple[bytes, bytes] | None:
        with self._lock:
            for _ in range(2):
                try:
                    return self._request_object(oid)
                except OSError, ValueError, IndexError:
                    # git exits on a corrupt object, leaving an empty or truncated response. It may also have
                    # exited earlier for another reason, so retry once with a new process.
                    self._stop()
        raise CloneDamaged(f"{oid} cannot be read from the clone")

    def _request_object(self, oid: str) -> tuple[bytes, bytes] | None:
        """Request one object from the process; return its type and content, or None if it is missing."""
        while self._requested and self._requested[0] != oid:
            self._receive()
        if not self._requested:
            self._send([oid])
        return self._receive()

    def _running(self) -> subprocess.Popen[bytes]:
        if self._process is None:
            self._process = self._command.start("cat-file", "--batch")
        return self._process

    def _send(self, oids: Sequence[str]) -> None:
        stdin = cast(IO[bytes], self._running().stdin)
        self._requested.extend(oids)
        stdin.write("\n".join(oids).encode() + b"\n")
        stdin.flush()

    def _receive(self) -> tuple[bytes, bytes] | None:
        oid, stdout = self._requested.popleft(), cast(IO[bytes], self._running().stdout)
        header = stdout.readline().split()
        if header[-1] == b"missing":
            return None
        kind, size = header[1], int(header[2])
        content = stdout.read(size + 1)
        if len(content) != size + 1:
            raise ValueError(f"{oid} stops short")
        return kind, content[:-1]

    def _stop(self) -> None:
        self._requested.clear()
        if self._process is not None:
            stop_process(self._process)
            self._process = None


def run_in_clone(
    command: GitCommand, *arguments: str, stdin: bytes = b"", ok_statuses: Sequence[int] = (0,)
) -> GitResult:
    """Run a local git command. Raises CloneDamaged on a timeout, or an exit status not in `ok_statuses`."""
    try:
        result = command.run(*arguments, stdin=stdin)
    except TimeoutError as error:
        raise CloneDamaged(f"{command.git_dir}: {error}") from None
    if result.status not in ok_statuses:
        raise CloneDamaged(f"{command.git_dir}: git {arguments[0]}: {result.stderr.strip()[:300]}")
    return result


def parse_tree(content: bytes) -> dict[str, tuple[str, str]]:
    """Parse a tree object into a map from name to (mode, object ID), in git's order.

    Each entry is the mode, a space, the name, a null byte and the 20 bytes of the ID.
    """
    entries = {}
    start = 0
    while start < len(content):
        space = content.index(b" ", start)
        null = content.index(b"\0", space)
        name = content[space + 1 : null].decode("utf-8", "surrogateescape")
        mode = sys.intern(content[start:space].decode("ascii").zfill(6))
        entries[name] = (mode, content[null + 1 : null + 21].hex())
        start = null + 21
    return entries


def parse_commit(oid: str, content: bytes) -> CommitInfo:
    """Parse a commit object. Invalid UTF-8 is replaced, and a date that is not a number becomes 0."""
    head, _, message = content.decode("utf-8", "replace").partition("\n\n")
    fields: dict[str, list[str]] = {}
    for line in head.split("\n"):
        name, _, value = line.partition(" ")
        fields.setdefault(name, []).append(value)
    author, _ = _signature(fields, "author")
    committer, committed = _signature(fields, "committer")
    parents = tuple(fields.get("parent", ()))
    return CommitInfo(oid, parents, fields.get("tree", [""])[0], author, committer, committed, message)


def _signature(fields: dict[str, list[str]], name: str) -> tuple[str, int]:
    identity, _, timestamp = fields.get(name, [""])[0].rpartition("> ")
    seconds = timestamp.split(" ")[0]
    return f"{identity}>", int(seconds) if seconds.lstrip("-").isdecimal() else 0


def parse_listing(listing: bytes, prefix: str) -> Iterator[Entry]:
    """Parse the output of `git ls-tree -r -l -z`, prepending `prefix` to each path."""
    return (_parse_listed_entry(line, prefix) for line in listing.split(b"\0")[:-1])


@lru_cache(_MAX_REMEMBERED_ENTRIES)
def _parse_listed_entry(line: bytes, prefix: str) -> Entry:
    attributes, _, path = line.partition(b"\t")
    mode, _, oid, size = attributes.decode("ascii").split()
    return Entry(
        prefix + path.decode("utf-8", "surrogateescape"),
        sys.intern(mode),
        oid,
        None if size == "-" else int(size),
    )
