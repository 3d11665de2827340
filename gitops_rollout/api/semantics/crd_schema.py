"""The parts of a CRD's schema that the API server acts on: defaults and validation rules.

Schemas are stored as JSON that `crd_definition` generates from a CRD. To avoid repetition, that is a flat
list of distinct nodes. A node refers to its children by their earlier positions in the list, and the last
node is the root.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from importlib.resources import files

from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text

ANY, INT_OR_STRING = "any", "int-or-string"
_NO_FIELDS: Mapping[str, Schema] = {}


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Schema:
    """One node of a schema: the `type` of a value, its constraints, and the schemas of its children."""

    type: str
    fields: Mapping[str, Schema] = field(default_factory=lambda: _NO_FIELDS)
    required: tuple[str, ...] = ()
    items: Schema | None = None
    values: Schema | None = None
    """The schema of every value in a mapping with arbitrary keys (additionalProperties)."""
    preserves_unknown: bool = False
    """Whether the API server preserves fields that the schema does not name."""
    unique_keys: tuple[str, ...] | None = None
    """The fields that must be unique among a list's entries; empty if whole entries must be unique."""
    default: Json = None
    """The value that the API server sets if the field is absent or null; None if it sets none."""
    enum: tuple[Json, ...] = ()
    pattern: re.Pattern[str] | None = None
    minimum: float | None = None
    """The minimum of a number."""
    maximum: float | None = None
    min_length: int = 0
    """The minimum length of a string, list or mapping."""
    max_length: int | None = None
    has_nested_defaults: bool = False
    """Whether any descendant has a default."""
    nullable: bool = False


def read_schema(package: str, name: str) -> Schema:
    """Load a schema from a data file of a Python package."""
    return parse_schema(files(package).joinpath(name).read_text(encoding="utf-8"))


def parse_schema(raw: str) -> Schema:
    """Build a schema from its list of nodes."""
    nodes: list[Schema] = []
    for entry in json.loads(raw):
        nodes.append(_parse_node(entry, nodes))
    return nodes[-1]


_RANGES: Mapping[str, tuple[float, float]] = {
    "int32": (-(2**31), 2**31 - 1),
    "int64": (-(2**63), 2**63 - 1),
}


def _parse_node(entry: Object, nodes: list[Schema]) -> Schema:
    """Build one node. `nodes` holds the earlier nodes of the file, to which its children refer.

    The file has its own keys: `open` is x-kubernetes-preserve-unknown-fields, `keys` are a list's unique
    keys, `least` and `most` bound a number, and `shortest` and `longest` bound a length.
    """

    def node_at(index: Json) -> Schema | None:
        return nodes[index] if isinstance(index, int) else None

    fields = {name: nodes[int(str(index))] for name, index in mapping(entry.get("fields")).items()}
    items, values = node_at(entry.get("items")), node_at(entry.get("values"))
    format_minimum, format_maximum = _RANGES.get(text(entry.get("format")), (None, None))
    pattern, keys = entry.get("pattern"), entry.get("keys")
    children = (*fields.values(), *(child for child in (items, values) if child is not None))
    return Schema(
        type=text(entry["type"]),
        fields=fields,
        required=tuple(map(text, sequence(entry.get("required")))),
        items=items,
        values=values,
        preserves_unknown=entry.get("open") is True,
        unique_keys=None if keys is None else tuple(map(text, sequence(keys))),
        default=entry.get("default"),
        enum=tuple(sequence(entry.get("enum"))),
        pattern=_compile_pattern(pattern) if isinstance(pattern, str) else None,
        minimum=_number_or(entry.get("least"), format_minimum),
        maximum=_number_or(entry.get("most"), format_maximum),
        min_length=int(_number_or(entry.get("shortest"), 0) or 0),
        max_length=None if entry.get("longest") is None else int(_number_or(entry["longest"], 0) or 0),
        nullable=entry.get("nullable") is True,
        has_nested_defaults=any(child.has_nested_defaults or child.default is not None for child in children),
    )


_SET_SYNTAX = re.compile(r"(?<!\\)\[(?:\[|[^\]]*(?:\[:|--|&&|~~|\|\|))")
"""Syntax in a character set that Python misreads or warns about, such as Go's `[[:alpha:]]`."""


def _compile_pattern(pattern: str) -> re.Pattern[str] | None:
    """Compile a Go pattern. None if Python lacks its syntax, which leaves the check to the API server."""
    try:
        return None if _SET_SYNTAX.search(pattern) else re.compile(_to_python_regex(pattern))
    except re.error:
        return None


def _to_python_regex(pattern: str) -> str:
    r"""Replace a final `$` with `\Z`, because Python's `$` also matches before a trailing newline."""
    return pattern[:-1] + r"\Z" if pattern.endswith("$") and not pattern.endswith(r"\$") else pattern


def _number_or(value: Json, default: float | None) -> float | None:
    return value if isinstance(value, int | float) else default


def strip_defaults(value: Json, schema: Schema) -> Json:
    """Remove the fields that equal the CRD's defaults. The result shares structure with the argument.

    Two values that the API server would store identically become equal, whether or not they spell out
    defaults.
    """
    if not schema.has_nested_defaults:
        return value
    if isinstance(value, dict):
        return _strip_mapping_defaults(value, schema)
    if isinstance(value, list) and schema.items is not None:
        items = [strip_defaults(item, schema.items) for item in value]
        unchanged = all(stripped is original for stripped, original in zip(items, value, strict=True))
        return value if unchanged else items
    return value


def _strip_mapping_defaults(value: Object, schema: Schema) -> Json:
    changed: Object = {}
    removed: list[str] = []
    for key, item in value.items():
        child = schema.fields.get(key, schema.values)
        if child is None:
            continue
        if child.default is not None and (item is None or _scalars_equal(item, child.default)):
            removed.append(key)
        elif child.has_nested_defaults and (inner := strip_defaults(item, child)) is not item:
            changed[key] = inner
    if not removed and not changed:
        return value
    return {key: changed.get(key, item) for key, item in value.items() if key not in removed}


def _scalars_equal(left: Json, right: Json) -> bool:
    """Return whether two scalars are equal. Python's `==` alone would equate 1 and True."""
    return left == right and isinstance(left, bool) == isinstance(right, bool)
