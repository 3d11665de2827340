"""The schema of a CRD as far as the API server acts on it: what it fills in, and what it judges.

A file holds all parts of a schema, each once; a part names its own parts by their places before it, and
the last one is the whole. They are made from the CRDs themselves.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from importlib.resources import files

from gitops_rollout.api.values import Json, Object, mapping, sequence, text

ANY, INT_OR_STRING = "any", "int-or-string"
_NO_FIELDS: Mapping[str, "Schema"] = {}


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Schema:
    """One part: a value of `type`, and what stands below it."""

    type: str
    fields: Mapping[str, "Schema"] = field(default_factory=lambda: _NO_FIELDS)
    required: tuple[str, ...] = ()
    items: "Schema | None" = None
    values: "Schema | None" = None
    """What every value of a mapping is whose keys people choose."""
    open: bool = False
    """Fields that the schema does not name are kept by the API server."""
    keys: tuple[str, ...] | None = None
    """No two entries of the list have these fields alike; empty: no two entries are alike."""
    default: Json = None
    """What the API server writes where nothing, or null, is written; None: it writes nothing."""
    enum: tuple[Json, ...] = ()
    pattern: re.Pattern[str] | None = None
    least: float | None = None
    most: float | None = None
    shortest: int = 0
    longest: int | None = None
    fills: bool = False
    """Whether the API server fills in anything below."""


def read_schema(package: str, name: str) -> Schema:
    """Give a schema that is kept beside the code of a package."""
    raw = files(package).joinpath(name).read_text(encoding="utf-8")
    parts: list[Schema] = []
    for part in json.loads(raw):
        parts.append(_part(part, parts))
    return parts[-1]


_RANGES: Mapping[str, tuple[float, float]] = {
    "int32": (-(2**31), 2**31 - 1),
    "int64": (-(2**63), 2**63 - 1),
}


def _part(written: Object, parts: list[Schema]) -> Schema:
    def below(place: Json) -> Schema | None:
        return parts[place] if isinstance(place, int) else None

    fields = {name: parts[int(str(place))] for name, place in mapping(written.get("fields")).items()}
    items, values = below(written.get("items")), below(written.get("values"))
    least, most = _RANGES.get(text(written.get("format")), (None, None))
    pattern, keys = written.get("pattern"), written.get("keys")
    inner = (*fields.values(), *(one for one in (items, values) if one is not None))
    return Schema(
        type=text(written["type"]),
        fields=fields,
        required=tuple(map(text, sequence(written.get("required")))),
        items=items,
        values=values,
        open=written.get("open") is True,
        keys=None if keys is None else tuple(map(text, sequence(keys))),
        default=written.get("default"),
        enum=tuple(sequence(written.get("enum"))),
        pattern=re.compile(_ended(pattern)) if isinstance(pattern, str) else None,
        least=_number(written.get("least"), least),
        most=_number(written.get("most"), most),
        shortest=int(_number(written.get("shortest"), 0) or 0),
        longest=None if written.get("longest") is None else int(str(written["longest"])),
        fills=any(one.fills or one.default is not None for one in inner),
    )


def _ended(pattern: str) -> str:
    """Give a pattern for Python: `$` is the very end there, and not before a last line break."""
    return pattern[:-1] + r"\Z" if pattern.endswith("$") and not pattern.endswith(r"\$") else pattern


def _number(value: Json, otherwise: float | None) -> float | None:
    return value if isinstance(value, int | float) else otherwise


def bare(value: Json, schema: Schema) -> Json:
    """Give a value without what the API server writes by itself; shares structure with the argument.

    Two values that it stores alike have one bare form, whichever of them writes defaults out.
    """
    if not schema.fills:
        return value
    if isinstance(value, dict):
        return _bare_mapping(value, schema)
    if isinstance(value, list) and schema.items is not None:
        items = [bare(item, schema.items) for item in value]
        same = all(one is other for one, other in zip(items, value, strict=True))
        return value if same else items
    return value


def _bare_mapping(value: Object, schema: Schema) -> Json:
    changed: Object = {}
    gone: list[str] = []
    for key, item in value.items():
        below = schema.fields.get(key, schema.values)
        if below is None:
            continue
        if below.default is not None and (item is None or _alike(item, below.default)):
            gone.append(key)
        elif below.fills and (inner := bare(item, below)) is not item:
            changed[key] = inner
    if not gone and not changed:
        return value
    return {key: changed.get(key, item) for key, item in value.items() if key not in gone}


def _alike(one: Json, other: Json) -> bool:
    """Say whether two scalars are one value; Python alone takes 1 and true for equal."""
    return one == other and isinstance(one, bool) == isinstance(other, bool)
