"""Writes values as YAML that never changes by a byte, and that all readers understand alike.

LF, block style, two spaces, list items under their key's own column, no anchors, no line wrapping.
Text is quoted where a reader of YAML 1.1, of YAML 1.2 or Kubernetes' own could take it for something
else; text of several lines is a literal block where no character of it is lost that way.
"""

import math
import re
from collections.abc import Callable
from functools import lru_cache

import yaml

from gitops_rollout.api.values import Json
from gitops_rollout.documents.scalars import whole

_AMBIGUOUS = re.compile(
    r"""
      | ~ | = | << | null | true | false | yes | no | on | off | y | n
    | [-+]?\.(?:inf|nan)
    | [-+]?0b[01_]+ | [-+]?0x[0-9a-f_]+ | [-+]?0o[0-7_]+
    | [-+]?(?:[0-9][0-9_]*(?:\.[0-9_]*)? | \.[0-9_]+)(?:e[-+]?[0-9_]+)?
    | [-+]?[0-9][0-9_]*(?::[0-9_]+)+(?:\.[0-9_]*)?
    | [0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:[t\ ].*)?
    """,
    re.IGNORECASE | re.VERBOSE,
)
# What a text of those begins with; most text is settled by its first character.
_AMBIGUOUS_STARTS = frozenset(["", *"~=<nNtTfFyYoO+-.0123456789"])
# Breaks of YAML 1.1 that are none in YAML 1.2, and what no plain text may hold.
_ESCAPED = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")
_UNTAGGED = (True, True)
# An empty mapping or list comes out as {} or [] in any style.
_MAPPING = yaml.MappingStartEvent(None, None, True, flow_style=False), yaml.MappingEndEvent()
_LIST = yaml.SequenceStartEvent(None, None, True, flow_style=False), yaml.SequenceEndEvent()
_UNLIMITED = -1


def emit(value: Json, *, sort: bool = True) -> str:
    """Give the YAML text of one document; `load` gives the same value back.

    `sort` False keeps the order of every mapping. Whole floats are written as integers: JSON has one
    kind of number. Raises ValueError for numbers that are not finite.
    """
    events: list[yaml.Event] = [yaml.StreamStartEvent(), yaml.DocumentStartEvent()]
    _events(value, sort, events.append)
    events += [yaml.DocumentEndEvent(), yaml.StreamEndEvent()]
    return str(
        yaml.emit(
            events, None, yaml.CSafeDumper, indent=2, width=_UNLIMITED, allow_unicode=True, line_break="\n"
        )
    )


def _events(value: Json, sort: bool, put: Callable[[yaml.Event], None]) -> None:
    """Put the events of a value. Unlike nodes they can be used again, and never become anchors."""
    if isinstance(value, str):
        put(_text(value))
    elif isinstance(value, dict):
        put(_MAPPING[0])
        for key in sorted(value) if sort else value:
            put(_key(key))
            _events(value[key], sort, put)
        put(_MAPPING[1])
    elif isinstance(value, list):
        put(_LIST[0])
        for item in value:
            _events(item, sort, put)
        put(_LIST[1])
    else:
        put(yaml.ScalarEvent(None, None, _UNTAGGED, _word(value)))


@lru_cache(maxsize=1024)
def _key(key: str) -> yaml.Event:
    style = _style(key)
    return yaml.ScalarEvent(None, None, _UNTAGGED, key, style='"' if style == "|" else style)


@lru_cache(maxsize=4096)  # most texts of a fleet come over and over
def _text(text: str) -> yaml.Event:
    return yaml.ScalarEvent(None, None, _UNTAGGED, text, style=_style(text))


def _style(text: str) -> str | None:
    """Give the style that a text needs; None leaves it plain, or single-quoted for its punctuation."""
    if _ESCAPED.search(text):
        return '"'
    if "\n" in text:
        return "|"
    return '"' if ambiguous(text) else None


def ambiguous(text: str) -> bool:
    """Say whether some reader takes a plain text for something else."""
    return text[:1] in _AMBIGUOUS_STARTS and _AMBIGUOUS.fullmatch(text) is not None


def _word(value: bool | int | float | None) -> str:
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    number = whole(value) if isinstance(value, float) else value
    if isinstance(number, int):
        return str(number)
    if not math.isfinite(number):
        raise ValueError("a number that is not finite cannot be written")
    digits, exponent, power = repr(number).partition("e")
    # Without a point, readers of YAML 1.1 take 1e-07 for text.
    return f"{digits}.0e{power}" if exponent and "." not in digits else digits + exponent + power
