"""Declare a policy field: its YAML name, default, stored form, and the change that weakens it."""

import dataclasses
from collections.abc import Callable, Mapping
from enum import Enum, StrEnum, auto
from typing import Any

from gitops_rollout.api.duration import format_duration, parse_duration
from gitops_rollout.api.json_values import Json, Object, sequence, text


@dataclasses.dataclass(frozen=True, slots=True)
class Codec:
    """Converts a value to and from its form in the rollout file, and to text for people."""

    dump: Callable[[Any], Json]
    load: Callable[[Json], Any]
    """For invalid input, it either raises ValueError or returns None, which selects the default."""
    show: Callable[[Any], str] = str


DURATION = Codec(format_duration, lambda stored: parse_duration(text(stored)), format_duration)
NUMBER = Codec(lambda number: number, lambda stored: stored if isinstance(stored, int) else None)
FLAG = Codec(bool, lambda stored: stored if isinstance(stored, bool) else None, lambda on: str(on).lower())


def choice_of(choices: type[StrEnum], *, if_empty: str = "") -> Codec:
    return Codec(str, lambda stored: choices(text(stored) or if_empty))


def object_of(value_type: Any) -> Codec:
    """Return the codec of a class with `to_json` and `from_json`."""
    return Codec(lambda value: value.to_json(), value_type.from_json)


def list_of(item: Codec, *, shown_empty: str = "none") -> Codec:
    return Codec(
        lambda values: [*map(item.dump, values)],
        lambda stored: tuple(map(item.load, sequence(stored))),
        lambda values: ", ".join(map(item.show, values)) or shown_empty,
    )


class Weaker(Enum):
    """The change of a field after which a policy protects less."""

    NEVER = auto()
    HIGHER = auto()
    LOWER = auto()
    REMOVED = auto()
    CUSTOM = auto()
    """`weakening` has a function that compares this field."""


type Ranking = tuple[StrEnum, ...]
"""The choices of a field, from the weakest to the safest."""


@dataclasses.dataclass(frozen=True, slots=True)
class Field:
    name: str
    default: Any
    codec: Codec
    weaker: Weaker | Ranking
    required: bool = False
    """Stored even at its default. No new field may be, because older rollout files must keep their seals."""
    stored_default: Json = None


type Fields = Mapping[str, Field]
"""Fields by the name of their attribute."""


def declare[Value](
    name: str, default: Value, codec: Codec, weaker: Weaker | Ranking, *, required: bool = False
) -> Value:
    """Return a dataclass field that carries its `Field`."""
    declared = Field(name, default, codec, weaker, required, None if default is None else codec.dump(default))
    return dataclasses.field(default=default, metadata={"declare": declared})


def declared_fields(owner: type) -> Fields:
    return {field.name: field.metadata["declare"] for field in dataclasses.fields(owner) if field.compare}


def reorder(fields: Fields, first: str) -> Fields:
    """Move the attributes in `first`, separated by spaces, to the front. New fields need not be listed."""
    return {attribute: fields[attribute] for attribute in (*first.split(), *fields)}


def dump_fields(fields: Fields, owner: object) -> Object:
    """Return the stored form of `owner`, without the optional fields that would be read as their default."""
    stored: Object = {}
    for attribute, field in fields.items():
        value = getattr(owner, attribute)
        if field.required:
            stored[field.name] = field.codec.dump(value)
        elif value is not field.default and (dumped := field.codec.dump(value)) != field.stored_default:
            stored[field.name] = dumped
    return stored


def load_fields(fields: Fields, stored: Object) -> dict[str, Any]:
    """Parse the output of `dump_fields` into keyword arguments."""
    values = {}
    for attribute, field in fields.items():
        if field.required or field.name in stored:
            value = field.codec.load(stored.get(field.name))
            values[attribute] = field.default if value is None else value
    return values
