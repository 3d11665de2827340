"""Decide whether a release, a folder or a file that `diff` has not rendered may have a model server.

The signs are its name, and an engine's image, a GPU or a serving kind in its inputs. An engine's name in an
address is none: proxies and web interfaces have those too.
"""

import posixpath
import re
from collections.abc import Iterable, Iterator, Set
from fnmatch import fnmatchcase
from itertools import chain

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, at, sequence, text
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.preview.diff.without_policy.inventory import Inventory
from gitops_rollout.preview.diff.without_policy.release_values import list_files, read_release
from gitops_rollout.source.file_discovery import parent_folder
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.model_servers import names_server, shows_server
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.source.survey.chart_renderer import Release
from gitops_rollout.source.survey.targets import Target
from gitops_rollout.source.survey.units import contains

_NAMES_REMOTE_PART = re.compile(rb"helmCharts|dependencies:|[-\[] *[\"']?\w+://")
_HELMFILE_CHART = re.compile(r"chart: *[./]*([\w./-]+)")


def files_may_serve(builder: Builder, paths: Iterable[str]) -> bool:
    for path in paths:
        content = builder.contents.get(path, b"")
        if "/crds/" not in path and shows_server(content):
            return True
        if _NAMES_REMOTE_PART.search(content) and any(map(names_server, _list_remote_names(content))):
            return True
    return False


def _list_remote_names(content: bytes) -> Iterator[str]:
    """Yield the names of a chart's dependencies, or of a kustomization's charts and remote bases."""
    value = load_single_or_none(content, Limits())
    for entry in (*sequence(at(value, "helmCharts")), *sequence(at(value, "dependencies"))):
        yield from (text(at(entry, field)) for field in ("name", "releaseName", "alias"))
    for resource in map(text, (*sequence(at(value, "resources")), *sequence(at(value, "bases")))):
        if "://" in resource:
            yield from resource.partition("?")[0].split("/")[4:]  # without the host and the owner


def file_may_serve(builder: Builder, path: str) -> bool:
    """Judge a file by itself, and by its chart or else the values beside it."""
    if any(map(names_server, path.split("/")[-2:])) or shows_server(builder.read_text(path).encode()):
        return True
    if charts := [chart for chart in builder.charts if contains(chart, path)]:
        prefix = posixpath.join(min(charts, key=len), "")
    else:
        prefix = f"{parent_folder(path)}/values"
    return files_may_serve(builder, (other for other in builder.contents if other.startswith(prefix)))


def spec_may_serve(name: str, spec: Json) -> bool:
    """Judge a sync object by its name, its paths and charts, and its values and patches."""
    fields = find_fields(spec, ("path", "chart", "values", "valuesObject"), nested=False)
    names = [name, *(text(value) for field, value in fields if field in ("path", "chart"))]
    return any(map(names_server, names)) or shows_server(emit(spec).encode())


def target_may_serve(target: Target) -> bool:
    if target.is_assumed:  # of the charts, only those with a server are assumed
        return target.is_chart or files_may_serve(target.builder, target.inputs)
    files = [*target.inputs]
    if target.is_chart and "path" in target.source:
        files += list_files(target.builder, [target.folder])
    return spec_may_serve(target.title, target.source) or files_may_serve(target.builder, files)


def list_affected(target: Target, edits: Set[str]) -> frozenset[str]:
    """Return the edited inputs of a target, and all inputs of the kustomizations that name them."""
    builder = target.builder
    parsed = {
        folder: builder.kustomizations[folder] for folder in target.inputs & builder.kustomizations.keys()
    }
    named = {
        folder: {*each.resource_paths, *each.file_paths, builder.kustomization_file(folder)}
        for folder, each in parsed.items()
    }
    folders = {folder for folder, paths in named.items() if paths & edits}
    # A component changes the objects of its users.
    if any(parsed[folder].is_component for folder in folders):
        return target.inputs
    return builder.list_inputs([*folders, *edits])


def remote_parts_may_serve(target: Target, manifests: Set[str]) -> bool:
    """Judge a folder's remote bases and charts by all its inputs but the `manifests` that were built."""
    builder = target.builder
    paths = set(target.inputs - manifests)
    for folder in target.inputs & builder.kustomizations.keys():
        parsed = builder.kustomizations[folder]
        for _, name in find_fields(parsed.value, ("valuesFile",)):
            paths.add(resolve_path(folder, text(name)) or "")
        components = {resolve_path(folder, text(name)) for name in sequence(parsed.value.get("components"))}
        if not components.issubset(parsed.resource_paths):  # a remote one may change the built objects
            paths |= builder.list_inputs([folder])
    return files_may_serve(builder, paths)


def reader_may_serve(side: Inventory, title: str) -> bool:
    """Judge a sync object, a helmfile or a kustomization that is not built by the files that it may read."""
    builder = side.builder
    if any(spec_may_serve(title, spec) for (_, other), spec in side.unfollowed.items() if other == title):
        return True
    patterns = [end for end, other in side.unbuilt_inputs.items() if other == title]
    patterns += _HELMFILE_CHART.findall(decode(builder.contents.get(title, b""), "replace"))
    paths = (path for path in builder.contents if any(matches_end(path, end) for end in patterns))
    return files_may_serve(builder, chain((title, builder.kustomization_file(title)), paths))


def matches_end(path: str, pattern: str) -> bool:
    """Return whether a file, or a folder above it, ends with a pattern."""
    return fnmatchcase(f"/{path}/", f"*/{pattern}/*")


def release_may_serve(builder: Builder, release: Release) -> bool:
    summary = read_release(builder, release)
    names = (key_of(release.documents[0].value).name, text(at(summary, "chart", "name")))
    if any(map(names_server, names)) or any(shows_server(emit(part).encode()) for part in summary.values()):
        return True
    return files_may_serve(builder, list_files(builder, release.inputs))


def release_may_use(builder: Builder, release: Release, names: Set[str]) -> bool:
    """Return whether an object with one of these names may give a release its values, or reach its server."""
    if not names:
        return False
    return lacks_values(release, names) or (
        _mentions(builder, release, names) and release_may_serve(builder, release)
    )


def lacks_values(release: Release, names: Set[str]) -> bool:
    """Return whether a release takes values from an object with one of these names that was not found."""
    references = sequence(at(release.documents[0].value, "spec", "valuesFrom"))
    missing = names - {key_of(document.value).name for document in release.documents[1:]}
    return any(text(at(reference, "name")) in missing for reference in references)


def may_be_reloaded(builder: Builder, release: Release, names: Set[str]) -> bool:
    values = read_release(builder, release)["values"]
    return "reloader.stakater.com" in emit(values) and not names.isdisjoint(_list_named_objects(values))


def _list_named_objects(values: Json) -> Iterator[str]:
    """Yield the strings of the fields by which values may name a ConfigMap or a Secret."""
    fields = ("name", "secretName", "existingSecret", "secret", "configMap", "secretRef", "configMapRef")
    return (text(value) for _, value in find_fields(values, fields))


def _mentions(builder: Builder, release: Release, names: Set[str]) -> bool:
    contents = [emit(document.value).encode() for document in release.documents]
    contents += [builder.contents.get(path, b"") for path in list_files(builder, release.inputs)]
    return any(name.encode() in content for content in contents for name in names)
