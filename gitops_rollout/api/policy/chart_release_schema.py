"""The pydantic model of a ChartRelease's `spec`. `source.helm.release` reads the document with it."""

import re
from enum import StrEnum
from typing import Annotated, Literal

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema

from gitops_rollout.api.base_model import ANY_FORM, DocumentModel
from gitops_rollout.api.json_values import Object

DEFAULT_KUBE_VERSION = "1.34.0"
"""Fixed, because helm's own default changes with each of its releases."""


class Hooks(StrEnum):
    """How a chart's hooks are treated. They are never run."""

    REFUSE = "Refuse"
    SKIP = "Skip"


class Crds(StrEnum):
    """How the `crds` folders of a chart are treated."""

    PUBLISH = "Publish"
    SKIP = "Skip"


def matching(pattern: str, rule: str) -> AfterValidator:
    """Return a validator that reports `rule` for a string that does not match `pattern`."""

    def check(value: str) -> str:
        if not re.fullmatch(pattern, value, re.ASCII):
            raise ValueError(rule)
        return value

    return AfterValidator(check)


def _read_kube_version(value: object) -> object:
    """Accept an unquoted version, unless YAML may have dropped its last zero: 1.30 is read as 1.3."""
    return str(value) if isinstance(value, float) and re.fullmatch(r"1\.\d\d", str(value)) else value


_Path = Annotated[str, Field(min_length=1)]
_KubeVersion = Annotated[
    str,
    matching(r"v?\d+\.\d+(\.\d+([-+][-+.\w]+)?)?", "write a version such as 1.34.0"),
    BeforeValidator(_read_kube_version),
    WithJsonSchema(ANY_FORM),
]
_ChartVersion = Annotated[
    str,
    matching(
        r"v?\d+(\.\d+){0,2}([-+][-+.a-zA-Z\d]+)?", "write a chart's version, such as 0.1.0 or 0.1.0+4f1c"
    ),
]
_ApiVersion = Annotated[str, matching(r"\w[-.\w]*(/\w+){0,2}", "write group/version or group/version/Kind")]
_KEY = r"(?:[-\w/]|\\\.)+(?:\[\d{1,4}\])*"
_ValueName = Annotated[
    str,
    matching(rf"{_KEY}(?:\.{_KEY})*", r"name a value as for --set-file: a.b, a[0].b or files.engine\.yaml"),
]
_Word = Annotated[str, matching(r"[-+.\w]+", "write only letters, digits and - + . _")]


class PinnedVersion(DocumentModel):
    """The fixed versions of one chart, for the pod labels and checksums that would restart pods."""

    name: _Word = Field(description="The name of the chart or subchart, or its alias if it has one.")
    version: _ChartVersion = Field(description="Its installed version.")
    app_version: _Word | None = Field(None, description="Its installed appVersion; 0.0.0 by default.")


class FileValue(DocumentModel):
    """One value that is the text of a file, as with helm's `--set-file`."""

    name: _ValueName = Field(description="The value to set, such as engine.config.")
    path: _Path = Field(description="The file, relative to this one.")


class ReleaseOrigin(DocumentModel):
    """The object of Flux or Argo CD that states a release."""

    kind: Literal["HelmRelease", "Application"] = Field(description="HelmRelease or Application.")
    name: str = Field(default="", description="Its name; that of the ChartRelease by default.")
    file: str = Field(
        default="",
        description=(
            "Its file, or its ApplicationSet's, if the pipeline does not read that. If a chart renders the "
            "Application: the file of that chart's Application, or else its Chart.yaml."
        ),
    )
    source_file: str = Field(
        default="", description="The file of a HelmRelease's chart source, if several have that name."
    )
    skip_verify: bool = Field(
        default=False, description="Accept that the signature which Flux verifies is not checked."
    )
    ignore_fields: list[str] = Field(
        default=[], description="Fields that are not reproduced and do not matter, as messages name them."
    )
    values_files: list[_Path] = Field(
        default=[], description="The values files of the chart whose Chart.yaml is named in `file`."
    )


class ReleaseSpec(DocumentModel):
    """A Helm chart, and the values with which it is rendered."""

    origin: ReleaseOrigin | None = Field(
        default=None,
        alias="from",
        description="The HelmRelease or Application to render, instead of a chart and values.",
    )
    repository: str = Field(
        default="", description="The oci:// or https:// URL of a remote chart's repository."
    )
    version: str = Field(default="", description="The exact version of a remote chart.")
    chart: _Path = Field(
        default="",
        description=(
            "Path of the chart's folder or .tgz archive, relative to this file. A leading / starts at the "
            "repository's root. With a repository: the chart's name."
        ),
    )
    values_files: list[_Path] = Field(
        default=[], description="Values files. A later file overrides an earlier one."
    )
    values: Annotated[Object, WithJsonSchema(ANY_FORM)] = Field(
        default={}, description="Values that override the files."
    )
    file_values: list[FileValue] = Field(
        default=[], description="Values that are read from files. They override all other values."
    )
    release_name: str = Field(default="", description="The release's name; metadata.name by default.")
    kube_version: _KubeVersion = Field(
        default=DEFAULT_KUBE_VERSION, description="The Kubernetes version that the chart sees."
    )
    api_versions: list[_ApiVersion] = Field(
        default=[], description="API versions that the chart sees besides helm's built-in ones."
    )
    hooks: Hooks = Field(
        default=Hooks.REFUSE,
        strict=False,
        description="Hooks are never run. Skip accepts a chart that has hooks.",
    )
    crds: Crds = Field(
        default=Crds.PUBLISH, strict=False, description="Whether the chart's crds folders are published."
    )
    pinned_versions: list[PinnedVersion] = Field(
        default=[], description="Fixed chart versions, so that a new one does not restart pods."
    )
