"""Test the Lua health checks in deploy/argocd. They run without Lua's standard libraries, as in Argo CD."""

import json
from typing import Any

import pytest

from tests.project.checkout import ROOT, read_yaml_documents
from tests.project.health_cases import (
    ACCEPTED,
    DROPPED,
    GRAPHS,
    GROUPS,
    ONE,
    POOLS,
    RESOLVED,
    ROUTES,
    Parents,
    parent,
    serving_status,
    status_with_parents,
)

lua51 = pytest.importorskip("lupa.lua51", reason="pip install lupa")

(CONFIG,) = read_yaml_documents(ROOT / "deploy/argocd/argocd-cm.yaml")
SERVING = "workload.serving.volcano.sh_ModelServing"
GRAPH = "nvidia.com_DynamoGraphDeployment"
ROUTE = "gateway.networking.k8s.io_HTTPRoute"
POOL = "inference.networking.k8s.io_InferencePool"
LIBRARIES = "string, math, os, io, package, require = nil"


def run_health_check(kind: str, spec: dict[str, Any], status: dict[str, Any] | None) -> dict[str, str]:
    lua = lua51.LuaRuntime(unpack_returned_tuples=True)
    lua.execute(LIBRARIES)
    served = {"metadata": {"namespace": "serving", "generation": 3}, "spec": spec, "status": status}
    # Copy through JSON: if one dictionary appears twice, lupa fills only the first of the two tables.
    given = json.loads(json.dumps({k: v for k, v in served.items() if v is not None}))
    check = lua.eval(f"function(obj)\n{CONFIG['data'][f'resource.customizations.health.{kind}']}\nend")
    return dict(check(lua.table_from(given, recursive=True)))


def serving_health(spec: dict[str, Any], status: dict[str, Any] | None) -> str:
    return run_health_check(SERVING, spec, status)["status"]


def test_unobserved_generation_is_progressing() -> None:
    assert serving_health({"replicas": 4}, None) == "Progressing"
    assert serving_health({"replicas": 4}, serving_status(4, generation=2)) == "Progressing"


@pytest.mark.parametrize(("spec", "updated", "expected"), GROUPS)
def test_healthy_once_the_groups_above_the_partition_are_updated(
    spec: dict[str, Any], updated: int, expected: str
) -> None:
    assert serving_health(spec, serving_status(updated)) == expected


@pytest.mark.parametrize("condition", ["UpdateInProgress", "Progressing"])
def test_updated_but_unavailable_is_progressing(condition: str) -> None:
    assert serving_health({"replicas": 4}, serving_status(4, condition)) == "Progressing"


@pytest.mark.parametrize(("status", "expected"), GRAPHS.values(), ids=GRAPHS)
def test_graph_is_healthy_when_ready_at_the_current_generation(
    status: dict[str, Any] | None, expected: str
) -> None:
    assert run_health_check(GRAPH, {}, status)["status"] == expected


@pytest.mark.parametrize(("status", "expected"), POOLS.values(), ids=POOLS)
def test_a_pool_is_healthy_when_no_route_names_it_or_every_parent_accepts_it(
    status: dict[str, Any] | None, expected: str
) -> None:
    assert run_health_check(POOL, {}, status)["status"] == expected


def test_unreferenced_pool_is_healthy_with_an_explanation() -> None:
    assert run_health_check(POOL, {}, None) == {"status": "Healthy", "message": "no route names it yet"}


@pytest.mark.parametrize(("parents", "status", "expected"), ROUTES.values(), ids=ROUTES)
def test_route_is_healthy_when_every_parent_fully_accepts_it(
    parents: Parents, status: dict[str, Any] | None, expected: str
) -> None:
    spec = {"hostnames": ["chat.example.com"], **({} if parents is None else {"parentRefs": parents})}
    assert run_health_check(ROUTE, spec, status)["status"] == expected


def test_degraded_message_names_the_parent_and_the_reason() -> None:
    refused = status_with_parents(parent(ACCEPTED, RESOLVED, DROPPED))
    result = run_health_check(ROUTE, {"parentRefs": ONE}, refused)
    assert result["message"] == "public: PartiallyInvalid is True: as it is"
