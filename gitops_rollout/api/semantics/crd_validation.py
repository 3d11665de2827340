"""Validate a value against its CRD's schema, as the API server does for server-side apply.

Server-side apply drops nothing: an unknown field, a null in place of a value, or two list entries with the
same key make it reject the whole object. Checking here reports that when the source is read, before anything
is published. CEL rules are not covered; the `workloads` package implements those.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches

from gitops_rollout.api.documents.scalars import int_if_whole
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.crd_schema import ANY, INT_OR_STRING, Schema
from gitops_rollout.api.semantics.paths import Path, format_path
from gitops_rollout.api.semantics.scalars import WrongType, wrong_type_error

_MAX_SHOWN_LENGTH = 60


def validate_against_schema(value: Json, schema: Schema, root_path: str) -> tuple[Problem, ...]:
    """Return a problem for each violation of the schema. Paths start with `root_path`.

    The API server may still reject a value that passes, because CEL rules and admission webhooks are not run.
    """
    validator = _Validator()
    validator.validate(value, schema, (None, root_path))
    return tuple(validator.problems)


@dataclass(slots=True)
class _Validator:
    """Walks a value along its schema and collects problems."""

    problems: list[Problem] = field(default_factory=list)

    def report(self, path: Path, code: str, message: str) -> None:
        self.problems.append(Problem(path=format_path(path), code=code, message=message))

    def validate(self, value: Json, schema: Schema, path: Path) -> None:
        """Validate the value at `path` and everything below it."""
        check = _CHECKS.get(schema.type)
        if check is None:  # The schema allows any value here.
            return
        try:
            check(self, value, schema, path)
        except WrongType as error:
            self.report(path, "TYPE", str(error))
        else:
            if schema.enum and value not in schema.enum:
                allowed = ", ".join(str(choice) or '""' for choice in schema.enum)
                self.report(path, "ENUM", f"{_format_value(value)} is not one of {allowed}")

    def check_mapping(self, value: Json, schema: Schema, path: Path) -> None:
        if not isinstance(value, dict):
            raise wrong_type_error("mapping", value)
        self._check_length(len(value), schema, path)
        for name in schema.required:
            if name not in value and (name not in schema.fields or schema.fields[name].default is None):
                self.report((path, name), "REQUIRED", "it is missing; write it")
        for name, item in value.items():
            child = schema.fields.get(name, schema.values)
            if child is not None:
                self._check_member(item, child, (path, name))
            elif not schema.preserves_unknown:
                self.report((path, name), "UNKNOWN_FIELD", _unknown_field_message(name, schema.fields))

    def _check_member(self, item: Json, schema: Schema, path: Path) -> None:
        """Validate a field or list entry.

        Null passes only if a default replaces it, or the schema allows it.
        """
        if item is not None:
            self.validate(item, schema, path)
        elif schema.default is None and schema.type != ANY and not schema.nullable:
            self.report(path, "TYPE", "server-side apply refuses null; remove the field")

    def check_list(self, value: Json, schema: Schema, path: Path) -> None:
        if not isinstance(value, list):
            raise wrong_type_error("list", value)
        self._check_length(len(value), schema, path)
        if schema.items is None:
            return
        for index, item in enumerate(value):
            self._check_member(item, schema.items, (path, index))
        if schema.unique_keys is not None and len(value) > 1:
            self._check_duplicates(value, schema.unique_keys, schema.items, path)

    def _check_duplicates(self, value: list[Json], keys: tuple[str, ...], items: Schema, path: Path) -> None:
        """Report entries that agree in all `keys`. With no keys, whole entries are compared, as in a set."""
        first: dict[str, int] = {}
        for index, item in enumerate(value):
            key = ", ".join(_format_value(part) for part in _entry_key(item, keys, items))
            if not key:
                continue
            if key in first:
                message = f"{key} already appears at [{first[key]}]: {_DUPLICATE_REASON}; remove one"
                self.report((path, index), "DUPLICATE_ENTRY", message)
            first.setdefault(key, index)

    def _check_length(self, count: int, schema: Schema, path: Path) -> None:
        if count < schema.min_length:
            self.report(path, "REQUIRED", f"{count} entries, at least {schema.min_length} are required")
        elif schema.max_length is not None and count > schema.max_length:
            self.report(path, "RANGE", f"{count} entries, at most {schema.max_length} are allowed")

    def check_string(self, value: Json, schema: Schema, path: Path) -> None:
        if not isinstance(value, str):
            raise wrong_type_error("string", value)
        if len(value) < schema.min_length:
            self.report(path, "REQUIRED", "it is empty; write a value")
        elif schema.max_length is not None and len(value) > schema.max_length:
            self.report(path, "RANGE", f"{len(value)} characters, at most {schema.max_length} are allowed")
        elif schema.pattern is not None and not schema.pattern.search(value):
            self.report(
                path, "FORMAT", f"{_format_value(value)} does not match the pattern {schema.pattern.pattern}"
            )

    def check_number(self, value: Json, schema: Schema, path: Path) -> None:
        number = int_if_whole(value) if isinstance(value, float) else value
        fits = isinstance(number, int | float if schema.type == "number" else int)
        if not fits or isinstance(number, bool) or not isinstance(number, int | float):
            raise wrong_type_error(schema.type, value)
        if schema.minimum is not None and number < schema.minimum:
            self.report(path, "RANGE", f"{number} is less than {schema.minimum}")
        elif schema.maximum is not None and number > schema.maximum:
            self.report(path, "RANGE", f"{number} is more than {schema.maximum}")

    def check_boolean(self, value: Json, _schema: Schema, _path: Path) -> None:
        if not isinstance(value, bool):
            raise wrong_type_error("boolean", value)

    def check_int_or_string(self, value: Json, schema: Schema, path: Path) -> None:
        if isinstance(value, float) and not isinstance(int_if_whole(value), int):
            raise WrongType(f'the CRD does not allow a decimal number here; quote it: "{value}"')
        if isinstance(value, str):
            # An int-or-string field with a pattern is how a CRD declares a quantity.
            if schema.pattern is not None and not schema.pattern.search(value):
                self.report(path, "TYPE", f"{_format_value(value)} is not a quantity such as 500m or 1Gi")
        elif isinstance(value, bool) or not isinstance(value, int | float):
            raise wrong_type_error("integer or string", value)


_DUPLICATE_REASON = "the API server refuses a list that holds one key twice"

_CHECKS: Mapping[str, Callable[[_Validator, Json, Schema, Path], None]] = {
    "object": _Validator.check_mapping,
    "array": _Validator.check_list,
    "string": _Validator.check_string,
    "integer": _Validator.check_number,
    "number": _Validator.check_number,
    "boolean": _Validator.check_boolean,
    INT_OR_STRING: _Validator.check_int_or_string,
}


def _entry_key(item: Json, keys: tuple[str, ...], items: Schema) -> tuple[Json, ...]:
    """Return the values that identify a list entry, with the schema's defaults for omitted ones."""
    if not keys:
        return (item,)
    entry: Object = mapping(item)
    parts = [entry.get(key) for key in keys]
    filled = (
        items.fields[key].default if part is None and key in items.fields else part
        for key, part in zip(keys, parts, strict=True)
    )
    return tuple(filled)


def _format_value(value: Json) -> str:
    word = str(value)
    word = word if len(word) <= _MAX_SHOWN_LENGTH else word[: _MAX_SHOWN_LENGTH - 1] + "…"
    return f'"{word}"' if isinstance(value, str) else word


_KNOWN_FIELDS_HINT = "declare that your CRD has it (`knownFields` in the settings, --known-field)"


def _unknown_field_message(name: str, fields: Mapping[str, Schema]) -> str:
    near = get_close_matches(name[:_MAX_SHOWN_LENGTH], fields, n=1)
    hint = f"did you mean {near[0]}?" if near else f"remove it, or {_KNOWN_FIELDS_HINT}"
    return f"unknown field: server-side apply refuses the whole object; {hint}"
