"""Load the settings file and select one of its pipelines."""

from os.path import expanduser
from pathlib import Path

from gitops_rollout.api.settings.lint import with_origins
from gitops_rollout.api.settings.schema import read_settings
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.documents.load import Limits, load
from gitops_rollout.documents.load_errors import Unreadable
from gitops_rollout.errors import BadSettings

DEFAULT_SETTINGS_FILE = Path("gitops-rollout.yaml")
_VERSION_KEYS = frozenset({"kthena", "dynamoVersion"})


def load_settings(config: Path | None) -> Settings:
    """Read the settings file. Raises BadSettings, which names the file and each invalid field."""
    path, limits = Path(expanduser(config or DEFAULT_SETTINGS_FILE)), Limits()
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
    try:
        return with_origins(read_settings(documents[0].value, expanduser), documents[0].value, str(path))
    except BadSettings as error:
        raise BadSettings("\n".join(f"{path}: {line}" for line in str(error).splitlines())) from None


def select_pipeline(settings: Settings, name: str | None) -> Pipeline:
    """Return the pipeline with this name, or the only one if `name` is None. Raises BadSettings otherwise."""
    if name is None and len(settings.pipelines) == 1:
        return settings.pipelines[0]
    matches = [pipeline for pipeline in settings.pipelines if pipeline.name == name]
    if not matches:
        names = ", ".join(pipeline.name for pipeline in settings.pipelines)
        raise BadSettings(f"--pipeline: name one of {names}")
    return matches[0]
