"""Validation rules for DynamoGraphDeployment fields that the operator ignores, or accepts only sometimes.

Some fields are valid only when the Grove orchestrator runs the graph, a restart request is valid only on an
existing object, and deprecated fields have no effect.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import (
    COMPONENT_PROVIDER,
    DISAGGREGATED_SET,
    ENABLE_DISAGGREGATED_SET,
    ENABLE_GROVE,
    GROVE,
    INTER_POD,
    PROVIDERS,
    WORKLOAD_PROVIDER,
    is_operator_annotation,
)
from gitops_rollout.workloads.dynamograph.controllers import providers_at_creation
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.revision.canonical_form import ignored_fields
from gitops_rollout.workloads.dynamograph.validation.names import runs_on_grove
from gitops_rollout.workloads.dynamograph.validation.provider_overrides import role_overrides
from gitops_rollout.workloads.validation.upstream import webhook_rule
from gitops_rollout.workloads.values import problem

_CONVERTED_FIELDS = "nvidia.com/dgd-spec"
_PROVIDER_PATH = f"metadata.annotations[{WORKLOAD_PROVIDER}]"
_HOW_TO_CHOOSE = {
    GROVE: f"set `dynamo: grove` and leave out {ENABLE_GROVE}",
    COMPONENT_PROVIDER: f'add {ENABLE_GROVE}: "false" and leave out {ENABLE_DISAGGREGATED_SET}',
    DISAGGREGATED_SET: f'add {ENABLE_GROVE}: "false" and {ENABLE_DISAGGREGATED_SET}: "true"',
}


def warn_restart_on_create(graph: GraphManifest) -> Iterator[Problem]:
    """Warn that a restart request in the source prevents creating the graph in a fresh cluster."""
    if graph.spec.get("restart") is not None:
        message = "the API server refuses a new object that asks for a restart; remove it once it is done"
        yield problem("spec.restart", "RESTART_ON_CREATE", message)


@webhook_rule()
def check_written_provider(annotations: Object, operator_mode: Dynamo | None) -> Iterator[Problem]:
    """Reject a provider that the operator would overwrite in a new graph. It then refuses every update."""
    written, possible = annotations.get(WORKLOAD_PROVIDER), providers_at_creation(operator_mode, annotations)
    if written in PROVIDERS and written not in possible:
        yield problem(_PROVIDER_PATH, "STRATEGY", _describe_overwrite(str(written), " or ".join(possible)))


def warn_written_provider(annotations: Object, operator_mode: Dynamo | None) -> Iterator[Problem]:
    """Warn about a provider that the operator overwrites only if Grove is installed, which is unknown."""
    written, possible = annotations.get(WORKLOAD_PROVIDER), providers_at_creation(operator_mode, annotations)
    if written != GROVE and written in possible and GROVE in possible:
        message = f"if Grove is installed, {_describe_overwrite(str(written), GROVE)}"
        yield problem(_PROVIDER_PATH, "GROVE_ONLY", message)


def _describe_overwrite(written: str, chosen: str) -> str:
    return (
        f"the operator writes {chosen} into a new graph, and then refuses every update that says {written}. "
        f"Write the operator's value, or {_HOW_TO_CHOOSE[written]}"
    )


def warn_grove_only_fields(graph: GraphManifest) -> Iterator[Problem]:
    """Warn about Grove-only fields if it is unknown whether Grove runs the graph."""
    if runs_on_grove(graph) is None:
        message = "this field works only if Grove runs the graph; otherwise the operator refuses it"
        yield from (problem(path, "GROVE_ONLY", message) for path in _grove_only_paths(graph))


@webhook_rule()
def check_grove_only_fields(graph: GraphManifest) -> Iterator[Problem]:
    """Reject Grove-only fields if the annotations or the settings show that Grove does not run the graph."""
    if runs_on_grove(graph) is False:
        message = "Grove does not run this graph, and the operator refuses it elsewhere; remove it"
        yield from (problem(path, "GROVE_ONLY", message) for path in _grove_only_paths(graph))


def _grove_only_paths(graph: GraphManifest) -> Iterator[str]:
    for field in (
        "priorityClassName",
        "providerOverride",
        "experimental.kvTransferPolicy.clusterTopologyName",
    ):
        if at(graph.spec, *field.split(".")):
            yield f"spec.{field}"
    for component in graph.components():
        value = component.as_v1beta1
        for field in ("minAvailable", "providerOverride", "lpx"):
            if value.get(field) is not None:
                yield f"{component.path}.{field}"
        yield from (path for path, _ in role_overrides(component))
        if at(component.feature("grove"), "forceScalingGroup") is True:
            yield f"{component.feature_path('grove')}.forceScalingGroup"
        for name in ("gpuMemoryService", "failover"):
            if at(component.feature(name), "mode") == INTER_POD:
                yield f"{component.feature_path(name)}.mode"


def warn_ignored_fields(graph: GraphManifest) -> Iterator[Problem]:
    """Warn about deprecated fields, and about annotations that the operator writes itself."""
    for component in graph.components() if graph.is_v1alpha1 else ():
        for field, value in ignored_fields(component).items():
            # A `serviceName` that only repeats the service's key misleads nobody.
            if value is not None and value != component.name:
                yield problem(f"{component.path}.{field}", "NO_EFFECT", "deprecated: the operator ignores it")
    for key, value in graph.annotations().items():
        if is_operator_annotation(key):
            message = "the operator writes it itself; it is not published"
            # A graph that was written as v1alpha1 and read back as v1beta1 has these fields only there.
            if key == _CONVERTED_FIELDS and re.search(r'"(ingress|pvcs)"\s*:', text(value)):
                message += (
                    ", so a new graph lacks the ingress or pvcs in it, and the objects made from them are "
                    "deleted with the running graph. Write the graph as v1alpha1, which has those fields"
                )
            yield problem(f"metadata.annotations[{key}]", "NO_EFFECT", message)
