"""Parse a kustomization file, and check that it is safe to build.

A build must not fetch anything or run code from the repository. Everything that a kustomization refers to
must therefore be a file or a folder of the repository, and its plugins must be kustomize's builtin ones.

Problem codes:

- KUSTOMIZE_REMOTE: it refers to something outside the repository.
- KUSTOMIZE_FORBIDDEN: it uses Helm or external plugins.
- KUSTOMIZE_FAILED: it is not a valid kustomization.
"""

import json
import posixpath
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import decode

# Field names are case-folded, because kustomize accepts any case.
_RESOURCE_FIELDS = ("resources", "bases", "components")
_PLUGIN_FIELDS = ("generators", "transformers", "validators")
_GENERATOR_FILES = ("env", "envs", "files")
_FILE_FIELDS = {
    "configmapgenerator": _GENERATOR_FILES,
    "configurations": (),
    "crds": (),
    "openapi": ("path",),
    "patches": ("path",),
    "patchesjson6902": ("path",),
    "patchesstrategicmerge": (),
    "replacements": ("path",),
    "secretgenerator": _GENERATOR_FILES,
}
"""The fields that name files: as strings, or under these keys of their entries."""
_PLUGIN_FILES = (*_GENERATOR_FILES, "path", "paths", "targetfilepath")
_HELM_FIELDS = ("helmchartinflationgenerator", "helmcharts")
_NO_HELM = (
    "kustomize does not run helm here; list a ChartRelease with this chart under resources instead "
    "(docs/guides/helm.md)"
)
_REMOTE = re.compile(
    r"https?:|[a-z][a-z0-9+.-]*:[:/]|//|[^/]*(@[^/]*:|:[^/]*@)|[^?]*\?(ref|version|timeout)=", re.IGNORECASE
)
"""Matches a remote reference: a URL, `//host`, `user@host:path`, or a query such as `?ref=`."""
_COMMENT = re.compile(r"(?:^|[ \t])#[# \t]*(.*)", re.MULTILINE)
_LIST_FIELD = re.compile(rf"(?:{'|'.join(_RESOURCE_FIELDS)}):")
_PATH = re.compile(r"[^\s\"',\[\]]+")
_ESCAPED_IN_YAML = re.compile(r"[\x7f-\uffff]")


@dataclass(frozen=True, slots=True)
class Kustomization:
    """A parsed kustomization file. All paths are relative to the repository."""

    folder: str
    value: Object
    resource_paths: tuple[str, ...]
    """Its resources, bases and components."""
    refusal: Problem | None = None
    """Why this file itself may not be built; None if it may."""
    file_paths: tuple[str, ...] = ()
    """The other files that it reads, such as patches."""
    plugin_paths: tuple[str, ...] = ()
    """The files and folders that configure its generators, transformers and validators."""
    commented_paths: tuple[str, ...] = ()
    """The list entries that are commented out."""

    @property
    def is_component(self) -> bool:
        """Whether it is a kustomize Component, which is never built on its own."""
        return self.value.get("kind") == "Component"

    @property
    def manifest_paths(self) -> set[str]:
        """The files that kustomize parses, as opposed to those whose bytes a generator may copy."""
        parsed = (each for each in _file_references(self.value) if "generator" not in each[0].casefold())
        return {*self.resource_paths, *_resolve_all(self.folder, parsed)}

    @property
    def fields(self) -> frozenset[str]:
        """The case-folded names of its fields that are not empty."""
        return frozenset(name.casefold() for name, member in self.value.items() if member)


class NotBuilt(Exception):
    """A folder could not be built, and is refused as a whole. `problem` says why."""

    def __init__(self, code: str, message: str, path: str = "") -> None:
        super().__init__(message)
        self.problem = Problem(path=path, code=code, message=message)


def read_kustomization(raw: bytes, folder: str, limits: Limits) -> Kustomization:
    """Parse the kustomization file of `folder`. Raises NotBuilt if it cannot be parsed."""
    values = load_values(raw, limits)
    if len(values) != 1 or not isinstance(values[0], dict):
        message = "a kustomization must be one mapping" if values else "it is empty; write `resources: []`"
        raise NotBuilt("KUSTOMIZE_FAILED", message)
    value = values[0]
    resources = [reference for field in _RESOURCE_FIELDS for reference in _strings(value, field)]
    plugins = [reference for field in _PLUGIN_FIELDS for reference in _strings(value, field)]
    plugin_files = [(field, name) for field, name in plugins if not _is_inline(name)]
    files = [*_file_references(value)]
    refusal = None
    try:
        for field, inline in plugins:
            if _is_inline(inline):
                files += _plugin_references(load_values(inline.encode(), limits), field)
        _refuse_helm(value)
        _refuse_remote(folder, [*resources, *plugin_files, *files])
    except NotBuilt as error:
        refusal = error.problem
    commented = [("", name) for name in _find_commented_entries(decode(raw, "replace"))]
    return Kustomization(
        folder,
        value,
        _resolve_all(folder, resources),
        refusal,
        _resolve_all(folder, files),
        _resolve_all(folder, plugin_files),
        _resolve_all(folder, commented),
    )


def _find_commented_entries(content: str) -> Iterator[str]:
    """Yield the first word after each `# -`, and the paths of each comment that has nothing but paths."""
    for comment in _COMMENT.findall(content):
        words = _PATH.findall(_LIST_FIELD.sub("", comment.partition("#")[0]).removeprefix("-"))
        if comment.startswith("-"):
            yield from words[:1]
        elif all("/" in word for word in words):
            yield from words


def load_values(raw: bytes, limits: Limits) -> list[Json]:
    """Parse the documents of a file. Raises NotBuilt."""
    try:
        return [document.value for document in load(raw, limits)]
    except Unreadable as error:
        raise NotBuilt(error.problem.code, error.problem.message) from None


def dump_values(*values: Json) -> bytes:
    """Serialize documents as JSON that kustomize's YAML parser accepts: it rejects surrogate escapes."""
    documents = "\n---\n".join(json.dumps(value, ensure_ascii=False) for value in values)
    return _ESCAPED_IN_YAML.sub(lambda match: f"\\u{ord(match[0]):04x}", documents).encode()


def check_plugins(configurations: Sequence[Json], folder: str) -> tuple[str, ...]:
    """Check the plugins that the kustomization in `folder` uses, and return the files that they read.

    Raises NotBuilt.
    """
    references = _plugin_references(configurations, "")
    _refuse_remote(folder, references)
    return _resolve_all(folder, references)


def _plugin_references(configurations: Sequence[Json], field: str) -> list[tuple[str, str]]:
    names = []
    for configuration in map(mapping, configurations):
        kind = text(configuration.get("kind"))
        if configuration.get("apiVersion") != "builtin":
            message = (
                f"{kind or 'an entry'} is not a builtin plugin (apiVersion: builtin), and no others run "
                "here; commit its output instead"
            )
            raise NotBuilt("KUSTOMIZE_FORBIDDEN", message, field)
        if kind.startswith("Helm"):
            raise NotBuilt("KUSTOMIZE_FORBIDDEN", _NO_HELM, field)
        names += [name for key in _PLUGIN_FILES for _, name in _file_names(configuration, key)]
        names += [name for _, name in _file_references(configuration)]
    return [(field, name) for name in names]


def _refuse_helm(value: Object) -> None:
    for field, member in value.items():
        if member and field.casefold() in _HELM_FIELDS:
            raise NotBuilt("KUSTOMIZE_FORBIDDEN", _NO_HELM, field)


def _refuse_remote(folder: str, references: Iterable[tuple[str, str]]) -> None:
    for field, name in references:
        if _resolve_in_repository(folder, name) is None:
            message = "only files and folders of this repository are built, nothing is fetched"
            raise NotBuilt("KUSTOMIZE_REMOTE", message, field)


def _file_references(value: Object) -> Iterator[tuple[str, str]]:
    """Yield (field, name) for each file that is neither a resource nor a plugin."""
    for field, member in value.items():
        if field.casefold() in _FILE_FIELDS:
            yield from _file_names({field: member}, field.casefold())
            for entry in map(mapping, member if isinstance(member, list) else [member]):
                for key in _FILE_FIELDS[field.casefold()]:
                    yield from ((f"{field}.{inner}", name) for inner, name in _file_names(entry, key))


def _file_names(value: Object, key: str) -> Iterator[tuple[str, str]]:
    for field, name in _strings(value, key):
        if not _is_inline(name):
            # A generator's file may be written as key=file.
            yield field, name.split("=", 1)[-1] if key == "files" else name


def _strings(value: Object, key: str) -> Iterator[tuple[str, str]]:
    """Yield (field as written, string) for the string or the strings under a case-folded key."""
    for field, member in value.items():
        if field.casefold() == key:
            entries = member if isinstance(member, list) else [member]
            yield from ((field, entry) for entry in entries if isinstance(entry, str) and entry)


def _is_inline(entry: str) -> bool:
    """Return whether an entry is a YAML document instead of a path."""
    return "\n" in entry or entry.startswith("{")


def _resolve_all(folder: str, references: Iterable[tuple[str, str]]) -> tuple[str, ...]:
    paths = (_resolve_in_repository(folder, name) for _, name in references)
    return tuple(path for path in paths if path is not None)


def _resolve_in_repository(folder: str, path_in_file: str) -> str | None:
    """Resolve a reference to a repository path; None if it leads outside the repository."""
    path = posixpath.normpath(posixpath.join(folder, path_in_file))
    if _REMOTE.match(path_in_file) or path == ".." or path.startswith(("../", "/")):
        return None
    return "" if path == "." else path
