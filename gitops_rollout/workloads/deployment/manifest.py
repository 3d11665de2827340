"""Split a Deployment into the text that defines a revision and its controls, and join them again."""

from collections.abc import Callable, Mapping
from functools import cache

from gitops_rollout.api.images import Image
from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.api.semantics.canonical import canonicalize, fold_aliases_unless_conflicting
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, Table, TypeRef, core_types
from gitops_rollout.api.semantics.memoize import memoize_by_value
from gitops_rollout.workloads.chart_labels import without_version_labels
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_down, resolve_up
from gitops_rollout.workloads.observation.owner_label import OWNER_LABEL
from gitops_rollout.workloads.rendering.metadata import OUR_PREFIX, label_template, publishable_metadata
from gitops_rollout.workloads.values import drop_nulls, without

KIND = "Deployment"
API_VERSION = "apps/v1"
COMPONENT = "server"
OBJECT: TypeRef = ("struct", "apps.Deployment")
SPEC: TypeRef = ("struct", "apps.DeploymentSpec")

_CONTROL_DEFAULTS: Object = {
    "minReadySeconds": 0,
    "paused": False,
    "progressDeadlineSeconds": 600,
    "revisionHistoryLimit": 10,
}
CONTROLS = ("replicas", "strategy", *_CONTROL_DEFAULTS)
_ALL_AT_ONCE: Object = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": "100%"}}
GANG_MINIMUM = ("scheduling", "schedulingPolicy", "gang", "minCount")
"""The path in `spec` of the number of pods that are scheduled together, from Kubernetes 1.38 on."""
_CHOICE: TypeRef = ("*", ("struct", "scheduling.Choice"))
_OWN_TYPES: Table = {
    "apps.Deployment": {
        "apiVersion": "s",
        "kind": "s",
        "metadata": ("struct", "meta.ObjectMeta"),
        "spec": SPEC,
    },
    "apps.DeploymentSpec": {
        "replicas": ("*", "i32"),
        "selector": ("*", ("struct", "meta.LabelSelector")),
        "template": POD_TEMPLATE,
        "strategy": ("struct", "apps.DeploymentStrategy"),
        "minReadySeconds": "i32",
        "paused": "b",
        "progressDeadlineSeconds": ("*", "i32"),
        "revisionHistoryLimit": ("*", "i32"),
        "scheduling": ("*", ("struct", "apps.Scheduling")),
    },
    "apps.Scheduling": {
        "schedulingPolicy": ("*", ("struct", "scheduling.Policy")),
        "schedulingConstraints": ("*", ("struct", "scheduling.Constraints")),
        "disruptionMode": ("*", ("struct", "scheduling.DisruptionMode")),
        "resourceClaims": ("[]", ("struct", "core.PodResourceClaim")),
    },
    "scheduling.Policy": {"basic": _CHOICE, "gang": ("*", ("struct", "scheduling.Gang"))},
    "scheduling.Gang": {"minCount": ("*", "i32")},
    "scheduling.Constraints": {"topology": ("[]", ("struct", "scheduling.Topology"))},
    "scheduling.Topology": {"key": "s"},
    "scheduling.DisruptionMode": {"single": _CHOICE, "all": _CHOICE},
    "scheduling.Choice": {},
    "apps.DeploymentStrategy": {"type": "s", "rollingUpdate": ("*", ("struct", "apps.RollingUpdate"))},
    "apps.RollingUpdate": {"maxSurge": ("*", "ios"), "maxUnavailable": ("*", "ios")},
}
_FILE_MODE: Object = {"defaultMode": 0o644}
_DEFAULTS: Mapping[str, Object] = {
    "core.PodSpec": {
        "dnsPolicy": "ClusterFirst",
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "securityContext": {},
        "terminationGracePeriodSeconds": 30,
    },
    "core.Container": {"terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File"},
    "core.ContainerPort": {"protocol": "TCP"},
    "core.Probe": {"timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3},
    "core.HTTPGetAction": {"path": "/", "scheme": "HTTP"},
    "core.GRPCAction": {"service": ""},
    "core.ObjectFieldSelector": {"apiVersion": "v1"},
    "core.ResourceFieldSelector": {"divisor": "0"},
    "core.FileKeySelector": {"optional": False},
    "core.ConfigMapVolumeSource": _FILE_MODE,
    "core.SecretVolumeSource": _FILE_MODE,
    "core.DownwardAPIVolumeSource": _FILE_MODE,
    "core.ProjectedVolumeSource": _FILE_MODE,
    "core.ServiceAccountTokenProjection": {"expirationSeconds": 3600},
    "core.HostPathVolumeSource": {"type": ""},
    "core.PersistentVolumeClaimSpec": {"volumeMode": "Filesystem"},
    "core.ISCSIVolumeSource": {"iscsiInterface": "default"},
    "core.RBDVolumeSource": {"pool": "rbd", "user": "admin", "keyring": "/etc/ceph/keyring"},
}


@cache
def type_table() -> Table:
    return {**core_types(), **_OWN_TYPES}


def template_of(value: Object) -> Object:
    return mapping(at(value, "spec", "template"))


def source_text(value: Object) -> Object:
    """Return the selector and the pod template, as written."""
    top = {key: part for key, part in value.items() if key in ("apiVersion", "kind")}
    return {**top, "spec": without(mapping(value.get("spec")), CONTROLS)}


def controls_of(value: Object) -> Object:
    """Return the fields that restart no pod. Defaults are left out, except that of `replicas`."""
    spec = mapping(drop_nulls({name: at(value, "spec", name) for name in CONTROLS}))
    controls = {name: part for name, part in spec.items() if part != _CONTROL_DEFAULTS.get(name)}
    if strategy := _without_default_strategy(mapping(controls.pop("strategy", None))):
        controls["strategy"] = strategy
    if metadata := publishable_metadata(mapping(value.get("metadata"))):
        controls["metadata"] = metadata
    return controls


def _without_default_strategy(strategy: Object) -> Object:
    if strategy.get("type") == "Recreate":
        return {"type": "Recreate"}
    limits = {name: limit for name, limit in mapping(strategy.get("rollingUpdate")).items() if limit != "25%"}
    return {"type": "RollingUpdate", "rollingUpdate": limits} if limits else {}


def read_limits(controls: Object, replicas: int) -> tuple[int, int]:
    """Return maxSurge and maxUnavailable in replicas. If both round to 0, Kubernetes stops one pod."""
    if at(controls, "strategy", "type") == "Recreate":
        return 0, replicas
    limits = mapping(at(controls, "strategy", "rollingUpdate"))
    surge = resolve_up(limits.get("maxSurge", "25%"), replicas)
    return surge, max(resolve_down(limits.get("maxUnavailable", "25%"), replicas), 0 if surge else 1)


def effective_spec(text: Object) -> Object:
    """Return a revision's spec without the parts that change no pod: defaults and a chart's version."""
    spec = mapping(without_version_labels(text).get("spec"))
    template = fold_aliases_unless_conflicting(mapping(spec.get("template")))
    return {**spec, "template": _without_pod_defaults(template)}


@memoize_by_value
def revision_form(text: Object) -> Json:
    return canonicalize(effective_spec(text), SPEC, type_table()).form


def render(text: Object, controls: Object, labels: dict[str, str]) -> Object:
    spec = {**{name: controls[name] for name in CONTROLS if name in controls}, **mapping(text.get("spec"))}
    if labels:
        spec["template"] = label_template(template_of(text), labels)
    metadata: Object = {"metadata": controls["metadata"]} if "metadata" in controls else {}
    return {**text, **metadata, "spec": spec}


def with_owner_label(value: Object, name: str) -> Object:
    """Make an object select only its own pods. The selector is immutable, so it must be a new object."""
    value = with_at(value, ("spec", "selector", "matchLabels", OWNER_LABEL), name)
    return with_at(value, ("spec", "template", "metadata", "labels", OWNER_LABEL), name)


def fit_strategy(value: Object, read_published: Callable[[], Object]) -> Object:
    """Replace a new `Recreate` on an existing object by the rolling update that also stops all pods first.

    Server-side apply keeps the `rollingUpdate` that the API server has filled in, which `Recreate` forbids.
    """
    if at(value, "spec", "strategy", "type") != "Recreate":
        return value
    published = read_published()
    if not published or at(published, "spec", "strategy", "type") == "Recreate":
        return value
    return with_at(value, ("spec", "strategy"), _ALL_AT_ONCE)


def without_surge(value: Object, read_published: Callable[[], Object]) -> Object:
    """Make the old pods stop without waiting for the new ones, which need their GPUs.

    An adopted object stays as it runs until its first rollout. From then on a rollback needs this too.
    """
    if at(value, "spec", "strategy", "type") == "Recreate":
        return fit_strategy(value, read_published)
    labels = mapping(at(template_of(value), "metadata", "labels"))
    is_rolled_out = any(name.startswith(OUR_PREFIX) for name in labels)
    if is_rolled_out or at(read_published(), "spec", "strategy") == _ALL_AT_ONCE:
        return with_at(value, ("spec", "strategy"), _ALL_AT_ONCE)
    return value


# Remove the values that the API server fills into a Deployment's pod template. It does so before the
# controller hashes the template, so writing a default restarts nothing.


def _without_pod_defaults(template: Object) -> Object:
    return mapping(_strip(template, POD_TEMPLATE))


def _strip(value: Json, type_: TypeRef) -> Json:
    if isinstance(type_, str):
        return value
    shape, element = type_
    if shape == "*":
        return _strip(value, element)
    if shape == "[]" and isinstance(value, list):
        return [_strip(member, element) for member in value]
    if shape != "struct" or not isinstance(value, dict):
        return value
    fields = core_types()[str(element)]
    stripped = {name: _strip(part, fields.get(name, "raw")) for name, part in value.items()}
    # Empty values go first: a struct that has nothing else may equal its default.
    stripped = {name: part for name, part in stripped.items() if not _is_unset(part, fields.get(name, "raw"))}
    defaults = _list_defaults(str(element), stripped)
    return {name: part for name, part in stripped.items() if name not in defaults or part != defaults[name]}


def _is_unset(value: Json, type_: TypeRef) -> bool:
    return value is None or (type_, value) == ("s", "") or (type_[0], value) == ("[]", [])


def _list_defaults(struct: str, value: Object) -> Object:
    defaults = _DEFAULTS.get(struct, {})
    if struct == "core.Container":
        return {**defaults, "imagePullPolicy": _default_pull_policy(text(value.get("image")))}
    if struct == "core.ImageVolumeSource":
        return {"pullPolicy": _default_pull_policy(text(value.get("reference")))}
    if struct == "core.Volume" and value.keys() == {"name", "emptyDir"}:
        return {"emptyDir": {}}
    return defaults


def _default_pull_policy(image: str) -> str:
    _, tag, digest = Image.parse(image)
    return "Always" if tag == "latest" or not (tag or digest) else "IfNotPresent"
