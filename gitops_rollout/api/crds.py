"""The CustomResourceDefinitions of what people write, made from the models that read it.

They serve editors, `kubectl explain` and API servers; only `cluster: {status: true}` needs one installed.
Whatever a schema cannot say (rising shares, reserved names) is said when the source is read.
"""

from gitops_rollout.api.calendar_document import FreezeModel
from gitops_rollout.api.policy_document import GROUP
from gitops_rollout.api.policy_model import PolicyModel, RolloutModel
from gitops_rollout.api.values import Json, Object, mapping, sequence

_VERSION = "v1alpha1"
_KEPT = (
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


def crds() -> tuple[Object, ...]:
    """Give the definitions, RolloutPolicy first."""
    return (
        _definition("RolloutPolicy", "rolloutpolicies", "Cluster", PolicyModel.model_json_schema()),
        _definition("RevisionRollout", "revisionrollouts", "Namespaced", RolloutModel.model_json_schema()),
        _definition("Freeze", "freezes", "Cluster", FreezeModel.model_json_schema()),
    )


def _definition(kind: str, plural: str, scope: str, schema: Object) -> Object:
    top: Object = {
        "type": "object",
        "description": str(schema["description"]),
        "required": ["spec"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": {"type": "object"},
            "spec": _structural(schema, mapping(schema.get("$defs"))),
        },
    }
    version: Object = {"name": _VERSION, "served": True, "storage": True, "schema": {"openAPIV3Schema": top}}
    if kind == "RevisionRollout":
        top["properties"] = {**mapping(top["properties"]), "status": _status()}
        version |= {"subresources": {"status": {}}, "additionalPrinterColumns": _columns()}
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


_STATUS = {
    "phase": "State of the rollout, such as Stable or WaitingForGate.",
    "message": "The same in a sentence.",
    "stable": "The revision that serves.",
    "candidate": "The revision that is offered, or on its way in or out.",
    "step": "The step in force.",
    "published": "How many replicas the output branch gives the candidate.",
    "gate": "The gate that can be merged now.",
    "pullRequest": "The pull request of that gate.",
    "next": "What it waits for, who can move it, and with which command.",
}


def _status() -> Object:
    condition: Object = {name: {"type": "string"} for name in ("type", "status", "reason", "message")}
    condition["lastTransitionTime"] = {"type": "string", "format": "date-time"}
    condition["observedGeneration"] = {"type": "integer"}
    fields: Object = {name: {"type": "string", "description": words} for name, words in _STATUS.items()}
    fields["weight"] = {"type": "integer", "description": "The candidate's percentage of the requests."}
    fields["observedGeneration"] = {"type": "integer"}
    fields["conditions"] = {"type": "array", "items": {"type": "object", "properties": condition}}
    return {
        "type": "object",
        "description": "Written by the service; never part of a source.",
        "properties": fields,
    }


def _columns() -> list[Json]:
    """Give what `kubectl get` shows; priority 1 takes `-o wide`."""
    rows = (
        ("Ready", "string", '.status.conditions[?(@.type=="Ready")].status', 0),
        *((one.title(), "string", f".status.{one}", 0) for one in ("phase", "stable", "candidate", "step")),
        ("Weight", "integer", ".status.weight", 0),
        ("Gate", "string", ".status.gate", 0),
        ("Age", "date", ".metadata.creationTimestamp", 0),
        ("Workload", "string", ".spec.workload", 1),
        ("Message", "string", ".status.message", 1),
    )
    return [{"name": name, "type": of, "jsonPath": path, "priority": wide} for name, of, path, wide in rows]


def _structural(schema: Object, definitions: Object) -> Object:
    """Give the structural form: no references, no null, no title, no default, no closed objects."""
    schema = _without_null(schema)
    if "$ref" in schema:
        return _structural(mapping(definitions[str(schema["$ref"]).rpartition("/")[2]]), definitions)
    kept: Object = {name: schema[name] for name in _KEPT if name in schema}
    for several in (_INT_OR_STRING, _PRESERVE):
        if schema.get(several):
            return {name: value for name, value in kept.items() if name != "type"} | {several: True}
    values = [schema["const"]] if "const" in schema else sequence(schema.get("enum"))
    if values:
        kept["enum"] = values
    if "required" in schema:
        kept["required"] = sequence(schema["required"])
    if "properties" in schema:
        properties = mapping(schema["properties"]).items()
        kept["properties"] = {name: _structural(mapping(value), definitions) for name, value in properties}
    if "items" in schema:
        kept["items"] = _structural(mapping(schema["items"]), definitions)
    return kept


def _without_null(schema: Object) -> Object:
    """Give the one alternative that is not null; the description stands beside the alternatives."""
    choices: list[Json] = [one for one in sequence(schema.get("anyOf")) if mapping(one).get("type") != "null"]
    if not choices:
        return schema
    rest: Object = {name: value for name, value in schema.items() if name != "anyOf"}
    return {**mapping(choices[0]), **rest}
