"""Read and rewrite the targets of a HorizontalPodAutoscaler, KEDA's autoscalers or an AutoscalingPolicy.

A target is a ModelServing, or the scaling adapter that Dynamo's operator creates for a component of a graph.
An autoscaler that was rewritten for a rollout carries the user's spec in an annotation, so that it can be
rewritten again while the source is unreadable, as an abort may need.
"""

import json
from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.rendering.prune_protection import with_annotations
from gitops_rollout.workloads.values import read_count, without

HPA = "HorizontalPodAutoscaler"
SCALED_OBJECT = "ScaledObject"
HTTP_SCALED_OBJECT = "HTTPScaledObject"
API_VERSIONS = {
    HPA: "autoscaling/v2",
    SCALED_OBJECT: "keda.sh/v1alpha1",
    HTTP_SCALED_OBJECT: "http.keda.sh/v1alpha1",
    "AutoscalingPolicy": "workload.serving.volcano.sh/v1alpha1",
    "AutoscalingPolicyBinding": "workload.serving.volcano.sh/v1alpha1",  # up to Kthena v0.4
}
"""The kinds of autoscaler, each with the API version in which it is read from a cluster."""
_VERTICAL = "VerticalPodAutoscaler"
FOLLOWING_KINDS = (*API_VERSIONS, _VERTICAL)
"""The kinds whose target follows a workload from one revision's object to the next."""
KEDA_KINDS = (SCALED_OBJECT, HTTP_SCALED_OBJECT)
ADAPTER = "DynamoGraphDeploymentScalingAdapter"
FOLLOWS = "gitops-rollout.io/follows"
"""The annotation with the workload, as KIND/NAME, for which a Service's selector is rewritten."""
SOURCE_SPEC = "gitops-rollout.io/source-spec"
"""The annotation that holds a rewritten autoscaler's spec as the source has it, in JSON."""
_KEDA_MAXIMUM = 100
_SKIPS_SCALING = "httpscaledobject.keda.sh/skip-scaledobject-creation"

Path = tuple[str | int, ...]


@dataclass(frozen=True, slots=True)
class Target:
    """One object that an autoscaler scales. Paths start below the autoscaler's `spec`."""

    path: Path
    """The path of the reference."""
    namespace: str
    """Empty for the autoscaler's own namespace."""
    kind: str
    name: str
    scales_roles: bool
    minimum: int
    maximum: int | None

    @property
    def field(self) -> str:
        return ".".join(map(str, self.path))

    @property
    def section(self) -> Path:
        """Return the path of the mapping that holds this target's replica limits and metrics."""
        return self.path[:-2] if "target" in self.path else self.path[:-1]


def scale_target_name(object_name: str, component: str) -> str:
    """Return the name of what is scaled: the workload object itself, or a component's scaling adapter."""
    return object_name if component == WHOLE else f"{object_name}-{component.lower()}"


def find_targets(autoscaler: Object) -> Iterator[Target]:
    """Yield the targets of an autoscaler, and nothing for any other object."""
    kind, spec = text(autoscaler.get("kind")), autoscaler.get("spec")
    if kind not in API_VERSIONS:
        return
    low, high = _limit_fields(kind)
    for path, section, scales_roles in _iter_references(spec):
        reference = _value_at(spec, path)
        if not (name := text(at(reference, "name"))):
            continue
        maximum = at(section, *high)
        yield Target(
            path,
            text(at(reference, "namespace")),
            # Kthena's autoscaler assumes a ModelServing, and Kubernetes and KEDA a Deployment.
            text(at(reference, "kind")) or ("Deployment" if kind in (HPA, *KEDA_KINDS) else "ModelServing"),
            name,
            scales_roles,
            read_count(at(section, *low), 0),
            maximum if isinstance(maximum, int) else _KEDA_MAXIMUM if kind in KEDA_KINDS else None,
        )


def find_followed(autoscaler: Object) -> Iterator[Target]:
    """Also yield the target of a VerticalPodAutoscaler. Like one that scales roles, it sets no count."""
    yield from find_targets(autoscaler)
    if autoscaler.get("kind") == _VERTICAL:
        kind, name = (text(at(autoscaler, "spec", "targetRef", field)) for field in ("kind", "name"))
        yield Target(("targetRef",), "", kind, name, scales_roles=True, minimum=0, maximum=None)


def _iter_references(spec: Json) -> Iterator[tuple[Path, Json, bool]]:
    """Yield each possible reference's path, the mapping with its limits, and whether it scales roles."""
    yield ("scaleTargetRef",), spec, False
    yield ("disaggregatedTarget", "targetRef"), None, True
    parameters = range(len(sequence(at(spec, "heterogeneousTarget", "params"))))
    paths: list[Path] = [("homogeneousTarget",), *(("heterogeneousTarget", "params", i) for i in parameters)]
    for path in paths:
        section = _value_at(spec, path)
        yield (*path, "target", "targetRef"), section, bool(at(section, "target", "subTargets"))


def _limit_fields(kind: str) -> tuple[tuple[str, ...], tuple[str, ...]]:
    if kind == HTTP_SCALED_OBJECT:
        return ("replicas", "min"), ("replicas", "max")
    if kind == SCALED_OBJECT:
        return ("minReplicaCount",), ("maxReplicaCount",)
    return ("minReplicas",), ("maxReplicas",)


def section_of(autoscaler: Object, target: Target) -> Object:
    """Return the part of an autoscaler's spec that holds a target's replica limits and metrics."""
    return mapping(_value_at(autoscaler.get("spec"), target.section))


def with_section(autoscaler: Object, target: Target, section: Json) -> Object:
    """Replace the part that `section_of` returns."""
    return with_at(autoscaler, ("spec", *target.section), section)


def with_target_name(autoscaler: Object, target: Target, name: str) -> Object:
    """Point a target at another object of the same kind."""
    return with_at(autoscaler, ("spec", *target.path, "name"), name)


def with_minimum(autoscaler: Object, target: Target, replicas: int, *, is_exact: bool = False) -> Object:
    """Make an autoscaler keep at least, or exactly, this many replicas, as far as its maximum allows."""
    low, high = _limit_fields(text(autoscaler.get("kind")))
    replicas = min(replicas, target.maximum or replicas)
    # KEDA goes down to `idleReplicaCount` whatever the minimum is.
    section = with_at(without(section_of(autoscaler, target), ("idleReplicaCount",)), low, replicas)
    return with_section(autoscaler, target, with_at(section, high, replicas) if is_exact else section)


def with_limits(autoscaler: Object, target: Target, minimum: int, maximum: int) -> Object:
    """Replace a target's limits. A HorizontalPodAutoscaler without a minimum is read as having 0."""
    low, high = _limit_fields(text(autoscaler.get("kind")))
    section = with_at(with_at(section_of(autoscaler, target), low, minimum), high, maximum)
    is_default = not minimum and autoscaler.get("kind") == HPA
    return with_section(autoscaler, target, without(section, low) if is_default else section)


def with_source_spec(rewritten: Object, original: Object) -> Object:
    """Record the user's spec in an object that the output rewrites, such as an autoscaler."""
    spec = json.dumps(original.get("spec"), sort_keys=True, separators=(",", ":"))
    return with_annotations(rewritten, {SOURCE_SPEC: spec})


def restore_source_spec(autoscaler: Object) -> Object:
    """Return a published or live autoscaler with the spec that the user wrote."""
    metadata = mapping(autoscaler.get("metadata"))
    annotations = mapping(metadata.get("annotations"))
    try:
        spec = mapping(json.loads(text(annotations.get(SOURCE_SPEC))))
    except ValueError:
        return autoscaler
    others = without(annotations, (SOURCE_SPEC, FOLLOWS))
    metadata = {**metadata, "annotations": others} if others else without(metadata, ("annotations",))
    return {**autoscaler, "metadata": metadata, "spec": spec}


def _value_at(value: Json, path: Path) -> Json:
    for step in path:
        value = at(value, step) if isinstance(step, str) else sequence(value)[step]
    return value


def possible_owners(namespace: str, kind: str, name: str) -> Iterator[tuple[WorkloadKey, str]]:
    """Yield each workload and component that a scale target may belong to. An adapter is GRAPH-COMPONENT."""
    if kind != ADAPTER:
        yield WorkloadKey(namespace, kind, name), ""
        return
    for dash in reversed([index for index, letter in enumerate(name) if letter == "-"]):
        yield WorkloadKey(namespace, GRAPH, name[:dash]), name[dash + 1 :]


def belongs_to_keda(autoscaler: Object) -> bool:
    """Return whether one of KEDA's objects acts through this autoscaler, or leaves the scaling to another."""
    is_passive = at(autoscaler, "metadata", "annotations", _SKIPS_SCALING) == "true"
    return is_owned(autoscaler, *KEDA_KINDS) or (is_passive and autoscaler.get("kind") == HTTP_SCALED_OBJECT)


def is_owned(autoscaler: Object, *kinds: str) -> bool:
    return any(
        at(owner, "kind") in kinds for owner in sequence(at(autoscaler, "metadata", "ownerReferences"))
    )
