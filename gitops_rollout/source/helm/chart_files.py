"""Read a chart, its dependencies and values files from a commit.

A dependency is vendored under `charts/`, as a folder or an archive. If it is not, it is added as by `helm
dependency build`: from a `file://` folder of the repository, or from a chart repository that the settings
allow. Symbolic links are followed to files of the repository only.

Problem codes: HELM_NOT_FOUND, HELM_REMOTE, OUT_OF_BOUNDS, LIMIT.
"""

import hashlib
import json
import posixpath
import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import astuple, dataclass, field

from gitops_rollout import __version__
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, at, mapping, sequence, text
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.infra.ports import Entry, Trees
from gitops_rollout.source.helm.archives import (
    Budget,
    Chart,
    check_depth,
    is_safe_path,
    iter_files,
    unpack,
    unpack_subcharts,
)
from gitops_rollout.source.helm.release import NotRendered, RemoteChart, resolve_path
from gitops_rollout.source.helm.remote_charts import ChartAccess, RemoteCharts
from gitops_rollout.source.symlinks import REGULAR, SYMLINK, OutOfBounds, resolve_symlink

_CHART_FILE = "Chart.yaml"
_CHART_FILES = re.compile(r"((?:charts/[^/]+/)*)Chart\.yaml")
_LOCAL = "file://"


def is_chart(repository: Trees, commit: str, path: str) -> bool:
    """Return whether the folder `path` is a chart."""
    return bool(read_chart_name(repository, commit, path))


def read_chart_name(repository: Trees, commit: str, path: str) -> str:
    """Return the name of the chart in the folder `path`; empty if it is not a chart."""
    return text(at(_parse(repository.read(commit, posixpath.join(path, _CHART_FILE))), "name"))


def parse_chart_files(chart: Chart) -> dict[str, Json]:
    """Return the Chart.yaml of a chart and of each subchart, by its folder: empty, or ending in a slash.

    The dependencies in an older chart's requirements.yaml are added to it.
    """
    files = dict(iter_files(chart))
    return {
        match[1]: mapping(_parse(raw)) | mapping(_parse(files.get(f"{match[1]}requirements.yaml")))
        for path, raw in files.items()
        if (match := _CHART_FILES.fullmatch(path))
    }


@dataclass(frozen=True)
class ChartFiles:
    """The charts and values files of one commit. Every method raises NotRendered."""

    repository: Trees
    commit: str
    cache: Cache
    _folders: dict[str, dict[str, Entry]] = field(default_factory=dict)
    _inputs: dict[str, dict[str, str]] = field(default_factory=dict)
    remote: RemoteCharts | None = None
    _dependencies: dict[str, list[RemoteChart]] = field(default_factory=dict)
    """The remote dependencies of each folder that `list_inputs` has seen."""

    def find_file(self, path: str) -> Entry:
        """Return the regular file at `path`, or the one that a link there leads to."""
        folder = posixpath.dirname(path)
        if folder not in self._folders:
            listing = self.repository.folder(self.commit, folder)
            self._folders[folder] = {entry.path: entry for entry in listing}
        entry = self._folders[folder].get(path)
        if entry is None or entry.is_folder:
            raise NotRendered("HELM_NOT_FOUND", f"there is no file {path} in the repository")
        return self._follow(entry)

    def list_inputs(self, path: str, depth: int = 0) -> dict[str, str]:
        """Return the object id, by path, of a chart and of everything outside it that it includes.

        A chart that was seen before is not read again.
        """
        check_depth(path, depth)
        if path.endswith(".tgz"):
            archive = self.find_file(path)
            return {path: archive.oid, archive.path: archive.oid}
        if path not in self._inputs:
            tree = self.repository.tree(self.commit, path) or ""
            links, siblings, *remote = self._list_references(path, tree)
            self._dependencies[path] = [RemoteChart(*fields) for fields in remote]
            inputs = {path: tree} | {target.path: target.oid for target in map(self.find_file, links)}
            for sibling in siblings:
                inputs |= self.list_inputs(sibling, depth + 1)
            self._inputs[path] = inputs
        return self._inputs[path]

    def _list_remote_dependencies(self, path: str) -> list[RemoteChart]:
        return [chart for folder in self.list_inputs(path) for chart in self._dependencies.get(folder, ())]

    def collect(self, path: str | RemoteChart, budget: Budget, depth: int = 0) -> Chart:
        """Read the chart in the folder or archive `path`, or a remote one, with all its dependencies."""
        if isinstance(path, RemoteChart):
            remote = self.remote or RemoteCharts(ChartAccess(), None, self.cache)
            return unpack(remote.read_archive(path), path.url, budget, depth)
        check_depth(path, depth)
        if path.endswith(".tgz"):
            return unpack(self.repository.blob(self.find_file(path).oid), path, budget, depth)
        chart = self._read_folder(path, budget, depth)
        siblings = _find_siblings(chart, path)
        return {**chart, **{name: self.collect(sibling, budget, depth + 1) for name, sibling in siblings}}

    def _list_references(self, path: str, tree: str) -> list[list[str]]:
        """Return a chart's symbolic links, its `file://` dependencies, and then each remote one."""
        key = f"chart-{hashlib.sha256(json.dumps([__version__, path, tree]).encode()).hexdigest()}"
        raw = self.cache.get(key)
        if raw is None:
            siblings = [sibling for _, sibling in _find_siblings(self._read_folder(path, Budget(), 0), path)]
            links = [entry.path for entry in self.repository.walk(self.commit, path) if entry.mode == SYMLINK]
            local = [sibling for sibling in siblings if isinstance(sibling, str)]
            remote = [astuple(sibling) for sibling in siblings if isinstance(sibling, RemoteChart)]
            raw = json.dumps([links, local, *remote]).encode()
            self.cache.put(key, raw)
        references: list[list[str]] = json.loads(raw)
        return references

    def _read_folder(self, path: str, budget: Budget, depth: int) -> Chart:
        if self.repository.tree(self.commit, posixpath.join(path, _CHART_FILE)) is None:
            message = (
                f"there is no {posixpath.join(path, _CHART_FILE)} in the repository. Commit the chart there"
            )
            raise NotRendered("HELM_NOT_FOUND", message)
        files = {}
        for entry in self.repository.walk(self.commit, path):
            if not is_safe_path(entry.path):
                raise NotRendered("NAME", f"{path} holds a file whose name cannot be printed; rename it")
            target = self._follow(entry)
            budget.spend(target.size or 0)
            raw = files[entry.path.removeprefix(f"{path}/")] = self.repository.blob(target.oid)
            if target.size is None:
                budget.spend(len(raw))
        return unpack_subcharts(files, path, budget, depth)

    def _follow(self, entry: Entry) -> Entry:
        if entry.mode in REGULAR:
            return entry
        if entry.mode != SYMLINK:
            raise NotRendered("OUT_OF_BOUNDS", f"{entry.path} is a submodule, which is not read")
        try:
            return resolve_symlink(self.repository, self.commit, entry)
        except OutOfBounds as error:
            message = f"{entry.path}: {error}. To share a chart, make it a {_LOCAL} dependency"
            raise NotRendered("OUT_OF_BOUNDS", message) from None


def _find_siblings(chart: Chart, path: str) -> Iterator[tuple[str, str | RemoteChart]]:
    """Yield, for each dependency that is not vendored, its place in the chart and where it comes from."""
    for prefix in (match[1] for name in chart if (match := _CHART_FILES.fullmatch(name))):
        folder = posixpath.join(path, prefix).rstrip("/")
        present = set(_list_subcharts(chart, prefix))
        declared = (_parse(chart.get(f"{prefix}{name}")) for name in (_CHART_FILE, "requirements.yaml"))
        for dependency in (entry for value in declared for entry in sequence(at(value, "dependencies"))):
            name, origin = text(at(dependency, "name")), text(at(dependency, "repository"))
            if name in present:
                continue
            is_relative = origin.startswith(_LOCAL) and not origin.startswith(f"{_LOCAL}/")
            sibling: str | RemoteChart | None = None
            if is_relative:
                sibling = resolve_path(folder, origin.removeprefix(_LOCAL))
            elif origin.startswith(("oci://", "https://", "http://")):
                sibling = _resolve_remote(dependency, _parse(chart.get(f"{prefix}Chart.lock")), folder)
            if sibling is None:
                message = (
                    f"the dependency {name[:60]!r} is not vendored, and has no URL. Run `helm "
                    f"dependency build {shlex.quote(folder or '.')}` and commit its charts folder"
                )
                raise NotRendered("HELM_REMOTE", message)
            present.add(name)
            yield f"{prefix}charts/local-{len(present)}.tgz", sibling


def _resolve_remote(dependency: Json, lock: Json, folder: str) -> RemoteChart:
    """Take the dependency's version if it is exact, and otherwise that of Chart.lock."""
    name = text(at(dependency, "name"))
    url = text(at(dependency, "repository"))
    locked = (entry for entry in sequence(at(lock, "dependencies")) if at(entry, "name") == name)
    with suppress(NotRendered):
        return RemoteChart.parse(url, name, text(at(dependency, "version")))
    try:
        return RemoteChart.parse(url, name, text(at(next(locked, dependency), "version")))
    except NotRendered as error:
        message = (
            f"{error}, or run `helm dependency build {shlex.quote(folder or '.')}` and commit the result"
        )
        raise NotRendered("HELM_REMOTE", message) from None


def _list_subcharts(chart: Chart, prefix: str) -> Iterator[str]:
    """Yield the names of the charts that are vendored in the (sub)chart at `prefix`."""
    for name, content in chart.items():
        if re.fullmatch(rf"{re.escape(prefix)}charts/[^/]+(/Chart\.yaml|\.tgz)", name):
            yield text(
                at(_parse(content if isinstance(content, bytes) else content.get(_CHART_FILE)), "name")
            )


def _parse(content: bytes | Chart | None) -> Json:
    return load_single_or_none(content, Limits()) if isinstance(content, bytes) else None
