"""Read the pods of a model server of any kind, and predict its own update. It is only a report. No I/O.

A field shapes the pods unless it is listed here as harmless.
"""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from functools import partial

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.impact import ComponentImpact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import DeviceClaims
from gitops_rollout.preview.diff.without_policy.update_doubts import list_doubts
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.deployment.manifest import COMPONENT, CONTROLS
from gitops_rollout.workloads.values import count_pod_gpus, read_count, without

RUNTIME_KINDS = ("ServingRuntime", "ClusterServingRuntime", "LLMInferenceServiceConfig")
"""KServe merges these into the pods of the models that use them, and updates those pods when they change."""
POD_FIELD = re.compile(
    r"image|repository|tag|command|(extra)?(args|env|envFrom)|resources|probes|\w+Probe|nodeSelector\w*|volumes|"
    r"affinity|tolerations|securityContext|runtimeClassName|modelURL|vllmConfig|request(CPU|GPU|Memory)",
    re.IGNORECASE,
)
"""The usual names of the fields that charts and operators copy into pods."""
_KSERVE = "serving.kserve.io"
HARMLESS_FIELDS = (
    *CONTROLS,
    *("minReplicas", "maxReplicas", "canaryTrafficPercent"),
    *("scaleMetric", "scaleMetricType", "scaleTarget", "autoScaling", "scaling"),
    *("updateStrategy", "rolloutStrategy", "deploymentStrategy", "persistentVolumeClaimRetentionPolicy"),
)
_ONE_BY_ONE: Object = {"maxSurge": 0, "maxUnavailable": 1}
_OUTAGE = "requests fail until a new pod has loaded the model"


class Downtime(IntEnum):
    """Whether a model answers during and after a change, from the best case to the worst."""

    NONE = 0
    NEEDS_SPARE_GPUS = 1
    """It answers, but its update cannot start without free GPUs."""
    UNKNOWN = 2
    DURING_UPDATE = 3
    STOPPED = 4
    """It is scaled to zero."""


@dataclass(frozen=True, slots=True)
class PodSet:
    """The equal replicas of a server, or of one of its roles."""

    name: str
    shape: Json
    """All that may shape its pods."""
    replicas: int
    pods: int = 0
    """In each replica; 0 if the manifest does not tell."""
    gpus: int = 0
    """In each replica."""
    strategy: Object | None = None
    """In the form of a Deployment's; None if it is not known."""
    templates: Sequence[Object] = ({},)
    """Of a replica's pods. The first gets the requests."""

    @property
    def partition(self) -> int:
        """The replicas below this ordinal are not updated."""
        return read_count(at(self.strategy, "rollingUpdate", "partition"), 0)

    def count(self, verdict: Verdict, replicas: int) -> ComponentImpact:
        return ComponentImpact(self.name, verdict, replicas * self.pods, replicas * self.gpus)


def list_pod_sets(
    key: ObjectKey, value: Object, runtimes: Sequence[Object], claims: DeviceClaims
) -> list[PodSet]:
    spec = mapping(value.get("spec"))
    if key.kind == "LeaderWorkerSet":
        return [_read_groups(COMPONENT, spec, claims)]
    if key.kind == "DisaggregatedSet":
        return [*_read_roles(spec, claims)]
    if key.group != _KSERVE:
        return [_read_replicas(key.kind, value, claims)]
    read = _read_llm_service if key.kind == "LLMInferenceService" else _read_inference_service
    metadata = _read_metadata(value)
    is_stopped = at(metadata, "annotations", f"{_KSERVE}/stop") == "true"
    # KServe copies the object's labels and annotations to its pods.
    return [
        replace(part, shape=[part.shape, metadata], replicas=0 if is_stopped else part.replicas)
        for part in read(spec, [mapping(runtime.get("spec")) for runtime in runtimes], claims)
    ]


def list_runtime_names(value: Object) -> list[str]:
    """Return the objects of `RUNTIME_KINDS` that a KServe model names."""
    names = [at(reference, "name") for reference in sequence(at(value, "spec", "baseRefs"))]
    names.append(at(value, "spec", "predictor", "model", "runtime"))
    return [text(name) for name in names if name]


def list_field_names(path: str) -> list[str]:
    """Return the names in a change's path, without the keys in brackets."""
    return re.sub(r"\[[^]]*\]", "", path).split("/")


def _read_metadata(value: Object) -> Object:
    return {name: at(value, "metadata", name) for name in ("labels", "annotations")}


def _read_replicas(kind: str, value: Object, claims: DeviceClaims) -> PodSet:
    spec = mapping(value.get("spec"))
    shape = without(spec, HARMLESS_FIELDS)
    replicas = read_count(spec.get("replicas"), 1)
    template = value if kind == "Pod" else spec.get("template")
    if not at(template, "spec", "containers"):
        return PodSet(COMPONENT, [shape, _read_metadata(value)], replicas)
    strategy = None
    if kind == "Deployment":
        strategy = mapping(spec.get("strategy"))
    elif kind == "StatefulSet":
        limits = _ONE_BY_ONE | mapping(at(spec, "updateStrategy", "rollingUpdate"))
        strategy = {"type": at(spec, "updateStrategy", "type"), "rollingUpdate": limits}
    return PodSet(
        COMPONENT, shape, replicas, 1, count_pod_gpus(template, claims), strategy, [mapping(template)]
    )


def _read_groups(name: str, spec: Object, claims: DeviceClaims) -> PodSet:
    """Read the spec of a LeaderWorkerSet."""
    group = mapping(spec.get("leaderWorkerTemplate"))
    size = read_count(group.get("size"), 1)
    worker = group.get("workerTemplate")
    leader = group.get("leaderTemplate") or worker
    gpus = count_pod_gpus(leader, claims) + (size - 1) * count_pod_gpus(worker, claims)
    limits = _ONE_BY_ONE | mapping(at(spec, "rolloutStrategy", "rollingUpdateConfiguration"))
    replicas = read_count(spec.get("replicas"), 1)
    shape, templates = without(spec, HARMLESS_FIELDS), [mapping(leader), mapping(worker)]
    return PodSet(name, shape, replicas, size, gpus, {"rollingUpdate": limits}, templates)


def _read_roles(spec: Object, claims: DeviceClaims) -> Iterator[PodSet]:
    """Read the spec of a DisaggregatedSet. Its roles share one revision, so they restart together."""
    roles = [mapping(role) for role in sequence(spec.get("roles"))]
    parts = [
        _read_groups(text(role.get("name")), mapping(role.get("spec")) or role, claims) for role in roles
    ]
    shape: list[Json] = [without(spec, ("roles", "slices")), *(part.shape for part in parts)]
    shape += [role.get("metadata") for role in roles]
    for part in parts:
        yield replace(part, shape=shape, replicas=part.replicas * read_count(spec.get("slices"), 1))


def _read_inference_service(spec: Object, runtimes: list[Object], claims: DeviceClaims) -> Iterator[PodSet]:
    for name, written in spec.items():
        part = mapping(written)
        used = runtimes if name == "predictor" else []
        # The container is under `model`, under a framework's name, in `containers`, or in the runtime.
        containers = [*sequence(part.get("containers")), *without(part, ("workerSpec",)).values()]
        gpus = count_pod_gpus({"spec": part | {"containers": containers}}, claims)
        gpus = gpus or sum(count_pod_gpus({"spec": runtime}, claims) for runtime in used)
        yield PodSet(
            name,
            shape=[without(part, HARMLESS_FIELDS), *used],
            replicas=max(1, read_count(part.get("minReplicas"), 1)),  # at zero, a request starts one
            pods=0 if "workerSpec" in part else 1,
            gpus=0 if "workerSpec" in part else gpus,
            strategy=None if "workerSpec" in part else mapping(part.get("deploymentStrategy")),
            templates=[_merge_predictor(part, used)],
        )


def _merge_predictor(part: Object, runtimes: Sequence[Object]) -> Object:
    """Return a pod template in which the model's fields replace those of its runtime's first container."""
    pod: Object = {name: value for layer in (*runtimes, part) for name, value in layer.items()}
    first, *others = sequence(pod.get("containers")) or [{}]
    return {"spec": pod | {"containers": [mapping(first) | mapping(part.get("model")), *others]}}


def _read_llm_service(spec: Object, runtimes: list[Object], claims: DeviceClaims) -> Iterator[PodSet]:
    merged: Object = {}
    for layer in (*runtimes, spec):
        merged |= layer
    roles = {COMPONENT: merged}
    if "prefill" in merged:
        roles = {"decode": merged, "prefill": mapping(merged["prefill"])}
    for name, role in roles.items():
        layers = (*runtimes, spec)
        shape: list[Json] = [without(layer, (*HARMLESS_FIELDS, "prefill", "router")) for layer in layers]
        if name == "prefill":
            shape = [without(mapping(layer.get("prefill")), HARMLESS_FIELDS) for layer in layers]
            shape += [layer.get("model") for layer in layers]
        group: Object = {"workerTemplate": {"spec": role.get("worker") or role.get("template")}}
        if "worker" in role:
            group["size"] = _count_nodes(role.get("parallelism"))
            group["leaderTemplate"] = role.get("template") and {"spec": role["template"]}
        part = _read_groups(name, {"replicas": role.get("replicas"), "leaderWorkerTemplate": group}, claims)
        yield replace(part, shape=shape, strategy=part.strategy if "worker" in role else {})


def _count_nodes(parallelism: Json) -> int:
    data, local, pipeline = (
        read_count(at(parallelism, name), 0) for name in ("data", "dataLocal", "pipeline")
    )
    return max(1, data // max(1, local) if data or local else pipeline)


def is_stopped(before: Sequence[ComponentImpact], after: Sequence[ComponentImpact]) -> bool:
    """Return whether no pod remains of the components with GPUs, or of all if none has any."""
    engines = {part.name for part in before if part.gpus} or {part.name for part in before if part.pods}
    remaining = [part for part in after if part.name in engines or part.gpus]
    return bool(remaining) and not any(part.pods for part in remaining)


def describe_update(part: PodSet, claims: Mapping[str, Object]) -> tuple[Downtime, str]:
    """Describe how the controller replaces the pods; the sentence is empty if that is not known.

    `claims` are the namespace's PersistentVolumeClaims by name.
    """
    replicas = part.replicas
    if part.strategy is None:
        return Downtime.UNKNOWN, ""
    if part.strategy.get("type") == "OnDelete":
        return Downtime.UNKNOWN, "OnDelete: each pod is replaced only when it is deleted."
    if part.strategy.get("type") == "Recreate":
        return Downtime.DURING_UPDATE, f"Recreate: all pods stop first, so {_OUTAGE}."
    limits = part.strategy.get("rollingUpdate")
    surge = min(replicas, math.ceil(_scale(at(limits, "maxSurge"), replicas)))
    down = min(replicas, math.floor(_scale(at(limits, "maxUnavailable"), replicas)) or int(not surge))
    gpus = surge * part.gpus
    extra = plural(surge * part.pods, "extra pod") + (f" with {plural(gpus, 'GPU')}" if gpus else "")
    sentence = f"Rolling update: up to {extra}, and up to {down} of {replicas} unavailable"
    if down == replicas:
        return Downtime.DURING_UPDATE, f"{sentence}, so {_OUTAGE}."
    downtime = Downtime.NONE
    if gpus and not down:
        downtime, sentence = Downtime.NEEDS_SPARE_GPUS, f"{sentence}. Without free GPUs, it cannot start"
    doubts = [*list_doubts([*map(partial(_mount_model, part), part.templates)], claims, surges=surge > 0)]
    return Downtime.UNKNOWN if doubts else downtime, " ".join([f"{sentence}.", *doubts])


def _mount_model(part: PodSet, template: Object) -> Object:
    """Add the volume that KServe mounts for a model's `pvc://` address."""
    volumes = [*sequence(at(template, "spec", "volumes"))]
    volumes += [{"persistentVolumeClaim": {"claimName": name}} for name in list_model_claims(part.shape)]
    return with_at(template, ("spec", "volumes"), volumes)


def list_model_claims(spec: Json) -> list[str]:
    return [string.split("/")[2] for string in iter_strings(spec) if string.startswith("pvc://")]


def _scale(limit: Json, replicas: int) -> float:
    percentage = re.fullmatch(r"(\d{1,9})%", text(limit))
    if percentage is None and isinstance(limit, int):
        return max(limit, 0)
    return replicas * (int(percentage[1]) if percentage else 25) / 100
