"""Find the CRDs that define policies for routes and backends."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.source.passthrough.attachments.gaps import TARGET_FIELDS
from gitops_rollout.source.passthrough.references import OBJECTIVE
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS as AUTOSCALERS

CRD = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")
_POLICY_LABEL = "gateway.networking.k8s.io/policy"
_WITH_OWN_FIELDS = ("DestinationRule", OBJECTIVE)
_SCALING_KINDS = (*AUTOSCALERS, "VerticalPodAutoscaler", "DatadogPodAutoscaler", "Canary")
"""Their `targetRef` names a workload."""


class LiveKind(NamedTuple):
    """A kind to list."""

    api_version: str
    kind: str
    resource: str
    """Its name in kubectl, such as `securitypolicies.gateway.envoyproxy.io`."""
    is_policy: bool = True
    """False for a kind that is listed only because it has no schema."""


def find_attaching_kinds(crds: Iterable[Object]) -> Iterator[LiveKind]:
    for crd in crds:
        kind = text(at(crd, "spec", "names", "kind"))
        served = [version for version in sequence(at(crd, "spec", "versions")) if at(version, "served")]
        if not served or kind in _SCALING_KINDS:
            continue
        version = next((version for version in served if at(version, "storage")), served[-1])
        fields = _spec_fields(version)
        is_policy = (
            kind in _WITH_OWN_FIELDS
            or _POLICY_LABEL in mapping(at(crd, "metadata", "labels"))
            or (bool(fields.keys() & TARGET_FIELDS) if fields else kind.endswith("Policy"))
        )
        if is_policy or not fields:
            api_version = f"{at(crd, 'spec', 'group')}/{at(version, 'name')}"
            yield LiveKind(api_version, kind, text(at(crd, "metadata", "name")), is_policy)


def outline_crd(crd: Object) -> Object:
    """Reduce a CRD to the parts that `find_attaching_kinds` reads. A whole one can have megabytes."""
    versions: list[Json] = []
    for version in sequence(at(crd, "spec", "versions")):
        fields: Object = {name: {} for name in _spec_fields(version)}
        schema: Object = {"openAPIV3Schema": {"properties": {"spec": {"properties": fields}}}}
        versions.append({**_only(version, "name", "served", "storage"), "schema": schema})
    return {
        "metadata": _only(crd.get("metadata"), "name", "labels", "uid", "resourceVersion"),
        "spec": {**_only(crd.get("spec"), "group", "names"), "versions": versions},
    }


def _spec_fields(version: Json) -> Object:
    return mapping(at(version, "schema", "openAPIV3Schema", "properties", "spec", "properties"))


def _only(value: Json, *names: str) -> Object:
    return {name: member for name, member in mapping(value).items() if name in names}
