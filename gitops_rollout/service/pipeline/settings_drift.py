"""Warn if the settings in the source differ from those that the installed service was given."""

from collections.abc import Iterator

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import format_path, iter_scalars
from gitops_rollout.api.settings.installed import NAMESPACE, SETTINGS_KEY, SETTINGS_ORIGIN
from gitops_rollout.api.settings.lint import SETTING_INEFFECTIVE
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.infra.ports import Cluster, Trees


def warn_of_settings_drift(cluster: Cluster, source: Trees, commit: str) -> Iterator[Problem]:
    """Yield nothing if the cluster runs no service whose settings come from this source."""
    live = cluster.live("v1", "ConfigMap", NAMESPACE, NAMESPACE)
    path = text(at(live, "metadata", "annotations", SETTINGS_ORIGIN))
    if not path or (raw := source.read(commit, path)) is None:
        return
    installed = _flatten(load_single_or_none(text(at(live, "data", SETTINGS_KEY)).encode()))
    committed = _flatten(load_single_or_none(raw))
    if changed := [name for name in committed | installed if committed.get(name) != installed.get(name)]:
        message = (
            f"the settings in Git differ from the service's in {first_few(changed)}. To send them, run in an "
            "up-to-date checkout: gitops-rollout install"
        )
        yield Problem(file=path, code=SETTING_INEFFECTIVE, message=message)


def _flatten(settings: Json) -> dict[str, Json]:
    return {format_path(path): value for path, value in iter_scalars(settings)}
