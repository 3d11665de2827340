"""Warn when a ConfigMap or Secret changes under running pods.

Pass-through objects are published immediately, without a gate, so such a change reaches all pods at once
instead of being rolled out in steps.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import (
    list_open_variables,
)
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.changes.references import find_references

if TYPE_CHECKING:
    from gitops_rollout.reconcile.objects.passthrough import PassThrough


def warn_of_ungated_config(
    passthrough: PassThrough, source: Source, *, versioned: bool = False
) -> Iterator[Problem]:
    """Yield a warning for every changed ConfigMap or Secret that a workload's pods use.

    With `versioned`, a ConfigMap is either rolled out or has opted out. Only an encrypted one is neither.
    """
    for folder, wanted in passthrough.desired.items():
        listing = passthrough.listings.get(folder)
        for config in wanted:
            before = listing.files.get(config.filename) if listing is not None else None
            if config.group or config.kind not in ("ConfigMap", "Secret") or before in (None, config.raw):
                continue
            if versioned and config.kind == "ConfigMap" and _can_version(read_object(config.raw)):
                continue
            workload_names = _workloads_using(config, source)
            if workload_names:
                warning = ungated_config_warning(
                    config.kind, config.name, workload_names, can_version=not versioned
                )
                yield replace(warning, file=f"{config.folder}/{config.filename}")


def _can_version(config_map: Object) -> bool:
    return not (is_encrypted(config_map) or list_open_variables(config_map))


def _workloads_using(config: PassThroughObject, source: Source) -> list[str]:
    """List the workloads whose pods use an object. For a Secret, this parses the namespace's specs."""
    keys = sorted(key for key in source.specs if key.namespace == config.namespace)
    if config.kind == "ConfigMap":
        return [str(key) for key in keys if config.name in source.specs.config_maps(key)]
    return [
        str(key) for key in keys if (config.kind, config.name) in set(find_references(source.specs[key].text))
    ]


def ungated_config_warning(
    kind: str, name: str, workload_names: list[str], *, can_version: bool = True
) -> Problem:
    """Build the UNGATED_CONFIG warning for an object that these workloads reference."""
    shown = first_few(workload_names)
    setting = "remove `configMaps: Unversioned`, or " if kind == "ConfigMap" and can_version else ""
    message = (
        f"{kind} {name} changes at once, without a gate, and pods of {shown} use it. To roll it out in "
        f"steps, {setting}rename it and use the new name in the spec"
    )
    return Problem(code="UNGATED_CONFIG", message=message)
