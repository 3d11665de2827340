"""Keep a new chart version alone from restarting pods, or from separating them from their selectors.

The output is compared with that of `probes.pin_versions`, which shows the fields that depend on the version:

- The usual version labels on a workload's pods stay, because they are no part of a revision (`chart_labels`).
- Other pod labels and annotations, such as a checksum over a labelled ConfigMap, take their pinned value. On
  a Deployment or the like, the usual labels do too, because it has no recorded revision to publish instead.
- A selector loses the label, because running pods keep the value that they started with.
- Anything else, such as an environment variable, is a real change.

Problem codes: HELM_VERSION_SELECTOR; the warnings HELM_VERSION_PINNED, HELM_VERSION_RESTARTS and
SELECTOR_WIDENED.
"""

from collections.abc import Collection, Sequence
from copy import deepcopy
from dataclasses import replace
from typing import NamedTuple

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.source.helm.objects import (
    RenderedObject,
    Steps,
    align_objects,
    find_differences,
    get_field,
)
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.helm.version_selectors import SELECTOR_WARNING, is_selector, runs_pods
from gitops_rollout.workloads.chart_labels import version_labels

_PINNED = "HELM_VERSION_PINNED"
_RESTARTS = "HELM_VERSION_RESTARTS"
_WIDENED = "SELECTOR_WIDENED"
_MESSAGES = {
    _PINNED: (
        "{} would change with each chart version and restart pods, so it is rendered as for version 0.0.0. "
        "If the release already runs, list its installed version under spec.pinnedVersions to keep its pods"
    ),
    _RESTARTS: "{} depends on the chart's version, so each new version restarts these pods",
    _WIDENED: "{}: " + SELECTOR_WARNING,
}
"""The warning for each code. The placeholder names the field."""


class _Finding(NamedTuple):
    """A field that depends on the chart's version, and the code of its warning."""

    code: str
    path: Steps


def decouple_from_version(
    objects: Sequence[RenderedObject],
    pinned: Sequence[RenderedObject] | None,
    workload_kinds: Collection[str],
    pinned_charts: Collection[str],
) -> tuple[Sequence[RenderedObject], list[Problem]]:
    """Return the objects to publish, and one warning of each kind. Raises NotRendered.

    `pinned` is the output with pinned versions; None if the chart does not render with them. Pinning is
    reported only for charts that the user has not listed in `pinned_charts`.
    """
    pinned = pinned and align_objects(objects, pinned)
    if pinned is None or _templates(objects) != _templates(pinned):
        message = "the chart's output depends on its own version, so a new version may restart pods"
        return objects, [Problem(code=_RESTARTS, message=message)]
    # An annotation may be a checksum of the configuration. If that really changes, the pods must restart.
    pins_annotations = not _config_depends_on_version(objects, pinned)

    results = []
    warnings: dict[str, Problem] = {}
    for original, pinned_object in zip(objects, pinned, strict=True):
        result = replace(original, value=deepcopy(original.value))
        is_workload = original.kind in workload_kinds
        if is_workload or runs_pods(original.value):
            findings = _pin_pod_fields(
                result, pinned_object, is_workload=is_workload, pins_annotations=pins_annotations
            )
        else:
            findings = _drop_from_selectors(result, pinned_object)
        results.append(result)
        for code, path in findings:
            is_expected = code == _PINNED and original.chart in pinned_charts
            if code not in warnings and not is_expected:
                warnings[code] = Problem(code=code, message=_MESSAGES[code].format(original.describe(path)))
    return results, list(warnings.values())


def _templates(objects: Sequence[RenderedObject]) -> list[str]:
    return [rendered.template for rendered in objects]


def _config_depends_on_version(objects: Sequence[RenderedObject], pinned: Sequence[RenderedObject]) -> bool:
    """Return whether the version changes a ConfigMap or a Secret in more than its metadata."""
    for original, pinned_object in zip(objects, pinned, strict=True):
        if original.kind not in ("ConfigMap", "Secret"):
            continue
        for path in find_differences(original.value, pinned_object.value):
            if not _is_below("metadata", path):
                return True
    return False


def _versioned_spec_fields(rendered: RenderedObject, pinned: RenderedObject) -> list[Steps]:
    return [path for path in find_differences(rendered.value, pinned.value) if _is_below("spec", path)]


def _is_below(top_level_key: str, path: Steps) -> bool:
    return path[:1] == (top_level_key,)


def _parent_mapping(rendered: RenderedObject, path: Steps) -> Object:
    """Return the mapping that holds a field, for changing it. It is empty if the field is in a list."""
    return mapping(get_field(rendered.value, path[:-1]))


def _parent_key(path: Steps) -> str:
    """Return the key of the mapping that holds a field, such as `labels`; empty at the top level."""
    return str(path[-2]) if len(path) > 1 else ""


def _pin_pod_fields(
    result: RenderedObject, pinned: RenderedObject, *, is_workload: bool, pins_annotations: bool
) -> list[_Finding]:
    """Change the pod labels and annotations of `result` that depend on the version to their pinned values."""
    findings = []
    for path in _versioned_spec_fields(result, pinned):
        parent = _parent_mapping(result, path)
        section = _parent_key(path)
        key = str(path[-1])
        if is_workload and section == "labels" and key in version_labels(parent):
            continue  # no part of a revision
        # The selector of a Deployment or the like must go on matching its pinned pod labels.
        is_label = section == "labels" or (is_selector(section) and not is_workload)
        is_pinned_annotation = section == "annotations" and pins_annotations
        if parent and (is_label or is_pinned_annotation):
            parent[key] = get_field(pinned.value, path)
            findings.append(_Finding(_PINNED, path))
        else:
            findings.append(_Finding(_RESTARTS, path))
    return findings


def _drop_from_selectors(result: RenderedObject, pinned: RenderedObject) -> list[_Finding]:
    """Remove the labels that depend on the version from the selectors of `result`. Raises NotRendered."""
    findings = []
    for path in _versioned_spec_fields(result, pinned):
        is_within_selector = any(is_selector(str(key)) for key in path[:-1])
        if not is_within_selector:
            continue
        selector = _parent_mapping(result, path)
        # A match expression cannot simply lose a value, and an empty selector means something else.
        is_plain_label = is_selector(_parent_key(path))
        if not is_plain_label or len(selector) <= 1:
            message = (
                f"{result.describe(path)} selects pods by the chart's version, but running pods keep their "
                "labels when it changes. Select by labels that stay, such as app.kubernetes.io/instance"
            )
            raise NotRendered("HELM_VERSION_SELECTOR", message)
        del selector[str(path[-1])]
        findings.append(_Finding(_WIDENED, path))
    return findings
