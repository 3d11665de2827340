"""Name the parts of a source that were not read, and find out whether they changed.

The reader reports each folder or file that it leaves out with a warning. If such a part differs between two
versions, a comparison cannot tell that nothing restarts.
"""

import posixpath
import re
from collections.abc import Iterable, Iterator

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.ports import Entry
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.source.symlinks import REGULAR, SYMLINK

_READ_NAME = re.compile(r"([^./][^/]*/)*[^./][^/]*\.(ya?ml|json)", re.IGNORECASE)
"""Matches the paths that a pass reads: a manifest's extension, and no hidden part."""
_MANIFEST_LIKE_NAME = re.compile(r"\.(ya?ml|json|libsonnet|cue|j2|jinja|tpl|tmpl|gotmpl|txt)|^[^.]*$", re.I)
_API_VERSION = re.compile(rb"""\bapiVersion["']?\s*:""")
_FILE_SKIPPED = (
    "this looks like a manifest, but only *.yaml, *.yml and *.json files are read, and no name that starts "
    "with a dot; rename it, or commit its rendered output"
)


def is_unread(warning: Problem) -> bool:
    """Return whether a warning names a file or folder that may hold objects and was not read."""
    # JSON_SKIPPED is for a file that was read, and holds no object.
    return warning.code.endswith("_SKIPPED") and warning.code != "JSON_SKIPPED"


def find_unread_manifests(
    location: Location, reader: SourceReader, warnings: Iterable[Problem]
) -> Iterator[Problem]:
    """Warn about the templates, hidden files and linked folders that a pass does not open."""
    paths = () if location.is_single_file else location.paths
    unopened = [
        entry
        for path in paths
        for entry in location.tree.walk(location.commit, path)
        if entry.path.isprintable() and entry.path != path
        if not _READ_NAME.fullmatch(entry.path.removeprefix(path).lstrip("/"))
    ]
    limit = reader.parser.limits.file_bytes
    messages = {
        entry.path: _FILE_SKIPPED for entry in unopened if _looks_like_manifest(location, entry, limit)
    }
    messages |= _find_linked_folders(location, unopened)
    if not messages:
        return
    # A build may read any name, and other warnings already cover their own files.
    covered = dict.fromkeys(path for build in reader.list_builds(location.commit) for path in build.inputs)
    covered |= dict.fromkeys(warning.file.removesuffix(".") for warning in warnings if warning.file)
    for path, message in messages.items():
        if path not in covered and not is_within(path, covered):
            yield Problem(file=path, code="FILE_SKIPPED", message=message)


def _looks_like_manifest(location: Location, entry: Entry, max_bytes: int) -> bool:
    return (
        entry.mode in REGULAR
        and (entry.size or 0) <= max_bytes
        and _MANIFEST_LIKE_NAME.search(posixpath.basename(entry.path)) is not None
        and _API_VERSION.search(to_utf8(location.tree.blob(entry.oid))) is not None
    )


def _find_linked_folders(location: Location, entries: Iterable[Entry]) -> dict[str, str]:
    """Return a message for each folder that only a symbolic link brings below the paths."""
    tree, paths, messages = location.tree, dict.fromkeys(location.paths), {}
    for link in (entry for entry in entries if entry.mode == SYMLINK):
        written = tree.blob(link.oid).decode(errors="replace")
        target = posixpath.normpath(posixpath.join(posixpath.dirname(link.path), written))
        is_in_tree = target.isprintable() and target.partition("/")[0] not in ("", ".", "..")
        is_read = target in paths or is_within(target, paths)
        if is_in_tree and not is_read and tree.folder(location.commit, target):
            messages[target] = f"the link {link.path} to this folder is not followed; add it to source.paths"
    return messages


def differs(file: str, location: Location, other: Location) -> bool:
    """Return whether a file or folder of `location` is different at the same place in `other`, or missing."""
    place = location.relative(file)
    return location.object_id(place) != other.object_id(place)
