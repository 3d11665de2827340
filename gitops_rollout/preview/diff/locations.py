"""Open an argument of `diff` or `validate`: a folder, a file, a pipe, standard input or a Git revision.

A pass sees a whole repository and reads some folders of it. A folder on disk is therefore opened as part of
its checkout, so that `../base` and the paths in the settings mean what they mean in a pass.
"""

import os
import posixpath
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.infra.git.local_trees import CommitTree, DiskTree, find_checkout
from gitops_rollout.infra.ports import Trees
from gitops_rollout.source.file_discovery import KUSTOMIZATIONS
from gitops_rollout.source.helm.release import NamedChart

STANDARD_INPUT = "-"
_BUILD_FILES = (*KUSTOMIZATIONS, "Chart.yaml")
_PATH = re.compile(rb"[-\w./]+")


@dataclass(frozen=True, slots=True)
class Location:
    """A tree of files, and the folders of it to read."""

    tree: Trees
    paths: tuple[str, ...]
    prefix: str
    """How messages write the folder `origin`, such as `specs/` or `main:`."""
    origin: str = ""
    """The folder of the tree that the user named."""
    commit: str = ""
    is_single_file: bool = False
    chart: NamedChart | None = None
    """How to render the folder, if it is a chart that the user named."""
    named_files: frozenset[str] = frozenset()
    """Those of `paths` that are files, if several arguments are read together."""
    root: Path | None = None
    """The absolute folder that the tree starts at; None for a stream or a Git revision."""
    dropped: frozenset[str] = frozenset()
    """The folders that have lost their last reference since the other side of a comparison."""
    pipeline: Pipeline | None = None
    """Set if its own settings file differs from the one in use."""

    def relative(self, path: str) -> str:
        """Return a path relative to the folders that are read, which also applies to another location."""
        return posixpath.relpath(f"/{path}", f"/{self._base}")

    def object_id(self, relative: str) -> str | None:
        """Return the ID of the content at a relative path; None if there is nothing."""
        return self.tree.tree(self.commit, self.resolve(relative))

    def resolve(self, relative: str) -> str:
        """Return the path in the tree for a result of `relative`."""
        return posixpath.normpath(posixpath.join("/", self._base, relative)).lstrip("/")

    @property
    def _base(self) -> str:
        return posixpath.commonpath(self.paths)


def display_name(file: str, prefix: str, origin: str) -> str:
    """Write the path of a location's file so that users can open it, or pass it to `git show`."""
    below = posixpath.relpath(f"/{file}", f"/{origin}") if origin else file
    return posixpath.normpath(prefix + below) if prefix.endswith("/") else prefix + below


def open_location(
    stack: ExitStack, argument: str, folder: str, source_paths: Sequence[str], max_file_bytes: int
) -> Location:
    """Open an argument until `stack` is closed. Raises BadSettings if it names nothing.

    In a Git revision, or at the root of a checkout, `folder` is read. Without it, the pipeline's
    `source_paths` are read, and without those everything.
    """
    path = Path(os.path.expanduser(argument))
    folder = posixpath.normpath(folder).strip("/") if folder else ""
    if argument == STANDARD_INPUT:
        content = sys.stdin.buffer.read(max_file_bytes + 1) if sys.stdin else b""
        return _open_stream(stack, Path("<stdin>"), content)
    if os.path.isdir(path):
        return _open_folder(path, folder, source_paths, max_file_bytes)
    if os.path.isfile(path) and path.name in _BUILD_FILES:
        return _open_folder(path.parent, ".", source_paths, max_file_bytes)
    if os.path.isfile(path) and not path.is_symlink():
        tree_of_file, root = DiskTree(path.parent, path.name), path.parent.resolve()
        return Location(tree_of_file, ("",), f"{path.parent}/", is_single_file=True, root=root)
    if os.path.exists(path):
        return _open_stream(stack, path, _read_file(path, max_file_bytes))
    try:
        tree = stack.enter_context(closing(CommitTree(Path(), argument)))
    except BadSettings as error:
        message = f"{argument!r} is neither a file nor a folder, nor a git revision: {error}"
        raise BadSettings(message) from None
    wanted = [folder] if folder else [path for path in source_paths if tree.tree(tree.commit, path)]
    return Location(tree, _as_tree_paths(wanted), f"{argument}:", commit=tree.commit)


def is_in_source(argument: str, folder: str, source_paths: Sequence[str]) -> bool:
    """Return whether a pipeline with these paths reads what an argument names. For a stream, assume so."""
    path = Path(os.path.expanduser(argument))
    if not (os.path.isdir(path) or os.path.isfile(path)):
        below = Path("/", os.path.normpath(folder))
        return not folder or any(below.is_relative_to(Path("/", known)) for known in source_paths)
    named = (path / folder if os.path.isdir(path / folder) else path).resolve()
    return any(
        os.path.isdir(named / known) or any(named.is_relative_to(root / known) for root in named.parents)
        for known in source_paths
    )


def _open_folder(path: Path, folder: str, source_paths: Sequence[str], max_file_bytes: int) -> Location:
    named = path.resolve()
    root = find_checkout(named) or _guess_root(named, source_paths, max_file_bytes)
    origin = _as_tree_paths([named.relative_to(root).as_posix()])[0]
    # `diff HEAD specs --path specs` names the folder twice, and `diff HEAD . --path specs` once.
    candidates = [folder] if folder else [] if origin else source_paths
    inside = [posixpath.join(origin, below) for below in candidates if os.path.isdir(named / below)]
    if folder and not inside and not origin and (root / ".git").exists():
        raise BadSettings(f"--path: there is no folder {folder} in {path}")
    return Location(DiskTree(root), _as_tree_paths(inside or [origin]), f"{path}/", origin, root=root)


def _as_tree_paths(folders: Sequence[str]) -> tuple[str, ...]:
    """Normalize folders as `source.paths` are: the root is the empty path."""
    normalized = (posixpath.normpath(folder) for folder in folders or [""])
    return tuple("" if folder == "." else folder for folder in normalized)


def _guess_root(folder: Path, source_paths: Sequence[str], max_file_bytes: int) -> Path:
    """Choose the folder that stands in for the repository when there is no checkout, as in an archive.

    It is the one that the pipeline's paths start from, or else the nearest that holds all of the bases.
    """
    if any(path and os.path.isdir(folder / path) for path in source_paths):
        return folder
    for parent in folder.parents:
        if any(path and folder.is_relative_to(parent / path) for path in source_paths):
            return parent
    reached, waiting = [folder], [folder]
    while waiting:
        for target in _find_parent_references(waiting.pop(), max_file_bytes):
            if not any(target.is_relative_to(known) for known in reached):
                reached.append(target)
                waiting.append(target)
    return Path(os.path.commonpath(reached))


def _find_parent_references(folder: Path, max_file_bytes: int) -> Iterator[Path]:
    """Yield the bases and files that the kustomizations and charts below a folder refer to with `..`."""
    for parent, _, names in os.walk(folder):
        for file in (Path(parent, name) for name in names if name in _BUILD_FILES):
            is_readable = os.path.isfile(file) and os.access(file, os.R_OK)
            content = _read_file(file, max_file_bytes) if is_readable else b""
            for word in {word for word in _PATH.findall(content) if b".." in word}:
                target = Path(os.path.normpath(Path(parent, word.decode().lstrip("/"))))
                if any(os.path.isfile(target / name) for name in ("", *_BUILD_FILES)):
                    yield target


def read_values_file(path: Path, locations: Sequence[Location], max_bytes: int) -> list[bytes]:
    """Read a Helm values file for each location: from a Git revision that has it, or else from disk."""
    root, absolute = find_checkout(Path.cwd()), path.resolve()
    in_checkout = absolute.relative_to(root).as_posix() if root and absolute.is_relative_to(root) else ""
    committed = [
        location.tree.read(location.commit, in_checkout) if location.commit and in_checkout else None
        for location in locations
    ]
    on_disk = _read_file(path, max_bytes) if None in committed else b""  # once, since it may be a pipe
    contents = [on_disk if content is None else content for content in committed]
    if any(len(content) > max_bytes for content in contents):
        raise BadSettings(f"{path} has more than {max_bytes} bytes (limits.fileBytes)")
    return contents


def _read_file(path: Path, max_bytes: int) -> bytes:
    try:
        with path.open("rb") as file:
            return file.read(max_bytes + 1)
    except OSError as error:
        raise BadSettings(f"{path} cannot be read: {error.strerror}") from None


def _open_stream(stack: ExitStack, path: Path, content: bytes) -> Location:
    """Store what can be read only once as a file, which the reader then checks like any other."""
    # A shell hides the failure of the command in `<(…)`, and no input would read as "everything is deleted".
    if not content.strip() and path != Path(os.devnull):
        raise BadSettings(
            f"{path} is empty: the command that writes to it may have failed. "
            f"If you mean no objects, name {os.devnull}"
        )
    folder = Path(stack.enter_context(TemporaryDirectory(prefix="gitops-rollout-")))
    (folder / path.name).write_bytes(content)
    return Location(DiskTree(folder, path.name), ("",), f"{path.parent}/", is_single_file=True)
