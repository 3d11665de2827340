"""Read-only file trees over a local directory or a commit of a local checkout, for `diff` and `validate`.

Both classes have the read methods of a repository and ignore their `commit` argument, so local files are
discovered and validated by the same code as the source. Symbolic links are never followed here; the caller
decides how to treat them.
"""

import hashlib
import os
import posixpath
import stat
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.infra.git.objects import ObjectReader
from gitops_rollout.infra.git.process import GitCommand
from gitops_rollout.infra.ports import FOLDER, SUBMODULE, Entry

_TIMEOUT_SECONDS = 60.0
_SKIPPED = {".git", ".venv", "node_modules"}
_MAX_HASHED_BYTES = 16 * 2**20
"""Larger files, such as model weights beside the specs, are not read for their ID."""
_EMPTY_TREE = "4b825dc642cb6eb9a060e54bf8d69288fbee4904"


class DiskTree:
    """The files below `root`. With `only_file`, the tree holds just the file of that name in `root`.

    Files and folders have the IDs that Git would give them, so that a cache can be shared with a commit.
    The files in `hidden` count as absent.
    """

    def __init__(
        self, root: Path, only_file: str | None = None, hidden: frozenset[str] = frozenset()
    ) -> None:
        self._hidden = hidden
        self._root = root
        self._only_file = only_file
        self._listings: dict[str, tuple[Entry, ...]] = {}
        self._tree_ids: dict[str, str] = {}
        self._locations: dict[str, Path] = {}

    def tree(self, commit: str, path: str = "") -> str | None:
        """Return the object ID of the file or directory at `path`."""
        if self._is_folder(path):
            return self._tree_id(path)
        entry = self._entry(path)
        return entry.oid if entry else None

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        """List the direct children of a directory.

        A subdirectory's `oid` is a placeholder, since its real ID takes reading all of it: see `tree`.
        """
        if path not in self._listings:
            entries = (self._entry(posixpath.join(path, name)) for name in self._names(path))
            self._listings[path] = tuple(entry for entry in entries if entry is not None)
        return self._listings[path]

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        """Yield every file below `path`, in Git's order."""
        for entry in sorted(self.folder(commit, path), key=_git_order):
            if entry.is_folder:
                yield from self.walk(commit, entry.path)
            else:
                yield entry

    def blob(self, oid: str) -> bytes:
        """Read a listed file. For a symbolic link, return the target's name."""
        location = self._locations[oid]
        with _reporting_errors(location):
            return _content(location)

    def read(self, commit: str, path: str) -> bytes | None:
        """Return a file's content, or None if there is no file at `path`."""
        entry = self._entry(path)
        return None if entry is None or entry.mode in (FOLDER, SUBMODULE) else self.blob(entry.oid)

    def _is_folder(self, path: str) -> bool:
        """Return whether Git would see a directory: one that is in no submodule and behind no link."""
        if not path:
            return True
        location = self._root / path
        is_plain = path not in self._submodules and not os.path.islink(location) and os.path.isdir(location)
        return is_plain and self._is_folder(posixpath.dirname(path))

    def _names(self, path: str) -> list[str]:
        if self._only_file is not None:
            return [] if path else [self._only_file]
        if not self._is_folder(path):
            return []
        with _reporting_errors(self._root / path):
            return sorted(set(os.listdir(self._root / path)) - _SKIPPED)

    def _entry(self, path: str) -> Entry | None:
        """Describe what is at `path`; None for nothing, or for what Git cannot store, such as a socket."""
        location = self._root / path
        if path in self._submodules:
            return Entry(path, SUBMODULE, self._submodule_commit(path))
        if (
            path in self._hidden
            or not os.path.lexists(location)
            or not self._is_folder(posixpath.dirname(path))
        ):
            return None
        status = location.lstat()
        if stat.S_ISDIR(status.st_mode):
            return Entry(path, FOLDER, _object_id("path", os.fsencode(location.absolute())))
        if stat.S_ISLNK(status.st_mode):
            mode = "120000"
        elif stat.S_ISREG(status.st_mode):
            mode = "100755" if status.st_mode & stat.S_IXUSR else "100644"
        else:
            return None
        oid = _blob_id(location, status.st_size)
        self._locations[oid] = location
        return Entry(path, mode, oid, status.st_size)

    def _tree_id(self, path: str) -> str:
        if path not in self._tree_ids:
            rows = []
            for entry in sorted(self.folder("", path), key=_git_order):
                oid = self._tree_id(entry.path) if entry.is_folder else entry.oid
                if oid != _EMPTY_TREE:
                    name = os.fsencode(f"{entry.mode.lstrip('0')} {posixpath.basename(entry.path)}")
                    rows.append(name + b"\0" + bytes.fromhex(oid))
            self._tree_ids[path] = _object_id("tree", b"".join(rows))
        return self._tree_ids[path]

    @cached_property
    def _submodules(self) -> Mapping[str, str]:
        """The commit of each submodule in the index, by path."""
        if self._only_file or not all(os.path.exists(self._root / name) for name in (".git", ".gitmodules")):
            return {}
        listing = _git_in(self._root).run("ls-files", "--stage", "-z").output
        rows = (os.fsdecode(row).partition("\t") for row in listing.split(b"\0"))
        return {path: fields.split()[1] for fields, _, path in rows if fields.startswith(SUBMODULE)}

    def _submodule_commit(self, path: str) -> str:
        """Return the commit that `git add` would record for a submodule."""
        checked_out = os.path.exists(self._root / path / ".git")
        head = _git_in(self._root / path).run("rev-parse", "--verify", "HEAD").output if checked_out else b""
        return head.decode().strip() or self._submodules[path]


def _git_order(entry: Entry) -> bytes:
    return os.fsencode(f"{entry.path}/" if entry.is_folder else entry.path)


def _content(location: Path) -> bytes:
    return os.fsencode(os.readlink(location)) if location.is_symlink() else location.read_bytes()


def _object_id(kind: str, content: bytes) -> str:
    return hashlib.sha1(f"{kind} {len(content)}\0".encode() + content, usedforsecurity=False).hexdigest()


def _blob_id(location: Path, size: int) -> str:
    """Return a file's Git ID. A file that is huge or unreadable is identified by its location instead."""
    if size <= _MAX_HASHED_BYTES:
        with suppress(OSError):  # reported only if the content is needed
            return _object_id("blob", _content(location))
    return _object_id("path", os.fsencode(location.absolute()))


@contextmanager
def _reporting_errors(location: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise BadSettings(f"{location} cannot be read: {error.strerror}") from None


class CommitTree:
    """One commit of a local repository, named by any revision that git understands."""

    def __init__(self, repository: Path, revision: str) -> None:
        command = _git_in(repository)
        result = command.run("rev-parse", "--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}")
        if result.status:
            message = f"{revision!r} is neither a file, nor a folder, nor a revision of {repository}"
            raise BadSettings(f"{message}{_shallow_hint(command)}")
        self.commit = result.output.decode().strip()
        self._objects = ObjectReader(command)
        self._listings: dict[str, Sequence[Entry]] = {}

    def tree(self, commit: str, path: str = "") -> str | None:
        """Return the object ID of the file or directory at `path`."""
        entry = self._objects.entry(self.commit, path)
        return entry.oid if entry else None

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        """List the direct children of a directory."""
        return self._objects.folder(self.commit, path)

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        """List every file below `path`, with sizes. Earlier listings are reused: each costs a process."""
        listed = path
        while listed and listed not in self._listings:
            listed = posixpath.dirname(listed)
        if listed not in self._listings:
            listed = path
            self._listings[path] = tuple(self._objects.walk(self.commit, path))
        prefix = f"{path}/" if path else ""
        return (entry for entry in self._listings[listed] if entry.path.startswith(prefix))

    def blob(self, oid: str) -> bytes:
        """Return a file's content by object ID."""
        return self._objects.blob(oid)

    def read(self, commit: str, path: str) -> bytes | None:
        """Return a file's content, or None if there is no file at `path`."""
        return self._objects.read(self.commit, path)

    def close(self) -> None:
        """Stop the `git cat-file` process."""
        self._objects.close()


def _shallow_hint(command: GitCommand) -> str:
    """Return advice to append to an "unknown revision" error if the checkout is shallow, otherwise ""."""
    if command.run("rev-parse", "--is-shallow-repository").output.strip() != b"true":
        return ""
    return (
        "; this checkout is shallow: fetch all of it (git fetch --unshallow; fetch-depth: 0 in GitHub's "
        "checkout, GIT_DEPTH: 0 in GitLab), or deep enough, such as fetch-depth: 2"
    )


def find_checkout(folder: Path) -> Path | None:
    """Return the root of the Git checkout that contains an absolute folder; None if there is none."""
    return next((parent for parent in (folder, *folder.parents) if os.path.exists(parent / ".git")), None)


def ask_checkout(checkout: Path, *arguments: str) -> str:
    """Return the output of a read-only git command in a checkout; empty if the command fails."""
    result = _git_in(checkout).run(*arguments)
    return "" if result.status else result.output.decode(errors="replace").strip()


def _git_in(repository: Path) -> GitCommand:
    return GitCommand(_git_dir(repository), _TIMEOUT_SECONDS)


def _git_dir(repository: Path) -> str:
    location = repository.resolve()
    for folder in (location, *location.parents):
        if (folder / ".git").exists():
            return str(folder / ".git")
        if (folder / "HEAD").is_file() and (folder / "objects").is_dir():
            return str(folder)
    raise BadSettings(f"{repository} is not in a git repository")
