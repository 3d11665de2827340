"""Propose ChartReleases for a chart that has none."""

import posixpath
import re
from collections.abc import Iterable

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.documents.emit import emit
from gitops_rollout.onboarding.proposal.layout import contains, environment_of

_VALUES_NAME = re.compile(r"(^|[/._-])values([/._-]|$)")


def find_values_files(chart: str, files: Iterable[str], *, is_only_chart: bool) -> dict[str, str]:
    """Map each environment to its values file, such as `values-prod.yaml` or `envs/prod/values.yaml`."""
    found: dict[str, str] = {}
    for file in sorted(files):
        stem, extension = posixpath.splitext(file)
        below = stem.removeprefix(f"{chart}/")
        is_own = contains(chart, file) and not below.startswith(("templates/", "charts/"))
        is_related = is_only_chart or posixpath.basename(chart) in re.split(r"[/.]", stem)
        if (
            extension in (".yaml", ".yml")
            and _VALUES_NAME.search(stem)
            and (is_own or (is_related and not contains(chart, file)))
        ):
            without_chart = below.replace(posixpath.basename(chart), "")
            if environment := environment_of(_VALUES_NAME.sub("/", without_chart)):
                found.setdefault(environment, file)
    return found


def render_release(name: str, chart: str, values_file: str) -> str:
    """Return the content of a ChartRelease's file."""
    spec: Object = {"chart": f"/{chart}", **({"valuesFiles": [f"/{values_file}"]} if values_file else {})}
    release: Object = {
        "apiVersion": API_VERSION,
        "kind": "ChartRelease",
        "metadata": {"name": name},
        "spec": spec,
    }
    return (
        "# Proposed by `gitops-rollout init`. If the release already runs, use its name and namespace.\n"
        + emit(release, sort=False)
    )
