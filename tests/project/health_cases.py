"""Statuses of workloads, pools and routes, each with the health that a sync tool must report."""

from typing import Any


def serving_status(updated: int, condition: str = "Available", generation: int = 3) -> dict[str, Any]:
    return {
        "observedGeneration": generation,
        "updatedReplicas": updated,
        "conditions": [{"type": "Progressing", "status": "False"}, {"type": condition, "status": "True"}],
    }


def partitioned_spec(
    partition: int | str, replicas: int = 4, strategy: str = "ServingGroupRollingUpdate"
) -> dict[str, Any]:
    configuration = {"rollingUpdateConfiguration": {"partition": partition}}
    return {"replicas": replicas, "rolloutStrategy": {"type": strategy, **configuration}}


# Rows of ModelServing spec, updated groups and expected health. Shared with the Flux tests.
GROUPS: list[tuple[dict[str, Any], int, str]] = [
    ({"replicas": 4}, 4, "Healthy"),
    ({"replicas": 4}, 3, "Progressing"),
    ({}, 1, "Healthy"),
    (partitioned_spec(3), 1, "Healthy"),
    (partitioned_spec(3), 0, "Progressing"),
    (partitioned_spec(0), 3, "Progressing"),
    (partitioned_spec("50%"), 2, "Healthy"),
    (partitioned_spec("50%"), 1, "Progressing"),
    (partitioned_spec("30%", replicas=5), 3, "Healthy"),
    (partitioned_spec("30%", replicas=5), 2, "Progressing"),
    (partitioned_spec("100%"), 0, "Healthy"),
    (partitioned_spec(9), 0, "Healthy"),
    ({"replicas": 4, "rolloutStrategy": {"type": "RoleRollingUpdate"}}, 0, "Healthy"),
]


def graph_status(
    state: str = "successful", ready: str = "True", generation: int = 3, phase: str = ""
) -> dict[str, Any]:
    return {
        "state": state,
        "observedGeneration": generation,
        "conditions": [{"type": "Ready", "status": ready, "message": "as it is"}],
        **({"rollingUpdate": {"phase": phase}} if phase else {}),
    }


# Graph status and expected health, by test id. Shared with the Flux tests.
GRAPHS: dict[str, tuple[dict[str, Any] | None, str]] = {
    "no status": (None, "Progressing"),
    "only the default": ({"state": "initializing"}, "Progressing"),
    "ready": (graph_status(), "Healthy"),
    "ready of an old generation": (graph_status(generation=2), "Progressing"),
    "pods not ready": (graph_status("pending", "False"), "Progressing"),
    "a state that is not the condition": (graph_status("successful", "False"), "Progressing"),
    "failed": (graph_status("failed", "False"), "Degraded"),
    "failed before": (graph_status("failed", "False", generation=2), "Progressing"),
    "an update that is on": (graph_status(phase="InProgress"), "Progressing"),
    "an update that waits": (graph_status(phase="Pending"), "Progressing"),
    "an update that failed": (graph_status(phase="Failed"), "Degraded"),
    "an update that is over": (graph_status(phase="Completed"), "Healthy"),
}


def gateway(name: str = "public", **fields: Any) -> dict[str, Any]:
    """Build a Gateway reference with the API server's defaults and any extra fields."""
    return {"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": name, **fields}


def condition(kind: str, status: str = "True", generation: int | None = 3) -> dict[str, Any]:
    observed = {} if generation is None else {"observedGeneration": generation}
    return {"type": kind, "status": status, "message": "as it is", **observed}


def parent(*conditions: dict[str, Any], ref: dict[str, Any] | None = None) -> dict[str, Any]:
    return {"parentRef": ref or gateway(), "controllerName": "x.example/c", "conditions": list(conditions)}


def status_with_parents(*parents: dict[str, Any]) -> dict[str, Any]:
    return {"parents": list(parents)}


HEALTHY, PROGRESSING, DEGRADED = "Healthy", "Progressing", "Degraded"
ACCEPTED, RESOLVED = condition("Accepted"), condition("ResolvedRefs")
REFUSED, UNRESOLVED = condition("Accepted", "False"), condition("ResolvedRefs", "False")
ACCEPTED_BEFORE, RESOLVED_BEFORE = (condition(c["type"], generation=2) for c in (ACCEPTED, RESOLVED))
UNKNOWN = condition("Accepted", "Unknown")
GOOD = parent(ACCEPTED, RESOLVED)

# InferencePool status and expected health, by test id. Shared with the Flux tests.
POOLS: dict[str, tuple[dict[str, Any] | None, str]] = {
    "no status": (None, HEALTHY),
    "an empty status": ({}, HEALTHY),
    "no parents": (status_with_parents(), HEALTHY),
    "accepted": (status_with_parents(GOOD), HEALTHY),
    "exported or not": (
        status_with_parents(parent(ACCEPTED, RESOLVED, condition("Exported", "False"))),
        HEALTHY,
    ),
    "a parent without conditions": (status_with_parents({"parentRef": gateway()}), PROGRESSING),
    "references not looked at": (status_with_parents(parent(ACCEPTED)), PROGRESSING),
    "not known": (status_with_parents(parent(UNKNOWN, RESOLVED)), PROGRESSING),
    "an old generation": (status_with_parents(parent(ACCEPTED_BEFORE, RESOLVED_BEFORE)), PROGRESSING),
    "half of an old generation": (status_with_parents(parent(ACCEPTED_BEFORE, RESOLVED)), PROGRESSING),
    "no generation": (
        status_with_parents(parent(condition("Accepted", generation=None), RESOLVED)),
        PROGRESSING,
    ),
    "refused before": (status_with_parents(parent(condition("Accepted", "False", 2), RESOLVED)), PROGRESSING),
    "one of two parents": (status_with_parents(GOOD, parent(ref=gateway("internal"))), PROGRESSING),
    "refused": (status_with_parents(parent(REFUSED, RESOLVED)), DEGRADED),
    "no endpoint picker": (status_with_parents(parent(ACCEPTED, UNRESOLVED)), DEGRADED),
    "refused by the second of two": (
        status_with_parents(GOOD, parent(REFUSED, ref=gateway("internal"))),
        DEGRADED,
    ),
    "refused while the first waits": (
        status_with_parents(parent(), parent(REFUSED, ref=gateway("internal"))),
        DEGRADED,
    ),
}

type Parents = list[dict[str, Any]] | None
ONE, TWO = [gateway()], [gateway(), gateway("internal")]
MESH = {"group": "", "kind": "Service", "name": "public"}
DROPPED = condition("PartiallyInvalid")

# HTTPRoute parentRefs, status and expected health, by test id. Shared with the Flux tests.
ROUTES: dict[str, tuple[Parents, dict[str, Any] | None, str]] = {
    "no status": (ONE, None, PROGRESSING),
    "an empty status": (ONE, {}, PROGRESSING),
    "no entry": (ONE, status_with_parents(), PROGRESSING),
    "no parent named": (None, status_with_parents(GOOD), PROGRESSING),
    "an empty list of parents": ([], status_with_parents(GOOD), PROGRESSING),
    "accepted": (ONE, status_with_parents(GOOD), HEALTHY),
    "defaults left out in the spec": ([{"name": "public"}], status_with_parents(GOOD), HEALTHY),
    "defaults left out in the status": (
        ONE,
        status_with_parents(parent(ACCEPTED, RESOLVED, ref={"name": "public"})),
        HEALTHY,
    ),
    "its own namespace written": ([gateway(namespace="serving")], status_with_parents(GOOD), HEALTHY),
    "another namespace": ([gateway(namespace="infra")], status_with_parents(GOOD), PROGRESSING),
    "another kind": ([MESH], status_with_parents(GOOD), PROGRESSING),
    "a service as the parent": ([MESH], status_with_parents(parent(ACCEPTED, RESOLVED, ref=MESH)), HEALTHY),
    "another listener": ([gateway(sectionName="https")], status_with_parents(GOOD), PROGRESSING),
    "another port": ([gateway(port=8443)], status_with_parents(GOOD), PROGRESSING),
    "one of two parents": (TWO, status_with_parents(GOOD), PROGRESSING),
    "both of two parents": (
        TWO,
        status_with_parents(parent(ACCEPTED, RESOLVED, ref=gateway("internal")), GOOD),
        HEALTHY,
    ),
    "a policy's entry beside": (
        ONE,
        status_with_parents(parent(condition("policy.example/Affected")), GOOD),
        HEALTHY,
    ),
    "an entry without conditions": (ONE, status_with_parents({"parentRef": gateway()}), PROGRESSING),
    "references not looked at": (ONE, status_with_parents(parent(ACCEPTED)), PROGRESSING),
    "not known": (ONE, status_with_parents(parent(UNKNOWN, RESOLVED)), PROGRESSING),
    "an old generation": (ONE, status_with_parents(parent(ACCEPTED_BEFORE, RESOLVED_BEFORE)), PROGRESSING),
    "half of an old generation": (ONE, status_with_parents(parent(ACCEPTED, RESOLVED_BEFORE)), PROGRESSING),
    "no generation": (
        ONE,
        status_with_parents(parent(condition("Accepted", generation=None), RESOLVED)),
        PROGRESSING,
    ),
    "refused before": (
        ONE,
        status_with_parents(parent(condition("Accepted", "False", 2), RESOLVED)),
        PROGRESSING,
    ),
    "refused": (ONE, status_with_parents(parent(REFUSED, RESOLVED)), DEGRADED),
    "no such pool": (ONE, status_with_parents(parent(ACCEPTED, UNRESOLVED)), DEGRADED),
    "refused by the second of two": (
        TWO,
        status_with_parents(GOOD, parent(REFUSED, ref=gateway("internal"))),
        DEGRADED,
    ),
    "a rule dropped": (ONE, status_with_parents(parent(ACCEPTED, RESOLVED, DROPPED)), DEGRADED),
    "fallen back to what was good": (
        ONE,
        status_with_parents(parent(ACCEPTED_BEFORE, RESOLVED, DROPPED)),
        DEGRADED,
    ),
    "a rule dropped before": (
        ONE,
        status_with_parents(parent(ACCEPTED, RESOLVED, condition("PartiallyInvalid", generation=2))),
        PROGRESSING,
    ),
    "no rule dropped": (
        ONE,
        status_with_parents(parent(ACCEPTED, RESOLVED, condition("PartiallyInvalid", "False"))),
        HEALTHY,
    ),
}
