"""Generate the Applications of an Argo CD ApplicationSet from its list, Git and matrix generators."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import PurePosixPath

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.budget import Budget
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.infra.ports import Trees
from gitops_rollout.source.go_template import format_value, normalize_name, render_go_template
from gitops_rollout.workloads.observation.pod_labels import PodLabels

_PLACEHOLDER = re.compile(r"\{\{([^{}]*)\}\}")
REMOTE_SCHEMES = ("http://", "https://", "ssh://", "git@")


class NotGenerated(Exception):
    """The Applications cannot be derived from this repository. `reason` is a clause about the set."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


def generate_applications(
    application_set: Object, tree: Trees, commit: str, url: str, budget: Budget | None = None
) -> list[Object]:
    """Return the Applications, in the set's namespace. `url` is that of `tree`. Raises NotGenerated."""
    spec = mapping(application_set.get("spec"))
    generation = _Generation(tree, commit, url, spec.get("goTemplate") is True, budget or Budget())
    fixed: Object = {
        "apiVersion": application_set.get("apiVersion"),
        "kind": "Application",
        "metadata": {"namespace": at(application_set, "metadata", "namespace")},
    }
    try:
        return [merge_patch(application, fixed) for application in generation.list_applications(spec)]
    except ValueError as error:
        raise NotGenerated(f"its template cannot be rendered: {error}") from None


def merge_patch(value: Json, patch: Object) -> Object:
    """Apply a JSON merge patch."""
    merged = dict(mapping(value))
    for key, change in patch.items():
        if change is None:
            merged.pop(key, None)
        else:
            merged[key] = merge_patch(merged.get(key), change) if isinstance(change, dict) else change
    return merged


def is_other_repository(url: str, own_url: str) -> bool:
    """A local path says nothing about the remote that it is a clone of."""
    is_comparable = url.startswith(REMOTE_SCHEMES) and own_url.startswith(REMOTE_SCHEMES)
    return is_comparable and not same_repository(url, own_url)


@dataclass
class _Generation:
    tree: Trees
    commit: str
    url: str
    is_go: bool
    budget: Budget

    def list_applications(self, spec: Object) -> Iterator[Object]:
        for generator in map(mapping, sequence(spec.get("generators"))):
            self.budget.spend_on(spec.get("template"))
            template = _override(spec.get("template"), at(generator, _kind_of(generator), "template"))
            for parameters in self.generate(generator):
                application = mapping(self.fill(template, parameters))
                patch = self._load(self.fill_text(text(spec.get("templatePatch")), parameters).encode(), {})
                if not isinstance(patch, dict):
                    raise NotGenerated("its templatePatch does not render to a mapping")
                if at(patch, "spec", "project"):  # Argo CD does not let a patch change it
                    patch = with_at(patch, ("spec", "project"), at(application, "spec", "project"))
                yield merge_patch(application, patch)

    def generate(self, generator: Object) -> Iterator[Object]:
        """Yield the parameters of each Application."""
        kind = _kind_of(generator)
        methods = {"list": self._from_list, "git": self._from_git, "matrix": self._from_matrix}
        if kind not in methods:
            raise NotGenerated(f"it has a generator {kind!r}, and only list, git and matrix are read")
        for parameters in methods[kind](mapping(generator[kind])):
            self.budget.spend_on([parameters, generator.get("selector")])
            if PodLabels(dict(_flatten(parameters))).may_match(mapping(generator.get("selector"))):
                yield parameters

    def fill(self, value: Json, parameters: Object) -> Json:
        self.budget.spend()
        if isinstance(value, dict):
            return {self.fill_text(key, parameters): self.fill(value[key], parameters) for key in value}
        if isinstance(value, list):
            return [self.fill(member, parameters) for member in value]
        return self.fill_text(value, parameters) if isinstance(value, str) else value

    def fill_text(self, template: str, parameters: Object) -> str:
        self.budget.spend(len(template), steps=0)
        if "{{" not in template:
            return template
        if self.is_go:
            return render_go_template(template, parameters, self.budget)
        self.budget.spend_on(parameters)
        flat = dict(_flatten(parameters))

        def look_up(match: re.Match[str]) -> str:
            value = flat.get(match[1].strip(), match[0])
            self.budget.spend(len(value))
            return value

        return _PLACEHOLDER.sub(look_up, template)

    def _load(self, raw: bytes, empty: Json) -> Json:
        value = load_single_or_none(raw, Limits()) if raw.strip() else empty
        self.budget.spend(len(raw))
        self.budget.spend_on(value)
        return value

    def _from_list(self, fields: Object) -> Iterator[Object]:
        more = self._load(text(fields.get("elementsYaml")).encode(), [])
        if not isinstance(more, list):
            raise NotGenerated("its elementsYaml is not a list")
        return map(mapping, [*sequence(fields.get("elements")), *more])

    def _from_matrix(self, fields: Object) -> Iterator[Object]:
        match fields.get("generators"):
            case [dict() as first, dict() as second]:
                for outer in self.generate(first):
                    for inner in self.generate(mapping(self.fill(second, outer))):
                        yield merge_patch(inner, outer)
            case _:
                raise NotGenerated("its matrix does not have two generators")

    def _from_git(self, fields: Object) -> Iterator[Object]:
        if is_other_repository(text(fields.get("repoURL")), self.url):
            raise NotGenerated("its git generator reads another repository")
        prefix = text(fields.get("pathParamPrefix"))
        for folder, filename, content in self._find_paths(fields):
            path = self._path_parameters(folder, filename)
            parameters = content | ({prefix: path} if prefix else path)
            values = self.fill(fields.get("values"), parameters)
            yield parameters | {"values": values} if values else parameters

    def _find_paths(self, fields: Object) -> Iterator[tuple[str, str, Object]]:
        """Yield the folder, the file name and the parameters in the file."""
        patterns = sequence(fields.get("directories") or fields.get("files"))
        self.budget.spend(len(self._files) * len(patterns))
        if fields.get("directories"):
            for folder in self._folders:
                if "/." not in f"/{folder}" and _is_listed(folder, fields["directories"], any_depth=False):
                    yield folder, "", {}
            return
        for file in self._files:
            if _is_listed(file, fields.get("files"), any_depth=True):
                content = self._load(self.tree.read(self.commit, file) or b"", {})
                if not isinstance(content, dict | list):
                    raise NotGenerated(f"its git generator reads {file!r}, which holds no parameters")
                for entry in content if isinstance(content, list) else [content]:
                    yield posixpath.dirname(file) or ".", posixpath.basename(file), mapping(entry)

    def _path_parameters(self, folder: str, filename: str) -> Object:
        names: Object = {}
        for key, name in (("basename", posixpath.basename(folder)), ("filename", filename)):
            if name:
                names |= {key: name, f"{key}Normalized": normalize_name(name)}
        if self.is_go:
            return {"path": {**names, "path": folder, "segments": [*folder.split("/")]}}
        segments = {f"path[{index}]": segment for index, segment in enumerate(folder.split("/"))}
        return {"path": folder, **segments, **{f"path.{key}": name for key, name in names.items()}}

    @cached_property
    def _files(self) -> list[str]:
        return [entry.path for entry in self.tree.walk(self.commit)]

    @cached_property
    def _folders(self) -> list[str]:
        return sorted({str(path) for file in self._files for path in PurePosixPath(file).parents})


def _kind_of(generator: Object) -> str:
    return next((key for key in generator if key != "selector"), "")


def _override(template: Json, own: Json) -> Object:
    """Apply a generator's template. Its empty fields override nothing, and its values are not merged."""
    merged = dict(mapping(template))
    for key, part in mapping(own).items():
        if isinstance(part, dict):
            merged[key] = part if key == "valuesObject" else _override(merged.get(key), part)
        elif part:
            merged[key] = part
    return merged


def _is_listed(path: str, entries: Json, *, any_depth: bool) -> bool:
    """In patterns for files, Argo CD by default lets `*` match slashes too."""
    matching = []
    for entry in sequence(entries):
        pattern = text(at(entry, "path"))
        if fnmatchcase(path, pattern) and (any_depth or path.count("/") == pattern.count("/")):
            matching.append(entry)
    return bool(matching) and not any(at(entry, "exclude") for entry in matching)


def _flatten(value: Json, prefix: str = "") -> Iterator[tuple[str, str]]:
    if isinstance(value, dict | list):
        for key, member in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _flatten(member, f"{prefix}{key}.")
    else:
        yield prefix[:-1], format_value(value)
