"""Minimal valid Gateway API objects for tests to modify, and access to their CRDs."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import route_problems
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import pool_problems
from gitops_rollout.workloads.routes.gateway_api.schema.referencegrant import grant_problems
from tests.shared import shared

CRDS = {
    "HTTPRoute": "gateway.networking.k8s.io_httproutes.yaml",
    "InferencePool": "inference.networking.k8s.io_inferencepools.yaml",
    "ReferenceGrant": "gateway.networking.k8s.io_referencegrants.yaml",
}
CHECKS = {"HTTPRoute": route_problems, "InferencePool": pool_problems, "ReferenceGrant": grant_problems}

SERVICE: Object = {"name": "pine", "port": 80}
POOL: Object = {"group": "inference.networking.k8s.io", "kind": "InferencePool", "name": "pine-a"}
BACKENDS: Object = {"backendRefs": [SERVICE]}


def route(*rules: Json, **spec: Json) -> Object:
    """Build a route. Without `rules` the field is omitted."""
    return {
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "HTTPRoute",
        "metadata": {"name": "pine"},
        "spec": {**({"rules": list(rules)} if rules else {}), **spec},
    }


def matching(*matches: Json) -> Object:
    """Build a route with one rule that has these matches."""
    return route({"matches": list(matches), **BACKENDS})


def weighted(*weights: Json) -> Object:
    """Build a route with one pool for each weight."""
    return route({"backendRefs": [{**POOL, "name": f"pine-{i}", "weight": w} for i, w in enumerate(weights)]})


def pool(**spec: Json) -> Object:
    """Build an InferencePool, overriding fields of its spec."""
    return {
        "apiVersion": "inference.networking.k8s.io/v1",
        "kind": "InferencePool",
        "metadata": {"name": "pine-a"},
        "spec": {
            "selector": {"matchLabels": {"app": "pine"}},
            "targetPorts": [{"number": 8000}],
            "endpointPickerRef": {"name": "picker", "port": {"number": 9002}},
            **spec,
        },
    }


def grant(**spec: Json) -> Object:
    """Build a ReferenceGrant from one namespace's routes to pools, overriding fields of its spec."""
    return {
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "ReferenceGrant",
        "metadata": {"name": "pine"},
        "spec": {
            "from": [{"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "namespace": "edge"}],
            "to": [{"group": "inference.networking.k8s.io", "kind": "InferencePool"}],
            **spec,
        },
    }


def paths_and_codes(problems: tuple[Problem, ...]) -> list[tuple[str, str]]:
    """Return the path and code of each problem."""
    return [(problem.path, problem.code) for problem in problems]


def documents(path: Path) -> list[Any]:
    """Read the documents of a file."""
    return [document for document in yaml.load_all(path.read_bytes(), yaml.CSafeLoader) if document]


def crd(kind: str) -> Any:
    """Return the OpenAPI schema of a kind's CRD."""
    (document,) = documents(shared("data", "gateway", "crds", CRDS[kind]))
    return document["spec"]["versions"][0]["schema"]["openAPIV3Schema"]


def walk_schema(schema: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield every (path, subschema) of a schema, skipping status and metadata."""
    yield path, schema
    for name, part in schema.get("properties", {}).items():
        if path or name == "spec":
            yield from walk_schema(part, f"{path}.{name}".removeprefix("."))
    if "items" in schema:
        yield from walk_schema(schema["items"], f"{path}[]")
