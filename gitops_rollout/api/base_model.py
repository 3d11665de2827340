"""The pydantic base model and the field types that settings, policies and router policies share."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from types import UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    GetCoreSchemaHandler,
    ValidationInfo,
    WithJsonSchema,
    field_validator,
)
from pydantic.alias_generators import to_camel
from pydantic_core import CoreSchema

from gitops_rollout.api.duration import DURATION_PATTERN, parse_duration_value
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.spelling.choices import match_choice, parse_flag
from gitops_rollout.api.spelling.numbers import match_count

ANY_FORM: dict[str, Json] = {"x-kubernetes-preserve-unknown-fields": True}
"""The CRD schema of a field that has several forms or is validated elsewhere.

A CRD's schema must give each field a single type, so such a field is left unconstrained.
"""


DURATION_SCHEMA = WithJsonSchema(
    {"x-kubernetes-int-or-string": True, "pattern": DURATION_PATTERN, "minimum": 0, "maximum": 0}
)
Duration = Annotated[int, BeforeValidator(parse_duration_value), DURATION_SCHEMA]

NOT_WRITTEN = "not written"
"""Marks a field that is not part of the document."""


@dataclass(frozen=True, slots=True, eq=False)
class WrittenAs:
    """Marks a field that users write as another type, whose validators convert it to the annotated one."""

    annotation: Any

    def __get_pydantic_core_schema__(self, _: object, handler: GetCoreSchemaHandler) -> CoreSchema:
        return handler.generate_schema(self.annotation)


def written_type(annotated: object) -> object:
    """Return the type that users write for an `Annotated` type."""
    inner, *markers = get_args(annotated)
    return next((marker.annotation for marker in markers if isinstance(marker, WrittenAs)), inner)


def writable_fields(model: type[BaseModel]) -> dict[str, object]:
    """Return the type of each field that users can write, by its name in YAML."""
    return {
        field.alias or name: field.rebuild_annotation()
        for name, field in model.model_fields.items()
        if NOT_WRITTEN not in field.metadata
    }


class DocumentModel(BaseModel):
    """Base model for user-written documents: camelCase keys, no unknown fields, immutable.

    It accepts every spelling of a choice, and whole numbers and booleans in quotes.
    """

    model_config = ConfigDict(
        defer_build=True,  # keeps start-up fast: a command builds only the models that it uses
        extra="forbid",
        strict=True,
        frozen=True,
        alias_generator=to_camel,
        arbitrary_types_allowed=True,
    )

    @field_validator("*", mode="before")
    @classmethod
    def _respell(cls, value: object, info: ValidationInfo) -> object:
        if not isinstance(value, str):
            return value
        forms = _field_forms(cls, info.field_name or "")
        if bool in forms and (flag := parse_flag(value)) is not None:
            return flag
        if int in forms and (count := match_count(value)) is not None:
            return count
        return match_choice(value, (form for form in forms if isinstance(form, str))) or value


@cache
def _field_forms(model: type[BaseModel], field: str) -> tuple[object, ...]:
    return tuple(_forms(model.model_fields[field].rebuild_annotation()))


def _forms(annotation: object) -> Iterator[object]:
    """Yield each value of a `Literal` or `StrEnum`, and each other type, that an annotation allows."""
    origin = get_origin(annotation)
    if origin is Literal:
        yield from get_args(annotation)
    elif origin is Annotated:
        yield from _forms(written_type(annotation))
    elif origin in (Union, UnionType):
        for member in get_args(annotation):
            yield from _forms(member)
    elif origin is None and isinstance(annotation, type) and issubclass(annotation, StrEnum):
        yield from annotation
    else:
        yield annotation
