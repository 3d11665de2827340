"""Guess the values file of each environment, for a chart that no sync object deploys."""

import posixpath
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cache, cached_property

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import mapping
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.survey.folders import Survey
from gitops_rollout.source.survey.units import contains, environment_of, sample_rank

_USED_VALUE = re.compile(rb"\.Values\.(\w+)")
_VALUES_NAME = re.compile(r"(^|[/._-])values([/._-]|$)")
_GENERIC_WORDS = frozenset(
    {"clusters", "config", "deploy", "env", "environments", "envs", "helm", "k8s", "overlays", "values"}
)
"""The words of a path that name no application."""


def read_environment(file: str) -> str:
    """Return the environment of a file such as `values-prod.yaml`; empty if it is no such values file."""
    stem, extension = posixpath.splitext(file)
    is_values = extension in (".yaml", ".yml") and _VALUES_NAME.search(stem)
    return environment_of(_VALUES_NAME.sub("/", stem)) if is_values else ""


def is_generic_path(file: str) -> bool:
    """Return whether a path names an environment and no application, as `envs/prod/values.yaml` does."""
    parts = _VALUES_NAME.sub("/", posixpath.splitext(file)[0]).split("/")
    named = [part for part in parts if part and part not in _GENERIC_WORDS]
    return len(named) == 1 and bool(environment_of(named[0]))


def find_values_files(chart: str, files: Iterable[str], *, is_only_chart: bool) -> dict[str, str]:
    """Map each environment to its values file: one in the chart, or else one whose path names the chart.

    With `is_only_chart`, no other chart can use the files, so they need not name this one.
    """
    found: dict[str, str] = {}
    name = posixpath.basename(chart)
    for file in sorted(files, key=lambda file: (not contains(chart, file), file)):
        below = file.removeprefix(f"{chart}/")
        if contains(chart, file):
            belongs = not below.startswith(("templates/", "charts/", "ci/")) and not sample_rank(below)
        else:
            belongs = is_only_chart or names_chart(file, chart)
        if belongs and (environment := read_environment(below.replace(name, ""))):
            found.setdefault(environment, file)
    return found


def names_chart(file: str, chart: str) -> bool:
    return posixpath.basename(chart) in re.split(r"[/.]", file)


@dataclass
class ValuesFinder:
    """Guesses the values files of charts that no sync object deploys."""

    survey: Survey

    def find(self, chart: str) -> dict[str, str]:
        """Map each environment to its values file. One outside the chart must set keys that the chart has."""
        files = self.survey.files
        known_keys = self._known_keys
        fitting = [entry.path for entry in files.base.walk(files.commit, chart)]
        exclusive = []
        for file, keys in self._loose_keys.items():
            if keys & known_keys(chart):
                fitting.append(file)
            if keys and keys <= known_keys(chart) and is_generic_path(file):
                rivals = (other for other in self.survey.charts if other != chart)
                exclusive += [] if any(keys <= known_keys(other) for other in rivals) else [file]
        found = find_values_files(chart, exclusive, is_only_chart=True)
        return found | find_values_files(chart, fitting, is_only_chart=False)

    @cached_property
    def _loose_keys(self) -> dict[str, set[str]]:
        """The top-level keys of each values file that is in no chart."""
        files = self.survey.files
        limits = Limits.configured(files.limits)
        return {
            file: set(mapping(load_single_or_none(files.tree.read(files.commit, file) or b"", limits)))
            for file in self.loose_files
        }

    @cached_property
    def _known_keys(self) -> Callable[[str], set[str]]:
        return cache(self._read_known_keys)

    def _read_known_keys(self, chart: str) -> set[str]:
        """Return the top-level values that a chart has defaults for, or that its templates read."""
        keys: set[str] = set()
        for entry, content in self.survey.read_files(chart):
            keys.update(key.decode() for key in _USED_VALUE.findall(content))
            if entry.path == posixpath.join(chart, "values.yaml"):
                keys.update(mapping(load_single_or_none(content)))
        return keys

    @cached_property
    def loose_files(self) -> list[str]:
        """The values files of some environment that are in no chart."""
        files = self.survey.files
        paths = [entry.path for entry in files.base.walk(files.commit)]
        in_chart = dict.fromkeys(
            posixpath.dirname(path) for path in paths if f"/{path}".endswith("/Chart.yaml")
        )
        return [path for path in paths if read_environment(path) and not is_within(path, in_chart)]
