"""Validate requests and responses against a forge's OpenAPI description."""

import json
import re
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from jsonschema import Draft202012Validator
from jsonschema.exceptions import best_match

_TYPES = {"integer": int, "number": float, "boolean": {"true": True, "false": False}.__getitem__}
_FORMATS = {
    "uri": "https://example.test/",
    "date-time": "2026-01-01T00:00:00Z",
    "email": "a@example.test",
}


class NotAsDescribed(AssertionError):
    """A request or response does not match the API description."""


@dataclass(frozen=True)
class Operation:
    """An OpenAPI operation that matched a request. `told` is its definition, `names` the path parameters."""

    template: str
    method: str
    told: dict[str, Any]
    names: dict[str, Any]


class ApiDescription:
    """The paths, parameters and schemas of one API, in the form of OpenAPI 3."""

    def __init__(self, file: Path) -> None:
        self._document: dict[str, Any] = json.loads(file.read_text(encoding="utf-8"))

    def operation(self, method: str, path: str) -> Operation:
        """Find the operation for a method and a concrete path."""
        for pattern, template in self._patterns:
            if match := pattern.fullmatch(path):
                definition = self._document["paths"][template].get(method.lower())
                if definition is not None:
                    names = {name: unquote(value) for name, value in match.groupdict().items()}
                    return Operation(template, method, definition, names)
        raise NotAsDescribed(f"nothing is described at {method} {path}")

    def check_gate(self, operation: Operation, query: dict[str, str], body: Any) -> dict[str, Any]:
        """Validate a request's parameters and body, and return the parameters converted to their types."""
        known = {
            parameter["name"]: parameter
            for parameter in map(self._resolved, operation.told.get("parameters", ()))
        }
        if surplus := query.keys() - {
            name for name, parameter in known.items() if parameter["in"] == "query"
        }:
            raise NotAsDescribed(f"{operation.method} {operation.template} knows no {sorted(surplus)}")
        values: dict[str, Any] = {}
        for name, parameter in known.items():
            if name in query or name in operation.names:
                values[name] = self._typed(
                    parameter["schema"], query.get(name, operation.names.get(name, ""))
                )
                self._check(
                    parameter["schema"], values[name], f"{operation.method} {operation.template}?{name}"
                )
            elif parameter.get("required"):
                raise NotAsDescribed(f"{operation.method} {operation.template} wants {name}")
        if body is not None or "requestBody" in operation.told:
            form = self._resolved(operation.told.get("requestBody", {}))
            schema = form.get("content", {}).get("application/json", {}).get("schema", {"const": None})
            self._check(schema, {} if body is None else body, f"{operation.method} {operation.template}")
        return values

    def check_answer(self, operation: Operation, status: int, value: Any) -> None:
        """Validate a response's status and body."""
        if str(status) not in operation.told["responses"]:
            raise NotAsDescribed(f"{operation.method} {operation.template} never answers {status}")
        schema = self._answer(operation, status)
        if schema is not None:
            self._check(schema, value, f"{status} of {operation.method} {operation.template}")

    def filled(self, operation: Operation, status: int, value: Any) -> Any:
        """Add placeholders to `value` for the required response fields that it leaves out."""
        schema = self._answer(operation, status)
        return value if schema is None else self._around(schema, value)

    def _answer(self, operation: Operation, status: int) -> dict[str, Any] | None:
        response = self._resolved(operation.told["responses"][str(status)])
        schema = response.get("content", {}).get("application/json", {}).get("schema")
        return dict(schema) if schema is not None else None

    def _around(self, schema: dict[str, Any], value: Any) -> Any:
        schema = self._resolved(schema)
        for part in schema.get("anyOf") or schema.get("oneOf") or schema.get("allOf") or ():
            return value if value is None else self._around(part, value)
        if isinstance(value, list):
            return [self._around(schema.get("items", {}), item) for item in value]
        if not isinstance(value, dict):
            return value
        fields = schema.get("properties", {})
        given = {name: self._around(fields.get(name, {}), item) for name, item in value.items()}
        return {
            **{name: self._any(fields[name]) for name in schema.get("required", ()) if name in fields},
            **given,
        }

    def _any(self, schema: dict[str, Any]) -> Any:
        """Return the simplest value that a schema allows."""
        schema = self._resolved(schema)
        for part in schema.get("anyOf") or schema.get("oneOf") or schema.get("allOf") or ():
            return self._any(part)
        if "enum" in schema:
            return schema["enum"][0]
        kind = schema.get("type", "object")
        if isinstance(kind, list):
            return None
        if kind == "object":
            return self._around(schema, {})
        plain = {"integer": 0, "number": 0, "boolean": False, "array": []}
        return plain.get(kind, _FORMATS.get(schema.get("format", ""), ""))

    def _resolved(self, schema: dict[str, Any]) -> dict[str, Any]:
        while "$ref" in schema:
            node: Any = self._document
            for step in schema["$ref"].removeprefix("#/").split("/"):
                node = node[step]
            schema = node
        return schema

    def _typed(self, schema: dict[str, Any], value: str) -> Any:
        convert = _TYPES.get(str(self._resolved(schema).get("type")))
        try:
            return convert(value) if convert is not None else value  # type: ignore[operator]
        except KeyError, ValueError:
            return value

    def _check(self, schema: dict[str, Any], value: Any, place: str) -> None:
        whole = {**schema, "components": self._document.get("components", {})}
        error = best_match(Draft202012Validator(whole).iter_errors(value))
        if error is not None:
            raise NotAsDescribed(f"{place}: {error.json_path}: {error.message[-300:]}")

    @cached_property
    def _patterns(self) -> list[tuple[re.Pattern[str], str]]:
        return [
            (re.compile(re.sub(r"\\{(\w+)\\}", r"(?P<\1>[^/]+)", re.escape(path))), path)
            for path in self._document["paths"]
        ]
