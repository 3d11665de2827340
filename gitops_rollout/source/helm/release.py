"""Parse a ChartRelease: the document that declares which chart is rendered, and with which values.

Problem codes: HELM_RELEASE_INVALID, UNKNOWN_FIELD.
"""

import posixpath
import re
from dataclasses import dataclass
from typing import Annotated

from pydantic import ValidationError

from gitops_rollout.api.base_model import DocumentModel
from gitops_rollout.api.documents.scalars import FLUX_TEXT_WORDS
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.chart_release_schema import ReleaseSpec, matching
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.chart_repositories import normalize_chart_url
from gitops_rollout.api.validation import validation_problems
from gitops_rollout.source.items import SourceItem

_INVALID = "HELM_RELEASE_INVALID"
_RELEASE_NAME = re.compile(r"(?=.{1,53}$)[a-z0-9]([-.a-z0-9]*[a-z0-9])?")
_EXACT_VERSION = re.compile(r"v?\d+\.\d+\.\d+([-+_][-+.\w]+)?|sha256:[\da-f]{64}", re.ASCII)
_OWN_CHART_FIELDS = ("chart", "repository", "version", "valuesFiles", "values", "fileValues", "releaseName")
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


@dataclass(frozen=True, slots=True, order=True)
class RemoteChart:
    """One exact version of a chart in a Helm repository or an OCI registry."""

    repository: str
    name: str
    version: str
    """A version, or the digest of an OCI manifest."""

    @classmethod
    def parse(cls, repository: str, name: str, version: str) -> RemoteChart:
        """Raises NotRendered."""
        try:
            url = normalize_chart_url(f"{repository.rstrip('/')}/{name}")
        except ValueError as error:
            raise NotRendered("HELM_REMOTE", f"the chart's address cannot be used: {error}") from None
        repository, _, name = url.rpartition("/")
        if not _EXACT_VERSION.fullmatch(version):
            message = (
                f"{version[:40] or 'latest'!r} is not an exact version of the chart {name}, so pods could "
                "change without a commit. Write the installed version, such as 1.2.3"
            )
            raise NotRendered("HELM_REMOTE", message)
        # An OCI tag cannot hold the plus sign of a version.
        return cls(repository, name, version.replace("_", "+"))

    @property
    def url(self) -> str:
        return f"{self.repository}/{self.name}"

    @property
    def is_digest(self) -> bool:
        return self.version.startswith("sha256:")

    def __str__(self) -> str:
        return f"{self.url} {self.version}"


@dataclass(frozen=True, slots=True)
class ValuesFile:
    name: str
    content: bytes | None = None
    """None if `name` is a path within the chart."""
    is_optional: bool = False


@dataclass(frozen=True, slots=True)
class ToolOptions:
    """The parts of a HelmRelease or Application for which a ChartRelease has no field."""

    values: tuple[ValuesFile, ...] = ()
    defaults: tuple[ValuesFile, ...] = ()
    """They replace the chart's values.yaml."""
    arguments: tuple[str, ...] = ()
    """Further options of `helm template`."""
    kustomizations: tuple[Object, ...] = ()
    """Each is applied to helm's output in turn."""
    common_metadata: Object | None = None
    appends_digest: bool = False
    """Whether the chart's version ends in its OCI digest, as with Flux's OCIRepository."""
    variables: tuple[str, ...] | None = None
    """The expressions that Flux substitutes in the output; None leaves the output unmarked."""
    warnings: tuple[Problem, ...] = ()
    replaces_crds: bool = True
    """If not, a CRD from a `crds` folder is only created."""
    is_yaml_1_2: bool = False
    """Whether `yes` and `off` are strings in helm's output, and dates are times, as they are for Flux."""

    @property
    def text_words(self) -> frozenset[str]:
        return FLUX_TEXT_WORDS if self.is_yaml_1_2 else frozenset()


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
    remote: RemoteChart | None = None
    """If set, `chart` is its URL."""
    tool: ToolOptions = ToolOptions()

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


def read_spec(item: SourceItem) -> ReleaseSpec:
    value = item.value or {}
    written = {name: field for name, field in mapping(value.get("spec")).items() if field is not None}
    try:
        spec = _ReleaseDocument.model_validate({**value, "spec": written}).spec
    except ValidationError as error:
        problems = validation_problems(_ReleaseDocument, error, _INVALID)
        # A misspelt field is also missing, and the suggestion for it helps more.
        problem = min(problems, key=lambda problem: problem.code == _INVALID)
        raise NotRendered(problem.code, problem.message, problem.path) from None
    if spec.origin is not None:
        for field in (field for field in _OWN_CHART_FIELDS if written.get(field)):
            raise NotRendered(
                _INVALID, f"the {spec.origin.kind} states this; remove it here", f"spec.{field}"
            )
        if spec.origin.kind == "Application" and (spec.origin.source_file or spec.origin.skip_verify):
            raise NotRendered(_INVALID, "sourceFile and skipVerify are only for a HelmRelease", "spec.from")
        is_chart = spec.origin.kind == "Application" and posixpath.basename(spec.origin.file) == "Chart.yaml"
        if spec.origin.values_files and not is_chart:
            message = "this is only for an Application whose `file` is the Chart.yaml that renders it"
            raise NotRendered(_INVALID, message, "spec.from.valuesFiles")
    elif not spec.chart:
        message = "this is required, unless `from` names a HelmRelease or an Application"
        raise NotRendered(_INVALID, message, "spec.chart")
    elif spec.version and not spec.repository:
        raise NotRendered(_INVALID, "only a remote chart has this; add its `repository`", "spec.version")
    return spec


def read_release(item: SourceItem) -> Release:
    """Parse a ChartRelease that names its own chart. Raises NotRendered."""
    spec = read_spec(item)
    remote = RemoteChart.parse(spec.repository, spec.chart, spec.version) if spec.repository else None

    def locate(path: str, field: str) -> str:
        located = resolve_path(posixpath.dirname(item.file), path)
        if located is None:
            message = "this is not a path in the repository; commit it there"
            if field == "spec.chart":
                message += ", or write its `repository`, its name and its `version`"
            raise NotRendered("HELM_REMOTE", message, field)
        return located

    return Release(
        spec.release_name or text(at(item.value, "metadata", "name")),
        item.namespace,
        remote.url if remote else locate(spec.chart, "spec.chart"),
        spec,
        tuple(locate(path, f"spec.valuesFiles[{index}]") for index, path in enumerate(spec.values_files)),
        annotations=tuple(item.annotations.items()),
        file_values=tuple(
            (entry.name, locate(entry.path, f"spec.fileValues[{index}].path"))
            for index, entry in enumerate(spec.file_values)
        ),
        remote=remote,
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
