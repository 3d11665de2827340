"""Load the settings file and select one of its pipelines."""

import os
from os.path import expanduser
from pathlib import Path

from pydantic import TypeAdapter

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, mapping
from gitops_rollout.api.settings.installed import INSTALLED_VARIABLE, Installed, digest_layout
from gitops_rollout.api.settings.lint import with_origins
from gitops_rollout.api.settings.locations import DEFAULT_SETTINGS_FILE
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.secret_files import list_files
from gitops_rollout.api.settings.settings import Pipeline, ReadingLimits, Settings
from gitops_rollout.service.pipeline.local_files import with_local_files

_VERSION_KEYS = frozenset({"kthena", "dynamoVersion"})


def default_settings_file() -> Path:
    """Return the file to read without `--config`. The service's pod names its own in the environment."""
    return Path(os.environ.get("GITOPS_ROLLOUT_CONFIG") or DEFAULT_SETTINGS_FILE)


def load_settings(config: Path | None) -> Settings:
    """Read the settings file. Raises BadSettings, which names the file and each invalid field."""
    path = Path(expanduser(config or default_settings_file()))
    installed = read_installed()
    document = installed.adapt(mapping(read_written(path))) if installed else read_settings_document(path)
    try:
        return with_origins(read_settings(document, expanduser), document, str(path))
    except BadSettings as error:
        raise BadSettings("\n".join(f"{path}: {line}" for line in str(error).splitlines())) from None


def load_limits(config: Path | None = None) -> ReadingLimits:
    """Return the limits of the settings file, or the defaults without a usable one."""
    try:
        return load_settings(config).limits
    except BadSettings:
        return ReadingLimits()


def read_settings_document(path: Path) -> Json:
    """Parse the settings file without validating it, and name this machine's files. Raises BadSettings."""
    return with_local_files(read_written(path), path)


def read_installed() -> Installed | None:
    """Return None outside the pod of an installation. Raises BadSettings."""
    if not (written := os.environ.get(INSTALLED_VARIABLE)):
        return None
    try:
        return TypeAdapter(Installed).validate_json(written)
    except ValueError:
        raise BadSettings(f"{INSTALLED_VARIABLE} is damaged. Write the installation's folder again") from None


def check_installed(path: Path) -> None:
    """Raise BadSettings if valid settings need more than the pod's installation has."""
    if (installed := read_installed()) is None:
        return
    written = mapping(read_written(path))
    if digest_layout(written) != installed.layout:
        raise BadSettings(
            "the installation was written for other pipelines, outputs or clusters. Write its folder again "
            "with `gitops-rollout init --deploy`, merge that, and run `gitops-rollout install`"
        )
    for setting, file in list_files(installed.adapt(written)):
        if not os.path.isfile(file):
            raise BadSettings(f"{setting}: the service's Secret lacks {file}. Run `gitops-rollout install`")


def read_written(path: Path) -> Json:
    """Parse the settings file as it is written. Raises BadSettings."""
    limits = Limits()
    try:
        with path.open("rb") as file:
            documents = load(file.read(limits.file_bytes + 1), limits, version_keys=_VERSION_KEYS)
    except OSError as error:
        where = f"{path}: {error.strerror}"
        raise BadSettings(
            f"{where}; name one with --config, or give --source and --output. `gitops-rollout init` creates "
            "one"
        ) from None
    except Unreadable as error:
        raise BadSettings(f"{path}: {error.problem.message}") from None
    if len(documents) != 1:
        raise BadSettings(f"{path}: one document with settings is expected, found {len(documents)}")
    return documents[0].value


def select_pipeline(settings: Settings, name: str | None) -> Pipeline:
    """Return the pipeline with this name, or the only one if `name` is None. Raises BadSettings otherwise."""
    if name is None and len(settings.pipelines) == 1:
        return settings.pipelines[0]
    matches = [pipeline for pipeline in settings.pipelines if pipeline.name == name]
    if not matches:
        names = ", ".join(pipeline.name for pipeline in settings.pipelines)
        raise BadSettings(f"--pipeline: name one of {names}")
    return matches[0]
