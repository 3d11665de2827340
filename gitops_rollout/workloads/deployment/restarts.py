"""The marks with which other tools restart a Deployment's pods. They are no part of a revision."""

import json

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.workloads.values import without

RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"
_ANNOTATIONS = (RESTARTED_AT, "reloader.stakater.com/last-reloaded-from")
_RELOADER_PREFIX = "STAKATER_"


def without_restart_marks(live: Object) -> Object:
    """Return a live Deployment's pod template without the marks that its manifest lacks."""
    template = mapping(at(live, "spec", "template"))
    metadata = mapping(template.get("metadata"))
    marks = tuple(name for name in _ANNOTATIONS if not is_in_manifest(live, name))
    template = {
        **template,
        "metadata": _with_field(
            metadata, "annotations", without(mapping(metadata.get("annotations")), marks)
        ),
    }
    for index, container in enumerate(map(mapping, sequence(at(template, "spec", "containers")))):
        variables = [
            entry
            for entry in sequence(container.get("env"))
            if not (name := text(at(entry, "name"))).startswith(_RELOADER_PREFIX)
            or is_in_manifest(live, name)
        ]
        template = with_at(template, ("spec", "containers", index), _with_field(container, "env", variables))
    return template


def is_in_manifest(live: Object, mark: str) -> bool:
    """Return whether the field manager that wrote the selector has written a mark too."""
    managers = (json.dumps(entry) for entry in sequence(at(live, "metadata", "managedFields")))
    return any(mark in entry and '"f:selector"' in entry for entry in managers)


def _with_field(value: Object, name: str, content: Json) -> Object:
    """An empty field is left out. Whoever applied it would own it, and remove the marks with it later."""
    return {**value, name: content} if content else without(value, (name,))
