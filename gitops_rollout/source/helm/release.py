"""Parse a ChartRelease: the document that declares which chart is rendered, and with which values.

Problem codes: HELM_RELEASE_INVALID, UNKNOWN_FIELD.
"""

import posixpath
import re
from dataclasses import dataclass
from typing import Annotated

from pydantic import ValidationError

from gitops_rollout.api.base_model import DocumentModel
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.chart_release_schema import ReleaseSpec, matching
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.validation import validation_problems
from gitops_rollout.source.items import SourceItem

_INVALID = "HELM_RELEASE_INVALID"
_RELEASE_NAME = re.compile(r"(?=.{1,53}$)[a-z0-9]([-.a-z0-9]*[a-z0-9])?")
_NAME_RULE = "a release name must have at most 53 characters: a-z, 0-9, inner dashes and dots"


class NotRendered(Exception):
    """A release could not be rendered, and is refused as a whole. `problem` says why."""

    def __init__(self, code: str, message: str, path: str = "", *, is_transient: bool = False) -> None:
        super().__init__(message)
        self.problem = Problem(path=path, code=code, message=message)
        self.is_transient = is_transient
        """Whether the same input may render at the next attempt."""


class _ReleaseDocument(DocumentModel):
    api_version: Annotated[str, matching(re.escape(API_VERSION), f"write {API_VERSION}")]
    kind: str
    metadata: Object
    spec: ReleaseSpec


@dataclass(frozen=True, slots=True)
class Release:
    """A release to render. `chart` and `values_files` are paths from the root of the repository."""

    name: str
    namespace: str
    chart: str
    spec: ReleaseSpec
    values_files: tuple[str, ...] = ()
    given_values: tuple[tuple[str, bytes], ...] = ()
    """The name and content of each values file from the command line."""
    annotations: tuple[tuple[str, str], ...] = ()
    """The `gitops-rollout.io/` annotations of the ChartRelease, which its workloads inherit."""
    file_values: tuple[tuple[str, str], ...] = ()
    """The name of each value that is the text of a file, and that file's path from the root."""

    def __post_init__(self) -> None:
        if not _RELEASE_NAME.fullmatch(self.name):
            raise NotRendered(
                _INVALID, _NAME_RULE, "spec.releaseName" if self.spec.release_name else "metadata.name"
            )


@dataclass(frozen=True, slots=True)
class NamedChart:
    """The options for a chart that the user names on the command line, without a ChartRelease."""

    values: tuple[tuple[str, bytes], ...] = ()
    """The name and content of each values file. The last one wins."""
    name: str = ""
    """The name of the release; empty for that of the chart."""
    namespace: str = ""
    """Empty for the default namespace."""


def read_release(item: SourceItem) -> Release:
    """Parse a ChartRelease. Raises NotRendered."""
    value = item.value or {}
    written = {name: field for name, field in mapping(value.get("spec")).items() if field is not None}
    try:
        spec = _ReleaseDocument.model_validate({**value, "spec": written}).spec
    except ValidationError as error:
        problems = validation_problems(_ReleaseDocument, error, _INVALID)
        # A misspelt field is also missing, and the suggestion for it helps more.
        problem = min(problems, key=lambda problem: problem.code == _INVALID)
        raise NotRendered(problem.code, problem.message, problem.path) from None

    def locate(path: str, field: str) -> str:
        located = resolve_path(posixpath.dirname(item.file), path)
        if located is None:
            message = "this is not a path in the repository, and nothing is fetched; commit it there"
            raise NotRendered("HELM_REMOTE", message, field)
        return located

    return Release(
        spec.release_name or text(at(value, "metadata", "name")),
        item.namespace,
        locate(spec.chart, "spec.chart"),
        spec,
        tuple(locate(path, f"spec.valuesFiles[{index}]") for index, path in enumerate(spec.values_files)),
        annotations=tuple(item.annotations.items()),
        file_values=tuple(
            (entry.name, locate(entry.path, f"spec.fileValues[{index}].path"))
            for index, entry in enumerate(spec.file_values)
        ),
    )


def list_named_paths(value: Json, file: str) -> list[str]:
    """Return the paths of the chart and the values files that a ChartRelease names, even an invalid one."""
    written = [at(value, "spec", "chart"), *sequence(at(value, "spec", "valuesFiles"))]
    written += [at(entry, "path") for entry in sequence(at(value, "spec", "fileValues"))]
    paths = (resolve_path(posixpath.dirname(file), path) for path in written if isinstance(path, str))
    return [path for path in paths if path is not None]


def resolve_path(folder: str, path: str) -> str | None:
    """Resolve a path from `folder`, or from the root if it starts with a slash; None if it leads outside."""
    resolved = posixpath.normpath(posixpath.join(folder, path).lstrip("/"))
    if "://" in path or not path.isprintable() or resolved.partition("/")[0] == "..":
        return None
    return "" if resolved == "." else resolved
