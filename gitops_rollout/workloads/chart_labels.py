"""The pod labels in which Helm charts state their version. They are no part of a revision's identity.

Most charts label every pod with `helm.sh/chart: llm-0.1.0`, so each new chart version would restart all pods.
The recorded text keeps these labels, and pods carry those of the chart that last changed them.

The pods must be marked as Helm's by `helm.sh/chart`, `app.kubernetes.io/managed-by: Helm` or `heritage:
Helm`, also in plain manifests. A label that a container reads through `fieldRef` is a real change.
"""

import json

from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.workloads.values import without

CHART_LABEL = "helm.sh/chart"
VERSION_LABELS = (CHART_LABEL, "chart", "app.kubernetes.io/version")
_MANAGER_LABELS = ("app.kubernetes.io/managed-by", "heritage")
_WITHOUT_POD_LABELS = frozenset({"containers", "initContainers", "volumes", "plugins"})


def version_labels(labels: Object) -> Object:
    """Return the labels that state a chart's version. There are none unless `labels` come from Helm."""
    from_helm = CHART_LABEL in labels or any(labels.get(key) == "Helm" for key in _MANAGER_LABELS)
    return {key: labels[key] for key in VERSION_LABELS if key in labels} if from_helm else {}


def without_version_labels(text: Object) -> Object:
    """Remove the version labels from a spec or a part of it, except those that a container reads."""
    if _strip(text, ()) is text:
        return text
    written = json.dumps(text)
    kept = tuple(key for key in VERSION_LABELS if f"metadata.labels['{key}']" in written)
    return mapping(_strip(text, kept))


def list_version_labels(value: Json) -> list[tuple[str, Json]]:
    """Return the version labels anywhere in a spec, in an order that ignores how its keys are written."""
    found: list[tuple[str, Json]] = []
    for member in sequence(value):
        found += list_version_labels(member)
    for key, member in sorted(mapping(value).items()):
        if key == "labels":
            found += version_labels(mapping(member)).items()
        elif key not in _WITHOUT_POD_LABELS:
            found += list_version_labels(member)
    return found


def _strip(value: Json, kept: tuple[str, ...]) -> Json:
    """Return `value` without version labels: the same object if it has none."""
    if isinstance(value, list):
        members = [_strip(member, kept) for member in value]
        return value if all(new is old for new, old in zip(members, value, strict=True)) else members
    if not isinstance(value, dict):
        return value
    changed: Object = {}
    for key, member in value.items():
        if key == "labels":
            if dropped := without(version_labels(mapping(member)), kept):
                changed[key] = without(mapping(member), tuple(dropped))
        elif key not in _WITHOUT_POD_LABELS and (stripped := _strip(member, kept)) is not member:
            changed[key] = stripped
    return {**value, **changed} if changed else value
