"""Builders and validation shortcuts for small DynamoGraphDeployments in v1beta1 and v1alpha1."""

from gitops_rollout.api.impact import Impact, Verdict
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.workloads.checker import KindChecker
from tests.workloads.modelserving.manifests import case_manifest, pod

BETA, ALPHA = "nvidia.com/v1beta1", "nvidia.com/v1alpha1"
IMAGE = "engine:1.4.0"


def component(name: str = "decode", type_: str | None = "decode", **fields: Json) -> Object:
    """Build a v1beta1 component with a single container, `main`."""
    kind: Object = {} if type_ is None else {"type": type_}
    return {"name": name, **kind, "podTemplate": pod(IMAGE), **fields}


def frontend(**fields: Json) -> Object:
    return component("router", "frontend", **fields)


def gpu_pod(gpus: int, image: str = IMAGE) -> Object:
    return pod(image, resources={"limits": {"nvidia.com/gpu": gpus}})


def graph(*components: Object, **spec: Json) -> Object:
    """Build the v1beta1 graph `serving/chat`, by default with a frontend and a decode worker."""
    return _object(BETA, {"components": [*components] or [frontend(), component()], **spec})


def service(kind: str = "worker", image: str = IMAGE, **fields: Json) -> Object:
    """Build a service, the v1alpha1 equivalent of a component."""
    return {"componentType": kind, "extraPodSpec": {"mainContainer": {"image": image}}, **fields}


def alpha_graph(services: Object | None = None, **spec: Json) -> Object:
    """Build the graph `serving/chat` in v1alpha1."""
    return _object(ALPHA, {"services": {"decode": service()} if services is None else services, **spec})


def _object(version: str, spec: Object) -> Object:
    return {
        "apiVersion": version,
        "kind": "DynamoGraphDeployment",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": spec,
    }


def annotated(value: Object, **annotations: str) -> Object:
    """Return a copy with `nvidia.com/` annotations. An `_` in a keyword becomes `-`."""
    named = {f"nvidia.com/{key.replace('_', '-')}": part for key, part in annotations.items()}
    return {**value, "metadata": {"name": "chat", "namespace": "serving", "annotations": {**named}}}


_checker = KindChecker(DYNAMO_GRAPH)
checked, accepted, refused, warned = _checker.checked, _checker.accepted, _checker.refused, _checker.warned
update = _checker.update


def case_impact(number: str, old: str, new: str) -> Impact:
    """Return the impact of the update between two files of a case in the shared test data."""
    return update(case_manifest(number, old), case_manifest(number, new))


def affected_components(impact: Impact) -> dict[str, tuple[str, int, int]]:
    """Return the verdict, pod count and GPU count of each component that the update affects."""
    return {
        effect.name: (effect.verdict.value, effect.pods, effect.gpus)
        for effect in impact.components
        if effect.verdict is not Verdict.NO_CHANGE
    }
