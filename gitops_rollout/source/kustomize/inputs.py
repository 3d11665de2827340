"""Collect the files that a build reads, and explain why one cannot be read.

Only these files are copied for kustomize and enter the build's cache key, so a change to any other file
builds nothing. Each kustomization is looked at once, however many overlays include it.
"""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout import __version__
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.infra.ports import SUBMODULE, Entry, Trees
from gitops_rollout.source.classify.classification import CACHE_FORMAT
from gitops_rollout.source.file_discovery import KUSTOMIZATIONS, is_within, parent_folder
from gitops_rollout.source.kustomize.kustomization_file import (
    Kustomization,
    NotBuilt,
    check_plugins,
    dump_values,
    load_values,
    read_kustomization,
)
from gitops_rollout.source.symlinks import REGULAR, SYMLINK, OutOfBounds, resolve_symlink

_PLUGIN_FOLDER_FIELDS = frozenset({"apiversion", "bases", "kind", "metadata", "resources"})


@dataclass(frozen=True, slots=True)
class InputFile:
    """A file that a build reads."""

    oid: str
    checked: bytes | None = None
    """The content as we parsed and checked it, for a file that kustomize must not parse differently."""


@dataclass(slots=True)
class DirectInputs:
    """The files that one kustomization reads itself, by path, and the folders that it includes."""

    files: dict[str, InputFile] = field(default_factory=dict)
    folders: list[str] = field(default_factory=list)


class InputFinder:
    """Reads the kustomizations of one commit, inside and outside the configured folders.

    `known_files`, by path, were listed already and need no lookup.
    """

    def __init__(
        self,
        repository: Trees,
        commit: str,
        known_files: Mapping[str, Entry],
        limits: Limits,
        cache: Cache,
    ) -> None:
        self._repository, self._commit, self._limits, self._cache = repository, commit, limits, cache
        self._known_files = known_files
        self._cache_scope = f"{__version__} {CACHE_FORMAT} {limits}"
        self._listings: dict[str, dict[str, Entry]] = {}
        self._parsed: dict[str, Kustomization] = {}
        self._inputs: dict[str, DirectInputs] = {}

    def find_kustomization_file(self, path: str) -> Entry | None:
        """Return a folder's kustomization file; None if it has none or is not a folder."""
        return next(iter(self._find_kustomization_files(path)), None)

    def parse(self, file: Entry) -> Kustomization:
        """Parse a kustomization file. Raises NotBuilt."""
        if file.path not in self._parsed:
            if file.mode not in REGULAR:
                raise NotBuilt("OUT_OF_BOUNDS", "a kustomization that is a link is not followed")
            if (file.size or 0) > self._limits.file_bytes:
                raise NotBuilt("LIMIT", f"more than {self._limits.file_bytes} bytes (limits.fileBytes)")
            self._parsed[file.path] = self._parse_through_cache(file)
        return self._parsed[file.path]

    def direct_inputs(self, kustomization: Kustomization) -> DirectInputs:
        """Return the inputs of a kustomization as it is written. Raises NotBuilt."""
        if kustomization.folder not in self._inputs:
            self._inputs[kustomization.folder] = self.collect(kustomization)
        return self._inputs[kustomization.folder]

    def collect(self, kustomization: Kustomization) -> DirectInputs:
        """Collect the inputs of a kustomization. Raises NotBuilt."""
        inputs, folder = DirectInputs(), kustomization.folder
        if len(self._find_kustomization_files(folder)) > 1:
            raise NotBuilt("KUSTOMIZE_FAILED", f"{folder or '.'} has several kustomization files; keep one")
        for path in kustomization.resource_paths:
            if self.find_kustomization_file(path) is not None:
                inputs.folders.append(path)
            elif (file := self._find_file(path, folder)) is not None:
                inputs.files[path] = file
            else:
                message = f"{path} is not in the repository, and nothing is fetched"
                raise NotBuilt("KUSTOMIZE_REMOTE", message, "resources")
        self._add_files(inputs, kustomization.file_paths, folder)
        self._add_plugins(inputs, kustomization)
        return inputs

    def _find_kustomization_files(self, folder: str) -> list[Entry]:
        if folder in self._known_files:
            return []
        paths = [f"{folder}/{name}".removeprefix("/") for name in KUSTOMIZATIONS]
        files = self._list(folder) if self._known_files.keys().isdisjoint(paths) else self._known_files
        return [files[path] for path in paths if path in files]

    def _parse_through_cache(self, file: Entry) -> Kustomization:
        folder = parent_folder(file.path)
        inputs = json.dumps([self._cache_scope, file.oid, folder])
        key = f"kustomization-{hashlib.sha256(inputs.encode()).hexdigest()}"
        if (cached := self._cache.get(key)) is not None:
            value, resources, files, plugins, commented = json.loads(cached)
            return Kustomization(
                folder, value, tuple(resources), None, tuple(files), tuple(plugins), tuple(commented)
            )
        raw = to_utf8(self._repository.blob(file.oid))
        parsed = read_kustomization(raw, folder, self._limits)
        # A generator's literals or an inline patch may hold the values of a Secret.
        if parsed.refusal is None and b"secret" not in raw.lower():
            paths = (parsed.resource_paths, parsed.file_paths, parsed.plugin_paths, parsed.commented_paths)
            self._cache.put(key, json.dumps([parsed.value, *paths]).encode())
        return parsed

    def _add_files(self, inputs: DirectInputs, paths: tuple[str, ...], folder: str) -> None:
        for path in paths:
            # kustomize reports a missing file, with the field that names it.
            if (file := self._find_file(path, folder)) is not None:
                inputs.files.setdefault(path, file)

    def _add_plugins(self, inputs: DirectInputs, kustomization: Kustomization) -> None:
        waiting = [(path, kustomization.folder) for path in kustomization.plugin_paths]
        while waiting:
            path, listed_in = waiting.pop()
            entry = self.find_kustomization_file(path)
            if entry is None:
                self._add_plugin_file(inputs, path, listed_in, kustomization.folder)
            elif entry.path not in inputs.files:
                listing = self.parse(entry)
                if listing.refusal is not None or not listing.fields <= _PLUGIN_FOLDER_FIELDS:
                    message = (
                        f"{entry.path} does more than list files of the repository, so its plugins cannot "
                        "be checked before they run; list their files directly"
                    )
                    raise NotBuilt("KUSTOMIZE_FORBIDDEN", message)
                inputs.files[entry.path] = InputFile(entry.oid, dump_values(listing.value))
                waiting += [(resource, path) for resource in listing.resource_paths]

    def _add_plugin_file(self, inputs: DirectInputs, path: str, listed_in: str, used_in: str) -> None:
        file = self._find_file(path, listed_in)
        if file is None:
            message = f"the plugin configuration {path} is not in the repository"
            raise NotBuilt("KUSTOMIZE_FORBIDDEN", message)
        try:
            configurations = load_values(self._repository.blob(file.oid), self._limits)
            paths = check_plugins(configurations, used_in)
        except NotBuilt as error:
            raise NotBuilt(error.problem.code, f"{path}: {error.problem.message}") from None
        inputs.files[path] = InputFile(file.oid, dump_values(*configurations))
        self._add_files(inputs, paths, used_in)

    def _find_file(self, path: str, folder: str) -> InputFile | None:
        """Find a file that the kustomization in `folder` names; None if nothing is at `path`."""
        entry = self._find_entry(path)
        if entry is None:
            return None
        if entry.is_folder:
            raise NotBuilt("KUSTOMIZE_FAILED", f"{path} is a folder without a kustomization; list its files")
        if entry.mode == SUBMODULE:
            raise NotBuilt("KUSTOMIZE_REMOTE", f"{entry.path} is a submodule, and nothing is fetched")
        if entry.mode == SYMLINK:
            try:
                entry = resolve_symlink(self._repository, self._commit, entry)
            except OutOfBounds as error:
                raise NotBuilt("KUSTOMIZE_FAILED", f"{entry.path}: {error}") from None
        for outside in (path, entry.path):
            if not is_within(outside, {folder: None}):
                message = (
                    f"{outside} is outside {folder}, and kustomize reads files only in or below the folder "
                    "of their kustomization. Move the file, or list a folder whose kustomization has it"
                )
                raise NotBuilt("KUSTOMIZE_FAILED", message)
        return InputFile(entry.oid)

    def _find_entry(self, path: str) -> Entry | None:
        """Return the entry at `path`, or the link or submodule on the way to it."""
        if not path or {"..", ".git"} & set(path.split("/")):
            return None
        entry = self._known_files.get(path) or self._list(parent_folder(path)).get(path)
        while entry is None and (path := parent_folder(path)):
            above = self._list(parent_folder(path)).get(path)
            if above is not None:
                return above if above.mode in (SYMLINK, SUBMODULE) else None
        return entry

    def _list(self, folder: str) -> Mapping[str, Entry]:
        if folder not in self._listings:
            entries = self._repository.folder(self._commit, folder)
            self._listings[folder] = {entry.path: entry for entry in entries}
        return self._listings[folder]
