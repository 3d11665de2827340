"""Convert pydantic's validation errors into `Problem`s with readable paths and messages."""

from collections.abc import Iterator
from difflib import get_close_matches
from typing import Annotated, get_args, get_origin

from pydantic import BaseModel, ValidationError
from pydantic_core import ErrorDetails

from gitops_rollout.api.base_model import writable_fields, written_type
from gitops_rollout.api.problems import Problem

_MESSAGES = {
    "missing": "is missing",
    "string_type": "expected a string; quote it",
    "int_type": "expected a whole number",
    "bool_type": "expected true or false",
    "list_type": "expected a list",
    "tuple_type": "expected a list",
    "model_type": "expected a mapping",
    "model_attributes_type": "expected a mapping",
    "dict_type": "expected a mapping",
}
_MAX_PROBLEMS = 100
_SYNONYMS = {
    "timezone": "tz",
    "zone": "tz",
    "schedule": "cron",
    "start": "from",
    "end": "until",
    "to": "until",
    "pause": "soak",
    "duration": "soak",
    "email": "mail",
    "format": "form",
    "maximum": "max",
    "minimum": "min",
}
"""Field names that other tools use, in lower case, and ours for the same thing."""


def validation_problems(model: type[BaseModel], error: ValidationError, code: str) -> Iterator[Problem]:
    """Yield a problem for each error: with code UNKNOWN_FIELD for an unknown field, otherwise with `code`.

    Messages quote no input value, except a short string that should have been one of a few choices.
    """
    details = error.errors(include_url=False)
    for detail in details[:_MAX_PROBLEMS]:
        path = format_location(detail["loc"])
        if detail["type"] == "extra_forbidden":
            message = unknown_field_message(model, str(detail["loc"][-1]), detail["loc"][:-1])
            yield Problem(path=path, code="UNKNOWN_FIELD", message=message)
        else:
            yield Problem(path=path, code=code, message=_message(detail))
    if len(details) > _MAX_PROBLEMS:
        yield Problem(code=code, message=f"{len(details) - _MAX_PROBLEMS} more problems are not shown")


def format_location(location: tuple[int | str, ...]) -> str:
    """Format a pydantic error location as a path, such as `steps[1].replicas`."""
    parts = (f"[{part}]" if isinstance(part, int) else f".{part}" for part in location)
    return "".join(parts).removeprefix(".")


def unknown_field_message(model: type[BaseModel], name: str, parent: tuple[int | str, ...] = ()) -> str:
    """Return the message for an unknown field of the mapping at `parent`, with the field it may stand for."""
    siblings = _fields(model)
    for part in parent:
        if isinstance(part, str):
            siblings = _fields(siblings.get(part))
    by_lower_case = {sibling.lower(): sibling for sibling in siblings}
    word = name.lower().replace("_", "").replace("-", "")
    meant = by_lower_case.get(word) or by_lower_case.get(_SYNONYMS.get(word, ""))
    if meant is None and name in _nested_field_names(model):
        return f"field {name} does not belong here"
    near = get_close_matches(word, by_lower_case, n=1, cutoff=0.7)
    meant = meant or (by_lower_case[near[0]] if near else None)
    hint = f"; did you mean {meant}?" if meant else ""
    return f"unknown field {name[:40]!r}{hint}"


def _message(detail: ErrorDetails) -> str:
    context, value = detail.get("ctx", {}), detail["input"]
    if isinstance(context.get("error"), ValueError):
        return str(context["error"])
    if value is None and detail["loc"]:
        return "has no value; write one, or remove the key"
    if detail["type"] in ("literal_error", "enum"):
        choices = context["expected"].replace("'", "")
        return f"{value!r} is not known; write {choices}" if _is_short(value) else f"write {choices}"
    return _MESSAGES.get(detail["type"], detail["msg"])


def _is_short(value: object) -> bool:
    """Return whether a value is a word that is too short to be a token or a key."""
    return isinstance(value, str) and len(value) < 20


def _fields(annotation: object) -> dict[str, object]:
    """Return the fields of the models in a type annotation: their names as written, and their types."""
    if get_origin(annotation) is Annotated:
        return _fields(written_type(annotation))
    if arguments := get_args(annotation):
        return {name: type_ for argument in arguments for name, type_ in _fields(argument).items()}
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        return writable_fields(annotation)
    return {}


def _nested_field_names(annotation: object) -> Iterator[str]:
    for name, type_ in _fields(annotation).items():
        yield name
        yield from _nested_field_names(type_)
