"""Read the settings file. One BadSettings reports all errors, each with the path of its field."""

from collections.abc import Callable

from pydantic import ValidationError

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.api.validation import validation_problems

NOT_BUILT = ("format", "promoter")
"""Settings that are planned but not implemented. They get a clearer message than "unknown field"."""


def read_settings(value: Json, expand_home: Callable[[str], str] | None = None) -> Settings:
    """Validate the parsed settings file. Raises BadSettings, which lists every invalid field.

    `expand_home` is applied to every local path.
    """
    try:
        return Settings.model_validate(value, context=expand_home)
    except ValidationError as error:
        problems = validation_problems(Settings, error, "SETTINGS")
        raise BadSettings("\n".join(_format_problem(problem) for problem in problems)) from None


def settings_from_urls(source: str, output: str, pipeline: Object | None = None) -> Settings:
    """Build single-pipeline settings from command-line URLs. `pipeline` adds fields as in the file."""
    fields = with_at(pipeline, ("source", "url"), source)
    return read_settings({"pipelines": [with_at(fields, ("output", "url"), output)]})


def _format_problem(problem: Problem) -> str:
    name = problem.path.rpartition(".")[2]
    if problem.code == "UNKNOWN_FIELD" and name in NOT_BUILT:
        return f"{problem.path}: {name} is not supported yet; remove it"
    return f"{problem.path}: {problem.message}" if problem.path else problem.message
