"""Find the labels of Kthena that a pod template overwrites.

The template's value wins, in every version, and Kthena then trusts it:

    name                  finds a pod's ModelServing, so a renamed object would not find its pods
    group-name            selects the pods to delete with a group or a role, in the whole namespace
    role, role-id, entry  identify a pod within its group, for readiness, deletion and headless Services
    the two hashes        tell whether a pod is outdated

v1.1 ignores a pod whose group-name it has not generated, so that pod stops only with its ModelServing. The
`lws-standard-labels` plugin runs after the template, so its labels win.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.observation.pod_labels import (
    GROUP_LABEL,
    LABEL_DOMAIN,
    REVISION_LABELS,
)
from gitops_rollout.workloads.modelserving.revision.canonical_form import revision_form, role_name
from gitops_rollout.workloads.modelserving.schema import TEMPLATE_FIELDS
from gitops_rollout.workloads.validation.upstream import webhook_rule
from gitops_rollout.workloads.values import problem

_NAME, _ROLE, _ENTRY = (f"{LABEL_DOMAIN}/{label}" for label in ("name", "role", "entry"))
_EFFECTS = {
    _NAME: "Kthena finds a pod's ModelServing by it",
    GROUP_LABEL: (
        "Kthena cannot scale or update single groups then: v1.0 deletes all pods of the namespace that have "
        "this value together, and v1.1 none. Under strategy Parallel, new objects are published without it"
    ),
    _ROLE: "Kthena finds a pod's role by it",
    _ENTRY: "Kthena tells entry pods from workers by it",
    f"{LABEL_DOMAIN}/role-id": "Kthena tells the instances of a role apart by it",
    **dict.fromkeys(REVISION_LABELS, "Kthena tells by it whether a pod is outdated"),
}


@dataclass(frozen=True, slots=True)
class _WrittenLabel:
    path: str
    key: str
    value: Json
    is_redundant: bool
    """Whether Kthena would give every pod of the template the same value."""


def _written_labels(manifest: ServingManifest) -> Iterator[_WrittenLabel]:
    for path, role in manifest.roles():
        for field, entry in zip(TEMPLATE_FIELDS, ("true", None), strict=True):
            own = {_NAME: manifest.name, _ROLE: role_name(role), _ENTRY: entry}
            for key, value in mapping(at(role, field, "metadata", "labels")).items():
                # On a worker, only the value "true" has a meaning.
                if key in _EFFECTS and (key != _ENTRY or entry or value == "true"):
                    place = f"{path}.{field}.metadata.labels[{key}]"
                    yield _WrittenLabel(place, key, value, own.get(key) == value)


def warn_overwritten_labels(manifest: ServingManifest) -> Iterator[Problem]:
    """Warn about each of Kthena's labels to which a template gives another value."""
    for label in _written_labels(manifest):
        if not label.is_redundant:
            message = (
                f"the template overwrites Kthena's own {label.key}. {_EFFECTS[label.key]}. Remove the label "
                "with your next change: Kthena sets it itself"
            )
            yield problem(label.path, "CONTROLLER_LABEL", message)


def check_parallel_labels(spec: Spec) -> Iterator[Problem]:
    """Refuse the labels with which the pods of a new object could not be counted or routed to."""
    labels = _written_labels(ServingManifest(spec.text))
    overwritten = {label.key for label in labels if label.key == _NAME or not label.is_redundant}
    for key in sorted(overwritten & {_NAME, _ROLE, _ENTRY}):
        message = (
            f"with Parallel, a new object would never become ready: a pod template sets {key}, and "
            f"{_EFFECTS[key]}. Remove the label: Kthena sets it itself"
        )
        yield problem("strategy", "POLICY_INVALID", message)


@webhook_rule({Kthena.V1_1})
def check_replaceable(old_text: Object, new: Spec) -> Iterator[Problem]:
    """Refuse an update in place of pods that Kthena v1.1 ignores. It would never finish."""
    generated = re.compile(rf"{re.escape(new.key.name)}-\d+")
    is_ignored = any(not generated.fullmatch(value) for _, value in written_groups(old_text))
    if is_ignored and not forms_equal(revision_form(old_text), revision_form(new.text)):
        message = (
            f"Kthena v1.1 would replace no pod, because the running templates overwrite {GROUP_LABEL}. "
            "Write `strategy: Parallel`, which starts a new object without that label"
        )
        yield problem("spec.template.roles", "STRATEGY", message)


def written_groups(source_text: Object) -> frozenset[tuple[str, str]]:
    """Return the group label with each value that a template gives it."""
    labels = _written_labels(ServingManifest(source_text))
    return frozenset((label.key, str(label.value)) for label in labels if label.key == GROUP_LABEL)
