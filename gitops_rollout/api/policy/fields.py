"""Derive from a model's annotations how each policy field is stored, shown and compared.

A field's type selects its `Codec`, and its YAML name is its stored key. Markers in `Annotated` override that,
and name the change that weakens the policy. The stored fields are those that equality compares.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto
from functools import cache
from types import NoneType
from typing import Annotated, Any, Literal, Self, Union, get_args, get_origin

from pydantic import AfterValidator
from pydantic.fields import FieldInfo

from gitops_rollout.api.base_model import WrittenAs
from gitops_rollout.api.duration import format_duration, parse_duration
from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.value_model import NULL_IS_DEFAULT, UNCOMPARED, ValueModel


@dataclass(frozen=True, slots=True)
class Codec:
    """Converts a value to and from its form in the rollout file, and to text for people."""

    dump: Callable[[Any], Json]
    load: Callable[[Json], Any]
    """Raises ValueError for invalid input."""
    show: Callable[[Any], str] = str


@dataclass(frozen=True, slots=True)
class StoredAs:
    """Marks a field whose stored key is not its name in YAML."""

    key: str


@dataclass(frozen=True, slots=True)
class Shown:
    """Marks a field with the text that people see for its value."""

    show: Callable[[Any], str]


class Weaker(Enum):
    """Marks a field with the change after which a policy protects less."""

    NEVER = auto()
    HIGHER = auto()
    LOWER = auto()
    REMOVED = auto()
    CUSTOM = auto()
    """`weakening` has a function that compares this field."""


@dataclass(frozen=True, slots=True)
class Ranking:
    """Marks a field with its choices, from the weakest to the safest."""

    choices: tuple[StrEnum, ...]


def flag_written_as(word: str) -> WrittenAs:
    """Return the marker of a flag that users set by writing one word."""
    written: Any = Literal
    return WrittenAs(Annotated[written[word], AfterValidator(bool)] | None)


DURATION = Codec(format_duration, lambda stored: parse_duration(text(stored)), format_duration)
Accepted = Annotated[
    bool,
    flag_written_as("Accepted"),
    Codec(
        dump=lambda accepted: "Accepted" if accepted else False,
        load=lambda stored: stored == "Accepted",
        show=lambda accepted: "Accepted" if accepted else "not accepted",
    ),
]
"""A consequence that the user acknowledges."""


@dataclass(frozen=True, slots=True)
class DeclaredField:
    key: str
    """Its name in the rollout file and in reports."""
    default: Any
    codec: Codec
    weaker: Weaker | Ranking | None
    is_optional: bool
    """Whether its value may be None, which is stored by leaving out the key."""
    is_stored: bool


type Fields = Mapping[str, DeclaredField]
"""Fields by the name of their attribute."""


class StoredModel(ValueModel):
    """A part of a policy, which is stored with it in the rollout file."""

    def to_json(self) -> Object:
        """Return the stored form. It states every value, so that a later default cannot change it."""
        return dump_fields(declared_fields(type(self)), self)

    @classmethod
    def from_json(cls, value: Json) -> Self:
        """Parse the output of `to_json`, without using any default. Raises ValueError for anything else."""
        stored, values = mapping(value), {}
        for attribute, field in declared_fields(cls).items():
            if not field.is_stored:
                continue
            member = stored.get(field.key)
            if member is None and not field.is_optional:
                raise ValueError(f"a recorded policy must have {field.key}")
            values[attribute] = None if member is None else field.codec.load(member)
        return cls.assemble(values)


def dump_fields(fields: Fields, owner: ValueModel) -> Object:
    values = vars(owner)
    return {
        field.key: field.codec.dump(values[attribute])
        for attribute, field in fields.items()
        if field.is_stored and values[attribute] is not None
    }


@cache
def declared_fields(model: type[ValueModel]) -> Fields:
    return {attribute: _declared_field(field) for attribute, field in model.model_fields.items()}


def reorder(fields: Fields, first: str) -> Fields:
    """Move the attributes in `first`, separated by spaces, to the front. New fields need not be listed."""
    return {attribute: fields[attribute] for attribute in (*first.split(), *fields)}


def _declared_field(field: FieldInfo) -> DeclaredField:
    markers = {type(marker): marker for marker in field.metadata}
    codec = _codec_of(field.rebuild_annotation())
    return DeclaredField(
        key=markers[StoredAs].key if StoredAs in markers else str(field.alias),
        default=field.default,
        codec=replace(codec, show=markers[Shown].show) if Shown in markers else codec,
        weaker=markers.get(Weaker) or markers.get(Ranking),
        is_optional=NoneType in get_args(field.annotation) and NULL_IS_DEFAULT not in field.metadata,
        is_stored=UNCOMPARED not in field.metadata,
    )


def _codec_of(annotation: Any) -> Codec:
    origin, arguments = get_origin(annotation), get_args(annotation)
    if origin in (Annotated, Union):
        own = [marker for marker in arguments if isinstance(marker, Codec)]
        return own[-1] if own else _codec_of(arguments[0])
    if origin is tuple:
        return _list_of(_codec_of(arguments[0]))
    if annotation in _SCALARS:
        return _SCALARS[annotation]
    if issubclass(annotation, StrEnum):
        return Codec(str, lambda stored: annotation(text(stored)))
    if issubclass(annotation, Amount):
        return Codec(lambda amount: amount.yaml_value, annotation.parse)
    return Codec(annotation.to_json, annotation.from_json)


def _list_of(item: Codec) -> Codec:
    return Codec(
        lambda values: [*map(item.dump, values)],
        lambda stored: tuple(map(item.load, _require(stored, "a list", list))),
        lambda values: ", ".join(map(item.show, values)) or "none",
    )


def _require(stored: Json, noun: str, *types: type) -> Any:
    if type(stored) not in types:
        raise ValueError(f"a recorded policy has {str(stored)[:40]} in place of {noun}")
    return stored


def _load_count(stored: Json) -> int:
    if (count := _require(stored, "a whole number", int)) < 0:
        raise ValueError("a recorded policy must have whole numbers of 0 or more")
    return int(count)


def _load_limit(stored: Json) -> float:
    if abs(limit := _require(stored, "a number", int, float)) > 1e300:
        raise ValueError("a limit must be a number")
    return float(limit)


_SCALARS: Mapping[type, Codec] = {
    bool: Codec(bool, lambda stored: _require(stored, "true or false", bool), lambda on: str(on).lower()),
    int: Codec(int, _load_count),
    float: Codec(lambda number: number, _load_limit),
    str: Codec(str, lambda stored: _require(stored, "text", str)),
}
