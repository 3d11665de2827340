"""What the API server refuses of a value under the schema of its CRD, when it is applied on the server.

Server-side apply drops nothing: a field that the schema does not name, null where a value belongs and two
entries of a list with one key fail the whole object. Rules in CEL are the kinds' own.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Json, Object, mapping
from gitops_rollout.documents.scalars import whole
from gitops_rollout.semantics.paths import Path, written
from gitops_rollout.semantics.scalars import WrongType, wrong
from gitops_rollout.semantics.schema import ANY, INT_OR_STRING, Schema

_SHOWN = 60


def refused(value: Json, schema: Schema, at: str) -> tuple[Problem, ...]:
    """Find everything that the API server refuses; paths start with `at`."""
    reading = _Reading()
    reading.judge(value, schema, (None, at))
    return tuple(reading.problems)


@dataclass(slots=True)
class _Reading:
    problems: list[Problem] = field(default_factory=list)

    def report(self, path: Path, code: str, message: str) -> None:
        self.problems.append(Problem(path=written(path), code=code, message=message))

    def judge(self, value: Json, schema: Schema, path: Path) -> None:
        """Judge what stands at `path`, and everything below it."""
        check = _CHECKS.get(schema.type)
        if check is None:
            return
        try:
            check(self, value, schema, path)
        except WrongType as error:
            self.report(path, "TYPE", str(error))
        else:
            if schema.enum and value not in schema.enum:
                allowed = ", ".join(str(one) or '""' for one in schema.enum)
                self.report(path, "ENUM", f"{_shown(value)} is not one of {allowed}")

    def of_mapping(self, value: Json, schema: Schema, path: Path) -> None:
        if not isinstance(value, dict):
            raise wrong("mapping", value)
        self._count(len(value), schema, path)
        for name in schema.required:
            if name not in value and schema.fields[name].default is None:
                self.report((path, name), "REQUIRED", "it is missing; write it")
        for name, item in value.items():
            below = schema.fields.get(name, schema.values)
            if below is not None:
                self._member(item, below, (path, name))
            elif not schema.open:
                self.report((path, name), "UNKNOWN_FIELD", _unknown(name, schema.fields))

    def _member(self, item: Json, schema: Schema, path: Path) -> None:
        if item is not None:
            self.judge(item, schema, path)
        elif schema.default is None and schema.type != ANY:
            self.report(path, "TYPE", "server-side apply refuses null; remove the field")

    def of_list(self, value: Json, schema: Schema, path: Path) -> None:
        if not isinstance(value, list):
            raise wrong("list", value)
        self._count(len(value), schema, path)
        if schema.items is None:
            return
        for index, item in enumerate(value):
            self._member(item, schema.items, (path, index))
        if schema.keys is not None and len(value) > 1:
            self._repeated(value, schema.keys, schema.items, path)

    def _repeated(self, value: list[Json], keys: tuple[str, ...], items: Schema, path: Path) -> None:
        first: dict[str, int] = {}
        for index, item in enumerate(value):
            key = ", ".join(_shown(part) for part in _key(item, keys, items))
            if not key:
                continue
            if key in first:
                message = f"{key} already appears at [{first[key]}]: {_TWICE}; remove one"
                self.report((path, index), "DUPLICATE_ENTRY", message)
            first.setdefault(key, index)

    def _count(self, count: int, schema: Schema, path: Path) -> None:
        if count < schema.shortest:
            self.report(path, "REQUIRED", f"at least {schema.shortest} must be written")
        elif schema.longest is not None and count > schema.longest:
            self.report(path, "RANGE", f"{count} entries, at most {schema.longest} are allowed")

    def of_text(self, value: Json, schema: Schema, path: Path) -> None:
        if not isinstance(value, str):
            raise wrong("string", value)
        if len(value) < schema.shortest:
            self.report(path, "REQUIRED", "it is empty; write a value")
        elif schema.longest is not None and len(value) > schema.longest:
            self.report(path, "RANGE", f"{len(value)} characters, at most {schema.longest} are allowed")
        elif schema.pattern is not None and not schema.pattern.search(value):
            self.report(path, "FORMAT", f"{_shown(value)} does not look like {schema.pattern.pattern}")

    def of_number(self, value: Json, schema: Schema, path: Path) -> None:
        number = whole(value) if isinstance(value, float) else value
        fits = isinstance(number, int | float if schema.type == "number" else int)
        if not fits or isinstance(number, bool) or not isinstance(number, int | float):
            raise wrong(schema.type, value)
        if schema.least is not None and number < schema.least:
            self.report(path, "RANGE", f"{number} is less than {schema.least:.0f}")
        elif schema.most is not None and number > schema.most:
            self.report(path, "RANGE", f"{number} is more than {schema.most:.0f}")

    def of_flag(self, value: Json, _schema: Schema, _path: Path) -> None:
        if not isinstance(value, bool):
            raise wrong("boolean", value)

    def of_amount(self, value: Json, schema: Schema, path: Path) -> None:
        if isinstance(value, float) and not isinstance(whole(value), int):
            raise WrongType(f'a CRD takes no number with a fraction here; quote it: "{value}"')
        if isinstance(value, str):
            if schema.pattern is not None and not schema.pattern.search(value):
                self.report(path, "TYPE", f"{_shown(value)} is not a quantity such as 500m or 1Gi")
        elif isinstance(value, bool) or not isinstance(value, int | float):
            raise wrong("integer or string", value)


_TWICE = "the API server refuses a list that holds one key twice"

_CHECKS: Mapping[str, Callable[[_Reading, Json, Schema, Path], None]] = {
    "object": _Reading.of_mapping,
    "array": _Reading.of_list,
    "string": _Reading.of_text,
    "integer": _Reading.of_number,
    "number": _Reading.of_number,
    "boolean": _Reading.of_flag,
    INT_OR_STRING: _Reading.of_amount,
}


def _key(item: Json, keys: tuple[str, ...], items: Schema) -> tuple[Json, ...]:
    """Give what tells an entry from the others; what is not written is what the API server fills in."""
    if not keys:
        return (item,)
    entry: Object = mapping(item)
    found = [entry.get(key) for key in keys]
    filled = (
        items.fields[key].default if part is None and key in items.fields else part
        for key, part in zip(keys, found, strict=True)
    )
    return tuple(filled)


def _shown(value: Json) -> str:
    word = str(value)
    word = word if len(word) <= _SHOWN else word[: _SHOWN - 1] + "…"
    return f'"{word}"' if isinstance(value, str) else word


_NEWER = "say that your CRD has it (`knownFields` in the settings, --known-field)"


def _unknown(name: str, fields: Mapping[str, Schema]) -> str:
    near = get_close_matches(name[:_SHOWN], fields, n=1)
    meant = f"did you mean {near[0]}?" if near else f"remove it, or {_NEWER}"
    return f"unknown field: server-side apply refuses the whole object; {meant}"
