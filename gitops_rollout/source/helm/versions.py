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

from collections.abc import Collection, Iterator, Sequence
from copy import deepcopy
from dataclasses import replace

from gitops_rollout.api.json_values import mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.kinds.chart_labels import version_labels
from gitops_rollout.source.helm.objects import RenderedObject, Steps, find_differences, get_field
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.helm.version_selectors import SELECTOR_WARNING, is_selector, runs_pods

_PINNED = "HELM_VERSION_PINNED"
_RESTARTS = "HELM_VERSION_RESTARTS"
_MESSAGES = {
    _PINNED: (
        "{} would change with each chart version and restart pods, so it is rendered as for version 0.0.0. "
        "If the release already runs, list its installed version under spec.pinnedVersions to keep its pods"
    ),
    _RESTARTS: "{} depends on the chart's version, so each new version restarts these pods",
    "SELECTOR_WIDENED": f"{{}}: {SELECTOR_WARNING}",
}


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
    if pinned is None or [found.template for found in objects] != [found.template for found in pinned]:
        message = "the chart's output depends on its own version, so a new version may restart pods"
        return objects, [Problem(code=_RESTARTS, message=message)]
    pairs = list(zip(objects, pinned, strict=True))
    checksums_are_real = any(
        real.kind in ("ConfigMap", "Secret") and steps[:1] != ("metadata",)
        for real, fixed in pairs
        for steps in find_differences(real.value, fixed.value)
    )
    results = [replace(real, value=deepcopy(real.value)) for real in objects]
    fields: dict[str, str] = {}
    for result, (real, fixed) in zip(results, pairs, strict=True):
        changed = [steps for steps in find_differences(real.value, fixed.value) if steps[:1] == ("spec",)]
        is_workload = real.kind in workload_kinds
        if is_workload or runs_pods(real.value):
            findings = _pin_pod_fields(result, fixed, changed, is_workload, checksums_are_real)
        else:
            findings = _drop_from_selectors(result, changed)
        for code, steps in findings:
            if code != _PINNED or real.chart not in pinned_charts:
                fields.setdefault(code, real.describe(steps))
    return results, [
        Problem(code=code, message=_MESSAGES[code].format(field)) for code, field in fields.items()
    ]


def _pin_pod_fields(
    result: RenderedObject,
    fixed: RenderedObject,
    changed: Sequence[Steps],
    is_workload: bool,
    checksums_are_real: bool,
) -> Iterator[tuple[str, Steps]]:
    """Set the `changed` pod metadata of `result` to its pinned value. Yield a warning code per field."""
    for steps in changed:
        parent, key = steps[:-1], str(steps[-1])
        holder, section = mapping(get_field(result.value, parent)), str(parent[-1]) if parent else ""
        if is_workload and section == "labels" and key in version_labels(holder):
            continue
        is_label = section == "labels" or (is_selector(section) and not is_workload)
        if holder and (is_label or (section == "annotations" and not checksums_are_real)):
            holder[key] = get_field(fixed.value, steps)
            yield _PINNED, steps
        else:
            yield _RESTARTS, steps


def _drop_from_selectors(result: RenderedObject, changed: Sequence[Steps]) -> Iterator[tuple[str, Steps]]:
    """Remove the `changed` labels from the selectors of `result`. Yield a warning code for each."""
    for steps in changed:
        if not any(is_selector(str(step)) for step in steps[:-1]):
            continue
        selector = mapping(get_field(result.value, steps[:-1]))
        if not is_selector(str(steps[-2])) or len(selector) <= 1:
            message = (
                f"{result.describe(steps)} selects pods by the chart's version, but running pods keep their "
                "labels when it changes. Select by labels that stay, such as app.kubernetes.io/instance"
            )
            raise NotRendered("HELM_VERSION_SELECTOR", message)
        del selector[str(steps[-1])]
        yield "SELECTOR_WIDENED", steps
