"""The OpenAPI description of the dashboard's JSON API.

The schemas of rollouts, steps, events and series are generated from their dataclasses.
"""

from functools import cache
from typing import Any

from pydantic import TypeAdapter

from gitops_rollout import __version__
from gitops_rollout.history.events import Event
from gitops_rollout.service.dashboard.live_data import CheckSeries
from gitops_rollout.service.dashboard.rollout_detail import Stage
from gitops_rollout.service.dashboard.rows import Row

_PATH_PARAMETERS = ("pipeline", "namespace", "kind", "name")
_FAILURE_FIELDS = (
    "pipeline",
    "component",
    "code",
    "message",
    "file",
    "path",
    "namespace",
    "workload",
    "since",
)
_REVISION_PARAMETER = {
    "description": "A revision to compare; by default stable and the new or else the previous one",
    "schema": {"type": "string"},
}


@cache
def openapi_document() -> dict[str, Any]:
    """Build the document served at /api/v1/openapi.json."""
    nonempty = {"type": "string", "minLength": 1}
    return {
        "openapi": "3.1.0",
        "info": {"title": "gitops-rollout", "version": __version__, "license": {"name": "Apache-2.0"}},
        "paths": {
            "/api/v1/rollouts": {"get": _get_operation("Every rollout, blocked ones first", "Rollouts")},
            "/api/v1/rollouts/{pipeline}/{namespace}/{kind}/{name}": {
                "get": _get_operation(
                    "One rollout: its steps, revisions, events, pods and check series", "Detail"
                ),
                "parameters": [
                    *(
                        {"name": name, "in": "path", "required": True, "schema": nonempty}
                        for name in _PATH_PARAMETERS
                    ),
                    *({"name": name, "in": "query", **_REVISION_PARAMETER} for name in ("from", "to")),
                ],
            },
        },
        "components": {
            "schemas": _schemas(),
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        },
        "security": [{}, {"token": []}],
    }


def _schemas() -> dict[str, Any]:
    schemas: dict[str, Any] = {
        "Error": _object({"error": {"type": "string"}}),
        "Failure": _object({name: {"type": "string"} for name in _FAILURE_FIELDS}),
        "Revision": _object(
            {
                "revision": {"type": "string"},
                "number": {"type": "integer"},
                "digest": {"type": "string"},
                "commit": {"type": "string"},
                "role": {"type": "string"},
                "object": {"type": "string"},
            }
        ),
    }
    for name, model in (("Rollout", Row), ("Step", Stage), ("Event", Event), ("CheckSeries", CheckSeries)):
        schema = TypeAdapter(model).json_schema(ref_template="#/components/schemas/{model}")
        schemas |= schema.pop("$defs", {})
        schemas[name] = schema
    schemas["Rollout"]["properties"]["href"] = {"type": "string"}
    schemas["Rollout"]["required"].append("href")
    strings = {"type": "object", "additionalProperties": {"type": "string"}}
    listed = {"version": {"type": "integer"}, "failing": strings, "rollouts": _array_of("Rollout")}
    schemas["Rollouts"] = _object({**listed, "failures": _array_of("Failure")})
    detail = {"steps": _array_of("Step"), "revisions": _array_of("Revision"), "events": _array_of("Event")}
    detail |= {"failures": _array_of("Failure"), "series": _array_of("CheckSeries")}
    detail |= {name: schemas["Rollout"]["properties"].pop(name) for name in ("pods", "output")}
    compared = {"type": ["object", "null"], "description": "The changes from revision `from` to `to`"}
    schemas["Detail"] = {"allOf": [_ref("Rollout"), _object({**detail, "comparison": compared})]}
    return schemas


def _get_operation(summary: str, schema_name: str) -> dict[str, Any]:
    errors = {
        str(status): {"description": why, "content": {"application/json": {"schema": _ref("Error")}}}
        for status, why in (
            (401, "A token is required"),
            (404, "There is no such rollout or revision"),
            (503, "The output branch cannot be read"),
        )
    }
    success = {"description": summary, "content": {"application/json": {"schema": _ref(schema_name)}}}
    return {"summary": summary, "responses": {"200": success, **errors}}


def _object(properties: dict[str, Any]) -> dict[str, Any]:
    return {"type": "object", "properties": properties, "required": [*properties]}


def _ref(name: str) -> dict[str, Any]:
    return {"$ref": f"#/components/schemas/{name}"}


def _array_of(name: str) -> dict[str, Any]:
    return {"type": "array", "items": _ref(name)}
