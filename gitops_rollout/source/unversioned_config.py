"""Warn that a workload's ConfigMaps are not part of its revisions under `configMaps: Unversioned`."""

from collections.abc import Callable, Iterable
from functools import partial

from gitops_rollout.api.config_maps import GENERATOR_SUFFIX, ConfigMapStatus, SourceConfigMap
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.config_maps import find_config_map
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.changes.references import find_config_maps

CONFIG_UNVERSIONED = "CONFIG_UNVERSIONED"


def warn_of_unversioned_config(source: Source, namespace: str, *texts: Object) -> tuple[Problem, ...]:
    """Return a warning if these revision texts use a ConfigMap of the source that has not opted out.

    If the source cannot be read, any ConfigMap is assumed to be in it. A ConfigMap with a generator's hash
    needs no warning: a change renames it, which is a new revision even without the setting.
    """
    if not source.publishes_passthrough and not source.repository_error:
        return ()
    find = None if source.repository_error else partial(find_config_map, source, namespace)
    return warn_of_config_maps(find, namespace, texts)


def warn_of_config_maps(
    find: Callable[[str], SourceConfigMap] | None, namespace: str, texts: Iterable[Object]
) -> tuple[Problem, ...]:
    """Return that warning for the ConfigMaps that `find` knows by name; without it, for all."""
    counted = (ConfigMapStatus.VERSIONED, ConfigMapStatus.REFUSED)
    names = [
        name
        for name in sorted({name for text in texts for name in find_config_maps(text, namespace)})
        if not GENERATOR_SUFFIX.search(name) and (find is None or find(name).status in counted)
    ]
    if not names:
        return ()
    message = (
        f"ConfigMap {first_few(names)} is not part of the revision: a change to it reaches all pods without "
        "a gate, and abort and rollback do not restore it. Remove `configMaps: Unversioned`"
    )
    return (Problem(code=CONFIG_UNVERSIONED, message=message),)
