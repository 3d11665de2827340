"""Test the CEL health expressions in deploy/flux, evaluated in Flux's order on the same cases as Argo CD's
checks.
"""

from typing import Any

import pytest

from tests.project.checkout import ROOT, read_yaml_documents
from tests.project.health_cases import (
    DEGRADED,
    GRAPHS,
    GROUPS,
    HEALTHY,
    POOLS,
    PROGRESSING,
    ROUTES,
    Parents,
    serving_status,
)

cel = pytest.importorskip("cel", reason="pip install common-expression-language")

CHECKS = {
    check["kind"]: check
    for name in ("capacity", "traffic")
    for document in read_yaml_documents(ROOT / f"deploy/flux/aggregates/{name}.yaml")
    for check in document["spec"]["healthCheckExprs"]
}
VERDICTS = {"inProgress": PROGRESSING, "failed": DEGRADED, "current": HEALTHY}
OBJECTS = [
    *[
        ("HTTPRoute", {} if refs is None else {"parentRefs": refs}, status)
        for refs, status, _ in ROUTES.values()
    ],
    *[("InferencePool", {}, status) for status, _ in POOLS.values()],
    *[("DynamoGraphDeployment", {}, status) for status, _ in GRAPHS.values()],
]


def stored_object(kind: str, spec: dict[str, Any], status: dict[str, Any] | None) -> dict[str, Any]:
    """Build an object as the API server stores it, with managedFields for its spec and status."""
    parts = {"spec": spec} if status is None else {"spec": spec, "status": status}
    written = [{"manager": part, "fieldsV1": {f"f:{part}": {}}} for part in parts]
    metadata = {"name": "chat", "namespace": "serving", "generation": 3, "managedFields": written}
    return {"kind": kind, "metadata": metadata, **parts}


def health(obj: dict[str, Any]) -> str:
    """Evaluate the expressions.

    Reading a missing field raises here, where Flux would wait until its timeout.
    """
    for expression, verdict in VERDICTS.items():
        if cel.evaluate(CHECKS[obj["kind"]].get(expression, "false"), obj):
            return verdict
    return PROGRESSING


@pytest.mark.parametrize(("status", "expected"), POOLS.values(), ids=POOLS)
def test_pool_health_matches_argo_cd(status: dict[str, Any] | None, expected: str) -> None:
    assert health(stored_object("InferencePool", {}, status)) == expected


@pytest.mark.parametrize(("parents", "status", "expected"), ROUTES.values(), ids=ROUTES)
def test_route_health_matches_argo_cd(parents: Parents, status: dict[str, Any] | None, expected: str) -> None:
    spec = {} if parents is None else {"parentRefs": parents}
    assert health(stored_object("HTTPRoute", spec, status)) == expected


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        (None, PROGRESSING),
        ({}, PROGRESSING),
        (serving_status(4), HEALTHY),
        (serving_status(1), HEALTHY),
        (serving_status(4, generation=2), PROGRESSING),
        (serving_status(4, "UpdateInProgress"), PROGRESSING),
    ],
)
def test_a_workload_is_healthy_when_kthena_says_available(
    status: dict[str, Any] | None, expected: str
) -> None:
    assert health(stored_object("ModelServing", {}, status)) == expected


@pytest.mark.parametrize(("spec", "updated", "expected"), GROUPS)
def test_partitioned_workload_health_matches_argo_cd(
    spec: dict[str, Any], updated: int, expected: str
) -> None:
    assert health(stored_object("ModelServing", spec, serving_status(updated))) == expected


@pytest.mark.parametrize(("status", "expected"), GRAPHS.values(), ids=GRAPHS)
def test_graph_health_matches_argo_cd(status: dict[str, Any] | None, expected: str) -> None:
    assert health(stored_object("DynamoGraphDeployment", {}, status)) == expected


@pytest.mark.parametrize("name", ["capacity", "traffic"])
def test_no_kind_has_two_checks(name: str) -> None:
    """Flux keys checks by group and kind, and stalls a Kustomization that repeats one."""
    (document,) = read_yaml_documents(ROOT / f"deploy/flux/aggregates/{name}.yaml")
    kinds = [check["kind"] for check in document["spec"]["healthCheckExprs"]]
    assert len(kinds) == len(set(kinds))


@pytest.mark.parametrize(("kind", "spec", "status"), OBJECTS)
def test_no_object_is_both_failed_and_current(
    kind: str, spec: dict[str, Any], status: dict[str, Any] | None
) -> None:
    obj = stored_object(kind, spec, status)
    if status is not None:
        assert not (cel.evaluate(CHECKS[kind]["failed"], obj) and cel.evaluate(CHECKS[kind]["current"], obj))


def test_cel_has_raises_when_status_is_missing() -> None:
    """Document a pitfall: if `status` is missing, has() on a field below it raises instead of returning
    false.
    """
    with pytest.raises(RuntimeError, match="status"):
        cel.evaluate("has(status.parents)", stored_object("InferencePool", {}, None))
