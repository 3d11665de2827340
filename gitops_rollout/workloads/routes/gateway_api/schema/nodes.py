"""A small schema validator: the building blocks of the Gateway API schemas.

Each node corresponds to one position in a CRD's OpenAPI schema and yields every problem of a value, with
paths relative to that value. Constraints that a schema cannot express, such as list keys and CEL (Common
Expression Language) rules, are functions in a node's `rules`. They treat a value of the wrong type as absent,
because the node already reports it. No input makes validation raise an exception.
"""

import re
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Protocol, TypeGuard

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.values import problem

INT32 = 2**31 - 1

_MAX_QUOTED_LENGTH = 60
_TYPE_NAMES = {
    bool: "a boolean",
    int: "a number",
    float: "a number",
    str: "a string",
    list: "a list",
    dict: "a mapping",
}


class SchemaNode(Protocol):
    def problems(self, value: Json) -> Iterator[Problem]:
        """Yield every problem of the value."""
        ...


def quote_value(value: str) -> str:
    """Quote a value for a message, truncating it if it is long."""
    return repr(value if len(value) <= _MAX_QUOTED_LENGTH else value[: _MAX_QUOTED_LENGTH - 1] + "…")


def is_integer(value: Json) -> TypeGuard[int | float]:
    """Return whether the API server treats a value as an integer: 5.0 is one, but true and "5" are not."""
    if isinstance(value, bool):
        return False
    return isinstance(value, int) or (isinstance(value, float) and value.is_integer())


def find_duplicates(keys: Iterable[tuple[int, Hashable]]) -> Iterator[tuple[int, int]]:
    """Yield (index, index of the first occurrence) for each duplicate key."""
    first: dict[Hashable, int] = {}
    for index, key in keys:
        if key in first:
            yield index, first[key]
        first.setdefault(key, index)


def repeated_texts(items: list[Json]) -> Iterator[Problem]:
    """Forbid duplicate strings in a list of type set."""
    for index, first in find_duplicates((i, item) for i, item in enumerate(items) if isinstance(item, str)):
        yield problem(f"[{index}]", "DUPLICATE", f"it already appears at [{first}]; remove one")


def _type_problem(value: Json, wanted: str, advice: str = "") -> Problem:
    if value is None:
        return problem("", "TYPE", f"expected {wanted}, found nothing; write a value or remove the field")
    actual = _TYPE_NAMES.get(type(value), "something else")
    return problem("", "TYPE", f"expected {wanted}, found {actual}" + (f"; {advice}" if advice else ""))


@dataclass(frozen=True, slots=True)
class Flag:
    """A boolean."""

    def problems(self, value: Json) -> Iterator[Problem]:
        if not isinstance(value, bool):
            yield _type_problem(value, "true or false", "remove the quotes" if isinstance(value, str) else "")


@dataclass(frozen=True, slots=True)
class StringFormat:
    """A string format: the CRD's pattern, and its description for messages."""

    pattern: re.Pattern[str]
    description: str
    code: str = "NAME"
    forbidden: re.Pattern[str] | None = None
    """Values that the pattern accepts but the field's documentation forbids."""

    def fits(self, value: str) -> bool:
        """Return whether the whole string has this format. A trailing newline does not match `$`."""
        return bool(self.pattern.fullmatch(value)) and not (
            self.forbidden and self.forbidden.fullmatch(value)
        )


@dataclass(frozen=True, slots=True)
class Text:
    """A string. Its length is counted in characters, as the API server does."""

    min_length: int = 0
    max_length: int | None = None
    string_format: StringFormat | None = None

    def problems(self, value: Json) -> Iterator[Problem]:
        """Yield the first problem with the type, the length or the format."""
        if not isinstance(value, str):
            yield _type_problem(
                value, "a string", "quote it" if isinstance(value, bool | int | float) else ""
            )
        elif len(value) < self.min_length:
            yield problem("", "REQUIRED", "it is empty; write a value")
        elif self.max_length is not None and len(value) > self.max_length:
            yield problem(
                "", "RANGE", f"{len(value)} characters, at most {self.max_length} are allowed; shorten it"
            )
        elif self.string_format and not self.string_format.fits(value):
            yield problem(
                "", self.string_format.code, f"{quote_value(value)} is not {self.string_format.description}"
            )


@dataclass(frozen=True, slots=True)
class Number:
    """An integer in a range, by default up to the maximum of int32."""

    minimum: int
    maximum: int = INT32

    def problems(self, value: Json) -> Iterator[Problem]:
        if not is_integer(value):
            yield _type_problem(
                value, "a whole number", "remove the quotes" if isinstance(value, str) else ""
            )
        elif not self.minimum <= value <= self.maximum:
            yield problem("", "RANGE", f"the number is not between {self.minimum} and {self.maximum}")


@dataclass(frozen=True, slots=True)
class Choice:
    """An enum of strings or of integers."""

    options: tuple[str, ...] | tuple[int, ...]
    code: str = "ENUM"

    def problems(self, value: Json) -> Iterator[Problem]:
        numbers = isinstance(self.options[0], int)
        if not (is_integer(value) if numbers else isinstance(value, str)):
            yield _type_problem(value, "a whole number" if numbers else "a string")
        elif value not in self.options:
            complaint = (
                f"{quote_value(value)} is not known" if isinstance(value, str) else "the number is not known"
            )
            allowed = ", ".join(map(str, self.options))
            yield problem(
                "", self.code, f"{complaint}; write {'one of ' if len(self.options) > 1 else ''}{allowed}"
            )


@dataclass(frozen=True, slots=True)
class Items:
    """A list of `min_items` to `max_items` items. Note that the maximum comes first."""

    item: SchemaNode
    max_items: int
    min_items: int = 0
    rules: tuple[Callable[[list[Json]], Iterator[Problem]], ...] = ()

    def problems(self, value: Json) -> Iterator[Problem]:
        """Check the length, each item, and the rules across items."""
        if not isinstance(value, list):
            yield _type_problem(value, "a list")
            return
        if len(value) < self.min_items:
            yield problem("", "REQUIRED", f"the list is empty; write at least {self.min_items}")
        if len(value) > self.max_items:
            yield problem("", "RANGE", f"{len(value)} entries, at most {self.max_items} are allowed")
        for index, item in enumerate(value):
            yield from (issue.under(f"[{index}]") for issue in self.item.problems(item))
        for rule in self.rules:
            yield from rule(value)


@dataclass(frozen=True, slots=True)
class Table:
    """A mapping with user-defined keys, such as labels."""

    key: StringFormat
    value: SchemaNode
    min_entries: int = 0
    max_entries: int | None = None
    nullable: bool = False
    """Whether null is accepted as an empty mapping."""

    def problems(self, value: Json) -> Iterator[Problem]:
        """Check the number of entries, the keys and the values."""
        if value is None and self.nullable:
            return
        if not isinstance(value, dict):
            yield _type_problem(value, "a mapping")
            return
        if len(value) < self.min_entries:
            yield problem("", "REQUIRED", f"the mapping is empty; write at least {self.min_entries}")
        if self.max_entries is not None and len(value) > self.max_entries:
            yield problem("", "RANGE", f"{len(value)} entries, at most {self.max_entries} are allowed")
        for key, entry in value.items():
            path = f"[{str(key)[:_MAX_QUOTED_LENGTH]}]"
            if not self.key.fits(str(key)):
                yield problem(path, self.key.code, f"{quote_value(str(key))} is not {self.key.description}")
            yield from (issue.under(path) for issue in self.value.problems(entry))


@dataclass(frozen=True, slots=True)
class Fields:
    """An object with named fields. By default, unknown fields are reported, as the API server drops them."""

    fields: Mapping[str, SchemaNode]
    required: tuple[str, ...] = ()
    rules: tuple[Callable[[Object], Iterator[Problem]], ...] = ()
    rejects_unknown: bool = True

    def problems(self, value: Json) -> Iterator[Problem]:
        """Check each field, missing and unknown fields, and the rules across fields."""
        if not isinstance(value, dict):
            yield _type_problem(value, "a mapping")
            return
        for name, node in self.fields.items():
            if name in value:
                yield from (issue.under(name) for issue in node.problems(value[name]))
            elif name in self.required:
                yield problem(name, "REQUIRED", "it is missing; write it")
        if self.rejects_unknown:
            for unknown in sorted(str(key) for key in value if key not in self.fields):
                yield problem(unknown[:_MAX_QUOTED_LENGTH], "UNKNOWN_FIELD", self._unknown(unknown))
        for rule in self.rules:
            yield from rule(value)

    def _unknown(self, name: str) -> str:
        near = get_close_matches(name[:_MAX_QUOTED_LENGTH], self.fields, n=1)
        advice = f"did you mean {near[0]}?" if near else "remove it"
        return f"not a field of Gateway API's standard channel: the API server drops it silently; {advice}"
