"""The base of the models that both validate a policy or a setting and hold its value afterwards.

A field's annotation is the type that the program sees. The markers here describe how users write it, if that
differs: `Items` is a list in YAML and a tuple in Python, and users cannot write a `Derived` field at all.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from operator import itemgetter
from typing import TYPE_CHECKING, Annotated, Any, NoReturn, Self, TypeVar, get_args

from pydantic import GetCoreSchemaHandler, GetPydanticSchema
from pydantic.json_schema import SkipJsonSchema
from pydantic_core import CoreSchema, PydanticKnownError, core_schema

from gitops_rollout.api.base_model import NOT_WRITTEN, DocumentModel

# The aliases below are not `type` statements, each of which would become a definition in the JSON Schemas.
_T = TypeVar("_T")

UNCOMPARED = "uncompared"
"""Marks a field that equality and the hash ignore."""
NULL_IS_DEFAULT = "null is default"

if TYPE_CHECKING:
    OrNull = Annotated[_T, NULL_IS_DEFAULT]
else:

    class OrNull:
        """A field for which users may write null to get its default, so that its value is never None."""

        def __class_getitem__(cls, item: object) -> object:
            return Annotated[item | None, NULL_IS_DEFAULT]


def from_list(*, min_length: int | None = None, max_length: int | None = None) -> GetPydanticSchema:
    """Return the marker of a tuple that users write as a list."""

    def build(annotation: object, handler: GetCoreSchemaHandler) -> CoreSchema:
        item = handler.generate_schema(get_args(annotation)[0])
        written = core_schema.list_schema(item, min_length=min_length, max_length=max_length)
        return core_schema.no_info_after_validator_function(
            tuple, written, serialization=core_schema.simple_ser_schema("any")
        )

    return GetPydanticSchema(build)


def _choice_schema(choices: Any, _: GetCoreSchemaHandler) -> CoreSchema:
    written = core_schema.literal_schema([choice.value for choice in choices])
    return core_schema.no_info_after_validator_function(choices, written)


def _refuse(_: object) -> NoReturn:
    raise PydanticKnownError("extra_forbidden")


_REFUSED = GetPydanticSchema(lambda *_: core_schema.no_info_plain_validator_function(_refuse))

Items = Annotated[tuple[_T, ...], from_list()]
Choice = Annotated[_T, GetPydanticSchema(_choice_schema)]
"""A member of a `StrEnum`. The schemas list its values in place, with the field's own description."""
Derived = Annotated[_T, NOT_WRITTEN, _REFUSED, SkipJsonSchema()]
"""A field that the program sets. In a document it is an unknown field."""


class ValueModel(DocumentModel):
    """An immutable value that users can write.

    `model_validate` reads user input, and `model_fields_set` then names the fields that were written. The
    constructor and `copy.replace` work as for a dataclass: they take Python values by attribute name, and
    check only the invariants in `__post_init__`. So they are cheap, and never build pydantic's validator.
    """

    def __init__(self, /, **values: Any) -> None:
        self._initialize(_layout(type(self)).defaults | values, set(values))

    @classmethod
    def __pydantic_init_subclass__(cls, **kwargs: Any) -> None:
        cls.__pydantic_custom_init__ = False  # or validation would pass its raw input to `__init__`

    @classmethod
    def assemble(cls, values: dict[str, Any], written: Iterable[str] = ()) -> Self:
        """Like the constructor, but only the fields in `written` count as written."""
        return cls.__new__(cls)._initialize(_layout(cls).defaults | values, set(written))

    def __replace__(self, /, **changes: Any) -> Self:
        return self._copy(changes, {*self.model_fields_set, *changes})

    def with_derived(self, /, **values: Any) -> Self:
        """Like `copy.replace`, for values that the program works out: they do not count as written."""
        return self._copy(values, {*self.model_fields_set})

    def is_written(self, attribute: str) -> bool:
        """Return whether a field was given a value, even if that equals its default."""
        if attribute not in self.__dict__:
            raise AttributeError(f"{type(self).__name__} has no field {attribute}")
        return attribute in self.model_fields_set

    def written_values(self) -> dict[str, Any]:
        """Return the value of each written field, by its attribute."""
        return {name: self.__dict__[name] for name in self.model_fields_set}

    def __post_init__(self) -> None:
        """Raise ValueError if an invariant is broken. User input is checked by validators instead."""

    def model_post_init(self, _context: Any, /) -> None:
        """Treat a null in user input like an omitted field."""
        for name in [name for name in self.model_fields_set if self.__dict__[name] is None]:
            self.model_fields_set.remove(name)
            self.__dict__[name] = _layout(type(self)).defaults[name]

    def __repr_args__(self) -> Iterator[tuple[str, Any]]:
        """Yield the fields in the order of their declaration, because caches are keyed by the repr."""
        return ((name, self.__dict__[name]) for name in _layout(type(self)).shown)

    def __eq__(self, other: object) -> bool:
        if type(other) is not type(self):
            return NotImplemented
        compared = _layout(type(self)).compared
        return self is other or compared(self.__dict__) == compared(other.__dict__)

    def __hash__(self) -> int:
        return hash(_layout(type(self)).compared(self.__dict__))

    def _copy(self, changes: dict[str, Any], written: set[str]) -> Self:
        return self.__new__(type(self))._initialize(self.__dict__ | changes, written)

    def _initialize(self, values: dict[str, Any], written: set[str]) -> Self:
        if wrong := values.keys() ^ _layout(type(self)).names:
            raise TypeError(f"{type(self).__name__}: unknown or missing fields {sorted(wrong)}")
        assign = object.__setattr__
        assign(self, "__dict__", values)
        assign(self, "__pydantic_fields_set__", written)
        assign(self, "__pydantic_extra__", None)
        assign(self, "__pydantic_private__", None)
        self.__post_init__()
        return self


@dataclass(frozen=True, slots=True)
class _Layout:
    names: frozenset[str]
    defaults: dict[str, Any]
    compared: Callable[[Mapping[str, Any]], object]
    shown: tuple[str, ...]


@cache
def _layout(model: type[ValueModel]) -> _Layout:
    fields = model.model_fields
    return _Layout(
        frozenset(fields),
        {name: field.default for name, field in fields.items() if not field.is_required()},
        itemgetter(*(name for name, field in fields.items() if UNCOMPARED not in field.metadata)),
        tuple(name for name, field in fields.items() if field.repr),
    )
