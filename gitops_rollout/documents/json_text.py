"""Reads a file of JSON objects as kubectl does: one after the other, whatever stands between them is blank.

Numbers mean what they mean in YAML (documents/scalars.py), so that a manifest is the same in both spellings.
"""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.values import Json, Object
from gitops_rollout.documents import scalars
from gitops_rollout.documents.emit import emit
from gitops_rollout.documents.load import Document, Limits, texts
from gitops_rollout.documents.unreadable import Unreadable, not_utf8

_BLANK = re.compile(r"[ \t\r\n]*")
_HALF = re.compile("[\ud800-\udfff]")
_BOM = "\ufeff"


def load_json(raw: bytes, limits: Limits) -> tuple[Document, ...]:
    """Read every object of a file. Raises Unreadable: a file is read whole or not at all.

    What is republished of it is our own YAML: not every reader of YAML takes JSON's escapes.
    """
    if len(raw) > limits.file_bytes:
        raise Unreadable(0, "LIMIT", f"more bytes than {limits.file_bytes} (limits.fileBytes)")
    try:
        text = raw.decode("utf-8").removeprefix(_BOM)
    except UnicodeDecodeError as error:
        raise not_utf8(error) from None
    return tuple(_Stream(text, limits).documents())


class _Duplicate(ValueError):
    """A key stands twice in one object."""


@dataclass(slots=True)
class _Stream:
    """One pass over one text."""

    text: str
    limits: Limits
    nodes: int = 0

    def documents(self) -> Iterator[Document]:
        numbers = {"parse_int": _number, "parse_float": _number, "parse_constant": _constant}
        decoder = json.JSONDecoder(object_pairs_hook=_pairs, **numbers)  # type: ignore[arg-type]
        at, index = _skipped(self.text, 0), 0
        while at < len(self.text):
            index += 1
            line = self.text.count("\n", 0, at) + 1
            if index > self.limits.documents:
                raise Unreadable(index, "LIMIT", f"more than {self.limits.documents} (limits.documents)")
            value, at = self._one(decoder, at, (index, line))
            self._weigh(value, index)
            if value is not None:
                own = emit(value).encode()
                yield Document(index, line, value, own, any("{{" in one for one in texts(value)))
            at = _skipped(self.text, at)

    def _one(self, decoder: json.JSONDecoder, at: int, where: tuple[int, int]) -> tuple[Json, int]:
        index, line = where
        try:
            return decoder.raw_decode(self.text, at)
        except json.JSONDecodeError as error:
            message = f"no JSON: {error.msg[:1].lower()}{error.msg[1:]}"
            raise Unreadable(index, "UNREADABLE", message, line=error.lineno) from None
        except scalars.NotJson as error:
            raise Unreadable(index, "BAD_NUMBER", str(error), line=line) from None
        except _Duplicate as error:
            raise Unreadable(index, "DUPLICATE_KEY", str(error), line=line) from None
        except RecursionError:
            raise self._too_deep(index) from None

    def _weigh(self, value: Json, index: int) -> None:
        """Hold a value to the limits, level by level."""
        level: Sequence[Json] = [value]
        depth = 0
        while level:
            depth += 1
            below = [member for one in level for member in _members(one)]
            self.nodes += len(below)
            if self.nodes > self.limits.nodes:
                raise Unreadable(index, "LIMIT", f"more values than {self.limits.nodes} (limits.nodes)")
            if below and depth > self.limits.depth:
                raise self._too_deep(index)
            level = below
        if any(_HALF.search(one) for one in texts(value)):
            raise Unreadable(
                index, "NOT_TEXT", "half of a surrogate pair (\\ud800 to \\udfff) is no character"
            )

    def _too_deep(self, index: int) -> Unreadable:
        return Unreadable(index, "LIMIT", f"nested deeper than {self.limits.depth} (limits.depth)")


def _members(value: Json) -> Sequence[Json]:
    if isinstance(value, dict):
        return [*value.values()]
    return value if isinstance(value, list) else ()


def _skipped(text: str, at: int) -> int:
    found = _BLANK.match(text, at)
    return found.end() if found else at


def _pairs(pairs: list[tuple[str, Json]]) -> Object:
    result: Object = {}
    for key, value in pairs:
        if key in result:
            raise _Duplicate(f"key `{key[:60]}` appears twice in one object; keep one")
        result[key] = value
    return result


def _number(word: str) -> Json:
    value = scalars.plain(word)
    if isinstance(value, str):  # YAML takes for text what no number can hold; in JSON it is a number
        raise scalars.NotJson(f"{word} is not a JSON number; write a finite one")
    return value


def _constant(word: str) -> Json:
    raise scalars.NotJson(f"{word} is not a JSON number; write a finite one")
