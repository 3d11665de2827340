"""Extract the schemas of `spec` from a CustomResourceDefinition, in the compact form of `crd_schema`.

A CRD is over a megabyte, mostly documentation and repeated pod templates. The compact form keeps what the API
server validates and defaults, and is cheap to cache and to load.
"""

import hashlib
import json
from collections.abc import Iterator, Mapping
from functools import lru_cache

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.crd_schema import ANY, INT_OR_STRING, Schema, parse_schema

_LIMITS = {
    "minimum": "least",
    "maximum": "most",
    "minLength": "shortest",
    "maxLength": "longest",
    "minItems": "shortest",
    "maxItems": "longest",
    "minProperties": "shortest",
    "maxProperties": "longest",
}


class CrdSchemas(Mapping[str, Schema]):
    """The schemas of one CRD by API version. Each is parsed on first use."""

    def __init__(self, compact: Mapping[str, str]) -> None:
        self.compact = dict(compact)
        """The JSON text of each schema."""
        self.digest = hashlib.sha256(json.dumps(sorted(compact.items())).encode()).hexdigest()[:16]

    def __getitem__(self, api_version: str) -> Schema:
        return _parse_cached(self.compact[api_version])

    def __iter__(self) -> Iterator[str]:
        return iter(self.compact)

    def __len__(self) -> int:
        return len(self.compact)

    def __repr__(self) -> str:
        """Identify the content, because cache keys are made from the reprs of the kinds."""
        return f"CrdSchemas({self.digest})"


_parse_cached = lru_cache(16)(parse_schema)


def extract_schemas(definition: Object) -> CrdSchemas:
    """Return the schema of each version that a CRD serves. Raises ValueError if it has none."""
    group, compact = text(at(definition, "spec", "group")), {}
    for version in map(mapping, sequence(at(definition, "spec", "versions"))):
        root = mapping(at(version, "schema", "openAPIV3Schema"))
        if root and version.get("served") is not False:
            spec = mapping(at(root, "properties", "spec"))
            compact[f"{group}/{text(version.get('name'))}"] = compact_schema(spec)
    if not compact:
        raise ValueError("it serves no version with a schema (spec.versions[].schema.openAPIV3Schema)")
    return CrdSchemas(compact)


def compact_schema(schema: Object) -> str:
    """Return the distinct nodes of an OpenAPI schema as a JSON list, children before their parents."""
    positions: dict[str, int] = {}
    _add_node(schema, positions)
    lines = ",\n".join(positions)
    return f"[\n{lines}\n]\n"


def _add_node(schema: Object, positions: dict[str, int]) -> int:
    """Add a node and its descendants to `positions`, and return the node's position."""
    type_ = INT_OR_STRING if schema.get("x-kubernetes-int-or-string") else text(schema.get("type")) or ANY
    node: Object = {"type": type_}
    for theirs, ours in _LIMITS.items():
        if isinstance(schema.get(theirs), int | float):
            node[ours] = schema[theirs]
    for name in ("default", "enum", "pattern", "required", "format", "nullable"):
        if name in schema:
            node[name] = schema[name]
    values = schema.get("additionalProperties")
    # The API server adds apiVersion, kind and metadata to an embedded resource.
    open_markers = ("x-kubernetes-preserve-unknown-fields", "x-kubernetes-embedded-resource")
    if values is True or any(map(schema.get, open_markers)):
        node["open"] = True
    if schema.get("x-kubernetes-list-type") in ("map", "set"):
        node["keys"] = schema.get("x-kubernetes-list-map-keys", [])
    if "properties" in schema:
        children = mapping(schema["properties"]).items()
        node["fields"] = {name: _add_node(mapping(child), positions) for name, child in children}
    if "items" in schema:
        node["items"] = _add_node(mapping(schema["items"]), positions)
    if isinstance(values, dict):
        node["values"] = _add_node(values, positions)
    return positions.setdefault(json.dumps(node, sort_keys=True, separators=(",", ":")), len(positions))
