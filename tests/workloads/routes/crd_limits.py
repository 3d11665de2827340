"""Describe our offline validators and the schemas of CRDs in one form, so that they can be compared."""

from typing import Any

from gitops_rollout.workloads.routes.gateway_api.schema.nodes import (
    INT32,
    Choice,
    Fields,
    Flag,
    Items,
    Number,
    SchemaNode,
    Table,
    Text,
)


def validator_limits(part: SchemaNode) -> Any:
    """Describe a validator node in JSON Schema terms."""
    limits: dict[str, Any] = {}
    match part:
        case Fields():
            below = {name: validator_limits(field) for name, field in part.fields.items()}
            limits = {"type": "object", "required": sorted(part.required), "properties": below}
        case Table():
            limits = {"type": "object", "minProperties": part.min_entries, "maxProperties": part.max_entries}
            limits |= {"additionalProperties": validator_limits(part.value)}
        case Items():
            unique = any("repeated" in rule.__name__ for rule in part.rules)
            limits = {"type": "array", "minItems": part.min_items, "maxItems": part.max_items}
            limits |= {"items": validator_limits(part.item), "unique": unique}
        case Text():
            form = part.string_format.pattern.pattern if part.string_format else None
            limits = {
                "type": "string",
                "minLength": part.min_length,
                "maxLength": part.max_length,
                "pattern": form,
            }
        case Number():
            limits = {"type": "integer", "minimum": part.minimum, "maximum": part.maximum}
        case Choice():
            limits = {"enum": sorted(map(str, part.options))}
        case Flag():
            limits = {"type": "boolean"}
    return limits


def crd_limits(schema: Any) -> Any:
    """Normalize a CRD schema for comparison, with every default limit spelled out."""
    for part in schema.get("allOf", ()):
        schema = schema | part
    if "enum" in schema:
        return {"enum": sorted(map(str, schema["enum"]))}
    limits: dict[str, dict[str, Any]] = {
        "array": {"minItems": 0, "maxItems": None},
        "string": {"minLength": 0, "maxLength": None, "pattern": None},
        "integer": {"minimum": None, "maximum": INT32},
        "boolean": {},
        "object": {},
    }
    kind = schema["type"]
    result = {"type": kind} | {name: schema.get(name, other) for name, other in limits[kind].items()}
    if kind == "array":
        ports = "number" in schema["items"].get("properties", {})  # unique by a CEL rule
        unique = schema.get("x-kubernetes-list-type") in ("map", "set") or ports
        return result | {"items": crd_limits(schema["items"]), "unique": unique}
    if "additionalProperties" in schema:
        counts = {
            "minProperties": schema.get("minProperties", 0),
            "maxProperties": schema.get("maxProperties"),
        }
        return result | counts | {"additionalProperties": crd_limits(schema["additionalProperties"])}
    if kind == "object":
        below = {name: crd_limits(part) for name, part in schema["properties"].items()}
        return result | {"required": sorted(schema.get("required", [])), "properties": below}
    return result
