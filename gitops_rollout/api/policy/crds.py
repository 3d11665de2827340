"""Generate the CRDs of our own kinds from their pydantic models.

The CRDs serve `kubectl explain` and API servers; only `cluster: {status: true}` needs one installed.
Rules that a schema cannot express (rising shares, reserved step names) are checked when the source is read.
"""

from pydantic import BaseModel

from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.chart_release_schema import ReleaseSpec
from gitops_rollout.api.policy.parsing import GROUP, RolloutSpec
from gitops_rollout.api.policy.policy import PolicySpec
from gitops_rollout.api.policy.probe_requests import RequestsSpec
from gitops_rollout.api.spelling.choices import choice_pattern

MODELS_BY_KIND: dict[str, type[BaseModel]] = {
    "RolloutPolicy": PolicySpec,
    "RevisionRollout": RolloutSpec,
    "Freeze": Freeze,
    "ChartRelease": ReleaseSpec,
    "ProbeRequests": RequestsSpec,
}
_VERSION = "v1alpha1"
_COPIED_KEYWORDS = (
    "type",
    "description",
    "pattern",
    "minimum",
    "maximum",
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "format",
)
_INT_OR_STRING = "x-kubernetes-int-or-string"
_PRESERVE = "x-kubernetes-preserve-unknown-fields"


def build_crds() -> tuple[Object, ...]:
    """Return the CRDs of RolloutPolicy, RevisionRollout, Freeze, ChartRelease and ProbeRequests, in order."""
    return (
        _build_crd("RolloutPolicy", "rolloutpolicies", "Cluster"),
        _build_crd("RevisionRollout", "revisionrollouts", "Namespaced"),
        _build_crd("Freeze", "freezes", "Cluster"),
        _build_crd("ChartRelease", "chartreleases", "Namespaced"),
        _build_crd("ProbeRequests", "proberequests", "Cluster"),
    )


def _build_crd(kind: str, plural: str, scope: str) -> Object:
    schema = MODELS_BY_KIND[kind].model_json_schema()
    root: Object = {
        "type": "object",
        "description": str(schema["description"]),
        "required": ["spec"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": {"type": "object"},
            "spec": _to_structural_schema(schema, mapping(schema.get("$defs"))),
        },
    }
    version: Object = {"name": _VERSION, "served": True, "storage": True, "schema": {"openAPIV3Schema": root}}
    if kind == "RevisionRollout":
        root["properties"] = {**mapping(root["properties"]), "status": _status_schema()}
        version |= {"subresources": {"status": {}}, "additionalPrinterColumns": _printer_columns()}
    names: Object = {
        "kind": kind,
        "listKind": f"{kind}List",
        "plural": plural,
        "singular": kind.lower(),
        "categories": ["gitops-rollout"],
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{GROUP}"},
        "spec": {"group": GROUP, "names": names, "scope": scope, "versions": [version]},
    }


_STATUS_DESCRIPTIONS = {
    "phase": "State of the rollout, such as Stable or WaitingForGate.",
    "message": "The state, described in a sentence.",
    "stable": "The stable revision.",
    "candidate": "The revision that is being rolled out or rolled back.",
    "step": "The current step.",
    "published": "The candidate's replicas, as published on the output branch.",
    "gate": "The gate that can be merged now.",
    "pullRequest": "The pull request of that gate.",
    "next": "The cause of the current wait, the person or system that can end it, and the command to use.",
}


def _status_schema() -> Object:
    condition: Object = {name: {"type": "string"} for name in ("type", "status", "reason", "message")}
    condition["lastTransitionTime"] = {"type": "string", "format": "date-time"}
    condition["observedGeneration"] = {"type": "integer"}
    fields: Object = {
        name: {"type": "string", "description": description}
        for name, description in _STATUS_DESCRIPTIONS.items()
    }
    fields["weight"] = {"type": "integer", "description": "The candidate's percentage of the traffic."}
    fields["revisions"] = _revisions_schema()
    fields["targets"] = _targets_schema()
    fields["policyVersion"] = {
        "type": "integer",
        "description": "The version of the published router policy.",
    }
    fields["acknowledgedPolicyVersion"] = {
        "type": "integer",
        "description": "The last version that every router was seen to accept.",
    }
    fields["observedGeneration"] = {"type": "integer"}
    fields["conditions"] = {"type": "array", "items": {"type": "object", "properties": condition}}
    return {
        "type": "object",
        "description": "Written by the service; never part of a source.",
        "properties": fields,
    }


def _revisions_schema() -> Object:
    component: Object = {name: {"type": "integer"} for name in ("desiredReplicas", "routableReplicas")}
    component["name"] = {"type": "string"}
    revision: Object = {name: {"type": "string"} for name in ("id", "role", "backend")}
    revision["components"] = {"type": "array", "items": {"type": "object", "properties": component}}
    return {
        "type": "array",
        "description": "The replicas of each revision and component, while a rollout is observed.",
        "items": {"type": "object", "properties": revision},
    }


def _targets_schema() -> Object:
    reference: Object = {name: {"type": "string"} for name in ("group", "kind", "name")}
    reference["port"] = {"type": "integer"}
    target: Object = {name: {"type": "string"} for name in ("revision", "role")}
    target["backendRefs"] = {"type": "array", "items": {"type": "object", "properties": reference}}
    target["selector"] = {"x-kubernetes-preserve-unknown-fields": True}
    return {
        "type": "array",
        "description": "The backends that reach only one revision, for a route of your own.",
        "items": {"type": "object", "properties": target},
    }


def _printer_columns() -> list[Json]:
    """Return the columns of `kubectl get`. Those with priority 1 appear only with `-o wide`."""
    rows = (
        ("Ready", "string", '.status.conditions[?(@.type=="Ready")].status', 0),
        *(
            (name.title(), "string", f".status.{name}", 0)
            for name in ("phase", "stable", "candidate", "step")
        ),
        ("Weight", "integer", ".status.weight", 0),
        ("Gate", "string", ".status.gate", 0),
        ("Age", "date", ".metadata.creationTimestamp", 0),
        ("Workload", "string", ".spec.workload", 1),
        ("Message", "string", ".status.message", 1),
    )
    return [
        {"name": name, "type": type_, "jsonPath": path, "priority": priority}
        for name, type_, path, priority in rows
    ]


def _to_structural_schema(schema: Object, definitions: Object) -> Object:
    """Convert a JSON schema to a Kubernetes structural schema.

    References are inlined. Null alternatives, titles, defaults and `additionalProperties` are dropped.
    """
    schema = _without_null(schema)
    if "$ref" in schema:
        return _to_structural_schema(
            mapping(definitions[str(schema["$ref"]).rpartition("/")[2]]), definitions
        )
    result: Object = {name: schema[name] for name in _COPIED_KEYWORDS if name in schema}
    for extension in (_INT_OR_STRING, _PRESERVE):
        if schema.get(extension):
            return {name: value for name, value in result.items() if name != "type"} | {extension: True}
    values = [schema["const"]] if "const" in schema else sequence(schema.get("enum"))
    if values:
        # An enum would refuse the other spellings that the models accept.
        choices = [str(value) for value in values]
        result["pattern"] = f"^({'|'.join(map(choice_pattern, choices))})$"
        result["description"] = f"{result.get('description', '')} Values: {', '.join(choices)}.".lstrip()
    if "required" in schema:
        result["required"] = sequence(schema["required"])
    if "properties" in schema:
        properties = mapping(schema["properties"]).items()
        result["properties"] = {
            name: _to_structural_schema(mapping(value), definitions) for name, value in properties
        }
    if "items" in schema:
        result["items"] = _to_structural_schema(mapping(schema["items"]), definitions)
    return result


def _without_null(schema: Object) -> Object:
    """Replace `anyOf` with its non-null alternative, keeping sibling keywords such as the description."""
    choices: list[Json] = [
        choice for choice in sequence(schema.get("anyOf")) if mapping(choice).get("type") != "null"
    ]
    if not choices:
        return schema
    rest: Object = {name: value for name, value in schema.items() if name != "anyOf"}
    return {**mapping(choices[0]), **rest}
