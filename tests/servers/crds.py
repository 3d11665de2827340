"""Install the CRDs of Kthena, Dynamo and the Gateway API: upstream's from the outside data, or stand-ins."""

import copy
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import yaml

from tests.servers.api_server import ApiServer
from tests.servers.generated_crds import generate_crd
from tests.shared import SHARED, shared

_KTHENA_RELEASE = ("releases", "kthena-v1.1.0")
KTHENA = (*_KTHENA_RELEASE, "workload.serving.volcano.sh_modelservings.yaml")
DYNAMO = ("data", "dynamo", "crd", "nvidia.com_dynamographdeployments.yaml")
ROUTES = tuple(
    ("data", "gateway", "crds", f"{name}.yaml")
    for name in (
        "gateway.networking.k8s.io_httproutes",
        "gateway.networking.k8s.io_referencegrants",
        "inference.networking.k8s.io_inferencepools",
    )
)
MODEL_ROUTES = tuple(
    (*_KTHENA_RELEASE, f"networking.serving.volcano.sh_{name}.yaml")
    for name in ("modelroutes", "modelservers")
)
GATEWAYS = tuple(
    ("data", "gateway", "crds", f"gateway.networking.k8s.io_{name}.yaml")
    for name in ("gateways", "gatewayclasses")
)
PLURALS = {
    "ConfigMap": "configmaps",
    "ControllerRevision": "controllerrevisions",
    "DynamoGraphDeployment": "dynamographdeployments",
    "HorizontalPodAutoscaler": "horizontalpodautoscalers",
    "HTTPRoute": "httproutes",
    "Deployment": "deployments",
    "InferencePool": "inferencepools",
    "ModelRoute": "modelroutes",
    "ModelServer": "modelservers",
    "ModelServing": "modelservings",
    "NetworkPolicy": "networkpolicies",
    "ReferenceGrant": "referencegrants",
    "Service": "services",
    "ServiceAccount": "serviceaccounts",
}


_DEFINED: set[tuple[bytes, tuple[str, ...]]] = set()
"""The CRDs installed so far, by the server's CA certificate. A later server may get the same port."""


def install_crds(server: ApiServer, *files: tuple[str, ...]) -> None:
    """Install the CRDs in these files, unless they are already installed."""
    for file in files:
        if (server.authority, file) not in _DEFINED:
            server.define(read_crd(file))
            _DEFINED.add((server.authority, file))


@contextmanager
def graph_crd_with_partitions(server: ApiServer) -> Iterator[None]:
    """Temporarily add `spec.rollout` to the DynamoGraphDeployment CRD. No Dynamo release has that field."""
    path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/dynamographdeployments.nvidia.com"
    before = server.ask("GET", path).body
    after = copy.deepcopy(before)
    known = {"x-kubernetes-preserve-unknown-fields": True, "type": "object"}
    for version in after["spec"]["versions"]:
        for part, name in (("spec", "components"), ("status", "stableRevision")):
            of = {"x-kubernetes-preserve-unknown-fields": True}
            parts = version["schema"]["openAPIV3Schema"]["properties"][part]["properties"]
            parts["rollout"] = {**known, "properties": {name: of}}
    _replace_spec(server, path, after["spec"])
    try:
        yield
    finally:
        _replace_spec(server, path, before["spec"])


def _replace_spec(server: ApiServer, path: str, spec: Any) -> None:
    """Use a patch, because a PUT conflicts with the controllers that update the status."""
    patch = [{"op": "replace", "path": "/spec", "value": spec}]
    assert server.ask("PATCH", path, patch, "application/json-patch+json").status == 200


@contextmanager
def without_default_role_limit(server: ApiServer) -> Iterator[None]:
    """Remove the default of a role's maxUnavailable for a while, as in the CRD of Kthena v1.0."""
    name = "modelservings.workload.serving.volcano.sh"
    path = f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}"
    field = (
        "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/template/properties/roles"
        "/items/properties/maxUnavailable/default"
    )
    form = "application/json-patch+json"
    assert server.ask("PATCH", path, [{"op": "remove", "path": field}], form).status == 200
    try:
        yield
    finally:
        assert server.ask("PATCH", path, [{"op": "add", "path": field, "value": 1}], form).status == 200


@cache
def read_crd(file: tuple[str, ...]) -> Any:
    """Read a CRD and disable its conversion webhook, which does not run in tests."""
    if not SHARED.is_dir():
        return generate_crd(file[-1])
    definition = yaml.load(shared(*file).read_bytes(), yaml.CSafeLoader)
    definition["spec"]["conversion"] = {"strategy": "None"}
    for version in definition["spec"]["versions"]:
        _drop_descriptions(version["schema"]["openAPIV3Schema"])
    return definition


def _drop_descriptions(schema: Any) -> None:
    """Remove the documentation, which is most of the text that the API server decodes again and again."""
    schema.pop("description", None)
    for child in (
        *schema.get("properties", {}).values(),
        schema.get("items"),
        schema.get("additionalProperties"),
    ):
        if isinstance(child, dict):
            _drop_descriptions(child)
