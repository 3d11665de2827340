"""A file tree with proposed files added, so that they can be validated before they are written."""

import hashlib
import posixpath
from collections.abc import Iterator, Mapping

from gitops_rollout.onboarding.proposal.layout import contains
from gitops_rollout.ports import FOLDER, Entry, Trees


class OverlayTree:
    """The `Trees` of `base`, plus `files`, which maps new or changed paths to their content."""

    def __init__(self, base: Trees, files: Mapping[str, str]) -> None:
        self._base = base
        self._entries: dict[str, Entry] = {}
        self._blobs: dict[str, bytes] = {}
        for path, content in files.items():
            oid = _object_id(content)
            self._blobs[oid] = content.encode()
            self._entries[path] = Entry(path, "100644", oid, len(self._blobs[oid]))

    def tree(self, commit: str, path: str = "") -> str | None:
        """Return an ID that changes with the content at `path`."""
        original, added = self._base.tree(commit, path), self._added_below(path)
        if path in self._entries:
            return self._entries[path].oid
        return _object_id(repr((original, added))) if added else original

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        """List the direct entries of a folder."""
        entries = {entry.path: entry for entry in self._base.folder(commit, path)}
        for added in self._added_below(path):
            child = posixpath.join(path, added.path.removeprefix(path).lstrip("/").partition("/")[0])
            entries[child] = self._entries.get(child) or Entry(child, FOLDER, self.tree(commit, child) or "")
        return tuple(entries[name] for name in sorted(entries))

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        """List every file below `path`."""
        kept = (entry for entry in self._base.walk(commit, path) if entry.path not in self._entries)
        return iter(sorted((*kept, *self._added_below(path)), key=lambda entry: entry.path))

    def blob(self, oid: str) -> bytes:
        """Return a file's content by its ID."""
        return self._blobs[oid] if oid in self._blobs else self._base.blob(oid)

    def read(self, commit: str, path: str) -> bytes | None:
        """Return a file's content, or None if there is no file at `path`."""
        return self.blob(self._entries[path].oid) if path in self._entries else self._base.read(commit, path)

    def _added_below(self, path: str) -> list[Entry]:
        return [entry for entry in self._entries.values() if contains(path, entry.path)]


def _object_id(content: str) -> str:
    return hashlib.sha256(content.encode()).hexdigest()[:40]
