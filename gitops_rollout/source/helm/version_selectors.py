"""Remove a chart's version labels from the selectors of pass-through objects.

A new chart version alone is no new revision, so running pods keep their labels (see `chart_labels`). A
Service that followed the new version would select none of them. That holds for helm's committed output too.

A selector with no other label is left unchanged. `workload_selectors` handles those without Helm's labels.
"""

import json
from collections.abc import Callable

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.workloads.chart_labels import VERSION_LABELS, version_labels
from gitops_rollout.workloads.values import without

SELECTOR_WARNING = (
    "the chart's version is left out of this selector, because running pods keep their labels when it "
    "changes. Remove the label from the selector in the chart"
)


def is_selector(field: str) -> bool:
    """Return whether a field of this name selects pods by their labels."""
    return field == "matchLabels" or field.lower().endswith("selector")


def runs_pods(manifest: Json) -> bool:
    """Return whether an object has a pod template."""
    return '"containers":' in json.dumps(at(manifest, "spec"))


def without_version_selectors(manifest: Object) -> Object:
    """Return the object without the version labels of the selectors that also name one of Helm's labels."""
    # An empty selector would match every pod.
    return rewrite_selectors(manifest, lambda found: without(found, tuple(version_labels(found))) or found)


def selects_by_version(manifest: Object) -> bool:
    """Return whether a selector names a label that may state a chart's version."""
    return rewrite_selectors(manifest, lambda found: without(found, VERSION_LABELS)) != manifest


def rewrite_selectors(manifest: Object, rewrite: Callable[[Object], Object]) -> Object:
    """Return the object with each selector rewritten, unless it runs the selected pods itself."""
    spec = manifest.get("spec")
    rewritten = _rewrite(spec, "", rewrite)
    return manifest if rewritten == spec or runs_pods(manifest) else {**manifest, "spec": rewritten}


def _rewrite(value: Json, field: str, rewrite: Callable[[Object], Object]) -> Json:
    if isinstance(value, list):
        return [_rewrite(member, "", rewrite) for member in value]
    if not isinstance(value, dict):
        return value
    members = rewrite(value) if is_selector(field) else value
    return {key: _rewrite(member, key, rewrite) for key, member in members.items()}
