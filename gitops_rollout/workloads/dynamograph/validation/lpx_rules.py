"""Validation rules for LPX components, whose own controller places and names their pods."""

from collections.abc import Iterator

from gitops_rollout.api.json_values import at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import GROVE_STRATEGY, LPX, RUNTIME_CONTAINER
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest, find_container
from gitops_rollout.workloads.dynamograph.revision.controls import ON_DELETE
from gitops_rollout.workloads.dynamograph.roles import AGENT, CONDUCTOR
from gitops_rollout.workloads.dynamograph.validation.provider_overrides import role_overrides
from gitops_rollout.workloads.dynamograph.validation.versions import SINCE_1_6, SINCE_1_7
from gitops_rollout.workloads.validation.upstream import webhook_problem, webhook_rule
from gitops_rollout.workloads.values import problem, read_count

_NOT_FOR_LPX = f"a component of type {LPX} cannot have it"
_OWNED_POD_FIELDS = ("hostname", "subdomain", "nodeName", "topologySpreadConstraints")
_OWNED_AGENT_FIELDS = (
    "nodeSelector",
    "schedulingGates",
    "resourceClaims",
    "affinity.podAffinity",
    "affinity.podAntiAffinity",
    "affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution",
)
_MAX_DRAFTS = 8


@webhook_rule()
def check_lpx(graph: GraphManifest) -> Iterator[Problem]:
    """Check that exactly the LPX components name a model build, and have nothing that LPX lacks."""
    for component in graph.components():
        value, path = component.as_v1beta1, component.path
        if not component.is_lpx:
            if value.get("lpx") is not None:
                yield problem(f"{path}.lpx", "STRATEGY", f"only a component of type {LPX} can have it")
            if at(value, "podTemplate", "spec", "schedulerName") == "lpx-scheduler":
                message = f"only a component of type {LPX} can use lpx-scheduler"
                yield webhook_problem(path, "STRATEGY", message, SINCE_1_6)
            continue
        if value.get("lpx") is None:
            yield problem(f"{path}.lpx.buildId", "REQUIRED", "name the compiled model")
        if component.replicas == 0:
            yield problem(f"{path}.replicas", "RANGE", f"a component of type {LPX} needs at least 1")
        yield from (problem(field, "STRATEGY", _NOT_FOR_LPX) for field in _forbidden_paths(component))


def _forbidden_paths(component: Component) -> Iterator[str]:
    for field in (
        "multinode",
        "scalingAdapter",
        "topologyConstraint",
        "providerOverride.value.topologyConstraint",
    ):
        if at(component.as_v1beta1, *field.split(".")) is not None:
            yield f"{component.path}.{field}"
    yield from (path for path, _ in role_overrides(component))
    for group in component.pod_groups:
        pod = mapping(group.template.get("spec"))
        fields = (*_OWNED_POD_FIELDS, *(_OWNED_AGENT_FIELDS if group.role == AGENT else ()))
        yield from (f"{group.path}.spec.{field}" for field in fields if at(pod, *field.split(".")))
        if text(pod.get("schedulerName")) not in ("", "default-scheduler"):
            yield f"{group.path}.spec.schedulerName"


@webhook_rule()
def check_graph_with_lpx(graph: GraphManifest) -> Iterator[Problem]:
    """Check the graph-wide settings that an LPX component rules out."""
    if not any(component.is_lpx for component in graph.components()):
        return
    subject = f"a graph with an {LPX} component"
    for field in ("providerOverride", "topologyConstraint", "experimental.kvTransferPolicy"):
        if at(graph.spec, *field.split(".")) is not None:
            yield problem(f"spec.{field}", "STRATEGY", f"{subject} cannot have it")
    restart = graph.spec.get("restart")
    if restart is not None and at(restart, "strategy", "type") != "Parallel":
        yield problem("spec.restart.strategy.type", "STRATEGY", f"{subject} restarts only with Parallel")
    if graph.annotations().get(GROVE_STRATEGY) == ON_DELETE:
        message = f"{subject} needs RollingRecreate or Coherent"
        yield webhook_problem(f"metadata.annotations[{GROVE_STRATEGY}]", "STRATEGY", message, SINCE_1_7)


@webhook_rule()
def check_speculative_pair(graph: GraphManifest) -> Iterator[Problem]:
    """Check two LPX components of which only one, the target, serves requests. The other is its draft."""
    pair = sorted((part for part in graph.components() if part.is_lpx), key=_serves_requests)
    if list(map(_serves_requests, pair)) != [False, True]:
        return
    draft, target = pair
    if target.replicas != 1:
        yield problem(f"{target.path}.replicas", "RANGE", f"beside the draft {draft.name}, write 1")
    if draft.replicas > _MAX_DRAFTS:
        yield problem(f"{draft.path}.replicas", "RANGE", f"a draft has at most {_MAX_DRAFTS}")
    fields = [field for field in ("modelRef", "providerOverride") if draft.as_v1beta1.get(field) is not None]
    fields += ["minAvailable"] if read_count(draft.as_v1beta1.get("minAvailable"), 1) != 1 else []
    for field in fields:
        yield problem(
            f"{draft.path}.{field}", "STRATEGY", f"a draft cannot have it; move it to {target.name}"
        )


def _serves_requests(component: Component) -> bool:
    sidecar = find_container(component.template_of(AGENT), "initContainers", RUNTIME_CONTAINER)
    return bool(component.template_of(CONDUCTOR) or sidecar)
