"""Read a file of JSON objects as kubectl does: one after another, separated only by whitespace.

Numbers follow the same rules as in `load`, so a manifest has the same value in JSON and in YAML.
"""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.documents import scalars
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Document, Limits, iter_strings
from gitops_rollout.api.documents.load_errors import Unreadable, encoding_error
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.text.decoding import decode

_BLANK = re.compile(r"[ \t\r\n]*")
_SURROGATE = re.compile("[\ud800-\udfff]")


def load_json(raw: bytes, limits: Limits) -> tuple[Document, ...]:
    """Read every object of a file. Raises Unreadable if any part of the file is invalid.

    Each document's `raw` is re-emitted as YAML, because not every YAML parser accepts JSON's escapes.
    """
    if len(raw) > limits.file_bytes:
        raise Unreadable(0, "LIMIT", f"more bytes than {limits.describe('file_bytes')}")
    try:
        text = decode(raw)
    except UnicodeDecodeError as error:
        raise encoding_error(error) from None
    return tuple(_JsonReader(text, limits).documents())


class _Duplicate(ValueError):
    """A key appears twice in one object."""


@dataclass(slots=True)
class _JsonReader:
    """Reads one file. `nodes` counts the values read so far."""

    text: str
    limits: Limits
    nodes: int = 0

    def documents(self) -> Iterator[Document]:
        numbers = {
            "parse_int": _parse_number,
            "parse_float": _parse_number,
            "parse_constant": _reject_constant,
        }
        decoder = json.JSONDecoder(object_pairs_hook=_build_object, **numbers)  # type: ignore[arg-type]
        position, index = _skip_whitespace(self.text, 0), 0
        while position < len(self.text):
            index += 1
            line = self.text.count("\n", 0, position) + 1
            if index > self.limits.documents:
                raise Unreadable(index, "LIMIT", f"more documents than {self.limits.describe('documents')}")
            value, position = self._decode_next(decoder, position, (index, line))
            self._check_limits(value, index)
            if value is not None:
                as_yaml = emit(value).encode()
                yield Document(
                    index, line, value, as_yaml, any("{{" in string for string in iter_strings(value))
                )
            position = _skip_whitespace(self.text, position)

    def _decode_next(
        self, decoder: json.JSONDecoder, position: int, index_and_line: tuple[int, int]
    ) -> tuple[Json, int]:
        index, line = index_and_line
        try:
            return decoder.raw_decode(self.text, position)
        except json.JSONDecodeError as error:
            message = f"no JSON: {error.msg[:1].lower()}{error.msg[1:]}"
            raise Unreadable(index, "UNREADABLE", message, line=error.lineno) from None
        except scalars.NotJson as error:
            raise Unreadable(index, "BAD_NUMBER", str(error), line=line) from None
        except _Duplicate as error:
            raise Unreadable(index, "DUPLICATE_KEY", str(error), line=line) from None
        except RecursionError:
            raise self._too_deep(index) from None

    def _check_limits(self, value: Json, index: int) -> None:
        """Check a value against the node and depth limits, and reject lone surrogates."""
        level: Sequence[Json] = [value]
        depth = 0
        while level:
            depth += 1
            children = [member for parent in level for member in _members(parent)]
            self.nodes += len(children)
            if self.nodes > self.limits.nodes:
                raise Unreadable(index, "LIMIT", f"more values than {self.limits.describe('nodes')}")
            if children and depth > self.limits.depth:
                raise self._too_deep(index)
            level = children
        if any(_SURROGATE.search(string) for string in iter_strings(value)):
            raise Unreadable(
                index, "NOT_TEXT", "half of a surrogate pair (\\ud800 to \\udfff) is not a valid character"
            )

    def _too_deep(self, index: int) -> Unreadable:
        return Unreadable(index, "LIMIT", f"nested deeper than {self.limits.describe('depth')}")


def _members(value: Json) -> Sequence[Json]:
    if isinstance(value, dict):
        return [*value.values()]
    return value if isinstance(value, list) else ()


def _skip_whitespace(text: str, position: int) -> int:
    match = _BLANK.match(text, position)
    return match.end() if match else position


def _build_object(pairs: list[tuple[str, Json]]) -> Object:
    result: Object = {}
    for key, value in pairs:
        if key in result:
            raise _Duplicate(f"key `{key[:60]}` appears twice in one object; keep one")
        result[key] = value
    return result


def _parse_number(word: str) -> Json:
    value = scalars.parse_scalar(word)
    if isinstance(value, str):  # YAML reads an overflowing number as a string; in JSON it is a number
        raise scalars.NotJson(f"{word} is not a JSON number; write a finite one")
    return value


def _reject_constant(word: str) -> Json:
    raise scalars.NotJson(f"{word} is not a JSON number; write a finite one")
