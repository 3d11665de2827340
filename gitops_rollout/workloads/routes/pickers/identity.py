"""Compare endpoint picker templates in canonical form, so that an equivalent edit starts no new picker."""

import hashlib
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.policy.gateway import Gateway, Picker
from gitops_rollout.api.semantics.canonical import canonical_bytes, canonicalize, fold_aliases
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, core_types
from gitops_rollout.workloads.values import without

_VERSION_LABELS = ("app.kubernetes.io/version", "helm.sh/chart")
_DEFAULTS: Object = {
    "creationTimestamp": None,
    "defaultMode": 0o644,
    "dnsPolicy": "ClusterFirst",
    "failureThreshold": 3,
    "periodSeconds": 10,
    "progressDeadlineSeconds": 600,
    "protocol": "TCP",
    "resources": {},
    "revisionHistoryLimit": 10,
    "schedulerName": "default-scheduler",
    "scheme": "HTTP",
    "securityContext": {},
    "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}},
    "successThreshold": 1,
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
    "timeoutSeconds": 1,
}
"""The defaults of a Deployment and a Service that are the same wherever the field occurs."""
_FREE_FORM = ("annotations", "labels", "matchLabels", "nodeSelector", "volumeAttributes")


def without_defaults(value: Json) -> Json:
    """Remove the fields that the API server would fill in with the same value."""
    if isinstance(value, list):
        return [without_defaults(member) for member in value]
    if not isinstance(value, dict):
        return value
    defaults: Object = {**_DEFAULTS, "targetPort": value.get("port")}
    if "containers" in value:
        defaults |= {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30}
    if isinstance(image := value.get("image"), str):
        is_latest = image.rpartition("/")[2].partition(":")[2] in ("", "latest")
        defaults["imagePullPolicy"] = "Always" if is_latest else "IfNotPresent"
    return {
        name: member if name in _FREE_FORM else without_defaults(member)
        for name, member in value.items()
        if (name, member) not in defaults.items()
    }


def picker_digest(picker: Picker) -> str:
    """Return a digest that only a real change alters."""
    if picker.template is not None:
        picker = replace(
            picker, template=replace(picker.template, objects=tuple(map(_form, picker.template.objects)))
        )
    return hashlib.sha256(canonical_bytes(picker.to_json())).hexdigest()


def _form(template: Object) -> Object:
    spec = mapping(without_defaults(template["spec"]))
    if "template" in spec:
        pod = fold_aliases(_without_version_labels(mapping(spec["template"])))
        canonical = canonicalize(pod, POD_TEMPLATE, core_types())
        spec["template"] = pod if canonical.problems else canonical.form
    return {**_without_version_labels(template), "spec": spec}


def _without_version_labels(value: Object) -> Object:
    labels = without(mapping(at(value, "metadata", "labels")), _VERSION_LABELS)
    return {**value, "metadata": {**mapping(value.get("metadata")), "labels": labels}}


def keep_recorded_picker(new: Gateway | None, *recorded: Gateway | None) -> Gateway | None:
    """Return a route's settings with the first recorded picker that differs only in its spelling."""
    if new is None or new.picker is None:
        return new
    for old in filter(None, recorded):
        if old.picker is not None and picker_digest(old.picker) == picker_digest(new.picker):
            return replace(new, picker=old.picker)
    return new
